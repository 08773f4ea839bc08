/**
 * Routes queries about partitions to their leaders, and combines them into few requests. Except in `retryAtLeaders`, a
 * query gets one attempt: how long to retry, and where to learn of a new leader, is up to the caller.
 */
import { isError } from '../../src/base/errors.ts'
import type { CancellationScope } from '../base/cancellation-scope.ts'
import { KafkaError } from '../base/errors.ts'
import { groupByTopic, partitionName, type TopicPartition } from '../base/partition.ts'
import type { Cluster } from '../connection/cluster.ts'

/** A partition with its current topic id and leader in one cluster. */
export interface PartitionRoute extends TopicPartition {
  readonly topicId: string
  readonly leader: number
  readonly leaderEpoch: number
}

/** Makes one attempt to find a partition's leader in the client's metadata. @throws KafkaError */
export async function routeOf(
  { metadata }: Cluster,
  { topic, partition }: TopicPartition,
): Promise<PartitionRoute> {
  const { leader, leaderEpoch } = await metadata.leader(topic, partition)
  return { topic, partition, topicId: (await metadata.topic(topic)).topicId, leader, leaderEpoch }
}

/** Adds its route to each item, with one request for all unknown topics. @throws KafkaError if any has no leader */
export async function withRoutes<Item extends TopicPartition>(
  cluster: Cluster,
  items: readonly Item[],
): Promise<(Item & Query)[]> {
  const { metadata } = cluster
  const unknown = [...groupByTopic(items).keys()].filter((topic) => metadata.cachedTopic(topic) === undefined)
  if (unknown.length > 0) await metadata.refresh(unknown)
  const routed: (Item & Query)[] = []
  for (const item of items) routed.push({ ...item, route: await routeOf(cluster, item) })
  return routed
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

/**
 * Asks all leaders at the same time, and returns the outcomes in the order of the queries.
 * @throws KafkaError only when the scope is cancelled
 */
export async function sendToLeaders<Q extends Query, Result>(
  scope: CancellationScope,
  queries: readonly Q[],
  send: SendQueries<Q, Result>,
): Promise<(Result | KafkaError)[]> {
  const queue = new LeaderQueue(scope, send, { lingers: false })
  const asOutcome = (error: unknown): KafkaError => {
    scope.throwIfCancelled()
    if (error instanceof KafkaError) return error
    throw error
  }
  return await Promise.all(queries.map((query) => queue.request(query).catch(asOutcome)))
}

export type Router<Item> = (cluster: Cluster, items: readonly Item[]) => Promise<(Item & Query)[]>

export interface AttemptOptions<Item> {
  readonly timeoutMs?: number | undefined
  /** Routes the items that are left, at the start of each attempt. The default is `withRoutes`. */
  readonly router?: Router<Item>
}

/**
 * Follows the leaders in the client's metadata until every item has a result, and returns the results in the order of
 * the items. It repeats only those that have failed with a retriable error, so `send` must be safe to repeat.
 * @throws KafkaError
 */
export async function retryAtLeaders<Item extends TopicPartition, Result>(
  cluster: Cluster,
  what: string,
  items: readonly Item[],
  send: SendQueries<Item & Query, Result>,
  { timeoutMs, router = withRoutes }: AttemptOptions<Item> = {},
): Promise<Result[]> {
  const results = new Map<Item, Result>()
  const attempt = async (): Promise<void> => {
    const left = items.filter((item) => !results.has(item))
    const outcomes = await sendToLeaders(cluster.scope, await router(cluster, left), send)
    const errors: KafkaError[] = []
    for (const [at, outcome] of outcomes.entries()) {
      if (outcome instanceof KafkaError) errors.push(outcome)
      else results.set(left[at] as Item, outcome)
    }
    if (errors.length > 0) throw errors.find(({ retriable }) => !retriable) ?? errors[0]
  }
  if (items.length > 0) await cluster.retryUntilTopicExists(what, attempt, timeoutMs)
  return items.map((item) => results.get(item) as Result)
}

interface QueueOptions {
  /** The limit on requests for each broker. */
  readonly inFlightMax?: number
  /**
   * Whether a request waits for a turn of the event loop. One response resolves the queries of many partitions, and this
   * pause lets all their callers queue their next queries for the same request.
   */
  readonly lingers?: boolean
}

/** Serves callers that each await their own query, such as one loop for each partition. */
export class LeaderQueue<Q extends Query, Result> {
  readonly #scope: CancellationScope
  readonly #send: SendQueries<Q, Result>
  readonly #inFlightMax: number
  readonly #lingers: boolean
  readonly #lanes = new Map<number, Lane<Q, Result>>()

  constructor(
    scope: CancellationScope,
    send: SendQueries<Q, Result>,
    { inFlightMax = 1, lingers = true }: QueueOptions = {},
  ) {
    this.#scope = scope
    this.#send = send
    this.#inFlightMax = inFlightMax
    this.#lingers = lingers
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
    await (this.#lingers ? this.#scope.sleep(0).catch(() => {}) : Promise.resolve())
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
