/** Fetches the committed batches of many partitions, within a limit on memory. */
import { BrokerRefused, type KafkaError } from '../../../../client/client.ts'
import { type Cluster, type Isolation, readError, refused } from '../../../../client/internal.ts'
import { sizeOf } from '../../../base/bytes.ts'
import { groupBy } from '../../../base/maps.ts'
import { sumOf } from '../../../base/sum.ts'
import { zeroUuid } from '../../../base/uuid.ts'
import { WaitList } from '../../../io/waiting.ts'
import { Fetch } from '../../../protocol/apis/fetch.ts'
import type { ResponseOf } from '../../../protocol/notation.ts'
import { type CommittedBatches, committedBatches, hasWholeBatch } from './committed-batches.ts'
import { LeaderQueue, type PartitionRoute, type Query, type QueryOutcome } from './leader-queue.ts'

export interface FetchOutcome extends CommittedBatches {
  readonly startOffset: number
  /** The offset up to which the fetcher's isolation level can read. */
  readonly readableEnd: number
  readonly highWatermark: number
  /** Call this when the batches are no longer needed, so that they stop counting against the fetcher's memory limit. */
  release(): void
}

interface FetchQuery extends Query {
  readonly offset: number
  readonly bytesMax: number
  /** For how many milliseconds the responses have been empty, although the partition has records to read. */
  stalledMs: number
}

type Row = ResponseOf<typeof Fetch>['responses'][number]['partitions'][number]

interface FetchedRow {
  readonly row: Row
  readonly release: () => void
}

export const responseBytesMax = 2 * 1024 * 1024
/**
 * The pause before the next fetch, if a response was empty although there are records to read. A broker sends such a
 * response when it throttles the client, or while it downloads the records from an object store.
 */
const stallMs = 50
const topicIdsSince = 13
const noRecords = Buffer.alloc(0)

export class Fetcher {
  readonly #cluster: Cluster
  readonly #isolation: Isolation
  readonly #queue: LeaderQueue<FetchQuery, FetchedRow>
  readonly #connectionId: number
  readonly #untilReleased = new WaitList()
  #freeBytes: number

  /** @param heldBytesMax the limit on the total size of responses that are in flight or not released yet */
  constructor(cluster: Cluster, isolation: Isolation, heldBytesMax = Infinity) {
    this.#cluster = cluster
    this.#isolation = isolation
    this.#freeBytes = heldBytesMax
    this.#connectionId = cluster.nextId()
    this.#queue = new LeaderQueue(cluster.scope, (leader, queries) => this.#send(leader, queries))
  }

  /**
   * Fetches once, without retrying or waiting for new records. The result's `nextOffset` is greater than `offset`,
   * unless there is nothing to read at `offset` yet.
   * @throws KafkaError if the request fails
   * @throws Refused if a batch is damaged
   */
  async fetch(route: PartitionRoute, offset: number, bytesMax: number): Promise<FetchOutcome> {
    const { row, release } = await this.#queue.request({ route, offset, bytesMax, stalledMs: 0 })
    try {
      return {
        ...committedBatches(recordsOf(row), offset, row.abortedTransactions ?? []),
        startOffset: row.logStartOffset,
        readableEnd: this.#readableEnd(row),
        highWatermark: row.highWatermark,
        release,
      }
    } catch (error) {
      release()
      throw error
    }
  }

  #readableEnd({ lastStableOffset, highWatermark }: Row): number {
    return this.#isolation === 'read_committed' && lastStableOffset >= 0 ? lastStableOffset : highWatermark
  }

  async #send(leader: number, queries: readonly FetchQuery[]): Promise<QueryOutcome<FetchedRow>[]> {
    while (this.#freeBytes <= 0) await this.#cluster.scope.race(this.#untilReleased.wait())
    this.#freeBytes -= responseBytesMax
    const rows = await this.#request(leader, queries).finally(() => this.#free(responseBytesMax))
    // The records of all partitions in a response share one buffer. So the whole response counts against the memory
    // limit until `release` has been called for every partition.
    const bytes = sumOf(rows, (row) => sizeOf(row?.records ?? []))
    let holders = 1
    const release = (): void => {
      if (--holders === 0) this.#free(bytes)
    }
    this.#freeBytes -= bytes
    const isStalled = !rows.some((row) => row !== undefined && hasWholeBatch(recordsOf(row)))
    const outcomes = queries.map((query, at): QueryOutcome<FetchedRow> => {
      const row = rows[at]
      if (row !== undefined && row.errorCode !== 0)
        return readError(row.errorCode, `fetch at ${query.offset}`)
      if (row === undefined || (!hasWholeBatch(recordsOf(row)) && query.offset < this.#readableEnd(row)))
        return isStalled ? this.#stall(query) : null
      holders++
      return { row, release }
    })
    release()
    if (isStalled && outcomes.includes(null)) await this.#cluster.scope.sleep(stallMs)
    return outcomes
  }

  #stall(query: FetchQuery): KafkaError | null {
    query.stalledMs += stallMs
    if (query.stalledMs < this.#cluster.settings.requestTimeoutMs) return null
    return new BrokerRefused(
      'OFFSET_NOT_AVAILABLE',
      `fetch at ${query.offset}`,
      'the broker returns no records',
    )
  }

  #free(bytes: number): void {
    this.#freeBytes += bytes
    this.#untilReleased.resolveAll()
  }

  /** Sends one Fetch request, and returns each query's partition response. A throttling broker may omit some. */
  async #request(leader: number, queries: readonly FetchQuery[]): Promise<(Row | undefined)[]> {
    const hasIds = queries.every(({ route }) => route.topicId !== zeroUuid)
    const byTopic = groupBy(queries, ({ route }) => `${route.topic} ${route.topicId}`)
    const topics = [...byTopic.values()].map((own) => {
      const { topic, topicId } = (own[0] as FetchQuery).route
      const partitions = own.map(({ route, offset, bytesMax }) => ({
        partition: route.partition,
        // After an election, the broker rejects a fetch with the old leader epoch. That error makes the migration check
        // again that the target's log still matches the source's.
        currentLeaderEpoch: route.leaderEpoch,
        fetchOffset: offset,
        partitionMaxBytes: bytesMax,
      }))
      return { topic, topicId, partitions }
    })
    const isolationLevel = this.#isolation === 'read_committed' ? 1 : 0
    const response = await this.#cluster.request(
      leader,
      Fetch,
      {
        maxWaitMs: 0,
        minBytes: 0,
        maxBytes: responseBytesMax,
        isolationLevel,
        topics,
        forgottenTopicsData: [],
      },
      { purpose: `fetch-${this.#connectionId}`, ...(!hasIds && { maxVersion: topicIdsSince - 1 }) },
    )
    if (response.errorCode !== 0) throw refused(response.errorCode, `fetch from broker ${leader}`)
    const rows = new Map<string, Row>()
    for (const { topic, topicId, partitions } of response.responses)
      for (const row of partitions) rows.set(`${topic || topicId} ${row.partitionIndex}`, row)
    return queries.map(
      ({ route }) =>
        rows.get(`${route.topicId} ${route.partition}`) ?? rows.get(`${route.topic} ${route.partition}`),
    )
  }
}

const recordsOf = (row: Row): Buffer => row.records[0] ?? noRecords
