/** Seals the active segment of a log, and writes producer snapshots. */
import { assert } from '../../base/assert.ts'
import type { LogParts } from '../log-parts.ts'
import type { ProducerEntry } from '../state/producers.ts'

/**
 * Seals the active segment, and writes a snapshot of the producer states at its end. @throws Faulted
 * @param entries the producer states at the end of the segment; null for the current states
 * @param isObsolete skips writing the index, because the segment is about to be deleted and the disk may be full
 */
export function sealActive(
  parts: LogParts,
  entries: readonly ProducerEntry[] | null,
  isObsolete = false,
): void {
  const { active } = parts.segments
  if (active === null) return
  assert(active.unflushed === null, 'a segment is flushed before it is sealed')
  if (isObsolete) active.trim()
  else active.seal()
  writeSnapshot(parts, active.endOffset, entries, active.lastAppendMs)
  parts.durability.markSegmentDirty(active, !isObsolete)
  parts.segments.active = null
}

/** Saves the producer states at `offset`. If `entries` is null, the current states are saved. @throws Faulted */
export function writeSnapshot(
  { controlLog, snapshots, producers, durability }: LogParts,
  offset: number,
  entries: readonly ProducerEntry[] | null,
  lastAppendMs?: number,
): void {
  const epoch = controlLog.controlEntries.epochAt(offset - 1)
  snapshots.write({ offset, epoch, entries: entries ?? [...producers.entries()], lastAppendMs })
  durability.markDirectoryDirty()
}
