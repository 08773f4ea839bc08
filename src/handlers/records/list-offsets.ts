/**
 * ListOffsets: the offset for a timestamp, or the first or last offset. Only readable records count: the end is the
 * high watermark, once that covers everything acknowledged before the request, or the last stable offset with
 * read_committed. The response has the leader epoch of the record at the offset, not the current one, because consumers
 * commit it and are later fenced by it. Records that retention is about to delete are left out, so that the offset can
 * still be fetched some seconds later.
 * @source KIP-79, KIP-207, KIP-320, KIP-734, KIP-405, KIP-1005, KIP-1023, KIP-1075
 */

import { type ErrorName, errorCode } from '../../base/error-codes.ts'
import { Faulted, Refused } from '../../base/errors.ts'
import { type IsolationLevel, isolationOf, type Partition } from '../../broker/partitions/partition.ts'
import { withTimeout } from '../../io/waiting.ts'
import { ListOffsets } from '../../protocol/apis/list-offsets.ts'
import type { RequestOf } from '../../protocol/notation.ts'
import { findPartition, replicaRefusal } from '../find-partition.ts'
import { handler, type RequestContext } from '../handler.ts'
import { checkRepeatedPartitions } from '../request-parts.ts'
import { listOffsetsAccess } from './access.ts'
import { refusesLagMonitor } from './foreign-format.ts'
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

/**
 * How long a request waits for records to be committed: many syncs of a slow disk, but less than a client's timeout.
 */
const commitWaitMs = 5000
/** How long a lookup waits for the object store unless the request has a timeout. Kafka's default is the same. */
const remoteWaitMs = 30_000

interface FoundOffset {
  readonly offset: number
  readonly timestamp: number
  readonly leaderEpoch: number
}

const notFound: FoundOffset = { offset: -1, timestamp: -1, leaderEpoch: -1 }

export const listOffsetsHandler = handler(ListOffsets, listOffsetsAccess, async (request, context) => {
  checkRepeatedPartitions(
    request.topics.map(({ name, partitions }) => [
      name,
      partitions.map(({ partitionIndex }) => partitionIndex),
    ]),
  )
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

/** Finds the partitions that a request repeats. They are rejected, as the client could not tell their results apart. */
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
  if (refusesLagMonitor(topic, context)) return 'UNSUPPORTED_FOR_MESSAGE_FORMAT'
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
    const { replica, isEndUnknown } = partition
    const needsEnd = timestamp < 0 && !isAtStart(timestamp)
    if (!replica.isServing || (isEndUnknown && needsEnd)) return notAvailable(context)
    // Do not wait for a commit while most replicas are out of disk space: the commit may need an operator's help.
    if (!isAtStart(timestamp) && !replica.space.lacksMajority)
      await untilCommitted(partition, context.broker.world.clock, commitWaitMs)
    // Confirm the leadership: a disconnected leader may not know yet that its successor has acknowledged more.
    await replica.confirmLeadership('serving')
    const start = timestamp === latest ? partition.start : context.broker.retention.listStart(partition)
    const finding = offsetFor(partition, timestamp, isolationOf(request), start).then((found) =>
      found === notFound && isEndUnknown ? notAvailable(context) : found,
    )
    if (!partition.isRemote(partition.start)) return await finding
    const timeoutMs = request.timeoutMs > 0 ? request.timeoutMs : remoteWaitMs
    return await withTimeout(
      context.broker.world.clock,
      finding,
      timeoutMs,
      () => 'REQUEST_TIMED_OUT' as const,
    )
  } catch (error) {
    if (error instanceof Faulted) return 'KAFKA_STORAGE_ERROR'
    if (!(error instanceof Refused)) throw error
    return error.code === 'REQUEST_TIMED_OUT' ? notAvailable(context) : error.code
  }
}

/** The error for a leader that does not know yet which records are committed. */
function notAvailable({ version }: RequestContext): ErrorName {
  return version >= offsetNotAvailableSince ? 'OFFSET_NOT_AVAILABLE' : 'LEADER_NOT_AVAILABLE'
}

/** Whether the request asks for the log start offset, which does not depend on what is committed. */
function isAtStart(timestamp: number): boolean {
  return timestamp === earliest || timestamp === earliestLocal
}

/** Looks up an offset on this replica, even a follower. 'Latest' is its log end offset, not the high watermark. */
async function localOffsetFor(partition: Partition, timestamp: number): Promise<FoundOffset> {
  const found = await offsetFor(partition, timestamp, 'read_uncommitted', partition.start)
  return timestamp === latest ? { ...found, offset: partition.replica.log.end } : found
}

function recordAt({ highWatermark, replica }: Partition, offset: number): FoundOffset {
  return { offset, timestamp: -1, leaderEpoch: offset >= highWatermark ? -1 : replica.log.epochOf(offset) }
}

/** @param start the lowest offset that the lookup may return */
async function offsetFor(
  partition: Partition,
  timestamp: number,
  isolation: IsolationLevel,
  start: number,
): Promise<FoundOffset> {
  const { replica } = partition
  const lastObject = replica.log.manifest.entries.at(-1)
  switch (timestamp) {
    case latest:
      return { offset: partition.readableEnd(isolation), timestamp: -1, leaderEpoch: replica.epoch }
    case earliest:
      return recordAt(partition, start)
    case earliestLocal:
      return recordAt(partition, Math.max(start, partition.localStart))
    case latestTiered:
      return lastObject === undefined ? notFound : recordAt(partition, lastObject.endOffset - 1)
    case earliestPendingUpload:
      if (lastObject !== undefined) return recordAt(partition, lastObject.endOffset)
      return partition.settings.remoteStorage === 'off' ? notFound : recordAt(partition, partition.start)
    default: {
      const record =
        timestamp === maxTimestamp
          ? await partition.offsetOfMaxTimestamp(isolation, start)
          : await partition.offsetForTime(timestamp, isolation, start)
      if (record === null) return notFound
      return { offset: record.offset, timestamp: record.timestamp, leaderEpoch: record.epoch }
    }
  }
}
