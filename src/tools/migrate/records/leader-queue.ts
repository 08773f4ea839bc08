/** Combines the queries of many partitions into few requests per leader. Each caller simply awaits its own query. */
import type { KafkaError, TopicPartition } from '../../../../client/client.ts'
import { type CancellationScope, partitionName } from '../../../../client/internal.ts'
import { isError } from '../../../base/errors.ts'

/** A partition with its current topic id and leader in one cluster. */
export interface PartitionRoute extends TopicPartition {
  readonly topicId: string
  readonly leader: number
  readonly leaderEpoch: number
}

export interface Query {
  readonly route: PartitionRoute
  /** The size of the records that the query sends. */
  readonly bytes?: number
}

/** The outcome of one query. null means "not answered": the query goes back to the front of the queue. */
export type QueryOutcome<Result> = Result | KafkaError | null

/** Makes one request, and returns an outcome for each query. */
export type SendQueries<Q, Result> = (
  leader: number,
  queries: readonly Q[],
) => Promise<QueryOutcome<Result>[]>

interface Waiter<Q, Result> {
  readonly query: Q
  readonly resolve: (result: Result) => void
  readonly reject: (error: unknown) => void
}

interface Lane<Q, Result> {
  waiters: Waiter<Q, Result>[]
  senders: number
}

/**
 * The most partitions in one request. A broker examines every partition of a fetch, even after the response is full.
 */
const partitionsMax = 250
const requestBytesMax = 4 * 1024 * 1024

export class LeaderQueue<Q extends Query, Result> {
  readonly #scope: CancellationScope
  readonly #send: SendQueries<Q, Result>
  readonly #inFlightMax: number
  readonly #lanes = new Map<number, Lane<Q, Result>>()

  /** @param inFlightMax the limit on requests for each broker */
  constructor(scope: CancellationScope, send: SendQueries<Q, Result>, inFlightMax = 1) {
    this.#scope = scope
    this.#send = send
    this.#inFlightMax = inFlightMax
  }

  /**
   * Sends the query in the next request to its leader. A failed query is not retried.
   * @throws KafkaError
   */
  request(query: Q): Promise<Result> {
    const { leader } = query.route
    const lane = this.#lanes.get(leader) ?? { waiters: [], senders: 0 }
    this.#lanes.set(leader, lane)
    return this.#scope.wait((resolve, reject) => {
      lane.waiters.push({ query, resolve, reject })
      if (lane.senders < this.#inFlightMax) void this.#drain(leader, lane)
      return () => {}
    })
  }

  async #drain(leader: number, lane: Lane<Q, Result>): Promise<void> {
    lane.senders++
    // Yield to the event loop before sending. One response resolves the queries of many partitions, and this pause lets
    // all their callers queue their next queries for the same request.
    await this.#scope.sleep(0).catch(() => {})
    while (lane.waiters.length > 0 && !this.#scope.isCancelled) {
      const taken = take(lane)
      try {
        const queries = taken.map(({ query }) => query)
        const outcomes = await this.#send(leader, queries)
        for (const [at, { resolve, reject }] of taken.entries()) {
          const outcome = outcomes[at] ?? null
          if (isError(outcome)) reject(outcome)
          else if (outcome !== null) resolve(outcome as Result)
        }
        lane.waiters.unshift(...taken.filter((_, at) => outcomes[at] === null))
      } catch (error) {
        // Fail the queued queries too, or each would wait in turn for the same failing broker.
        for (const { reject } of [...taken, ...lane.waiters.splice(0)]) reject(error)
      }
    }
    lane.senders--
  }
}

/**
 * Dequeues the queries for the next request, at most one per partition, because brokers reject duplicate partitions.
 */
function take<Q extends Query, Result>(lane: Lane<Q, Result>): Waiter<Q, Result>[] {
  const taken = new Map<string, Waiter<Q, Result>>()
  let bytes = 0
  lane.waiters = lane.waiters.filter((waiter) => {
    if (taken.size === partitionsMax) return true
    const { route, bytes: own = 0 } = waiter.query
    const name = partitionName(route)
    if (taken.has(name) || (bytes > 0 && bytes + own > requestBytesMax)) return true
    taken.set(name, waiter)
    bytes += own
    return false
  })
  return [...taken.values()]
}
