/**
 * Appended batches that are not in a segment yet, grouped into writes of consecutive batches for one segment.
 *
 * The queue decides at append time which batch begins a new segment. A snapshot of the producer states goes
 * with each new segment, and at the time of the write those states already cover later batches.
 */

import { assert } from '../base/assert.ts'
import { releaseAll, retain } from '../base/buffer-pool.ts'
import { sizeOf } from '../base/bytes.ts'
import { Deque } from '../base/deque.ts'
import * as batch from '../records/batch.ts'
import type { LogSettings } from './log.ts'
import { isTimeToRoll } from './segment/roll.ts'
import type { Segment } from './segment/segment.ts'
import type { ProducerEntry, Producers } from './state/producers.ts'

export interface PendingWrite {
  readonly baseOffset: number
  /**
   * The producer states below `baseOffset` if the write begins a new segment; null if it continues the last
   * one.
   */
  readonly newSegment: { readonly producers: readonly ProducerEntry[] } | null
  /** A mark other than an epoch start lies directly before the first batch; see Journal#blocksBatches. */
  readonly isAfterNonEpochMark: boolean
  readonly batches: Buffer[]
  /** When the last batch was appended, by the wall clock of the leader. */
  appendedMs: number
}

/** A relative offset in the index is a uint32, but Kafka's clients and tools read it as an int32. */
const relativeOffsetMax = 0x7fffffff
const indexEntryBytes = 16

export class AppendQueue {
  readonly #writes = new Deque<PendingWrite>()
  /**
   * The segment of the last appended batch as it will be once the queue is written; null if the next batch
   * begins one.
   */
  #target: { baseOffset: number; bytes: number; firstAppendMs: number; indexBytes: number } | null = null
  #isAfterNonEpochMark = false

  get isEmpty(): boolean {
    return this.#writes.size === 0
  }

  get bytes(): number {
    let bytes = 0
    for (const { batches } of this.#writes) bytes += sizeOf(batches)
    return bytes
  }

  get first(): PendingWrite | undefined {
    return this.#writes.first
  }

  /** A mark other than an epoch start was appended: the next batch begins a write of its own. */
  noteNonEpochMark(): void {
    this.#isAfterNonEpochMark = true
  }

  push(bytes: Buffer, settings: LogSettings, nowMs: number, producers: Pick<Producers, 'entries'>): void {
    const baseOffset = batch.baseOffset(bytes, 0)
    const isAfterNonEpochMark = this.#isAfterNonEpochMark
    this.#isAfterNonEpochMark = false
    const last = this.#writes.last
    if (this.#target === null || this.#mustRoll(bytes, settings, nowMs)) {
      this.#target = { baseOffset, bytes: 0, firstAppendMs: nowMs, indexBytes: 0 }
      const newSegment = { producers: [...producers.entries()] }
      this.#writes.push({ baseOffset, newSegment, isAfterNonEpochMark, batches: [bytes], appendedMs: nowMs })
    } else if (last === undefined || isAfterNonEpochMark) {
      this.#writes.push({
        baseOffset,
        newSegment: null,
        isAfterNonEpochMark,
        batches: [bytes],
        appendedMs: nowMs,
      })
    } else {
      last.batches.push(bytes)
      last.appendedMs = nowMs
    }
    retain(bytes)
    this.#target.bytes += bytes.length
    // The index gets at most one entry per batch and one per interval.
    this.#target.indexBytes += indexEntryBytes * Math.min(1, bytes.length / settings.indexIntervalBytes)
  }

  /** Returns the oldest write; undefined if it follows a mark and `isBlocked` says that such batches must wait. */
  next(isBlocked: boolean): PendingWrite | undefined {
    const write = this.#writes.first
    return isBlocked && write?.isAfterNonEpochMark ? undefined : write
  }

  /** The oldest write is in its segment: removes it and releases its buffers. */
  dequeue(): void {
    const write = this.#writes.shift()
    assert(write !== undefined, 'a write was in the queue')
    releaseAll(write.batches)
  }

  /** The base offset of the queued batch that holds `offset`; null if no queued batch does. */
  baseOf(offset: number): number | null {
    for (const bytes of this.batches()) {
      if (batch.nextOffset(bytes, 0) <= offset) continue
      const base = batch.baseOffset(bytes, 0)
      return base <= offset ? base : null
    }
    return null
  }

  /** Drops all writes, because the log has a fault or closes. */
  clear(): void {
    this.#writes.clear()
  }

  /** All queued batches in order. */
  *batches(): Generator<Buffer, void, void> {
    for (const write of this.#writes) yield* write.batches
  }

  /** Makes the next batch continue `segment`, or begin a new segment if it is null. The queue must be empty. */
  setTarget(segment: Segment | null): void {
    this.#target = segment
      ? {
          baseOffset: segment.baseOffset,
          bytes: segment.bytes,
          firstAppendMs: segment.firstAppendMs,
          indexBytes: segment.indexBytes,
        }
      : null
  }

  /** Drops the batches at and above `offset`. If one of them began a segment, the next batch begins one again. */
  truncate(offset: number): void {
    let droppedBytes = 0
    let dropsSegment = false
    for (let write = this.#writes.last; write !== undefined; write = this.#writes.last) {
      while (write.batches.length > 0 && batch.baseOffset(write.batches.at(-1) as Buffer, 0) >= offset) {
        droppedBytes += write.batches.pop()?.length ?? 0
      }
      if (write.batches.length > 0) break
      this.#writes.pop()
      dropsSegment ||= write.newSegment !== null
    }
    if (dropsSegment) this.#target = null
    else if (this.#target !== null) this.#target.bytes -= droppedBytes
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
