/** Looks up the offsets of positions, and follows the leaders of their partitions through elections. */
import { KafkaError } from '../base/errors.ts'
import { checkPosition, type Isolation, type PartitionOffset, type Position } from '../base/offsets.ts'
import { checkList, checkWholeNumber } from '../base/options.ts'
import type { TopicPartition } from '../base/partition.ts'
import type { Cluster } from '../connection/cluster.ts'
import { sendToLeaders, withRoutes } from './leader-queue.ts'
import { listOffsetsAtLeader, specialTimestamps } from './leader-reads.ts'

interface Lookup extends TopicPartition {
  /** The index of its position. */
  readonly index: number
  readonly timestamp: number
}

interface ListOptions {
  readonly isolation?: Isolation
  readonly timeoutMs?: number
}

/**
 * Returns the present offsets of the positions. A timestamp after the last record stands for the end, and
 * with 'read_committed' the end is the last stable offset. Positions that are offsets are returned unchanged.
 * @throws KafkaError
 */
export async function listOffsets(
  cluster: Cluster,
  positions: readonly (TopicPartition & { readonly at: Position })[],
  options: ListOptions = {},
): Promise<PartitionOffset[]> {
  checkList('listOffsets', positions)
  const found: PartitionOffset[] = []
  const lookups: Lookup[] = []
  for (const [index, { topic, partition, at }] of positions.entries()) {
    checkWholeNumber('partition', partition)
    checkPosition('at', at)
    found.push({ topic, partition, offset: typeof at === 'number' ? at : -1, timestamp: -1, leaderEpoch: -1 })
    if (typeof at !== 'number')
      lookups.push({
        topic,
        partition,
        index,
        timestamp: typeof at === 'string' ? specialTimestamps[at] : at.timestamp,
      })
  }
  await lookUp(cluster, lookups, found, options)
  const late = lookups.filter(({ index }) => found[index]?.offset === -1)
  const ends = late.map((lookup) => ({ ...lookup, timestamp: specialTimestamps.end }))
  await lookUp(cluster, ends, found, options)
  // Matching records may have arrived before the end was looked up. They must not be skipped.
  await lookUp(cluster, late, found, options)
  return found
}

/** Stores the offsets that exist in `found`. Retries only the partitions that failed. */
async function lookUp(
  cluster: Cluster,
  lookups: readonly Lookup[],
  found: PartitionOffset[],
  { isolation, timeoutMs }: ListOptions,
): Promise<void> {
  let left = lookups
  const attempt = async (): Promise<void> => {
    const queries = await withRoutes(cluster, left)
    const outcomes = await sendToLeaders(cluster.scope, queries, (leader, some) =>
      listOffsetsAtLeader(cluster, leader, some, { isolation }),
    )
    left = queries.filter(({ index }, at) => {
      const outcome = outcomes[at]
      if (outcome instanceof KafkaError) return true
      if (outcome !== undefined && outcome.offset >= 0) found[index] = outcome
      return false
    })
    const errors = outcomes.filter((outcome) => outcome instanceof KafkaError)
    const worst = errors.find(({ retriable }) => !retriable) ?? errors[0]
    if (worst !== undefined) throw worst
  }
  if (left.length > 0) await cluster.retryUntilTopicExists('offsets', attempt, timeoutMs)
}
