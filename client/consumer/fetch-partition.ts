/** Fetches from one partition, for code that keeps its own position and needs no consumer. */
import { errorName } from '../../src/base/error-codes.ts'
import { Fetch } from '../../src/protocol/apis/fetch.ts'
import { zeroUuid } from '../../src/protocol/notation.ts'
import * as batch from '../../src/records/batch.ts'
import { batchPositions } from '../../src/records/scan.ts'
import { BrokerRefused, expectNoError, readError } from '../base/errors.ts'
import type { Isolation } from '../base/offsets.ts'
import { partitionName, type TopicPartition } from '../base/partition.ts'
import type { ConnectionPurpose } from '../connection/broker-pool.ts'
import type { Cluster } from '../connection/cluster.ts'
import { type AbortedTransaction, AbortedTransactions } from './aborted-transactions.ts'
import { topicIdsSince } from './fetch-request.ts'

export interface PartitionFetch extends TopicPartition {
  /** The fetch fails with UNKNOWN_TOPIC_ID if this topic was deleted. Kafka before 3.1 ignores the id. */
  readonly topicId: string
  readonly offset: number
  /** The first batch is returned even if it is larger. */
  readonly bytesMax: number
  readonly isolation: Isolation
  /** How long the broker waits at the end of the log. A wait blocks the connection, so it needs its own `purpose`. */
  readonly waitMs?: number
  readonly purpose?: ConnectionPurpose
  /** Defaults to the leader in the client's metadata. */
  readonly route?: { readonly leader: number; readonly leaderEpoch: number }
}

/** The offsets of the partition as the broker knew them. Those of a deposed leader may be outdated. */
export interface LogBounds {
  readonly logStartOffset: number
  readonly lastStableOffset: number
  readonly highWatermark: number
}

export interface PartitionBatches extends LogBounds {
  readonly outcome: 'batches'
  /** At least one whole batch, including aborted ones and markers. The first may begin below the requested offset. */
  readonly bytes: Buffer
  readonly nextOffset: number
  /** Empty with 'read_uncommitted'. */
  readonly aborted: readonly AbortedTransaction[]
}

export type PartitionFetchResult =
  | PartitionBatches
  /** The isolation level allows no record at the offset or after it yet. */
  | ({ readonly outcome: 'atEnd' } & LogBounds)
  /** The offset is below the end, but the broker has returned no batch, as while it waits for the object store. */
  | ({ readonly outcome: 'pending' } & LogBounds)
  /** A quota has emptied the response. The connection delays the next request by the throttle time. */
  | { readonly outcome: 'throttled' }
  | { readonly outcome: 'outOfRange' }

/** A fetch that does not wait for new records still waits this long for those in the object store. */
const downloadWaitMs = 500

/** Makes one attempt; `cluster.retry` follows a leader that has moved. @throws KafkaError */
export async function fetchPartition(cluster: Cluster, fetch: PartitionFetch): Promise<PartitionFetchResult> {
  const { topic, topicId, partition, offset, bytesMax, waitMs = 0, purpose = 'main' } = fetch
  const what = `partition ${partitionName(fetch)}`
  const isCommitted = fetch.isolation === 'read_committed'
  const { leader, leaderEpoch } = fetch.route ?? (await cluster.metadata.leader(topic, partition))
  // Without the epoch, a former leader would respond as a follower, which may lack committed records.
  const partitions = [
    { partition, currentLeaderEpoch: leaderEpoch, fetchOffset: offset, partitionMaxBytes: bytesMax },
  ]
  const request = {
    maxWaitMs: waitMs > 0 ? waitMs : downloadWaitMs,
    minBytes: waitMs > 0 ? 1 : 0,
    maxBytes: bytesMax,
    isolationLevel: isCommitted ? 1 : 0,
    topics: [{ topic, topicId, partitions }],
    forgottenTopicsData: [],
  }
  const response = await cluster.request(leader, Fetch, request, {
    purpose,
    timeoutMs: cluster.settings.requestTimeoutMs + waitMs,
    ...(topicId === zeroUuid && { maxVersion: topicIdsSince - 1 }),
  })
  expectNoError(response.errorCode, what)
  const row = response.responses[0]?.partitions[0]
  if (row === undefined) {
    if (response.throttleTimeMs > 0) return { outcome: 'throttled' }
    throw new BrokerRefused('OFFSET_NOT_AVAILABLE', what, 'the response to a fetch has left it out')
  }
  if (errorName(row.errorCode) === 'OFFSET_OUT_OF_RANGE') return { outcome: 'outOfRange' }
  if (row.errorCode !== 0) throw readError(row.errorCode, what)
  const { logStartOffset, lastStableOffset, highWatermark } = row
  const bounds = { logStartOffset, lastStableOffset, highWatermark }
  const [bytes = Buffer.alloc(0)] = row.records
  const last = [...batchPositions(bytes)].at(-1)
  if (last === undefined) {
    const end = isCommitted ? lastStableOffset : highWatermark
    return { outcome: offset >= end ? 'atEnd' : 'pending', ...bounds }
  }
  return {
    outcome: 'batches',
    ...bounds,
    // Kafka cuts the last batch off at the limit.
    bytes: bytes.subarray(0, last + batch.batchSize(bytes, last)),
    nextOffset: batch.nextOffset(bytes, last),
    aborted: row.abortedTransactions ?? [],
  }
}

/**
 * Returns the positions in `bytes` of the batches that are neither aborted nor markers.
 * @throws BrokerRefused CORRUPT_MESSAGE
 */
export function committedBatches(partition: TopicPartition, { bytes, aborted }: PartitionBatches): number[] {
  const positions = [...batchPositions(bytes)]
  if (!positions.every((at) => batch.verifyCrc(bytes, at)))
    throw new BrokerRefused('CORRUPT_MESSAGE', `partition ${partitionName(partition)}`)
  const transactions = new AbortedTransactions(aborted)
  return positions.filter((at) => !transactions.includes(bytes, at) && !batch.isControl(bytes, at))
}

const emptyReasons = {
  atEnd: 'it is not committed yet',
  pending: 'the broker has not read it yet',
  throttled: 'this client has exceeded its quota',
} as const

/** The retriable error of a caller that needs a record which the fetch has not returned. */
export function nothingFetched(
  what: string,
  { outcome }: { outcome: keyof typeof emptyReasons },
): BrokerRefused {
  return new BrokerRefused('OFFSET_NOT_AVAILABLE', what, emptyReasons[outcome])
}
