/** Looks up the offsets of positions, and follows the leaders of their partitions through elections. */
import { checkPosition, type Isolation, type PartitionOffset, type Position } from '../base/offsets.ts'
import { checkList, checkWholeNumber } from '../base/options.ts'
import type { TopicPartition } from '../base/partition.ts'
import type { Cluster } from '../connection/cluster.ts'
import { retryAtLeaders } from './leader-queue.ts'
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
  { isolation, timeoutMs }: ListOptions = {},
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
  const lookUp = async (wanted: readonly Lookup[]): Promise<void> => {
    const offsets = await retryAtLeaders(
      cluster,
      'offsets',
      wanted,
      (leader, queries) => listOffsetsAtLeader(cluster, leader, queries, { isolation }),
      { timeoutMs },
    )
    for (const [at, one] of offsets.entries()) if (one.offset >= 0) found[(wanted[at] as Lookup).index] = one
  }
  await lookUp(lookups)
  const late = lookups.filter(({ index }) => found[index]?.offset === -1)
  await lookUp(late.map((lookup) => ({ ...lookup, timestamp: specialTimestamps.end })))
  // Matching records may have arrived before the end was looked up. They must not be skipped.
  await lookUp(late)
  return found
}

/**
 * Like `listOffsets`, for the starts of a consumer. A timestamp is also looked up behind open transactions. With
 * 'read_committed' it would stand for the first of them, and the consumer would deliver older records.
 * @throws KafkaError
 */
export async function listStartOffsets(
  cluster: Cluster,
  positions: readonly (TopicPartition & { readonly at: Position })[],
  isolation: Isolation,
): Promise<PartitionOffset[]> {
  const { timed = [], others = [] } = Object.groupBy(positions, ({ at }) =>
    typeof at === 'object' ? 'timed' : 'others',
  )
  const found = await listOffsets(cluster, others, { isolation })
  if (timed.length === 0) return found
  return [...found, ...(await listOffsets(cluster, timed, { isolation: 'read_uncommitted' }))]
}
