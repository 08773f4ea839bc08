/** Converts what the copier reports about partitions to findings. */
import type { TopicPartition } from '../../../client/client.ts'
import { groupByTopic, partitionName } from '../../../client/internal.ts'
import {
  changeTo,
  counted,
  forEachResource,
  type MigrationFinding,
  noteOn,
  problemWith,
  type Remark,
  type Resource,
} from './findings.ts'
import type { CopiedRange } from './offset-plan.ts'
import type { PartitionComparison, PartitionProgress } from './records/record-copier.ts'
import type { Side } from './side.ts'

const resourceOf = (partition: TopicPartition): Resource => ({
  kind: 'partition',
  name: partitionName(partition),
})

export function remarksOn(partition: PartitionProgress, isFollowing: boolean): Remark[] {
  const { state, problem: cause, expiredOffsets } = partition
  const resource = resourceOf(partition)
  const isFailing = state === 'stopped' || (isFollowing && state === 'retrying')
  return [
    ...(isFailing && cause !== null ? [problemWith(resource, cause.message)] : []),
    ...(expiredOffsets > 0
      ? [
          noteOn(
            resource,
            `the source has deleted ${counted(expiredOffsets, 'offset')} before the copy reached them`,
          ),
        ]
      : []),
  ]
}

/**
 * Returns how far each partition has been copied. Omits a partition if its records in the target may differ from those
 * in the source.
 *
 * `sourceEnd` is Infinity, because the source's end offset in `partitions` may be outdated. A valid group offset could
 * otherwise appear to lie beyond the end of the log.
 */
export function copiedRanges(partitions: readonly PartitionProgress[]): Map<string, CopiedRange> {
  const isVerified = ({ targetEnd, problem }: PartitionProgress) =>
    targetEnd >= 0 && (problem === null || problem.kind === 'open-transaction' || problem.kind === 'failed')
  return new Map(
    partitions
      .filter(isVerified)
      .map((one) => [partitionName(one), { copiedEnd: one.targetEnd, sourceEnd: Infinity }]),
  )
}

interface RecordFindings {
  readonly findings: readonly MigrationFinding[]
  /** How far each partition has been copied, for the partitions whose records in the target match the source's. */
  readonly ranges: ReadonlyMap<string, CopiedRange>
}

/** Whether the partition is complete, or only lacks records that another run would copy. */
const isSound = ({ problem }: PartitionComparison): boolean =>
  problem === null || problem.kind === 'behind' || problem.kind === 'open-transaction'

const problemsOf = (comparisons: readonly PartitionComparison[]): Remark[] =>
  comparisons.flatMap((one) =>
    one.problem === null ? [] : problemWith(resourceOf(one), one.problem.message),
  )

export function compareRecords(comparisons: readonly PartitionComparison[]): RecordFindings {
  const startsLater = ({ sourceStart, targetStart }: PartitionComparison) => targetStart > sourceStart
  const rangeOf = (one: PartitionComparison): CopiedRange => ({
    copiedEnd: one.targetEnd,
    sourceEnd: one.sourceEnd,
    ...(startsLater(one) && { earlyDeletionEnd: one.targetStart }),
  })
  const sound = comparisons.filter(isSound)
  const notes = sound.filter(startsLater).map((one) => {
    const offsets = counted(one.targetStart - one.sourceStart, 'offset')
    return noteOn(resourceOf(one), `the target's retention has deleted ${offsets} that the source still has`)
  })
  return {
    findings: [...problemsOf(comparisons), ...notes],
    ranges: new Map(sound.map((one) => [partitionName(one), rangeOf(one)])),
  }
}

export async function planRecords(
  source: Side,
  comparisons: readonly PartitionComparison[],
  missing: readonly TopicPartition[],
): Promise<RecordFindings> {
  const spans = comparisons.filter(isSound).map((one) => ({
    topic: one.topic,
    partition: one.partition,
    from: Math.max(one.sourceStart, one.targetEnd),
    to: one.sourceEnd,
  }))
  const unknown = [...groupByTopic(missing)].map(([name, partitions]) => ({
    kind: 'topic' as const,
    name,
    partitions,
  }))
  const failures = await forEachResource(unknown, async ({ partitions }) => {
    const offsetsAt = (at: 'beginning' | 'end') =>
      source.call('Describe on the topic', (admin) =>
        admin.listOffsets(partitions.map((one) => ({ ...one, at }))),
      )
    const [starts, ends] = [await offsetsAt('beginning'), await offsetsAt('end')]
    for (const [at, { topic, partition, offset }] of ends.entries())
      spans.push({ topic, partition, from: starts[at]?.offset ?? 0, to: offset })
    return []
  })
  const copies = [...groupByTopic(spans)].flatMap(([name, list]) => {
    const offsets = list.reduce((sum, { from, to }) => sum + Math.max(0, to - from), 0)
    return offsets === 0
      ? []
      : changeTo({ kind: 'topic', name }, `copy ${counted(offsets, 'offset')}`, async () => {})
  })
  return {
    findings: [...copies, ...failures, ...problemsOf(comparisons.filter((one) => !isSound(one)))],
    ranges: new Map(spans.map((one) => [partitionName(one), { copiedEnd: one.to, sourceEnd: one.to }])),
  }
}
