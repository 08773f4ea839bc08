/**
 * Finds the snapshots to copy, for topics with `cleanup.policy=snapshot`. A snapshot's metadata contains the topic id,
 * which differs in the target. So the migration reads each snapshot and saves it again, instead of copying the records
 * that store it.
 */
import { KafkaError, type Snapshot, type TopicPartition } from '../../../client/client.ts'
import {
  findSnapshots,
  findSnapshottedTopic,
  partitionName,
  type StoredSnapshot,
} from '../../../client/internal.ts'
import {
  type Change,
  changeTo,
  forEachResource,
  type MigrationFinding,
  noteOn,
  type Remark,
} from './findings.ts'
import type { CopiedRange } from './offset-plan.ts'
import type { Side } from './side.ts'
import type { TopicPair } from './topics.ts'

/** A discard marks no work as done, so it need not wait for a checkpoint. */
interface Discard extends Change {
  readonly isDiscard: true
}

export const isDiscard = (finding: MigrationFinding): finding is Discard => 'isDiscard' in finding

/**
 * Returns the changes that repeat the source's discards in the target, and copy the missing snapshots to it. The caller
 * must apply them in order, because a partition rejects a snapshot that is not newer than its latest one.
 */
export function findSnapshotChanges(
  source: Side,
  target: Side,
  pairs: readonly TopicPair[],
  ranges: ReadonlyMap<string, CopiedRange>,
): Promise<MigrationFinding[]> {
  const isCopied = (snapshot: Snapshot): boolean =>
    snapshot.offset <= (ranges.get(partitionName(snapshot))?.copiedEnd ?? -1)
  return forEachResource(
    pairs.filter(({ hasSnapshots }) => hasSnapshots),
    async (pair) => {
      const present = pair.target === undefined ? [] : await listOf(target, pair.name)
      const snapshots = await listOf(source, pair.name)
      const discarded = await discardedOf(source, present.filter(isCopied), snapshots)
      const remaining = present.filter((snapshot) => !discarded.includes(snapshot))
      const discards: (Discard | Remark)[] = []
      const newest = new Map(remaining.map(({ partition, offset }) => [partition, offset]))
      for (const { topic, partition, offset } of discarded.toReversed()) {
        const snapshot = { topic, partition, offset }
        const resource = { kind: 'partition', name: partitionName(snapshot) } as const
        const what = `snapshot at offset ${offset}, which the source does not have`
        if (remaining.some((one) => one.partition === partition) || (await hasAllRecords(target, snapshot))) {
          const discard = () => target.call('Delete on the topic', (admin) => admin.discardSnapshot(snapshot))
          discards.push({ ...changeTo(resource, `discard the ${what}`, discard), isDiscard: true })
        } else {
          newest.set(partition, Math.max(offset, newest.get(partition) ?? 0))
          discards.push(noteOn(resource, `the target needs its ${what}, until the source saves a newer one`))
        }
      }
      const changes = snapshots
        .filter(({ partition, offset }) => offset > (newest.get(partition) ?? -1))
        .filter(isCopied)
        .map((snapshot) =>
          changeTo(
            { kind: 'partition', name: partitionName(snapshot) },
            `save the snapshot at offset ${snapshot.offset}`,
            () => copySnapshot(source, target, snapshot),
          ),
        )
      return [...discards, ...changes, ...(await unusableSnapshots(source, pair, snapshots))]
    },
  )
}

/** Like `snapshots.list`, with checksums. */
function listOf(side: Side, name: string): Promise<StoredSnapshot[]> {
  return side.callCluster('Read on the topic', async (cluster) => {
    const topic = await findSnapshottedTopic(cluster, { topic: name, partition: 0 })
    const found = await findSnapshots(cluster, topic, [...Array(topic.partitions).keys()])
    return found.filter(({ hasTail }) => hasTail)
  })
}

/** Returns the target's snapshots that the source has discarded, unless a newer one of the source replaces them anyway. */
async function discardedOf(
  source: Side,
  inTarget: readonly StoredSnapshot[],
  inSource: readonly StoredSnapshot[],
): Promise<StoredSnapshot[]> {
  const newestOf = new Map(inSource.map((snapshot) => [snapshot.partition, snapshot]))
  const discarded: StoredSnapshot[] = []
  for (const snapshot of inTarget) {
    const { partition, offset, checksum } = snapshot
    const newest = newestOf.get(partition)
    // A source without a snapshot has lost it, and not discarded it, if its first records are gone as well.
    const isDiscarded =
      newest === undefined
        ? await hasAllRecords(source, snapshot)
        : offset > newest.offset || (offset === newest.offset && checksum !== newest.checksum)
    if (isDiscarded) discarded.push(snapshot)
  }
  return discarded
}

async function hasAllRecords(side: Side, { topic, partition }: TopicPartition): Promise<boolean> {
  const [start] = await side.call('Describe on the topic', (admin) =>
    admin.listOffsets([{ topic, partition, at: 'beginning' }]),
  )
  return start?.offset === 0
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
