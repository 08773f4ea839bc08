/**
 * Moves queued batches into the active segment, which is the last one of a log, and begins new segments. From then on
 * the batches can be read. A small write is copied to the write-ahead log (wal/wal-tail.ts), and the segment keeps that
 * copy. With or without a copy, write-behind.ts writes the batches to the file.
 */
import { assert } from '../base/assert.ts'
import { sizeOf } from '../base/bytes.ts'
import { OutOfResources } from '../base/errors.ts'
import * as batch from '../records/batch.ts'
import { AppendQueue, type PendingWrite } from './append-queue.ts'
import type { Durability } from './durability.ts'
import type { LogContext } from './log-context.ts'
import type { Recovered } from './recovery/recovery.ts'
import type { Segment } from './segment/segment.ts'
import type { Shortage } from './shortage.ts'
import type { ProducerEntry } from './state/producers.ts'
import type { SegmentWrite } from './wal/wal-tail.ts'
import type { WriteBehind } from './write-behind.ts'

export interface SegmentWriterOptions {
  readonly context: Pick<LogContext, 'directory' | 'settings' | 'space' | 'wal'>
  readonly recovered: Recovered
  readonly durability: Durability
  readonly writeBehind: WriteBehind
  readonly shortage: Pick<Shortage, 'cause'>
  /** Called when `wait` has ended, so that `write` may get further. */
  readonly onWaitEnded: () => void
}

export class SegmentWriter {
  readonly queue = new AppendQueue()
  readonly #options: SegmentWriterOptions
  #active: Segment | null
  #wait: Promise<void> | null = null
  /** Whether the batches come from the write-ahead log. They do not return to it, and their disk space was reserved. */
  isReplaying = false

  constructor(options: SegmentWriterOptions) {
    this.#options = options
    this.#active = options.recovered.segments.last ?? null
    this.queue.setTarget(this.#active)
  }

  /** The segment that batches are added to; null if the next batch begins one. */
  get active(): Segment | null {
    return this.#active
  }

  /** What the queue waits for, or null: space in the ring, or the flush of a backlog or of a complete segment. */
  get wait(): Promise<void> | null {
    return this.#wait
  }

  /** The log is empty: the next batch begins a segment. */
  reset(): void {
    this.#options.writeBehind.discard()
    this.#active = null
    this.queue.setTarget(null)
  }

  /**
   * Truncates the segments to `offset` in memory; the queue must be truncated already. Returns a function that
   * truncates the files, before which the barrier may have to be lowered and a flush has to end.
   */
  truncate(offset: number): () => void {
    const { recovered, durability, writeBehind } = this.#options
    const { segments, snapshots } = recovered
    const removed = segments.takeFrom(offset)
    for (const segment of removed) segment.dropUnflushed()
    const last = segments.last ?? null
    const truncatesActive = last !== null && last.endOffset > offset
    // A sealed segment that stays whole stays sealed, because compaction may be replacing it.
    const active = truncatesActive || last === this.#active ? last : null
    if (truncatesActive) last.truncate(last.locate(offset))
    writeBehind.recount()
    this.#active = active
    if (this.queue.isEmpty) this.queue.setTarget(active)
    return () => {
      for (const segment of removed) segments.remove(segment)
      if (truncatesActive) {
        last.file.truncate(last.flushedEnd.position)
        durability.markSegmentDirty(last, last.trimIndex())
      }
      snapshots.removeAbove(offset)
      durability.markDirectoryDirty()
    }
  }

  /**
   * Moves the queue into the segments in order, up to a write that has to `wait` or that `isBlocked` holds back
   * (AppendQueue#next), or up to a shortage. After that it may be called again. @throws Faulted
   */
  write(isBlocked: boolean): void {
    const { queue } = this
    for (let write = queue.next(isBlocked); write !== undefined; write = queue.next(isBlocked)) {
      if (this.#wait !== null || this.#options.shortage.cause !== null) return
      const wait = this.#add(write)
      if (wait === null) continue
      this.#wait = wait.then(() => {
        this.#wait = null
        this.#options.onWaitEnded()
      })
    }
  }

  /** Adds the oldest write of the queue to its segment, or returns what it has to wait for. */
  #add(pending: PendingWrite): Promise<void> | null {
    const { durability, writeBehind } = this.#options
    const { tail } = durability
    const write = this.#describe(pending)
    this.#checkSpace(write.bytes)
    if (pending.newSegment !== null && this.#active?.baseOffset !== pending.baseOffset) {
      writeBehind.flush()
      if (!writeBehind.isIdle) return writeBehind.flushed()
      this.#beginSegment(pending.baseOffset, pending.newSegment.producers)
    }
    const segment = this.#active
    assert(segment !== null && segment.endOffset === pending.baseOffset, 'a write continues its segment')
    const isCopied = !this.isReplaying && tail?.accepts(write) === true
    if (!isCopied && writeBehind.isBacklogged) return writeBehind.flushed()
    const wait = isCopied ? tail.waitForSpace(write) : null
    if (wait !== null) return wait
    segment.addUnflushed(write.batches, write.appendedMs)
    if (!isCopied) tail?.bypass(write)
    writeBehind.add(segment, write, isCopied ? tail.copy(write) : null)
    this.queue.dequeue()
    if (!isCopied || writeBehind.hasChunk) writeBehind.flush()
    return null
  }

  #describe({ batches, baseOffset, appendedMs, newSegment }: PendingWrite): SegmentWrite {
    const { context, recovered } = this.#options
    const { marks } = recovered.journal
    const endOffset = batch.nextOffset(batches.at(-1) as Buffer, 0)
    assert(endOffset > baseOffset, 'a queued batch does not change')
    const position = marks.positionOf(baseOffset)
    const endPosition = marks.positionOf(endOffset - 1) + 1
    const hasMark = endPosition - position !== endOffset - baseOffset
    const continuesSegment = newSegment === null && baseOffset !== this.#active?.baseOffset
    const isPlain = continuesSegment && !hasMark && context.settings().syncsEveryWrite === true
    return { batches, bytes: sizeOf(batches), appendedMs, position, endPosition, isPlain }
  }

  /** Reserves the disk space before the batches can be acknowledged. @throws OutOfResources */
  #checkSpace(bytes: number): void {
    const { settings, space, wal, directory } = this.#options.context
    if (settings().preallocatedBytesMin > 0) return
    if (space?.isForRecords(bytes + (wal?.flusher.unflushedBytes ?? 0), this.isReplaying) !== false) return
    throw new OutOfResources(
      'disk',
      `write to ${directory}: the remaining disk space is reserved for deletions`,
    )
  }

  /** Ends the active segment at `offset`, the end of the log; the next batch begins a new one. @throws Faulted */
  roll(offset: number): void {
    this.seal(offset)
    this.queue.setTarget(null)
  }

  /**
   * Ends the active segment at `offset` and writes a snapshot of the producer states there. With `isObsolete` the
   * segment is about to be deleted, so its index is not written: a full disk may lack the space. @throws Faulted
   */
  seal(offset: number, producers = this.#currentProducers(), isObsolete = false): void {
    assert(this.#options.writeBehind.isIdle, 'a segment is flushed before it is sealed')
    if (this.#active === null) return
    if (isObsolete) this.#active.trim()
    else this.#active.seal()
    this.takeSnapshot(offset, producers, this.#active.lastAppendMs)
    this.#options.durability.markSegmentDirty(this.#active, !isObsolete)
    this.#active = null
  }

  /** @throws Faulted */
  takeSnapshot(offset: number, producers = this.#currentProducers(), lastAppendMs?: number): void {
    const { recovered, durability } = this.#options
    const epoch = recovered.journal.marks.epochAt(offset - 1)
    recovered.snapshots.write({ offset, epoch, entries: producers, lastAppendMs })
    durability.markDirectoryDirty()
  }

  /**
   * Makes the producer states below `offset` durable in snapshots, because the segments below it are about to
   * be deleted. That includes the active segment if nothing more is to be written to it. @throws Faulted
   */
  async preserveProducers(offset: number): Promise<void> {
    const active = this.#active
    const next = this.queue.first
    const isComplete = next?.newSegment !== null && this.#options.writeBehind.isIdle
    if (active !== null && active.endOffset <= offset && isComplete) {
      this.seal(active.endOffset, next?.newSegment?.producers, true)
      if (next === undefined) this.queue.setTarget(null)
    }
    const { recovered, durability } = this.#options
    if (recovered.snapshots.isDirty)
      await Promise.all([recovered.snapshots.sync(), durability.syncDirectory()])
  }

  #currentProducers(): readonly ProducerEntry[] {
    return [...this.#options.recovered.producers.entries()]
  }

  #beginSegment(baseOffset: number, producers: readonly ProducerEntry[]): void {
    this.seal(baseOffset, producers)
    this.#active = this.#options.recovered.segments.add(baseOffset, null)
  }
}
