/** Fetches the committed batches of many partitions, within a limit on memory. */
import { BrokerRefused, KafkaError } from '../../../../client/client.ts'
import {
  type Cluster,
  type FetchedLog,
  type FetchQuery,
  fetchFromLeader,
  type Isolation,
  LeaderQueue,
  type PartitionRoute,
  type QueryOutcome,
} from '../../../../client/internal.ts'
import { sumOf } from '../../../base/sum.ts'
import { WaitList } from '../../../io/waiting.ts'
import { type CommittedBatches, committedBatches, hasWholeBatch } from './committed-batches.ts'

export interface FetchOutcome extends CommittedBatches {
  readonly startOffset: number
  /** The offset up to which the fetcher's isolation level can read. */
  readonly readableEnd: number
  readonly highWatermark: number
  /** Call this when the batches are no longer needed, so that they stop counting against the fetcher's memory limit. */
  release(): void
}

interface StallingQuery extends FetchQuery {
  /** For how many milliseconds the responses have been empty, although the partition has records to read. */
  stalledMs: number
}

interface HeldLog {
  readonly log: FetchedLog
  readonly release: () => void
}

export const responseBytesMax = 2 * 1024 * 1024
/**
 * The pause before the next fetch, if a response was empty although there are records to read. A broker sends such a
 * response when it throttles the client, or while it downloads the records from an object store.
 */
const stallMs = 50

export class Fetcher {
  readonly #cluster: Cluster
  readonly #isolation: Isolation
  readonly #queue: LeaderQueue<StallingQuery, HeldLog>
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
    const { log, release } = await this.#queue.request({ route, offset, bytesMax, stalledMs: 0 })
    try {
      return {
        ...committedBatches(log.bytes, offset, log.aborted),
        startOffset: log.logStartOffset,
        readableEnd: this.#readableEnd(log),
        highWatermark: log.highWatermark,
        release,
      }
    } catch (error) {
      release()
      throw error
    }
  }

  #readableEnd({ lastStableOffset, highWatermark }: FetchedLog): number {
    return this.#isolation === 'read_committed' && lastStableOffset >= 0 ? lastStableOffset : highWatermark
  }

  async #send(leader: number, queries: readonly StallingQuery[]): Promise<QueryOutcome<HeldLog>[]> {
    while (this.#freeBytes <= 0) await this.#cluster.scope.race(this.#untilReleased.wait())
    this.#freeBytes -= responseBytesMax
    // After an election, the broker rejects the old leader epoch. That error makes the migration check again that the
    // target's log still matches the source's.
    const fetched = await fetchFromLeader(this.#cluster, leader, queries, {
      isolation: this.#isolation,
      maxBytes: responseBytesMax,
      minBytes: 0,
      maxWaitMs: 0,
      purpose: `fetch-${this.#connectionId}`,
    }).finally(() => this.#free(responseBytesMax))
    const logs = fetched.flatMap((one) => (typeof one === 'string' || one instanceof KafkaError ? [] : one))
    // The records of all partitions in a response share one buffer. So the whole response counts against the memory
    // limit until `release` has been called for every partition.
    const bytes = sumOf(logs, (log) => log.bytes.length)
    let holders = 1
    const release = (): void => {
      if (--holders === 0) this.#free(bytes)
    }
    this.#freeBytes -= bytes
    const isStalled = !logs.some((log) => hasWholeBatch(log.bytes))
    const outcomes = queries.map((query, at): QueryOutcome<HeldLog> => {
      const log = fetched[at] ?? 'omitted'
      if (log instanceof KafkaError) return log
      if (typeof log === 'string' || (!hasWholeBatch(log.bytes) && query.offset < this.#readableEnd(log)))
        return isStalled ? this.#stall(query) : null
      holders++
      return { log, release }
    })
    release()
    if (isStalled && outcomes.includes(null)) await this.#cluster.scope.sleep(stallMs)
    return outcomes
  }

  #stall(query: StallingQuery): KafkaError | null {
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
}
