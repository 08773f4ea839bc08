/**
 * Recognizes a hole that must stay although an intact copy exists, because a replica would have to guess that the copy is
 * right. "Corrupt bytes" in docs/recovery.md describes the cases.
 */
import { readCleanerOffset } from '../../../src/log/compaction/cleaner-offset.ts'
import { isCompacted } from '../../../src/log/damage/patch.ts'
import { FilePool } from '../../../src/log/files/file-pool.ts'
import { removalOffsetName } from '../../../src/log/files/names.ts'
import type { CompactionState } from '../../../src/log/log.ts'
import * as batch from '../../../src/records/batch.ts'
import type { SimDisk } from '../../../src/testkit/world/sim-disk.ts'
import type { StoredBatch } from './media.ts'

/** The files of a replica, or of one that was set aside. */
export interface ReplicaFiles {
  readonly disk: SimDisk
  readonly directory: string
  readonly isKept: boolean
  readonly intact: readonly StoredBatch[]
}

/** Returns why no copy of some damaged offset can be used; null if each hole has a usable copy, or none at all. */
export function whyNoCopyIsUsable(replicas: readonly ReplicaFiles[]): string | null {
  for (const damaged of replicas.filter(({ isKept }) => !isKept))
    for (const offset of missingOffsets(damaged)) {
      const reasons = replicas.flatMap((source) => {
        const copy = source.intact.find((one) => one.offset <= offset && offset < one.endOffset)
        return copy === undefined ? [] : [whyUnusable(copy, source, damaged)]
      })
      if (reasons[0] !== undefined && !reasons.includes(null)) return reasons[0]
    }
  return null
}

/** Returns why nothing confirms that an intact batch is the one at its offset; null if something does. */
export function whyUnconfirmed(copy: StoredBatch, source: ReplicaFiles): string | null {
  if (isLone(copy, source)) return 'a lone batch'
  return isInLastRun(copy, source) ? 'a last run between damage' : null
}

function whyUnusable(copy: StoredBatch, source: ReplicaFiles, damaged: ReplicaFiles): string | null {
  const unconfirmed = whyUnconfirmed(copy, source)
  if (unconfirmed !== null) return unconfirmed
  if (cannotCompact(source, damaged) || cannotCompact(damaged, source))
    return 'a new replica that cannot compact'
  if (source.isKept && isCompacted(bytesOf(copy, source)) && hasDiverged(source, damaged))
    return 'a compacted copy of another history'
  return null
}

/** Returns the offsets below the last intact batch that no intact batch has, and the first of any damage after it. */
function missingOffsets({ disk, intact }: ReplicaFiles): number[] {
  const gaps = intact.flatMap(({ offset, segment }, index) => {
    const from = intact[index - 1]?.endOffset ?? segment.baseOffset
    return Array.from({ length: offset - from }, (_, step) => from + step)
  })
  const last = intact.at(-1)
  const endsInDamage =
    last &&
    disk
      .bytesOf(last.segment.path)
      .subarray(last.to)
      .some((byte) => byte !== 0)
  return endsInDamage ? [...gaps, last.endOffset] : gaps
}

/** Whether damage precedes a batch, and the header after it does not confirm its offset. */
function isLone({ segment, from, to, endOffset }: StoredBatch, { disk, intact }: ReplicaFiles): boolean {
  if (from === 0 || intact.some((one) => one.segment === segment && one.to === from)) return false
  const bytes = disk.bytesOf(segment.path)
  const nextOffset =
    to + batch.batchHeaderSize <= bytes.length ? batch.baseOffset(bytes, to) : segment.nextBaseOffset
  return nextOffset !== endOffset
}

/** Whether a batch is among the last intact ones of a log, which damage precedes and a header with a wrong offset follows. */
function isInLastRun(copy: StoredBatch, { disk, intact }: ReplicaFiles): boolean {
  const last = intact.at(-1)
  const first = intact.findLast(
    (one, at) => one.segment !== intact[at - 1]?.segment || one.from !== intact[at - 1]?.to,
  )
  if (first === undefined || last === undefined || first.from === 0 || copy.offset < first.offset)
    return false
  if (last.segment.nextBaseOffset !== undefined) return false
  const header = disk.bytesOf(last.segment.path).subarray(last.to, last.to + batch.batchHeaderSize)
  if (header.every((byte) => byte === 0)) return false
  return (
    header.length < batch.batchHeaderSize ||
    (batch.baseOffset(header, 0) !== last.endOffset && batch.magic(header, 0) !== batch.currentMagic)
  )
}

/** Whether damage keeps a new replica from compacting as far as `peer` has removed tombstones. */
function cannotCompact(replica: ReplicaFiles, peer: ReplicaFiles): boolean {
  const isNew = /-\d+\.\d+(\.\d+\.\w+)?$/.test(replica.directory)
  const isBehind = compactionOf(replica).cleanOffset < compactionOf(peer).removalOffset
  return isNew && isBehind && (replica.isKept || missingOffsets(replica).length > 0)
}

function hasDiverged(kept: ReplicaFiles, damaged: ReplicaFiles): boolean {
  const epochOf = (one: StoredBatch, files: ReplicaFiles): number => batch.leaderEpoch(bytesOf(one, files), 0)
  return kept.intact.some((own) =>
    damaged.intact.some(
      (other) =>
        other.offset < own.endOffset &&
        own.offset < other.endOffset &&
        epochOf(own, kept) !== epochOf(other, damaged),
    ),
  )
}

function bytesOf({ segment, from, to }: StoredBatch, { disk }: ReplicaFiles): Buffer {
  return disk.bytesOf(segment.path).subarray(from, to)
}

function compactionOf({ disk, directory }: ReplicaFiles): CompactionState {
  const log = { disk: disk.mount(), directory, files: new FilePool({ disk: disk.mount(), openMax: 2 }) }
  return { cleanOffset: readCleanerOffset(log), removalOffset: readCleanerOffset(log, removalOffsetName) }
}
