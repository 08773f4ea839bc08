/**
 * Rolls the active segment when a full disk has paused writes and the segment holds deleted records. The unwritten
 * batches move to a new segment. Otherwise they would keep the old segment active, and it could not be deleted.
 */
import type { LogParts } from '../log-parts.ts'
import type { Segment } from '../segment/segment.ts'
import { producersAt } from '../state/producer-replay.ts'
import { sealActive, writeSnapshot } from './active-segment.ts'
import type { UnwrittenTail } from './tail.ts'

/**
 * Rolls the active segment while writes are paused, so that the old segment can be deleted. Does nothing unless the
 * segment holds deleted batches.
 * Call this function inside `diskQueue.enqueue`, so that no sync runs at the same time.
 * @param base the offset below which batches are deleted
 * @throws Faulted if a file cannot be read or written
 */
export function rollStalledTail(parts: LogParts, tail: UnwrittenTail, base: number): void {
  const { segments, positions, controlLog } = parts
  const { active } = segments
  if (!tail.isStalled || tail.hasTruncation || tail.flushStatus === 'running') return
  if (active === null || active.bytes === 0 || active.baseOffset >= base) return
  // Batches that are durable only in the write-ahead log must stay in the old segment. After a crash, recovery can
  // replay such a batch only if the batch before it still exists.
  const offset = Math.max(
    base,
    positions.flushedOffset,
    controlLog.controlEntries.offsetAt(positions.durable),
  )
  const next = tail.queue.first
  if (offset < active.endOffset) moveStaged(parts, tail, active, offset)
  else if (tail.flushStatus === 'pending' && active.endOffset <= base) dropDeleted(parts, tail, active)
  else if (tail.flushStatus === 'done' && next?.producersBefore === null) {
    next.producersBefore = producersAt(parts, active.endOffset)
    tail.queue.rolledAt(active.endOffset, 0)
    sealActive(parts, next.producersBefore, active.endOffset <= base)
  }
}

/**
 * Closes a segment whose batches are all deleted, without writing those that are still in memory.
 * @throws Faulted if a file cannot be read or written
 */
function dropDeleted(parts: LogParts, tail: UnwrittenTail, active: Segment): void {
  const { segments, positions, durability } = parts
  const { endOffset } = active
  const producers = producersAt(parts, endOffset)
  const flushed = active.locate(active.flushedEnd.offset)
  writeSnapshot(parts, endOffset, producers, active.lastAppendMs)
  durability.walTail?.abandon()
  active.truncate(flushed)
  positions.flushedTo(endOffset)
  segments.active = null
  tail.recount()
  const next = tail.queue.first
  if (next !== null) next.producersBefore ??= producers
  tail.queue.rolledAt(endOffset, 0)
  tail.queue.continueActive()
}

/**
 * Moves the unflushed batches at or after `offset` into a new segment. They stay readable during the move.
 * @throws Faulted if a file cannot be read or written
 */
function moveStaged(parts: LogParts, tail: UnwrittenTail, active: Segment, offset: number): void {
  const { segments, positions, durability, controlLog } = parts
  const place = active.locate(offset)
  const moved = Buffer.allocUnsafe(active.bytes - place.position)
  active.unflushed?.copyTo(moved, place.position)
  durability.walTail?.abandon()
  active.truncate(place)
  try {
    active.flush(0)
    durability.markSegmentDirty(active, false)
    positions.flushedTo(offset)
    sealActive(parts, producersAt(parts, offset), offset <= controlLog.controlEntries.base.offset)
    segments.active = segments.add(offset, null)
    tail.queue.rolledAt(offset, moved.length)
  } finally {
    // If the roll has failed, the batches go back to the old segment.
    const target = segments.active ?? active
    target.addUnflushed([moved], active.lastAppendMs).add(moved)
    tail.recount()
  }
}
