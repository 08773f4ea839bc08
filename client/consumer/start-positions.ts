/** Looks up where to start in each partition. */

import { NoOffset } from '../base/errors.ts'
import type { Isolation, Position } from '../base/offsets.ts'
import { partitionName, type TopicPartition } from '../base/partition.ts'
import type { Cluster } from '../connection/cluster.ts'
import { listStartOffsets } from '../partitions/list-offsets.ts'
import type { ConsumerSettings } from './consumer-settings.ts'
import { committedOffsets } from './group-offsets.ts'
import { isOfDeletedTopic, type PartitionReader } from './partition-reader.ts'

interface ReaderOffset {
  readonly reader: PartitionReader
  readonly offset: number
  readonly leaderEpoch: number
}

export interface StartPosition extends ReaderOffset {
  readonly isCommitted: boolean
  /** The offset was committed, and the log ends before it. Found with `stopAtEnd` only. */
  readonly isBeyondEnd: boolean
}

/**
 * With `stopAtEnd`, also sets `stopAt` of the readers that have none.
 * @param defaultOf where a group starts without a committed offset
 * @param endIsolation decides whether `stopAt` is the high watermark or the last stable offset
 * @throws KafkaError
 */
export async function findStartPositions(
  cluster: Cluster,
  settings: ConsumerSettings,
  readers: readonly PartitionReader[],
  defaultOf: (reader: PartitionReader) => Position,
  endIsolation: Isolation,
): Promise<StartPosition[]> {
  const { groupId, isolation, stopAtEnd } = settings
  const endless = stopAtEnd ? readers.filter(({ stopAt }) => stopAt === Infinity) : []
  if (endless.length > 0)
    for (const { reader, offset } of await offsetsOf(cluster, endless, () => 'end', endIsolation))
      reader.stopAt = offset
  const inGroup = readers.filter((reader) => reader.start === 'committed')
  const committed =
    groupId === null || inGroup.length === 0
      ? []
      : match(readers, await committedOffsets(cluster, groupId, inGroup))
  const hasCommit = new Set(committed.map(({ reader }) => reader))
  const others = await offsetsOf(
    cluster,
    readers.filter((reader) => !hasCommit.has(reader)),
    (reader) => {
      const { start, uncommittedStart } = reader
      return start === 'committed' || start === null ? (uncommittedStart ?? defaultOf(reader)) : start
    },
    isolation,
  )
  const earlierEnds = await findEarlierEnds(cluster, [...committed, ...others])
  if (stopAtEnd) await checkRestored(cluster, readers, earlierEnds)
  for (const { reader, offset } of others) {
    const end = earlierEnds.get(reader)
    if (end === undefined) continue
    const { topic, partition, name } = reader
    cluster.settings.logger.warn(
      { topic, partition, position: offset },
      `consumer: nothing is read from ${name}, which ends at offset ${end}, before ${offset}`,
    )
  }
  return [
    ...committed.map((found) => ({
      ...found,
      isCommitted: true,
      isBeyondEnd: earlierEnds.has(found.reader),
    })),
    // A start past the end is replaced by the end, and a group commits that. `from` may be valid for other partitions.
    ...others.map((found) => ({
      ...found,
      offset: earlierEnds.get(found.reader) ?? found.offset,
      isCommitted: false,
      isBeyondEnd: false,
    })),
  ]
}

/**
 * With `stopAtEnd` a restored state may count as complete without any fetch, so the end must be that of its own
 * topic, and not before it. ListOffsets only knows the names of topics.
 * @throws NoOffset
 */
async function checkRestored(
  cluster: Cluster,
  readers: readonly PartitionReader[],
  earlierEnds: ReadonlyMap<PartitionReader, number>,
): Promise<void> {
  const restored = readers.filter((reader) => reader.restored !== undefined && reader.topicId !== null)
  if (restored.length === 0) return
  await cluster.retry('topics', () => cluster.metadata.refresh(restored.map(({ topic }) => topic)))
  for (const reader of restored) {
    if (isOfDeletedTopic(reader, cluster.metadata)) {
      throw new NoOffset(`topic ${reader.topic} was deleted and created again`, 'restore the state again')
    }
    const end = earlierEnds.get(reader)
    if (end === undefined) continue
    throw new NoOffset(`${reader.name} ends at offset ${end}, before its snapshot: it has lost records`, '')
  }
}

/**
 * Finds the ends that lie before these offsets. With `stopAtEnd` nothing is fetched from there, so no broker would
 * report that they are out of range, and they would count as the end.
 */
async function findEarlierEnds(
  cluster: Cluster,
  starts: readonly ReaderOffset[],
): Promise<ReadonlyMap<PartitionReader, number>> {
  const offsets = new Map(starts.map(({ reader, offset }) => [reader, offset]))
  const doubtful = starts.filter(({ reader, offset }) => offset > reader.stopAt).map(({ reader }) => reader)
  // A start may lie between `stopAt` and the present end.
  const ends = await offsetsOf(cluster, doubtful, () => 'end', 'read_uncommitted')
  return new Map(
    ends
      .filter(({ reader, offset }) => (offsets.get(reader) ?? 0) > offset)
      .map(({ reader, offset }) => [reader, offset]),
  )
}

async function offsetsOf(
  cluster: Cluster,
  readers: readonly PartitionReader[],
  at: (reader: PartitionReader) => Position,
  isolation: Isolation,
): Promise<ReaderOffset[]> {
  const wanted = readers.map((reader) => ({
    topic: reader.topic,
    partition: reader.partition,
    at: at(reader),
  }))
  return match(readers, await listStartOffsets(cluster, wanted, isolation))
}

function match<T extends TopicPartition & { readonly offset: number; readonly leaderEpoch: number }>(
  readers: readonly PartitionReader[],
  found: readonly T[],
): ReaderOffset[] {
  const byName = new Map(readers.map((reader) => [reader.name, reader]))
  return found.flatMap((row) => {
    const reader = byName.get(partitionName(row))
    return reader === undefined ? [] : [{ reader, offset: row.offset, leaderEpoch: row.leaderEpoch }]
  })
}
