/** Reads records and offsets at one leader, for code that keeps its own positions and needs no consumer. */
import { Fetch } from '../../src/protocol/apis/fetch.ts'
import { ListOffsets } from '../../src/protocol/apis/list-offsets.ts'
import { OffsetForLeaderEpoch } from '../../src/protocol/apis/offset-for-leader-epoch.ts'
import { zeroUuid } from '../../src/protocol/notation.ts'
import { expectNoError, type KafkaError, readError, refused } from '../base/errors.ts'
import type { Isolation, PartitionOffset } from '../base/offsets.ts'
import { partitionName } from '../base/partition.ts'
import type { Cluster, RequestOptions } from '../connection/cluster.ts'
import type { AbortedTransaction } from '../consumer/aborted-transactions.ts'
import { topicIdsSince } from '../consumer/fetch-request.ts'
import type { PartitionRoute, Query } from './leader-queue.ts'
import { byTopic, rowFinder } from './topic-lists.ts'

/** A cluster, or whatever else can send a request to a broker. */
export type Brokers = Pick<Cluster, 'request'>

export interface FetchQuery extends Query {
  readonly offset: number
  /** The first batch of a response is returned even if it is larger. */
  readonly bytesMax: number
}

export interface FetchOptions extends Pick<RequestOptions, 'purpose' | 'timeoutMs'> {
  readonly isolation: Isolation
  /** The limit of the whole response. */
  readonly maxBytes: number
  readonly minBytes: number
  readonly maxWaitMs: number
}

/** The offsets of the partition as the broker knew them. Those of a deposed leader may be outdated. */
export interface LogBounds {
  readonly logStartOffset: number
  readonly lastStableOffset: number
  readonly highWatermark: number
}

export interface FetchedLog extends LogBounds {
  /** Includes aborted batches and markers. The first may begin below the offset, and Kafka may cut the last one off. */
  readonly bytes: Buffer
  /** Empty with 'read_uncommitted'. */
  readonly aborted: readonly AbortedTransaction[]
}

const noBytes = Buffer.alloc(0)
const levelOf = (isolation?: Isolation): number => (isolation === 'read_committed' ? 1 : 0)

/**
 * Returns an outcome for each query; a string if the response leaves the partition out. A deleted topic gets
 * UNKNOWN_TOPIC_ID, except from Kafka before 3.1, which ignores the id.
 * @throws KafkaError
 */
export async function fetchFromLeader(
  brokers: Brokers,
  leader: number,
  queries: readonly FetchQuery[],
  { isolation, maxBytes, minBytes, maxWaitMs, ...options }: FetchOptions,
): Promise<(FetchedLog | KafkaError | 'throttled' | 'omitted')[]> {
  const topics = byTopic(queries, ({ route, offset, bytesMax }) => ({
    partition: route.partition,
    // Without the epoch, a former leader would respond as a follower, which may lack committed records.
    currentLeaderEpoch: route.leaderEpoch,
    fetchOffset: offset,
    partitionMaxBytes: bytesMax,
  }))
  const request = {
    maxWaitMs,
    minBytes,
    maxBytes,
    isolationLevel: levelOf(isolation),
    topics,
    forgottenTopicsData: [],
  }
  const lacksIds = topics.some(({ topicId }) => topicId === zeroUuid)
  const response = await brokers.request(leader, Fetch, request, {
    ...options,
    ...(lacksIds && { maxVersion: topicIdsSince - 1 }),
  })
  expectNoError(response.errorCode, `fetch from broker ${leader}`)
  const rowOf = rowFinder(response.responses)
  return queries.map(({ route }) => {
    const row = rowOf(route)
    if (row === undefined) return response.throttleTimeMs > 0 ? 'throttled' : 'omitted'
    if (row.errorCode !== 0) return readError(row.errorCode, `partition ${partitionName(route)}`)
    const { logStartOffset, lastStableOffset, highWatermark, records, abortedTransactions } = row
    return {
      logStartOffset,
      lastStableOffset,
      highWatermark,
      bytes: records[0] ?? noBytes,
      aborted: abortedTransactions ?? [],
    }
  })
}

/** ListOffsets takes the end and the beginning as special timestamps. */
export const specialTimestamps = { end: -1, beginning: -2 } as const

export interface OffsetQuery extends Query {
  readonly timestamp: number
}

interface OffsetOptions extends Pick<RequestOptions, 'timeoutMs'> {
  readonly isolation?: Isolation | undefined
  /** Whether the broker refuses a route with an outdated leader epoch. */
  readonly checksEpoch?: boolean
  /** How long the broker may search the object store. */
  readonly searchMs?: number
}

/** Returns an outcome for each query. The offset is -1 for a timestamp that no record reaches. @throws KafkaError */
export async function listOffsetsAtLeader(
  brokers: Brokers,
  leader: number,
  queries: readonly OffsetQuery[],
  { isolation, checksEpoch = false, searchMs, ...options }: OffsetOptions = {},
): Promise<(PartitionOffset | KafkaError)[]> {
  const topics = byTopic(queries, ({ route, timestamp }) => ({
    partitionIndex: route.partition,
    currentLeaderEpoch: checksEpoch ? route.leaderEpoch : -1,
    timestamp,
  }))
  const request = (version: number) => ({
    replicaId: -1,
    topics,
    ...(version >= 2 && { isolationLevel: levelOf(isolation) }),
    ...(searchMs !== undefined && { timeoutMs: searchMs }),
  })
  const rowOf = rowFinder((await brokers.request(leader, ListOffsets, request, options)).topics)
  return queries.map(({ route }) => {
    const row = rowOf(route)
    if (row?.errorCode !== 0) return readError(row?.errorCode ?? -1, `partition ${partitionName(route)}`)
    const { topic, partition } = route
    return { topic, partition, offset: row.offset, timestamp: row.timestamp, leaderEpoch: row.leaderEpoch }
  })
}

/**
 * Makes one attempt to find the partition's last leader epoch up to `leaderEpoch`, and its end (KIP-320); -1 for none.
 * @throws KafkaError
 */
export async function epochEndAtLeader(
  brokers: Brokers,
  route: PartitionRoute,
  leaderEpoch: number,
): Promise<{ leaderEpoch: number; endOffset: number }> {
  const { topic, partition, leader, leaderEpoch: currentLeaderEpoch } = route
  const response = await brokers.request(leader, OffsetForLeaderEpoch, (version) => ({
    ...(version >= 3 && { replicaId: -1 }),
    topics: [{ topic, partitions: [{ partition, currentLeaderEpoch, leaderEpoch }] }],
  }))
  const row = response.topics[0]?.partitions[0]
  if (row?.errorCode !== 0) throw refused(row?.errorCode ?? -1, `partition ${partitionName(route)}`)
  return row
}
