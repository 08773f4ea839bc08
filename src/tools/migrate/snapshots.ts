/**
 * Finds the snapshots to copy, for topics with `cleanup.policy=snapshot`. A snapshot's metadata contains the topic id,
 * which differs in the target. So the migration reads each snapshot and saves it again, instead of copying the records
 * that store it.
 */
import { KafkaError, type Snapshot } from '../../../client/client.ts'
import { partitionName } from '../../../client/internal.ts'
import { changeTo, forEachResource, type MigrationFinding, noteOn, type Remark } from './findings.ts'
import type { CopiedRange } from './offset-plan.ts'
import type { Side } from './side.ts'
import type { TopicPair } from './topics.ts'

/**
 * Returns the changes that copy the missing snapshots to the target. The caller must apply them in order, because a
 * partition rejects a snapshot that is not newer than its latest one.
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
 * Returns a note for each partition whose latest snapshot is below the log start offset. Such a snapshot is not copied,
 * because the target would reject it. `snapshots.list` omits such snapshots, so they are not in `listed`.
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
