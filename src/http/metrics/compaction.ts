/** What `/metrics` shows of compaction. Its rounds and failures are among the events. */
import type { HttpContext } from '../context.ts'
import type { Exposition } from './exposition.ts'

export function addCompaction(out: Exposition, { status }: HttpContext): void {
  const { bytesRemoved, recordsRemoved, failedPartitions, heldPartitions, dirtyRatioMax } =
    status.compaction()
  out.add(
    'counter',
    'lograft_compaction_removed_bytes_total',
    'Size of what compaction has removed.',
    bytesRemoved,
  )
  out.add(
    'counter',
    'lograft_compaction_removed_records_total',
    'Records that compaction has removed, because there was a later one with their key.',
    recordsRemoved,
  )
  out.add(
    'gauge',
    'lograft_compaction_failed_partitions',
    'Replicas whose last compaction has failed.',
    failedPartitions,
  )
  out.add(
    'gauge',
    'lograft_compaction_held_partitions',
    'Replicas that keep expired tombstones or transaction markers, because another replica may need them.',
    heldPartitions,
  )
  out.add(
    'gauge',
    'lograft_compaction_dirty_ratio_max',
    'Part of the least compacted log that compaction has not reached yet.',
    dirtyRatioMax,
  )
}
