/** Looks up the offsets of positions with ListOffsets, which only the leader of a partition serves. */
import { addTo } from '../../src/base/maps.ts'
import { ListOffsets } from '../../src/protocol/apis/list-offsets.ts'
import { type KafkaError, readError } from '../base/errors.ts'
import { checkPosition, type Isolation, type PartitionOffset, type Position } from '../base/offsets.ts'
import { checkList, checkWholeNumber } from '../base/options.ts'
import { groupByTopic, partitionName, type TopicPartition } from '../base/partition.ts'
import type { Cluster } from '../connection/cluster.ts'

/** ListOffsets takes the end and the beginning as special timestamps. */
const specialTimestamps = { end: -1, beginning: -2 } as const

interface Query extends TopicPartition {
  readonly timestamp: number
}

interface Failure {
  readonly query: Query
  readonly error: KafkaError
}

/**
 * Returns the present offsets of the positions. A timestamp after the last record stands for the end, and
 * with 'read_committed' the end is the last stable offset. Positions that are offsets are returned unchanged.
 * @throws KafkaError
 */
export async function listOffsets(
  cluster: Cluster,
  positions: readonly PartitionPosition[],
  options: ListOptions = {},
): Promise<PartitionOffset[]> {
  checkList('listOffsets', positions)
  // Brokers refuse requests that name a partition twice.
  const rounds: PartitionPosition[][] = []
  const roundOf = new Map<string, number>()
  for (const position of positions) {
    checkWholeNumber('partition', position.partition)
    const round = roundOf.get(partitionName(position)) ?? 0
    roundOf.set(partitionName(position), round + 1)
    const list = rounds[round]
    if (list === undefined) rounds[round] = [position]
    else list.push(position)
  }
  const found = await Promise.all(rounds.map((round) => listDistinctOffsets(cluster, round, options)))
  const offsets = new Map(rounds.flatMap((round, i) => round.map((position, j) => [position, found[i]?.[j]])))
  return positions.flatMap((position) => offsets.get(position) ?? [])
}

type PartitionPosition = TopicPartition & { readonly at: Position }

interface ListOptions {
  readonly isolation?: Isolation
  readonly timeoutMs?: number
}

async function listDistinctOffsets(
  cluster: Cluster,
  positions: readonly PartitionPosition[],
  options: ListOptions,
): Promise<PartitionOffset[]> {
  const found = new Map<string, PartitionOffset>()
  const queries: Query[] = []
  for (const { topic, partition, at } of positions) {
    checkPosition('at', at)
    if (typeof at !== 'number') queries.push({ topic, partition, timestamp: toTimestamp(at) })
    else {
      const offset = { topic, partition, offset: at, timestamp: -1, leaderEpoch: -1 }
      found.set(partitionName(offset), offset)
    }
  }
  await request(cluster, queries, found, options)
  // Brokers return -1 when no record has this timestamp or a later one.
  const late = queries.filter((query) => (found.get(partitionName(query))?.offset ?? -1) < 0)
  const ends = late.map((query) => ({ ...query, timestamp: specialTimestamps.end }))
  await request(cluster, ends, found, options)
  // Matching records may have arrived before the end was looked up. They must not be skipped.
  const arrived = new Map<string, PartitionOffset>()
  await request(cluster, late, arrived, options)
  for (const [name, offset] of arrived) if (offset.offset >= 0) found.set(name, offset)
  return positions.flatMap((position) => found.get(partitionName(position)) ?? [])
}

function toTimestamp(at: Exclude<Position, number>): number {
  if (at === 'beginning' || at === 'end') return specialTimestamps[at]
  return at.timestamp
}

/** Adds the results to `found`. Retries only the partitions that failed. */
async function request(
  cluster: Cluster,
  queries: readonly Query[],
  found: Map<string, PartitionOffset>,
  options: ListOptions,
): Promise<void> {
  let left = queries
  if (left.length === 0) return
  const isolationLevel = options.isolation === 'read_committed' ? 1 : 0
  await cluster.retryUntilTopicExists(
    'offsets',
    async () => {
      const failures: Failure[] = []
      for (const [leader, items] of await groupByLeader(cluster, left)) {
        failures.push(...(await requestFromLeader(cluster, leader, items, isolationLevel, found)))
      }
      left = failures.map(({ query }) => query)
      const worst = failures.find(({ error }) => !error.retriable) ?? failures[0]
      if (worst !== undefined) throw worst.error
    },
    options.timeoutMs,
  )
}

/** Groups partitions by the node id of their leader. Makes one attempt to look the leaders up. */
export async function groupByLeader<T extends TopicPartition>(
  cluster: Cluster,
  items: readonly T[],
): Promise<Map<number, T[]>> {
  const leaders = new Map<number, T[]>()
  const missing = [...groupByTopic(items).keys()].filter(
    (topic) => cluster.metadata.cachedTopic(topic) === undefined,
  )
  if (missing.length > 0) await cluster.metadata.refresh(missing)
  for (const item of items) {
    const { leader } = await cluster.metadata.leader(item.topic, item.partition)
    addTo(leaders, leader, item)
  }
  return leaders
}

async function requestFromLeader(
  cluster: Cluster,
  leader: number,
  queries: readonly Query[],
  isolationLevel: number,
  found: Map<string, PartitionOffset>,
): Promise<Failure[]> {
  const response = await cluster.request(leader, ListOffsets, (version) => ({
    replicaId: -1,
    ...(version >= 2 && { isolationLevel }),
    topics: [...groupByTopic(queries)].map(([name, list]) => ({
      name,
      partitions: list.map(({ partition, timestamp }) => ({ partitionIndex: partition, timestamp })),
    })),
  }))
  const rows = new Map(
    response.topics.flatMap(({ name, partitions }) =>
      partitions.map((row) => [partitionName({ topic: name, partition: row.partitionIndex }), row] as const),
    ),
  )
  const failures: Failure[] = []
  for (const query of queries) {
    const name = partitionName(query)
    const row = rows.get(name)
    if (row === undefined || row.errorCode !== 0) {
      failures.push({ query, error: readError(row?.errorCode ?? -1, `partition ${name}`) })
      continue
    }
    const { topic, partition } = query
    const { offset, timestamp, leaderEpoch } = row
    found.set(name, { topic, partition, offset, timestamp, leaderEpoch })
  }
  return failures
}
