/**
 * Finds the snapshots to copy, for topics with `cleanup.policy=snapshot`. A snapshot's metadata contains the topic id,
 * which differs in the target. So the migration reads each snapshot and saves it again, instead of copying the records
 * that store it.
 */

import { KafkaError, type TopicPartition } from '../../../client/client.ts'
import {
  alterSeries,
  type Cluster,
  describeAllSeries,
  findSnapshottedTopic,
  type NamedSnapshot,
  type PartitionSeries,
  partitionName,
  readChunks,
  type StoredSeries,
  upload,
} from '../../../client/internal.ts'
import { defaultName, isSameSeries, type SeriesId, seriesLabel } from '../../protocol/snapshot-series.ts'
import { type Change, changeTo, forEachResource, type MigrationFinding, noteOn } from './findings.ts'
import type { CopiedRange } from './offset-plan.ts'
import type { Side } from './side.ts'
import type { TopicPair } from './topics.ts'

/** A discard marks no work as done, so it need not wait for a checkpoint. */
interface Discard extends Change {
  readonly isDiscard: true
}

export const isDiscard = (finding: MigrationFinding): finding is Discard => 'isDiscard' in finding

/** The series of one partition on both sides. */
interface PartitionPair {
  readonly source: Side
  readonly target: Side
  readonly place: TopicPartition
  readonly inSource: PartitionSeries
  /** undefined until the target has the partition. */
  readonly inTarget: PartitionSeries | undefined
  readonly copiedEnd: number
}

const unnamed: SeriesId = { name: defaultName, version: 1 }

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
  return forEachResource(
    pairs.filter(({ hasSnapshots }) => hasSnapshots),
    async ({ name: topic, target: created }) => {
      const present = created === undefined ? [] : await listOf(target, topic)
      return (await listOf(source, topic)).flatMap((inSource) => {
        const place = { topic, partition: inSource.partition }
        const copiedEnd = ranges.get(partitionName(place))?.copiedEnd ?? -1
        return partitionChanges({
          source,
          target,
          place,
          inSource,
          inTarget: present[place.partition],
          copiedEnd,
        })
      })
    },
  )
}

function listOf(side: Side, topic: string): Promise<PartitionSeries[]> {
  return side.callCluster('Read on the topic', async (cluster) =>
    describeAllSeries(cluster, await findSnapshottedTopic(cluster, { topic, partition: 0 })),
  )
}

function partitionChanges(pair: PartitionPair): MigrationFinding[] {
  const { place, inSource, inTarget } = pair
  const resource = { kind: 'partition', name: partitionName(place) } as const
  if (isUnnamedOnly(pair)) return seriesChanges(pair, inSource.series[0] ?? unnamed, inTarget?.series[0])
  const holds = missingHolds(pair).map((one) =>
    changeTo(resource, `hold the log for ${seriesLabel(one)}`, () => hold(pair, one)),
  )
  const changes = inSource.series.flatMap((one) => seriesChanges(pair, one, seriesIn(inTarget, one)))
  // A version leaves the target only once its successor has a state there.
  const hasStates = inSource.series.every(
    (one) => usable(one).length === 0 || usable(seriesIn(inTarget, one)).length > 0,
  )
  const retired =
    holds.length === 0 && hasStates && inSource.series.length > 0 ? (inTarget?.series ?? []) : []
  const retirements = retired
    .filter((one) => seriesIn(inSource, one) === undefined)
    .map((one) => retirementOf(pair, one))
  return [...holds, ...changes, ...retirements]
}

/** The target may have the only copy of a name that the source lacks without having retired it. */
function retirementOf(pair: PartitionPair, { name, version }: SeriesId): MigrationFinding {
  const { place, inSource } = pair
  const resource = { kind: 'partition', name: partitionName(place) } as const
  const label = seriesLabel({ name, version })
  const hasSuccessor = inSource.series.some((one) => one.name === name && usable(one).length > 0)
  if (!hasSuccessor && !inSource.retired.includes(label))
    return noteOn(
      resource,
      `the target keeps the snapshots ${label}, which the source lacks but has not retired`,
    )
  return changeTo(resource, `retire ${label}, which the source does not have`, () =>
    inTargetPartition(pair, 'Delete on the topic', (cluster, to) =>
      alterSeries(cluster, to, 'retire', { name, version }),
    ),
  )
}

/** Whether snapshots without a name suffice. */
function isUnnamedOnly({ inSource, inTarget }: PartitionPair): boolean {
  const isPlain = (one: StoredSeries) => one.isIndexed && !one.keepsHistory && one.version === 1
  return [...inSource.series, ...(inTarget?.series ?? [])].every(isPlain)
}

function seriesIn(partition: PartitionSeries | undefined, id: SeriesId): StoredSeries | undefined {
  return partition?.series.find((one) => isSameSeries(one, id))
}

/** A disputed snapshot is not copied, so it deletes no records in the target either. */
function usable(series: StoredSeries | undefined): NamedSnapshot[] {
  const { snapshots = [], disputedFrom = -1 } = series ?? {}
  return snapshots.filter(({ hasTail, offset }) => hasTail && (disputedFrom < 0 || offset < disputedFrom))
}

/** The indexed series comes first, because the target indexes the first version of the default name that it gets. */
function missingHolds({ inSource, inTarget }: PartitionPair): StoredSeries[] {
  const isMissing = (one: StoredSeries): boolean => {
    const copy = seriesIn(inTarget, one)
    return copy === undefined || (one.keepsHistory && !copy.keepsHistory)
  }
  return inSource.series.filter(isMissing).sort((a, b) => Number(b.isIndexed) - Number(a.isIndexed))
}

function seriesChanges(
  pair: PartitionPair,
  id: SeriesId,
  copy: StoredSeries | undefined,
): MigrationFinding[] {
  const { target, place, inSource, inTarget, copiedEnd } = pair
  const resource = { kind: 'partition', name: partitionName(place) } as const
  const describe = (offset: number) =>
    `snapshot ${isSameSeries(id, unnamed) ? '' : `${seriesLabel(id)} `}at offset ${offset}`
  const original = seriesIn(inSource, id)
  const [snapshots, present] = [usable(original), usable(copy)]
  const newest = snapshots.at(-1)
  // A source without a snapshot has lost it, and not discarded it, if its first records are gone as well.
  const isDiscarded = ({ offset, checksum }: NamedSnapshot): boolean =>
    newest === undefined
      ? inSource.logStart === 0
      : offset > newest.offset || (offset === newest.offset && checksum !== newest.checksum)
  const discarded = present.filter((one) => one.offset <= copiedEnd && isDiscarded(one))
  const canDiscard = discarded.length < present.length || inTarget?.logStart === 0
  const findings = discarded.toReversed().map(({ offset, name, version }): Discard | MigrationFinding => {
    const what = `${describe(offset)}, which the source does not have`
    const discard = () =>
      target.call('Delete on the topic', (admin) =>
        admin.discardSnapshot({ ...place, offset, name, version }),
      )
    if (canDiscard) return { ...changeTo(resource, `discard the ${what}`, discard), isDiscard: true }
    if (present.length === 1 && offset === newest?.offset)
      return changeTo(resource, `replace the ${what}`, () => copySnapshot(pair, newest, true))
    return noteOn(resource, `the target needs its ${what}, until the source saves a newer one`)
  })
  const reached = present.findLast((one) => !canDiscard || !discarded.includes(one))?.offset ?? -1
  for (const snapshot of snapshots.filter(({ offset }) => offset > reached && offset <= copiedEnd))
    findings.push(
      changeTo(resource, `save the ${describe(snapshot.offset)}`, () => copySnapshot(pair, snapshot, false)),
    )
  // The target would reject a snapshot below the log start offset.
  const last = original?.snapshots.at(-1)
  if (last?.hasTail === false)
    findings.push(
      noteOn(
        resource,
        `its ${describe(last.offset)} is not copied, because the records after it are deleted`,
      ),
    )
  return findings
}

/** The target counts no use of a version, because the source decides when one is retired. */
function hold(pair: PartitionPair, { name, version, keepsHistory }: StoredSeries): Promise<void> {
  return inTargetPartition(pair, 'Write on the topic', (cluster, to) =>
    alterSeries(cluster, to, 'hold', { name, version, keepsHistory }),
  )
}

async function copySnapshot(
  pair: PartitionPair,
  { offset, name, version }: NamedSnapshot,
  replace: boolean,
): Promise<void> {
  const { source, place } = pair
  const series = isUnnamedOnly(pair) && !replace ? null : { name, version }
  // A snapshot must not delete the records of a name whose hold has failed.
  if (series !== null) for (const one of missingHolds(pair)) await hold(pair, one)
  const { content } = await source.call('Read on the topic', async () => {
    const restored = await source.snapshots.restore({ ...place, offset, name, version })
    if (restored !== null) return restored
    throw new KafkaError('SNAPSHOT_NOT_FOUND', `a newer snapshot has replaced the one at offset ${offset}`)
  })
  await inTargetPartition(pair, 'Write on the topic', (cluster, to) =>
    upload(cluster, { ...to, offset }, readChunks(content), { series, replace }),
  )
}

function inTargetPartition<T>(
  { target, place }: PartitionPair,
  right: string,
  act: (cluster: Cluster, to: TopicPartition & { readonly topicId: string }) => Promise<T>,
): Promise<T> {
  return target.callCluster(right, async (cluster) =>
    act(cluster, { ...place, topicId: (await findSnapshottedTopic(cluster, place)).topicId }),
  )
}
