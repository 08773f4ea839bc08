/**
 * Requests about several items (topics, groups, partitions), whose responses have an error code for each
 * item.
 */

import {
  asKafkaError,
  ConnectionLost,
  InvalidArgument,
  type KafkaError,
  missingFromResponse,
  refused,
  throwErrors,
} from '../base/errors.ts'
import { checkList } from '../base/options.ts'
import { partitionName, type TopicPartition } from '../base/partition.ts'
import type { Cluster } from '../connection/cluster.ts'
import { type AttemptOptions, type Query, retryAtLeaders } from '../partitions/leader-queue.ts'

export interface ItemResult<Item> {
  readonly item: Item
  readonly error: KafkaError | null
}

/**
 * Retriable errors that are final for admin calls. Producers wait for a topic to appear; here its absence is
 * the result.
 */
const finalCodes = new Set<string>([
  'UNKNOWN_TOPIC_OR_PARTITION',
  'UNKNOWN_TOPIC_ID',
  'REQUEST_TIMED_OUT',
  'PREFERRED_LEADER_NOT_AVAILABLE',
  'ELIGIBLE_LEADERS_NOT_AVAILABLE',
  'ELECTION_NOT_NEEDED',
])

const isTransient = (error: KafkaError): boolean => error.retriable && !finalCodes.has(error.code)

/** Whether the request may have taken effect in spite of the error. */
const leavesDoubt = (error: KafkaError): boolean =>
  error instanceof ConnectionLost ||
  error.code === 'REQUEST_TIMED_OUT' ||
  error.code === 'KAFKA_STORAGE_ERROR'

/**
 * Brokers refuse requests that name an item twice. Returns each item once.
 * @throws InvalidArgument when two items ask for different things of one topic, partition or group
 */
function distinctItems<Item>(items: readonly Item[]): readonly Item[] {
  const found = new Map<string, Item>()
  for (const item of items) {
    const name = nameOf(item)
    const other = found.get(name)
    if (other !== undefined && JSON.stringify(other) !== JSON.stringify(item))
      throw new InvalidArgument(`${name} is named twice, with different values`)
    found.set(name, item)
  }
  return [...found.values()]
}

function nameOf(item: unknown): string {
  if (typeof item !== 'object' || item === null) return String(item)
  const { topic, partition, name } = item as Partial<TopicPartition> & { readonly name?: string }
  return topic === undefined ? String(name) : partitionName({ topic, partition: partition ?? -1 })
}

/**
 * Runs `attempt` for all items, each once, then again for those with a retriable error.
 * @param isDone whether the error says that an earlier attempt, whose outcome is unknown, was carried out
 * @throws KafkaError the error of the failed item; PartialFailure when there are several
 */
export async function retryFailedItems<Item>(
  cluster: Cluster,
  what: string,
  items: readonly Item[],
  attempt: (items: readonly Item[]) => Promise<readonly ItemResult<Item>[]>,
  isDone: (error: KafkaError, item: Item) => boolean | Promise<boolean> = () => false,
): Promise<void> {
  checkList(what, items)
  let left = distinctItems(items)
  const failures: KafkaError[] = []
  const inDoubt = new Set<Item>()
  await cluster.retryUntilTopicExists(what, async () => {
    if (left.length === 0) return
    const results = await attempt(left).catch((cause: unknown) => {
      const error = asKafkaError(cause)
      if (leavesDoubt(error)) for (const item of left) inDoubt.add(item)
      throw error
    })
    // If `isDone` throws, the next attempt repeats the items that have just succeeded.
    for (const { item, error } of results) if (error === null || leavesDoubt(error)) inDoubt.add(item)
    const failed: { item: Item; error: KafkaError }[] = []
    for (const { item, error } of results)
      if (error !== null && !(inDoubt.has(item) && (await isDone(error, item)))) failed.push({ item, error })
    const retriable = failed.filter(({ error }) => isTransient(error))
    for (const { item, error } of failed) {
      if (!retriable.some((other) => other.item === item)) failures.push(error)
    }
    left = retriable.map(({ item }) => item)
    if (retriable[0] !== undefined) throw retriable[0].error
  })
  throwErrors(failures)
}

/**
 * Like `retryFailedItems`, for a request that only the leader of a partition serves. The request must be safe to repeat.
 * REQUEST_TIMED_OUT is retried once for each leader epoch, because a leader that is deposed before its commit responds
 * with it. A leader that repeats it is waiting for something else, such as disk space, which the caller should learn.
 * @param request resolves to the response's row for each of `items`, in their order
 * @returns each of `partitions` with its row
 */
export async function retryFailedPartitions<Item extends TopicPartition, Row extends ResultRow>(
  cluster: Cluster,
  what: string,
  partitions: readonly Item[],
  request: (leader: number, items: readonly (Item & Query)[]) => Promise<readonly (Row | undefined)[]>,
  options?: AttemptOptions<Item>,
): Promise<[Item, Row][]> {
  checkList(what, partitions)
  /** By partition, the leader epoch of the last attempt that has timed out. */
  const timedOut = new Map<string, number>()
  const send = async (leader: number, items: readonly (Item & Query)[]) => {
    const rows = await request(leader, items)
    return items.map((item, at) => {
      const name = partitionName(item)
      const { error } = itemResult(item, rows[at], `partition ${name}`)
      if (error?.code === 'REQUEST_TIMED_OUT' && timedOut.get(name) !== item.route.leaderEpoch) {
        timedOut.set(name, item.route.leaderEpoch)
        return error
      }
      return error !== null && isTransient(error) ? error : { row: rows[at], error }
    })
  }
  const results = await retryAtLeaders(cluster, what, partitions, send, options)
  throwErrors(results.flatMap(({ error }) => error ?? []))
  return partitions.map((item, at) => [item, results[at]?.row as Row])
}

type ResultRow = { readonly errorCode: number; readonly errorMessage?: string | null }

/** Converts an item's row of the response; undefined when the response lacks it. */
export function itemResult<Item>(item: Item, row: ResultRow | undefined, what: string): ItemResult<Item> {
  if (row === undefined) return { item, error: missingFromResponse(what) }
  return { item, error: row.errorCode === 0 ? null : refused(row.errorCode, what, row.errorMessage) }
}
