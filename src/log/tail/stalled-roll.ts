/**
 * Ends the active segment of a stalled log if it holds deleted records. The batches that wait for disk space would keep
 * that segment active, although they may need its space. They move to a new segment instead.
 */
import type { LogParts } from '../log-parts.ts'
import type { Segment } from '../segment/segment.ts'
import { producersAt } from '../state/producer-replay.ts'
import { sealActive } from './active-segment.ts'
import type { UnwrittenTail } from './tail.ts'

/** Call it from an action in the disk queue. @param base the batches below this offset are deleted @throws Faulted */
export function rollStalledTail(parts: LogParts, tail: UnwrittenTail, base: number): void {
  const { segments, positions, controlLog } = parts
  const { active } = segments
  if (!tail.isStalled || tail.hasTruncation || tail.flushStatus === 'running') return
  if (active === null || active.bytes === 0 || active.baseOffset >= base) return
  // A batch that only the write-ahead log makes durable stays, because its replay needs the batch before it.
  const offset = Math.max(
    base,
    positions.flushedOffset,
    controlLog.controlEntries.offsetAt(positions.durable),
  )
  const next = tail.queue.first
  if (offset < active.endOffset) moveStaged(parts, tail, active, offset)
  else if (tail.flushStatus === 'done' && next?.producersBefore === null) {
    next.producersBefore = producersAt(parts, active.endOffset)
    tail.queue.rolledAt(active.endOffset, 0)
    sealActive(parts, next.producersBefore, active.endOffset <= base)
  }
}

/** Moves the staged batches from `offset` on. Nothing awaits, so they are readable all the time. @throws Faulted */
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
    // After a failure the batches return to their segment.
    const target = segments.active ?? active
    target.addUnflushed([moved], active.lastAppendMs).add(moved)
    tail.recount()
  }
}
