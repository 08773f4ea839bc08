/** Fetches whole batches from one partition, and says why there are none. */
import * as batch from '../../src/records/batch.ts'
import { batchPositions } from '../../src/records/scan.ts'
import { BrokerRefused, KafkaError } from '../base/errors.ts'
import type { Isolation } from '../base/offsets.ts'
import { partitionName, type TopicPartition } from '../base/partition.ts'
import type { ConnectionPurpose } from '../connection/broker-pool.ts'
import type { Cluster } from '../connection/cluster.ts'
import { AbortedTransactions } from '../consumer/aborted-transactions.ts'
import { type FetchedLog, fetchFromLeader, type LogBounds } from './leader-reads.ts'
import { listOffsets } from './list-offsets.ts'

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

/** `bytes` has at least one batch, and only whole ones. */
export interface PartitionBatches extends FetchedLog {
  readonly outcome: 'batches'
  readonly nextOffset: number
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
  const { topic, topicId, partition, offset, bytesMax, isolation, waitMs = 0, purpose = 'main' } = fetch
  const { leader, leaderEpoch } = fetch.route ?? (await cluster.metadata.leader(topic, partition))
  const route = { topic, topicId, partition, leader, leaderEpoch }
  const [fetched = 'omitted'] = await fetchFromLeader(cluster, leader, [{ route, offset, bytesMax }], {
    isolation,
    maxBytes: bytesMax,
    minBytes: waitMs > 0 ? 1 : 0,
    maxWaitMs: waitMs > 0 ? waitMs : downloadWaitMs,
    purpose,
    timeoutMs: cluster.settings.requestTimeoutMs + waitMs,
  })
  if (fetched === 'throttled') return { outcome: fetched }
  if (fetched === 'omitted')
    throw new BrokerRefused(
      'OFFSET_NOT_AVAILABLE',
      `partition ${partitionName(fetch)}`,
      'the response to a fetch has left it out',
    )
  if (fetched instanceof KafkaError) {
    if (fetched.code === 'OFFSET_OUT_OF_RANGE') return { outcome: 'outOfRange' }
    throw fetched
  }
  const { bytes, aborted, ...bounds } = fetched
  const last = [...batchPositions(bytes)].at(-1)
  if (last === undefined) {
    const end = isolation === 'read_committed' ? bounds.lastStableOffset : bounds.highWatermark
    return { outcome: offset >= end ? 'atEnd' : 'pending', ...bounds }
  }
  const whole = bytes.subarray(0, last + batch.batchSize(bytes, last))
  return { outcome: 'batches', ...bounds, bytes: whole, nextOffset: batch.nextOffset(bytes, last), aborted }
}

/** `offset` is where the read has begun. 'outOfRange' means that it is beyond the end. */
type PartitionRead = Exclude<PartitionFetchResult, { outcome: 'pending' | 'throttled' }> & {
  readonly offset: number
}

/** Fetches with retries. If retention has deleted the offset, it reads from the log start instead. @throws KafkaError */
export async function readPartition(cluster: Cluster, fetch: PartitionFetch): Promise<PartitionRead> {
  const { topic, partition, offset } = fetch
  const what = `partition ${partitionName(fetch)}`
  const fetched = await cluster.retry(what, async () => {
    const result = await fetchPartition(cluster, fetch)
    if (result.outcome === 'pending' || result.outcome === 'throttled') throw nothingFetched(what, result)
    return result
  })
  if (fetched.outcome !== 'outOfRange') return { ...fetched, offset }
  const [start] = await listOffsets(cluster, [{ topic, partition, at: 'beginning' }])
  if (start === undefined || start.offset <= offset) return { ...fetched, offset }
  return await readPartition(cluster, { ...fetch, offset: start.offset })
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
