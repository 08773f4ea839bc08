/**
 * Writes the batches that a log's active segment has in memory to its file, all of them at a time. A write runs in the
 * thread pool unless it is tiny, and one is in progress at most. The segment serves the batches until it has ended.
 *
 * After a failed write they stay in memory, but leave the ring, so that one log cannot stop the others.
 */
import { assert } from '../base/assert.ts'
import { retainAll } from '../base/buffer-pool.ts'
import { Faulted, OutOfResources } from '../base/errors.ts'
import type { Durability } from './durability.ts'
import type { DiskQueue } from './files/disk-queue.ts'
import type { FlushedLog, Flusher, RingHold } from './flusher.ts'
import type { LogContext } from './log-context.ts'
import type { Segment } from './segment/segment.ts'
import type { Shortage } from './shortage.ts'
import type { SegmentWrite } from './wal/wal-tail.ts'
import type { RingCopy } from './wal/write-ahead-log.ts'

/**
 * The limit for batches in memory that bypass the ring. Followers read them from there and commit them, so a leader whose
 * disk has stalled would otherwise go on accepting records.
 */
const backlogBytesMax = 8 * 1024 * 1024

export interface WriteBehindOptions {
  readonly context: Pick<LogContext, 'settings' | 'space' | 'wal'>
  readonly durability: Durability
  readonly diskQueue: DiskQueue
  readonly shortage: Shortage
  /** Called when a flush has ended in the background. `diskQueue` and `shortage` report a failure. */
  readonly onFlushed: () => void
}

export class WriteBehind implements FlushedLog {
  readonly #options: WriteBehindOptions
  readonly #flusher: Flusher | undefined
  /** The segment that was last added to. No other has batches in memory. */
  #segment: Segment | null = null
  /** The bytes that were added since the last write began, and their hold on the ring. */
  #waitingBytes = 0
  #hold: RingHold | null = null
  /** The write in the thread pool. */
  #writing: Promise<void> | null = null
  /** Whether another write is to follow that one at once. */
  #isDue = false
  /** This log's part of `Flusher.unflushedBytes`. */
  #countedBytes = 0

  constructor(options: WriteBehindOptions) {
    this.#options = options
    this.#flusher = options.context.wal?.flusher
  }

  /** The size of the batches that are only in memory. */
  get bytes(): number {
    return this.#segment?.unflushed?.bytes ?? 0
  }

  /** The offset of the first of them; null if there is none. */
  get baseOffset(): number | null {
    return this.#segment?.unflushed?.start.offset ?? null
  }

  /** Whether the file has all batches, and no write is in progress. */
  get isIdle(): boolean {
    return this.#writing === null && this.bytes === 0
  }

  /** Whether enough batches wait for an efficient write. */
  get hasChunk(): boolean {
    return this.#waitingBytes >= (this.#flusher?.chunkBytes ?? 0)
  }

  /** Whether batches that bypass the ring have to wait until it has `flushed`. */
  get isBacklogged(): boolean {
    return this.bytes >= backlogBytesMax
  }

  /** Keeps the bytes of batches that were just added to `segment`: their copy in the ring, or else their buffers. */
  add(segment: Segment, { batches, bytes }: SegmentWrite, copy: RingCopy | null): void {
    const { unflushed } = segment
    assert(unflushed !== null, 'batches are added to their segment first')
    this.#segment = segment
    if (copy === null) {
      retainAll(batches)
      for (const batch of batches) unflushed.add(batch)
    } else {
      unflushed.add(copy.batches)
      this.#hold ??= this.#flusher?.hold(this, copy.region) ?? null
    }
    this.#waitingBytes += bytes
    this.recount()
  }

  /**
   * Begins to write the batches that are in memory. A full disk sets the shortage.
   * @param poolBytesMin smaller writes run on the event loop
   * @throws Faulted
   */
  flush(poolBytesMin = this.#poolBytesMin): void {
    const segment = this.#segment
    this.#isDue = this.#writing !== null && this.#waitingBytes > 0
    if (segment === null || this.#writing !== null || this.bytes === 0) return
    const hold = this.#hold
    this.#hold = null
    this.#waitingBytes = 0
    if (hold !== null) hold.isWaiting = false
    const isFirst = segment.flushedEnd.position === 0
    if (this.bytes >= poolBytesMin && this.#options.diskQueue.fault === null) {
      this.#writing = this.#writeInPool(segment, hold, isFirst)
      return
    }
    try {
      this.#options.diskQueue.throwIfFaulted()
      this.#options.diskQueue.guardSync(() => this.#writeOnLoop(segment))
      this.#written(segment, hold, isFirst)
    } catch (error) {
      this.#failed(segment, hold, error)
      this.#options.diskQueue.throwIfFaulted()
    }
  }

  async flushed(): Promise<void> {
    const isOnLoop = this.#writing === null && this.bytes > 0
    this.#flushInBackground()
    if (isOnLoop && this.#writing === null) this.#options.onFlushed()
    const isDue = this.#isDue
    await this.#writing
    if (isDue) await this.#writing
  }

  /**
   * Follows a change of the segment's batches in memory. After a truncation, the write in progress may turn out to have
   * all that remain, so its end may release the hold of those that waited.
   */
  recount(): void {
    if (this.#flusher !== undefined) this.#flusher.unflushedBytes += this.bytes - this.#countedBytes
    this.#countedBytes = this.bytes
    this.#waitingBytes = Math.min(this.#waitingBytes, this.bytes)
    if (this.bytes === 0) this.#releaseHold()
  }

  /** Drops the batches that are in memory. */
  discard(): void {
    this.#segment?.dropUnflushed()
    this.recount()
  }

  /** Only a write on the event loop renews preallocated zeros, so a log that must keep a reserve of them has no other. */
  get #poolBytesMin(): number {
    const { preallocatedBytesMin, threadPoolWriteBytesMin = Infinity } = this.#options.context.settings()
    return preallocatedBytesMin > 0 ? Infinity : threadPoolWriteBytesMin
  }

  #flushInBackground(): void {
    try {
      this.flush()
    } catch (error) {
      if (!(error instanceof Faulted)) throw error // `fault` and the log.faulted event report it
    }
  }

  #writeOnLoop(segment: Segment): void {
    const { context, durability } = this.#options
    const { space } = context
    const { preallocatedBytesMin, preallocatedBytesMax } = context.settings()
    // Preallocate nothing while the write-ahead log makes this log durable, because zeros only speed up syncs of the
    // segment.
    const spareBytes = durability.tail?.isInUse === true ? 0 : (space?.spareBytes ?? Infinity)
    const zeros = segment.flush({
      bytesMin: preallocatedBytesMin,
      bytesMax: Math.max(preallocatedBytesMin, Math.min(preallocatedBytesMax, spareBytes)),
    })
    space?.take(zeros)
  }

  async #writeInPool(segment: Segment, hold: RingHold | null, isFirst: boolean): Promise<void> {
    try {
      await this.#options.diskQueue.guard(() => segment.flushAsync())
      this.#written(segment, hold, isFirst)
    } catch (error) {
      this.#failed(segment, hold, error)
    }
    this.#writing = null
    if (this.#isDue) this.#flushInBackground()
    this.#options.onFlushed()
  }

  #written(segment: Segment, hold: RingHold | null, isFirst: boolean): void {
    const { durability } = this.#options
    durability.markSegmentDirty(segment, false)
    // Mark the directory dirty after the first write, which creates the file: while that write waited for disk space or
    // a thread, the directory may have been synced without it.
    if (isFirst) durability.markDirectoryDirty()
    this.recount()
    if (hold !== null) this.#flusher?.release(hold)
  }

  #failed(segment: Segment, hold: RingHold | null, error: unknown): void {
    if (!(error instanceof Faulted)) throw error
    const { diskQueue, shortage } = this.#options
    this.#isDue = false
    if (hold !== null || this.#hold !== null) segment.unflushed?.detach()
    if (hold !== null) this.#flusher?.release(hold)
    this.#releaseHold()
    if (!(error instanceof OutOfResources)) return
    shortage.begin(error)
    try {
      diskQueue.guardSync(() => segment.removePartialWrite())
    } catch (cause) {
      if (!(cause instanceof Faulted)) throw cause
    }
  }

  #releaseHold(): void {
    if (this.#hold !== null) this.#flusher?.release(this.#hold)
    this.#hold = null
  }
}
