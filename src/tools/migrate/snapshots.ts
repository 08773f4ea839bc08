/**
 * Plans the copy of snapshots for topics with `cleanup.policy=snapshot`. Each snapshot is saved anew instead of being
 * copied as records, because its metadata contains the topic id, which differs in the target.
 */
import { KafkaError, type Snapshot } from '../../../client/client.ts'
import { partitionName } from '../../../client/internal.ts'
import { changeTo, forEachResource, type MigrationFinding, noteOn, type Remark } from './findings.ts'
import type { CopiedRange } from './offset-plan.ts'
import type { Side } from './side.ts'
import type { TopicPair } from './topics.ts'

/**
 * Plans the missing snapshots. Apply the changes in order, because a partition accepts only a
 * newer snapshot than its last.
 */
export function findSnapshotChanges(
  source: Side,
  target: Side,
  pairs: readonly TopicPair[],
  ranges: ReadonlyMap<string, CopiedRange>,
): Promise<MigrationFinding[]> {
  const listOf = (side: Side, topic: string) =>
    side.call('Read on the topic', () => side.snapshots.list(topic))
  return forEachResource(
    pairs.filter(({ hasSnapshots }) => hasSnapshots),
    async (pair) => {
      const present = pair.target === undefined ? [] : await listOf(target, pair.name)
      const newest = new Map(present.map(({ partition, offset }) => [partition, offset]))
      const snapshots = await listOf(source, pair.name)
      const changes = snapshots
        .filter(({ partition, offset }) => offset > (newest.get(partition) ?? -1))
        .filter((snapshot) => snapshot.offset <= (ranges.get(partitionName(snapshot))?.copiedEnd ?? -1))
        .map((snapshot) =>
          changeTo(
            { kind: 'partition', name: partitionName(snapshot) },
            `save the snapshot at offset ${snapshot.offset}`,
            () => copySnapshot(source, target, snapshot),
          ),
        )
      return [...changes, ...(await unusableSnapshots(source, pair, snapshots))]
    },
  )
}

/**
 * Returns notes about the snapshots below the log start offset. Listings omit them, and the target would reject them.
 */
async function unusableSnapshots(
  source: Side,
  pair: TopicPair,
  listed: readonly Snapshot[],
): Promise<Remark[]> {
  const notes: Remark[] = []
  for (const { index } of pair.source.partitions) {
    const partition = { topic: pair.name, partition: index }
    if (listed.some((snapshot) => snapshot.partition === index)) continue
    const snapshot = await source.call('Read on the topic', () => source.snapshots.restore(partition))
    if (snapshot === null) continue
    const message = `its snapshot at offset ${snapshot.offset} is not copied, because the records after it are deleted`
    notes.push(noteOn({ kind: 'partition', name: partitionName(partition) }, message))
  }
  return notes
}

async function copySnapshot(
  source: Side,
  target: Side,
  { topic, partition, offset }: Snapshot,
): Promise<void> {
  const { content } = await source.call('Read on the topic', async () => {
    const restored = await source.snapshots.restore({ topic, partition, offset })
    if (restored !== null) return restored
    throw new KafkaError('SNAPSHOT_NOT_FOUND', `a newer snapshot has replaced the one at offset ${offset}`)
  })
  await target.call('Write on the topic', () => target.snapshots.save({ topic, partition, offset, content }))
}
