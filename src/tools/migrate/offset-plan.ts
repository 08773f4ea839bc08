/** Decides which offsets of a group are committed in the target. */
import type { TopicPartition } from '../../../client/client.ts'
import { partitionName } from '../../../client/internal.ts'
import { abridged } from './findings.ts'

export interface GroupOffset extends TopicPartition {
  readonly offset: number
  readonly metadata: string
}

export interface TargetGroup {
  readonly offsets: readonly GroupOffset[]
  /** A group is 'used' once a consumer has joined it or committed to it, and 'active' while it has members. */
  readonly state: 'unused' | 'used' | 'active'
  /**
   * The group's offsets in the target that this process has earlier committed or found up to date, keyed by partition
   * name. The migration may rewind these offsets, because no consumer has moved them.
   */
  readonly copied: ReadonlyMap<string, number>
}

export interface CopiedRange {
  /** The target has all records below this offset. */
  readonly copiedEnd: number
  /** The end of the source's log, read after the group's offsets. */
  readonly sourceEnd: number
  /** The target's log start offset, if the target has deleted records that the source still has. */
  readonly earlyDeletionEnd?: number
  /** Whether the target rejects the commits of consumers, so that all its offsets are copies. */
  readonly isReadOnly?: boolean
}

export interface OffsetPlan {
  readonly commits: readonly GroupOffset[]
  /** The target's offsets that will equal the source's after `commits`, keyed by partition name. */
  readonly copied: ReadonlyMap<string, number>
  readonly notes: readonly string[]
  readonly problems: readonly string[]
}

type Verdict = 'equal' | 'commit' | 'continued' | 'repeats' | 'ahead' | 'occupied'

/** @param ranges keyed by partition name. A partition without an entry has not been copied, and gets no offset */
export function planOffsets(
  source: readonly GroupOffset[],
  target: TargetGroup,
  ranges: ReadonlyMap<string, CopiedRange>,
): OffsetPlan {
  const present = new Map(target.offsets.map((offset) => [partitionName(offset), offset]))
  const rows = source.flatMap((offset) => {
    const name = partitionName(offset)
    const range = ranges.get(name)
    if (range === undefined) return []
    // If the group's offset lies beyond the records copied so far, commit the end of those records instead. Drop the
    // offset's metadata in that case, because the metadata belongs to the original offset.
    const wanted =
      offset.offset <= range.copiedEnd ? offset : { ...offset, offset: range.copiedEnd, metadata: '' }
    const verdict =
      range.isReadOnly === true
        ? standbyVerdictOn(wanted, present.get(name), target)
        : verdictOn(offset, wanted, present.get(name), target)
    const text = `${name} (source ${offset.offset}, target ${present.get(name)?.offset ?? 'none'})`
    const skips = wanted.offset >= 0 && wanted.offset < (range.earlyDeletionEnd ?? 0)
    return { name, wanted, verdict, text, skips, isPastEnd: offset.offset > range.sourceEnd }
  })
  const inSource = new Set(source.map(partitionName))
  const onlyInTarget = [...present]
    .filter(([name]) => target.state === 'unused' && ranges.has(name) && !inSource.has(name))
    .map(([name, { offset }]) => ({ text: `${name} (source none, target ${offset})` }))
  const having = (...verdicts: Verdict[]) => rows.filter(({ verdict }) => verdicts.includes(verdict))
  const sentence = (some: readonly { text: string }[], say: (list: string) => string) =>
    some.length === 0 ? [] : [say(abridged(some.map(({ text }) => text)))]
  const remedy =
    "To take the source's offsets, delete the group in the target and run again, or reset its offsets there"
  return {
    commits: having('commit').map(({ wanted }) => wanted),
    copied: new Map(having('equal', 'commit').map(({ name, wanted }) => [name, wanted.offset])),
    notes: [
      // The group's offset is higher in the target than in the source. That is normal once the consumers have moved to
      // the target, so report a note instead of a problem.
      ...sentence(
        having('continued'),
        (list) =>
          `it has continued in the target, and keeps its offsets there: ${list}. If its consumers started there before its offsets were copied, they may have skipped the records in between. ${remedy}`,
      ),
      ...sentence(
        rows.filter(({ isPastEnd }) => isPastEnd).map(({ name }) => ({ text: name })),
        (list) => `its offset lies after the end of ${list} in the source, so it gets that end`,
      ),
    ],
    problems: [
      ...sentence(
        having('occupied'),
        (list) => `it has members in the target, so it gets no offset for ${list}. Stop them, and run again`,
      ),
      ...sentence(
        having('repeats'),
        (list) =>
          `its consumers have started in the target, but it is further in the source: ${list}. ${remedy}`,
      ),
      ...sentence(
        [...having('ahead'), ...onlyInTarget],
        (list) => `it was reset in the source, or has continued in the target: ${list}. ${remedy}`,
      ),
      ...sentence(
        having('equal', 'commit').filter(({ skips }) => skips),
        (list) =>
          `it would skip records that the target's retention has deleted: ${list}. Let it read them in the source, or leave it out with --exclude-group`,
      ),
    ],
  }
}

function standbyVerdictOn(
  wanted: GroupOffset,
  present: GroupOffset | undefined,
  { state }: TargetGroup,
): Verdict {
  if (present?.offset === wanted.offset && present.metadata === wanted.metadata) return 'equal'
  return state === 'active' ? 'occupied' : 'commit'
}

function verdictOn(
  source: GroupOffset,
  wanted: GroupOffset,
  present: GroupOffset | undefined,
  { state, copied }: TargetGroup,
): Verdict {
  if (present === undefined) return state === 'active' ? 'occupied' : 'commit'
  if (state !== 'unused') {
    if (present.offset < wanted.offset) return 'repeats'
    return present.offset > source.offset ? 'continued' : 'equal'
  }
  // Rewind the target's offset only if this migration has set it (`copied`). Any other offset may come from a consumer
  // that assigns its partitions manually, and so commits without joining the group.
  if (present.offset > source.offset)
    return copied.get(partitionName(source)) === present.offset ? 'commit' : 'ahead'
  // A concurrent migration may have copied more records and committed a higher offset.
  if (present.offset > wanted.offset) return 'equal'
  return present.offset === wanted.offset && present.metadata === wanted.metadata ? 'equal' : 'commit'
}
