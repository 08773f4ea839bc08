/**
 * A checkpoint holds what marks work as done in the source: the offsets of groups, and the deletions of records. The
 * target may get it only when it has every record that was written before, because any of them may be that work's output.
 */
import { KafkaError, type TopicPartition } from '../../../client/client.ts'
import { partitionName, partitionsOf } from '../../../client/internal.ts'
import { abridged } from './findings.ts'
import type { GroupList, Groups } from './groups.ts'
import type { PartitionProgress } from './records/record-copier.ts'
import { type Side, SideError } from './side.ts'
import type { TopicList } from './topics.ts'

export interface SourceCheckpoint {
  /** The monotonic time before anything was read. */
  readonly atMs: number
  readonly groups: GroupList
  readonly list: TopicList
  /** The source's log start offsets and high watermarks, by partition name. */
  readonly starts: ReadonlyMap<string, number>
  readonly ends: ReadonlyMap<string, number>
}

const partitionsIn = ({ pairs }: TopicList): TopicPartition[] =>
  partitionsOf(pairs.map(({ source }) => source))

/**
 * @param copied the partitions whose copy has begun
 * @throws SideError
 */
export async function readCheckpoint(
  source: Side,
  allGroups: Groups,
  listTopics: () => Promise<TopicList>,
  copied: readonly TopicPartition[],
): Promise<SourceCheckpoint> {
  const offsetsAt = async (list: TopicList, at: 'beginning' | 'end') => {
    const queries = partitionsIn(list).map(({ topic, partition }) => ({ topic, partition, at }))
    const rows = await source.call('Describe on the topics', (admin) => admin.listOffsets(queries))
    return new Map(rows.map((row) => [partitionName(row), row.offset]))
  }
  const atMs = source.cluster.clock.monotonic()
  const earlier = await listTopics()
  const starts = await offsetsAt(earlier, 'beginning')
  const groups = await allGroups.read(earlier.pairs.map(({ name }) => name))
  // List the topics again, because a group may have written to a topic or a partition that is new.
  const list = await listTopics()
  const unlisted = new Set(copied.map(({ topic }) => topic))
  for (const { name } of list.pairs) unlisted.delete(name)
  if (unlisted.size > 0) await checkDeleted(source, [...unlisted])
  return { atMs, groups, list, starts, ends: await offsetsAt(list, 'end') }
}

/** A list of topics also omits those that the user may not describe, and these may still get records. @throws SideError */
async function checkDeleted(source: Side, names: readonly string[]): Promise<void> {
  const { errors } = await source.callCluster('Describe on the topics', (cluster) =>
    cluster.retry('the missing topics', () => cluster.metadata.fetch(names, false)),
  )
  const hidden = names.filter((name) => errors.get(name) !== 'UNKNOWN_TOPIC_OR_PARTITION')
  if (hidden.length === 0) return
  const message =
    `the offsets of groups wait, because the source no longer lists ${abridged(hidden)}. ` +
    'Give its user Describe on these topics, or restart the command if they were deleted'
  throw new SideError(message, new KafkaError('TOPIC_AUTHORIZATION_FAILED', message))
}

/** Returns the names of the partitions whose copies lack records of the checkpoint. */
export function partitionsBehind(
  { list, ends }: SourceCheckpoint,
  progress: readonly PartitionProgress[],
): string[] {
  const pairs = new Map(list.pairs.map((pair) => [pair.name, pair]))
  const isValid = ({ topic, sourceTopicId, targetTopicId, problem }: PartitionProgress): boolean => {
    const pair = pairs.get(topic)
    const isSameTarget = pair?.target?.topicId === targetTopicId
    return pair?.source.topicId === sourceTopicId && isSameTarget && problem?.kind !== 'source-truncated'
  }
  const copied = new Map(progress.filter(isValid).map((one) => [partitionName(one), one.targetEnd]))
  return [...ends].filter(([name, end]) => (copied.get(name) ?? 0) < end).map(([name]) => name)
}

/**
 * Combines the source's side of an earlier checkpoint with the target's side of a later one. Returns the later one if
 * the earlier one can no longer be reached, because a topic of the source was deleted or truncated.
 */
export function carryOver(earlier: SourceCheckpoint, later: SourceCheckpoint): SourceCheckpoint {
  const ids = new Map(later.list.pairs.map(({ name, source }) => [name, source.topicId]))
  const isReachable =
    earlier.list.pairs.every(({ name, source }) => ids.get(name) === source.topicId) &&
    [...earlier.ends].every(([name, end]) => end <= (later.ends.get(name) ?? -1))
  if (!isReachable) return later
  const offsets = new Map(earlier.groups.pairs.map(({ name, source }) => [name, source]))
  const pairs = later.groups.pairs.flatMap((pair) => {
    const source = offsets.get(pair.name)
    return source === undefined ? [] : { ...pair, source }
  })
  const remarks = later.groups.remarks.length > 0 ? later.groups.remarks : earlier.groups.remarks
  return { ...earlier, list: later.list, groups: { pairs, remarks } }
}
