/** Seals the active segment of a log, and writes producer snapshots. */
import { assert } from '../../base/assert.ts'
import type { LogParts } from '../log-parts.ts'
import type { ProducerEntry } from '../state/producers.ts'

/**
 * Seals the active segment, and writes a snapshot of the producer states at its end.
 * @param entries the producer states at the end of the segment; null for the current states
 * @param isObsolete skips writing the index, because the segment is about to be deleted and the disk may be full
 * @throws Faulted if a file cannot be written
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

/**
 * Writes a snapshot of the producer states at `offset`.
 * @param entries the states to save; null for the current states
 * @throws Faulted if the file cannot be written
 */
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
