/**
 * Writes queued batches to the active segment, which is the last one of a log.
 *
 * Small writes are synchronous. Large ones, and all while the disk is busy, run in the thread pool
 * (write-offload.ts): one such write is in flight at a time, and batches that are appended meanwhile go into
 * the next. The write stays first in the queue, and the segment's size and index do not change, until it has
 * completed, so that readers never see a part of it. A truncation may drop batches of the write in flight
 * from the queue. They are then never counted, and the truncation removes their bytes from the file
 * (LogWriter#truncate).
 */
import { assert } from '../base/assert.ts'
import { sizeOf } from '../base/bytes.ts'
import { Faulted, OutOfResources } from '../base/errors.ts'
import { AppendQueue, type PendingWrite } from './append-queue.ts'
import type { Durability } from './durability.ts'
import type { DiskQueue } from './files/disk-queue.ts'
import type { LogContext } from './log-context.ts'
import type { Recovered } from './recovery/recovery.ts'
import type { Segment } from './segment/segment.ts'
import type { ProducerEntry } from './state/producers.ts'
import type { WriteOffload } from './write-offload.ts'

export interface SegmentWriterOptions extends Pick<LogContext, 'clock' | 'directory' | 'settings' | 'space'> {
  readonly recovered: Recovered
  readonly durability: Durability
  readonly diskQueue: DiskQueue
  readonly writeOffload: WriteOffload
  /** Called when a write in flight has ended. A full disk is passed as `shortage`; `diskQueue` has any other fault. */
  readonly onWriteCompleted: (shortage: OutOfResources | null) => void
}

export class SegmentWriter {
  readonly queue = new AppendQueue()
  readonly #options: SegmentWriterOptions
  #active: Segment | null
  #inFlight: Promise<void> | null = null

  constructor(options: SegmentWriterOptions) {
    this.#options = options
    this.#active = options.recovered.segments.last ?? null
    this.queue.setTarget(this.#active)
  }

  /** The segment that batches are written to; null if the next batch begins one. */
  get active(): Segment | null {
    return this.#active
  }

  get hasWriteInFlight(): boolean {
    return this.#inFlight !== null
  }

  /** Resolves when no write is in flight. */
  async writeCompleted(): Promise<void> {
    await this.#inFlight
  }

  /** The log is empty: the next batch begins a segment. */
  reset(): void {
    this.#active = null
    this.queue.setTarget(null)
  }

  /**
   * Truncates the segments to `offset` in memory; the queue must be truncated already. Returns a function that
   * truncates the files, before which the barrier may have to be lowered.
   */
  truncate(offset: number): () => void {
    const { recovered, durability } = this.#options
    const { segments, snapshots } = recovered
    const truncatesInFlight = offset < this.queue.inFlightEnd
    const removed = segments.takeFrom(offset)
    const last = segments.last ?? null
    const truncatesActive = last !== null && last.endOffset > offset
    // A sealed segment that stays whole stays sealed, because compaction may be replacing it.
    const active = truncatesActive || last === this.#active ? last : null
    if (truncatesActive) {
      const place = last.locate(offset)
      last.truncate(place)
    }
    this.#active = active
    if (this.queue.isEmpty) this.queue.setTarget(active)
    return () => {
      for (const segment of removed) segments.remove(segment)
      if (active !== null && (truncatesActive || truncatesInFlight)) {
        active.file.truncate(active.bytes)
        durability.markSegmentDirty(active, active.trimIndex())
      }
      snapshots.removeAbove(offset)
      durability.markDirectoryDirty()
    }
  }

  /**
   * Writes the queue in order, up to a write that goes to the thread pool or that `isBlocked` holds back
   * (AppendQueue#next). No write may be in flight. After OutOfResources it may be called again, and continues
   * with the write that failed. @throws Faulted
   */
  write(isBlocked: boolean): void {
    const { clock, writeOffload, settings, space, directory } = this.#options
    // Only a write on the event loop renews the preallocated zeros, so a log that must keep a reserve of them never
    // uses the thread pool.
    const hasReserve = settings().preallocatedBytesMin > 0
    for (let write = this.queue.next(isBlocked); write !== undefined; write = this.queue.next(isBlocked)) {
      const bytes = sizeOf(write.batches)
      if (!hasReserve && space?.isForRecords(bytes) === false)
        throw new OutOfResources(
          'disk',
          `write to ${directory}: the remaining disk space is reserved for deletions`,
        )
      if (write.newSegment !== null && this.#active?.baseOffset !== write.baseOffset)
        this.#beginSegment(write.baseOffset, write.newSegment.producers)
      const segment = this.#active
      assert(segment !== null && segment.endOffset === write.baseOffset, 'a write continues its segment')
      if (!hasReserve && writeOffload.appliesTo(bytes)) {
        this.#inFlight = this.#writeAsync(segment, write)
        return
      }
      const startMs = clock.monotonic()
      try {
        this.#append(segment, write)
      } catch (error) {
        if (error instanceof OutOfResources) segment.removePartialWrite()
        throw error
      }
      writeOffload.writeCompleted(startMs, false)
      this.#written(segment, write, write.batches)
      this.queue.dequeue()
    }
  }

  #append(segment: Segment, { batches, appendedMs }: PendingWrite): void {
    const { space, settings, durability } = this.#options
    const { preallocatedBytesMin, preallocatedBytesMax } = settings()
    // Preallocate nothing while the write-ahead log makes this log durable, because zeros only speed up syncs of the
    // segment.
    const spareBytes = durability.tail?.isInUse === true ? 0 : (space?.spareBytes ?? Infinity)
    const zeros = segment.append(batches, appendedMs, {
      bytesMin: preallocatedBytesMin,
      bytesMax: Math.max(preallocatedBytesMin, Math.min(preallocatedBytesMax, spareBytes)),
    })
    space?.take(zeros)
  }

  /** Records that `batches` of `write` are now at the end of `segment`. */
  #written(segment: Segment, write: PendingWrite, batches: readonly Buffer[]): void {
    const { durability, recovered, settings } = this.#options
    const { baseOffset, appendedMs } = write
    durability.markSegmentDirty(segment, false)
    // Mark the directory dirty after the first write, which creates the file: while that write waited for disk space or
    // a thread, the directory may have been synced without it.
    if (baseOffset === segment.baseOffset) durability.markDirectoryDirty()
    if (durability.tail === null) return
    const { marks } = recovered.journal
    const position = marks.positionOf(baseOffset)
    const endPosition = marks.positionOf(segment.endOffset - 1) + 1
    const hasMark = endPosition - position !== segment.endOffset - baseOffset
    const isPlain = baseOffset > segment.baseOffset && !hasMark && settings().syncsEveryWrite === true
    durability.tail.written({ batches, appendedMs, position, endPosition, isPlain })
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
    assert(this.#inFlight === null, 'no write is in flight to a segment that is sealed')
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
    const isComplete = next?.newSegment !== null && this.#inFlight === null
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

  async #writeAsync(segment: Segment, write: PendingWrite): Promise<void> {
    const { clock, diskQueue, writeOffload, onWriteCompleted } = this.#options
    const startMs = clock.monotonic()
    const batches = this.queue.beginWrite()
    let shortage: OutOfResources | null = null
    try {
      await diskQueue.guard(() => segment.writeAsync(batches))
    } catch (error) {
      if (!(error instanceof Faulted)) throw error
      if (error instanceof OutOfResources) shortage = error
    }
    writeOffload.writeCompleted(startMs, true)
    this.#inFlight = null
    if (shortage !== null) {
      this.queue.abortWrite()
      try {
        diskQueue.guardSync(() => segment.removePartialWrite())
      } catch (error) {
        if (!(error instanceof Faulted)) throw error
      }
    } else if (diskQueue.fault === null) {
      const written = this.queue.inFlightBatches
      if (written.length > 0) {
        segment.addWritten(written, write.appendedMs)
        this.#written(segment, write, written)
      }
      this.queue.endWrite()
    }
    onWriteCompleted(shortage)
  }
}
