/**
 * ListOffsets: the offset for a timestamp, or the first or last offset. Only what consumers can read counts, so
 * that the end is the high watermark, once it covers all that was acknowledged before the request; for consumers
 * of committed transactions it is the last stable offset. The leader epoch in the response is that of the record
 * at the offset and not the current one: consumers commit it and are fenced with it later. @source KIP-79, KIP-207,
 * KIP-320, KIP-734, KIP-405, KIP-1005
 */
import { type ErrorName, errorCode } from '../../base/error-codes.ts'
import { Faulted, Refused } from '../../base/errors.ts'
import type { IsolationLevel, Partition } from '../../broker/partitions/partition.ts'
import { ListOffsets } from '../../protocol/apis/list-offsets.ts'
import type { RequestOf } from '../../protocol/notation.ts'
import { findPartition, replicaRefusal } from '../find-partition.ts'
import { handler, type RequestContext } from '../handler.ts'
import { listOffsetsAccess } from './access.ts'
import { isolationOf } from './isolation.ts'
import { untilCommitted } from './until-committed.ts'

type RequestedPartition = RequestOf<typeof ListOffsets>['topics'][number]['partitions'][number]

const latest = -1
const earliest = -2
const maxTimestamp = -3
const earliestLocal = -4
const latestTiered = -5
const earliestPendingUpload = -6
/** The negative timestamps with a meaning of their own, and the version that introduced each. */
const sentinelSince = new Map([
  [latest, 1],
  [earliest, 1],
  [maxTimestamp, 7],
  [earliestLocal, 8],
  [latestTiered, 9],
  [earliestPendingUpload, 11],
])
/** The first version whose clients know OFFSET_NOT_AVAILABLE. */
const offsetNotAvailableSince = 5

const leaderEpochSince = 4
/** Tools that compare replicas send this id. */
const debuggingReplicaId = -2

/** How long a request waits for records to be committed: many syncs of a slow disk, but less than a client's timeout. */
const commitWaitMs = 5000

interface FoundOffset {
  readonly offset: number
  readonly timestamp: number
  readonly leaderEpoch: number
}

const notFound: FoundOffset = { offset: -1, timestamp: -1, leaderEpoch: -1 }

export const listOffsetsHandler = handler(ListOffsets, listOffsetsAccess, async (request, context) => {
  const topics = await Promise.all(
    request.topics.map(async ({ name, partitions }) => {
      const repeated = repeatedPartitions(partitions)
      return {
        name,
        partitions: await Promise.all(
          partitions.map(async (requested) => {
            const { partitionIndex } = requested
            const found = repeated.has(partitionIndex)
              ? 'INVALID_REQUEST'
              : await find(name, requested, request, context)
            return typeof found === 'string'
              ? { partitionIndex, errorCode: errorCode(found), ...notFound }
              : { partitionIndex, errorCode: 0, ...inVersion(context.version, found) }
          }),
        ),
      }
    }),
  )
  return { topics }
})

function inVersion(version: number, found: FoundOffset): FoundOffset {
  return version >= leaderEpochSince ? found : { ...found, leaderEpoch: -1 }
}

/** Partitions that the request repeats: the client could not tell their results apart. */
function repeatedPartitions(partitions: readonly RequestedPartition[]): Set<number> {
  const seen = new Set<number>()
  const repeated = new Set<number>()
  for (const { partitionIndex } of partitions) {
    if (seen.has(partitionIndex)) repeated.add(partitionIndex)
    seen.add(partitionIndex)
  }
  return repeated
}

async function find(
  topic: string,
  requested: RequestedPartition,
  request: RequestOf<typeof ListOffsets>,
  context: RequestContext,
): Promise<FoundOffset | ErrorName> {
  const { timestamp } = requested
  if (timestamp < 0 && context.version < (sentinelSince.get(timestamp) ?? Infinity))
    return 'UNSUPPORTED_VERSION'
  const partition = findPartition(context.broker, topic, requested.partitionIndex)
  if (typeof partition === 'string') return partition
  const { currentLeaderEpoch } = requested
  const isDebugging = request.replicaId === debuggingReplicaId
  const refusal = isDebugging
    ? replicaRefusal(partition, currentLeaderEpoch)
    : partition.refusal(currentLeaderEpoch)
  if (refusal !== null) return refusal
  try {
    if (isDebugging) return await localOffsetFor(partition, timestamp)
    if (!partition.isReady) return notAvailable(context)
    if (!isAtStart(timestamp)) await untilCommitted(partition, context.broker.world.clock, commitWaitMs)
    // A leader that lost its connection may not know yet that another one has acknowledged more.
    await partition.replica.confirmLeadership()
    return await offsetFor(partition, timestamp, isolationOf(request))
  } catch (error) {
    if (error instanceof Faulted) return 'KAFKA_STORAGE_ERROR'
    if (!(error instanceof Refused)) throw error
    return error.code === 'REQUEST_TIMED_OUT' ? notAvailable(context) : error.code
  }
}

/** The leader cannot tell yet which records are committed. */
function notAvailable({ version }: RequestContext): ErrorName {
  return version >= offsetNotAvailableSince ? 'OFFSET_NOT_AVAILABLE' : 'LEADER_NOT_AVAILABLE'
}

/** The log start does not depend on what is committed. */
function isAtStart(timestamp: number): boolean {
  return timestamp === earliest || timestamp === earliestLocal
}

/** What this replica holds, whether or not it leads: its end is the log end offset. */
async function localOffsetFor(partition: Partition, timestamp: number): Promise<FoundOffset> {
  const found = await offsetFor(partition, timestamp, 'read_uncommitted')
  return timestamp === latest ? { ...found, offset: partition.replica.log.end } : found
}

async function offsetFor(
  partition: Partition,
  timestamp: number,
  isolation: IsolationLevel,
): Promise<FoundOffset> {
  const { replica } = partition
  switch (timestamp) {
    case latest:
      return { offset: partition.readableEnd(isolation), timestamp: -1, leaderEpoch: replica.epoch }
    // All records are on this broker's disk; there is no tiered storage.
    case latestTiered:
    case earliestPendingUpload:
      return notFound
    case earliestLocal:
    case earliest: {
      const { start } = partition
      const isEmpty = start >= partition.highWatermark
      return { offset: start, timestamp: -1, leaderEpoch: isEmpty ? -1 : replica.log.epochOf(start) }
    }
    default: {
      const record =
        timestamp === maxTimestamp
          ? await partition.offsetOfMaxTimestamp(isolation)
          : await partition.offsetForTime(timestamp, isolation)
      if (record === null) return notFound
      return { offset: record.offset, timestamp: record.timestamp, leaderEpoch: record.epoch }
    }
  }
}
