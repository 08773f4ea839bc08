/** Reads and stores the marks of replayed dead letters. Reading needs Describe on the replay group, and storing Read. */
import { type MarkedRange, ReplayMarks, replayGroupOf } from '../../src/protocol/replay-marks.ts'
import type { Admin } from '../admin/admin.ts'
import type { CommittedOffset } from '../base/offsets.ts'
import type { TopicPartition } from '../base/partition.ts'
import type { Cluster } from '../connection/cluster.ts'
import { commitOffsets, isOfMissingTopic, outsideGroup } from '../consumer/group-offsets.ts'
import { routeOf } from '../partitions/leader-queue.ts'
import { epochEndAtLeader } from '../partitions/leader-reads.ts'

/** By partition. One without marks may be missing. */
export type TopicMarks = ReadonlyMap<number, ReplayMarks>

/**
 * @param partition leaves out the others, so that they need no leader
 * @throws KafkaError
 */
export async function readMarks(admin: Admin, topic: string, partition?: number): Promise<TopicMarks> {
  const offsets = await admin.committedOffsets(replayGroupOf(topic), { requireStable: false })
  const what = `the marks of topic ${topic}`
  const entries = offsets
    .filter((one) => one.topic === topic && one.partition === (partition ?? one.partition))
    .map(async (one) => {
      const end = await admin.withCluster(
        (cluster) => cluster.retry(what, () => intactEndOf(cluster, one)),
        what,
      )
      return [one.partition, ReplayMarks.of({ ...one, offset: Math.min(one.offset, end) })] as const
    })
  return new Map(await Promise.all(entries))
}

/** Makes one attempt to find the end of the offset's leader epoch. That is -1 if the log has started over. */
async function intactEndOf(cluster: Cluster, committed: CommittedOffset): Promise<number> {
  if (committed.leaderEpoch < 0) return Infinity
  return (await epochEndAtLeader(cluster, await routeOf(cluster, committed), committed.leaderEpoch)).endOffset
}

/**
 * Call it only after the replayed records are stored. Resolves with all marks of the partition.
 * @throws KafkaError UNKNOWN_TOPIC_OR_PARTITION for a re-created topic; OFFSET_METADATA_TOO_LARGE
 */
export async function addMarks(
  admin: Admin,
  { topic, topicId, partition }: TopicPartition & { readonly topicId: string },
  ranges: readonly MarkedRange[],
): Promise<ReplayMarks> {
  const [start, end] = await admin.listOffsets([
    { topic, partition, at: 'beginning' },
    { topic, partition, at: 'end' },
  ])
  // Only lograft's coordinator merges marks, and only within a leader epoch, so the commit includes the stored ones.
  const stored = (await readMarks(admin, topic, partition)).get(partition) ?? ReplayMarks.none
  // One range replaces all those of deleted records.
  const marks = stored.with([{ from: 0, to: start?.offset ?? 0 }, ...ranges])
  const group = outsideGroup(replayGroupOf(topic))
  const offsets = [{ topic, partition, leaderEpoch: end?.leaderEpoch ?? -1, ...marks.toCommitted() }]
  await admin.withCluster(
    (cluster) =>
      cluster.retry(
        `offsets of group ${group.groupId}`,
        () => commitOffsets(cluster, group, offsets, new Map([[topic, topicId]])),
        {
          isFinal: isOfMissingTopic,
        },
      ),
    'marking dead letters',
  )
  return marks
}
