/** Ends the active segment of a log, to which batches are staged. */
import { assert } from '../../base/assert.ts'
import type { LogParts } from '../log-parts.ts'
import type { ProducerEntry } from '../state/producers.ts'

/**
 * Seals the active segment, and writes a snapshot of the producer states at its end. @throws Faulted
 * @param entries those states; null if no batch is queued, so that they are the current ones
 * @param isObsolete the segment is about to be deleted, so its index is not written: a full disk may lack the space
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

/** @throws Faulted */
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
