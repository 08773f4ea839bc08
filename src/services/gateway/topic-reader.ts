/**
 * Reads offsets and undecoded batches of one topic. Unlike a Consumer it keeps no position, fetches nothing ahead
 * and leaves decompression to its user. It has its own connections, because a fetch may wait.
 */
import { KafkaError } from '../../../client/client.ts'
import {
  type AbortedTransaction,
  type CancellationScope,
  type Connection,
  readError,
  refused,
} from '../../../client/internal.ts'
import { errorName } from '../../base/error-codes.ts'
import { Fetch } from '../../protocol/apis/fetch.ts'
import { ListOffsets } from '../../protocol/apis/list-offsets.ts'
import type { KnownTopic } from './gateway.ts'
import { isTransient, type LeaderRequests, type OfPartition } from './leader-requests.ts'

export type Isolation = 'read_committed' | 'read_uncommitted'

export interface FetchPart extends OfPartition {
  readonly offset: number
  readonly maxBytes: number
}

export interface FetchedBatches {
  /** Empty at the end of the log, and when the first batch exceeds `maxBytes` and other parts have records. */
  readonly bytes: Buffer
  readonly aborted: readonly AbortedTransaction[]
}

/** A part is missing when a quota has left it out, or after a failed poll. */
export type FetchResults<Part> = Map<Part, FetchedBatches | 'out of range'>

/** How long a reader waits for the leaders of its partitions, which a restart or an election brings back. */
const leaderWaitMs = 5000
const responseTimeoutMs = 15_000
/** How long a poll waits for records. A partition that is new or has moved joins the next poll. */
const pollMs = 500
export const fetchBytesMax = 2 * 1024 * 1024
const namedPartitionsMax = 20
const timestamps = { start: -2, end: -1, highWatermark: -1 }
const noBytes = Buffer.alloc(0)

export class TopicReader {
  /** The topic as it was when the reader was opened. */
  readonly topic: KnownTopic
  readonly leaders: LeaderRequests
  /** Cancelling it closes the connections. */
  readonly scope: CancellationScope
  readonly #isolationLevel: number

  constructor(leaders: LeaderRequests, scope: CancellationScope, topic: KnownTopic, isolation: Isolation) {
    this.topic = topic
    this.leaders = leaders
    this.scope = scope
    this.#isolationLevel = isolation === 'read_committed' ? 1 : 0
  }

  /**
   * Returns an offset for each partition; -1 for a timestamp that no record reaches. With read_committed, 'end' is the
   * last stable offset.
   * @throws KafkaError
   */
  async listOffsets(
    partitions: readonly number[],
    at: keyof typeof timestamps | number,
  ): Promise<Map<number, number>> {
    const { name } = this.topic
    const timestamp = typeof at === 'number' ? at : timestamps[at]
    const isolationLevel = at === 'highWatermark' ? 0 : this.#isolationLevel
    const offsets = new Map<number, number>()
    const all = partitions.map((partition) => ({ partition }))
    const failed = await this.leaders.send(this.topic, all, leaderWaitMs, async (connection, parts) => {
      const requested = parts.map(({ partition }) => ({ partitionIndex: partition, timestamp }))
      const topics = [{ name, partitions: requested }]
      const request = { replicaId: -1, isolationLevel, topics, timeoutMs: leaderWaitMs }
      const response = await connection.request(ListOffsets, request, responseTimeoutMs)
      const rows = new Map(response.topics[0]?.partitions.map((row) => [row.partitionIndex, row]))
      const errors = new Map<OfPartition, KafkaError>()
      for (const part of parts) {
        const row = rows.get(part.partition)
        if (row?.errorCode === 0) offsets.set(part.partition, row.offset)
        else errors.set(part, readError(row?.errorCode ?? -1, `${name}-${part.partition}`))
      }
      return errors
    })
    this.throwIfAny(failed)
    // Check that the topic was not re-created, because ListOffsets identifies topics only by name.
    this.leaders.current(this.topic)
    return offsets
  }

  /** Returns the records that are available. It waits only for records from the object store. @throws KafkaError */
  async fetch<Part extends FetchPart>(parts: readonly Part[]): Promise<FetchResults<Part>> {
    const results: FetchResults<Part> = new Map()
    const failed = await this.leaders.send(this.topic, parts, leaderWaitMs, (connection, some, leader) =>
      this.#fetch(connection, leader, some, 0, results),
    )
    this.throwIfAny(failed)
    return results
  }

  /** One request that waits for records, without a retry. */
  async poll<Part extends FetchPart>(leader: number, parts: readonly Part[]) {
    const results: FetchResults<Part> = new Map()
    const errors = await this.leaders.sendOnce(leader, parts, (connection) =>
      this.#fetch(connection, leader, parts, 1, results),
    )
    return { results, errors }
  }

  /** Throws if any partition has failed, because without it the records of the others could not be merged in order. */
  throwIfAny(errors: ReadonlyMap<OfPartition, KafkaError>): void {
    if (errors.size === 0) return
    for (const error of errors.values()) if (!isTransient(error)) throw error
    const partitions = [...errors.keys()].map(({ partition }) => partition).sort((a, b) => a - b)
    const rest = partitions.length - namedPartitionsMax
    const list = partitions.slice(0, namedPartitionsMax).join(', ') + (rest > 0 ? ` and ${rest} more` : '')
    const [cause] = errors.values()
    const needed = cause?.code === 'KAFKA_STORAGE_ERROR' ? 'working storage' : 'a working leader'
    throw new KafkaError(
      'LEADER_NOT_AVAILABLE',
      `${partitions.length === 1 ? 'partition' : 'partitions'} ${list} of '${this.topic.name}' cannot be read ` +
        `without ${needed} (${cause?.code}); partition=N reads one of the others`,
    )
  }

  async #fetch<Part extends FetchPart>(
    connection: Connection,
    leader: number,
    parts: readonly Part[],
    minBytes: number,
    results: FetchResults<Part>,
  ): Promise<Map<Part, KafkaError>> {
    const { name, id } = this.topic
    const partitions = parts.map(({ partition, offset, maxBytes }) => ({
      partition,
      // Send the epoch: without it, a former leader would respond as a follower, which may lack committed records.
      currentLeaderEpoch: this.leaders.epochOf(this.topic, partition, leader),
      fetchOffset: offset,
      partitionMaxBytes: maxBytes,
    }))
    const request = {
      maxWaitMs: pollMs,
      minBytes,
      maxBytes: fetchBytesMax,
      isolationLevel: this.#isolationLevel,
      topics: [{ topic: name, topicId: id, partitions }],
      forgottenTopicsData: [],
    }
    const response = await connection.request(Fetch, request, responseTimeoutMs)
    if (response.errorCode !== 0) throw refused(response.errorCode, `topic '${name}'`)
    const rows = new Map(response.responses[0]?.partitions.map((row) => [row.partitionIndex, row]))
    const errors = new Map<Part, KafkaError>()
    for (const part of parts) {
      const row = rows.get(part.partition)
      if (row === undefined) continue
      if (row.errorCode === 0)
        results.set(part, { bytes: row.records[0] ?? noBytes, aborted: row.abortedTransactions ?? [] })
      else if (errorName(row.errorCode) === 'OFFSET_OUT_OF_RANGE') results.set(part, 'out of range')
      else errors.set(part, readError(row.errorCode, `${name}-${part.partition}`))
    }
    return errors
  }
}
