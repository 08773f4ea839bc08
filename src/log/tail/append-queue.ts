/**
 * Queues the batches that are appended but not readable yet. Consecutive batches for one segment form one *write*. A
 * Raft entry that is not a record, such as a change of voters, ends the current write.
 *
 * The queue decides at append time which batch begins a new segment. The reason is that each new segment needs a
 * snapshot of the producer states before its first batch. By the time the batch is written, those states would already
 * include later batches.
 */

import { releaseAll, retain } from '../../base/buffer-pool.ts'
import { sizeOf } from '../../base/bytes.ts'
import { Deque } from '../../base/deque.ts'
import * as batch from '../../records/batch.ts'
import type { LogSettings } from '../log.ts'
import type { LogParts } from '../log-parts.ts'
import { isTimeToRoll } from '../segment/roll.ts'
import { indexEntryBytes, relativeOffsetMax } from '../segment/segment-index.ts'
import type { ProducerEntry } from '../state/producers.ts'
import type { SegmentWrite } from '../wal/wal-tail.ts'

export class QueuedWrite implements SegmentWrite {
  baseOffset = 0
  position = 0
  endPosition = 0
  readonly batches: Buffer[] = [noBatch]
  bytes = 0
  /** When the last batch was appended, by the wall clock of the leader. */
  appendedMs = 0
  previousCrc = 0
  /**
   * How many Raft control entries, such as changes of voters, must be synced before the first batch is written. It is 0
   * unless one may lie directly before that batch. See `ControlLog.blocksBatch`.
   */
  controlEntriesBefore = 0
  /** If this write begins a new segment, the producer states before its first batch; otherwise null. */
  producersBefore: readonly ProducerEntry[] | null = null
}

const noBatch = Buffer.alloc(0)

export class AppendQueue {
  readonly #parts: LogParts
  readonly #writes = new Deque<QueuedWrite>()
  /** The active segment as it will be after all queued writes; null if the next batch begins a new segment. */
  #target: { baseOffset: number; bytes: number; firstAppendMs: number; indexBytes: number } | null = null
  /** The Raft log position after the last appended batch; -1 if it is not known. */
  #batchEnd: number
  /** The last dequeued write object, kept for reuse so that an append usually allocates nothing. */
  #spare: QueuedWrite | null = null

  constructor(parts: LogParts) {
    this.#parts = parts
    this.#batchEnd = parts.positions.end
    this.continueActive()
  }

  get first(): QueuedWrite | null {
    return this.#writes.first ?? null
  }

  get bytes(): number {
    let bytes = 0
    for (const write of this.#writes) bytes += write.bytes
    return bytes
  }

  /**
   * Queues a batch at the end of the log. Call this method before the log's end offset and producer states are updated
   * for the batch, because it reads their old values.
   */
  push(bytes: Buffer, count: number, appendedMs: number): void {
    const { context, positions, producers } = this.#parts
    const { end: position, endOffset: baseOffset } = positions
    const settings = context.settings()
    const followsControlEntry = position !== this.#batchEnd
    let producersBefore: ProducerEntry[] | null = null
    if (this.#target === null || this.#mustRoll(bytes, settings, appendedMs)) {
      this.#target = { baseOffset, bytes: 0, firstAppendMs: appendedMs, indexBytes: 0 }
      producersBefore = [...producers.entries()]
    }
    let write = this.#writes.last
    if (write === undefined || followsControlEntry || producersBefore !== null) {
      write = this.#spare ?? new QueuedWrite()
      this.#spare = null
      write.baseOffset = baseOffset
      write.position = position
      write.batches[0] = bytes
      write.bytes = 0
      write.controlEntriesBefore = followsControlEntry ? this.#parts.controlLog.blockingEntries : 0
      write.producersBefore = producersBefore
      this.#writes.push(write)
    } else write.batches.push(bytes)
    write.bytes += bytes.length
    write.appendedMs = appendedMs
    write.endPosition = this.#batchEnd = position + count
    retain(bytes)
    this.#target.bytes += bytes.length
    // The index gets at most one entry per batch and one per interval.
    this.#target.indexBytes += indexEntryBytes * Math.min(1, bytes.length / settings.indexIntervalBytes)
  }

  /** Removes the oldest queued write and releases its buffers. Its batches must already be in their segment. */
  dequeue(): void {
    const write = this.#writes.shift() as QueuedWrite
    releaseAll(write.batches)
    if (write.batches.length > 1) write.batches.length = 1
    write.batches[0] = noBatch
    write.producersBefore = null
    this.#spare = write
  }

  /** Splits the first queued write in two. It must have at least two batches. */
  splitFirst(): void {
    const rest = this.#writes.first as QueuedWrite
    const write = new QueuedWrite()
    const batches = rest.batches.splice(0, rest.batches.length >> 1)
    const offsets = batch.baseOffset(rest.batches[0] as Buffer, 0) - rest.baseOffset
    Object.assign(write, rest, { batches, bytes: sizeOf(batches), endPosition: rest.position + offsets })
    rest.baseOffset += offsets
    rest.position += offsets
    rest.bytes -= write.bytes
    rest.controlEntriesBefore = 0
    rest.producersBefore = null
    this.#writes.unshift(write)
  }

  /**
   * Tells the queue that the log has rolled to a new segment at `offset`, a roll that the queue did not plan.
   * @param stagedBytes the size of the batches that the new segment already holds
   */
  rolledAt(offset: number, stagedBytes: number): void {
    if (this.#target !== null && this.#target.baseOffset < offset)
      this.#target = { ...this.#target, baseOffset: offset, bytes: stagedBytes + this.bytes }
  }

  clear(): void {
    this.#writes.clear()
    this.#batchEnd = -1
  }

  *batches(): Generator<Buffer, void, void> {
    for (const write of this.#writes) yield* write.batches
  }

  /**
   * Returns the base offset of the batch that contains `offset`. Searches the queue first, then the segments.
   * @throws Faulted if a segment cannot be read
   */
  baseOf(offset: number): number {
    for (const bytes of this.batches())
      if (batch.baseOffset(bytes, 0) <= offset && offset < batch.nextOffset(bytes, 0))
        return batch.baseOffset(bytes, 0)
    return this.#parts.segments.baseOf(offset)
  }

  /** If the queue is empty, directs the next batch to the active segment, or to a new segment if none is active. */
  continueActive(): void {
    if (this.first !== null) return
    const { active } = this.#parts.segments
    if (active === null) this.#target = null
    else {
      const { baseOffset, bytes, firstAppendMs, index } = active
      this.#target = { baseOffset, bytes, firstAppendMs, indexBytes: index.sizeBytes }
    }
  }

  /**
   * Drops the queued batches at and above `offset`. If a dropped batch was going to begin a new segment, the next
   * appended batch begins a new segment instead.
   */
  truncate(offset: number): void {
    this.#batchEnd = -1
    for (let write = this.#writes.last; write !== undefined; write = this.#writes.last) {
      while (write.batches.length > 0 && batch.baseOffset(write.batches.at(-1) as Buffer, 0) >= offset) {
        const { length } = write.batches.pop() as Buffer
        write.bytes -= length
        write.endPosition = write.position + offset - write.baseOffset
        if (this.#target !== null) this.#target.bytes -= length
      }
      if (write.batches.length > 0) return
      this.#writes.pop()
      if (write.producersBefore !== null) this.#target = null
    }
  }

  #mustRoll(bytes: Buffer, settings: LogSettings, nowMs: number): boolean {
    const target = this.#target
    if (target === null || target.bytes === 0) return false
    return (
      target.bytes + bytes.length > settings.segmentBytesMax ||
      isTimeToRoll(target.firstAppendMs, nowMs, settings) ||
      target.indexBytes + indexEntryBytes > settings.indexBytesMax ||
      batch.lastOffset(bytes, 0) - target.baseOffset > relativeOffsetMax
    )
  }
}
