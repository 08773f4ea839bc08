/**
 * Holds the entries of a log that are not in its files yet. A batch waits in the queue until it is *staged*: added to
 * its segment in memory, where readers can see it. A *flush* then writes the batch to the segment's file:
 *
 *     | in the file | staged: in the ring, or in their own buffers | queued     |
 *                   ^ flushed                                      ^ readable   ^ end
 *
 * `#run` performs the actions that `nextTailStep` returns, until the tail is idle or has to wait. `#resume` continues
 * after a wait.
 */
import { assert } from '../../base/assert.ts'
import { DiskHung, Faulted, FileHeld, OutOfResources } from '../../base/errors.ts'
import * as batch from '../../records/batch.ts'
import type { LogParts } from '../log-parts.ts'
import type { Segment } from '../segment/segment.ts'
import type { FlushedLog, Flusher, RingHold } from '../wal/flusher.ts'
import type { WalTail } from '../wal/wal-tail.ts'
import { sealActive } from './active-segment.ts'
import { AppendQueue, type QueuedWrite } from './append-queue.ts'
import { nextTailStep, type TailFacts, type TailState } from './next-step.ts'
import { Truncations } from './truncations.ts'

/**
 * The limit for batches that exist only in memory: neither in their segment file nor in the write-ahead log. Followers
 * can replicate such batches, so they can be committed. Without a limit, a leader whose disk hangs would keep accepting
 * records.
 */
const backlogBytesMax = 8 * 1024 * 1024

interface Flush {
  readonly segment: Segment
  readonly endOffset: number
  readonly hold: RingHold | null
  readonly createsFile: boolean
}

export class UnwrittenTail implements TailFacts, FlushedLog {
  readonly queue: AppendQueue
  readonly truncations: Truncations
  /** Whether the batches are being replayed from the write-ahead log, and so must not be copied to it again. */
  isReplaying = false
  readonly #parts: LogParts
  readonly #flusher: Flusher | undefined
  #state: TailState = 'idle'
  #stall: OutOfResources | null = null
  #isStallReported = false
  /**
   * Whether a call of `#endWaits` is waiting in the disk queue. That call serves all waiting batches, so a second one
   * would only delay the log's syncs.
   */
  #isEndOfWaitsQueued = false
  /** A flush is requested for the batches below this offset. */
  #requestedOffset = 0
  /**
   * `#flushing` resolves when the running write to the segment file ends. `#ringWait` resolves when space is freed in
   * the write-ahead log's memory buffer. Both then call `#resume` to continue with the queued batches.
   */
  #flushing: Promise<void> | null = null
  #ringWait: Promise<void> | null = null
  /** Keeps the write-ahead log's ring buffer from reusing the memory of batches that still wait for a flush. */
  #hold: RingHold | null = null
  /** The size of the batches that are readable but not in their segment file yet. */
  #unflushedBytes = 0

  constructor(parts: LogParts) {
    this.#parts = parts
    this.#flusher = parts.context.wal?.flusher
    this.queue = new AppendQueue(parts)
    this.truncations = new Truncations(parts)
  }

  get state(): TailState {
    return this.#state
  }
  get writeStall(): OutOfResources | null {
    return this.#stall
  }
  get bytes(): number {
    return this.queue.bytes + this.#unflushedBytes
  }

  /**
   * Makes the queued entries visible to readers, and schedules writing them to disk.
   * @throws Faulted if a disk error has failed the log
   */
  stage(): void {
    this.#run(true)
    this.#parts.diskQueue.throwIfFaulted()
  }

  /**
   * Starts writing the readable batches from memory to their segment file.
   * @param isOnLoop writes synchronously, on the event loop; ignored if a flush is already running
   * @throws Faulted if a disk error has failed the log
   */
  flush(isOnLoop = false): void {
    if (this.isStalled || this.hasTruncation || this.flushStatus === 'done') return
    this.#requestedOffset = this.#parts.positions.readableOffset
    if (isOnLoop && this.flushStatus === 'pending' && !this.isFaulted) this.#beginFlush(Infinity)
    this.#run()
    // Only a sync ends a stall, and the owner of an idle log would have no other reason to start one.
    if (this.isStalled) this.#parts.onProgress()
    this.#parts.diskQueue.throwIfFaulted()
  }

  async flushed(): Promise<void> {
    const { positions } = this.#parts
    const offset = positions.readableOffset
    this.#requestedOffset = offset
    this.#resume()
    await this.#flushing
    // The awaited flush may have begun before the newest batches were added. If so, wait for the next flush too.
    if (positions.flushedOffset < offset) await this.#flushing
  }

  /**
   * Writes all entries appended so far to the files. If writes were paused, tries them again. Returns early if the disk
   * is full or no file descriptor is available.
   * Call this method inside `diskQueue.enqueue`, so that no sync runs at the same time.
   * @throws Faulted if a disk error has failed the log
   */
  async drain(): Promise<void> {
    if (this.isStalled) {
      // Writes are paused. Retry the batches that wait in memory, and end the pause only if that flush succeeds.
      await this.flushed()
      if (this.flushStatus === 'done') this.#stall = null
    }
    await this.#endWaits(true)
    await this.flushed()
    await this.applyTruncations()
    this.#parts.diskQueue.throwIfFaulted()
  }

  /**
   * Flushes the readable batches, then applies the pending truncations to the files.
   * Call this method inside `diskQueue.enqueue`, so that no sync runs at the same time.
   * @throws Faulted if a file cannot be truncated or synced
   */
  async applyTruncations(): Promise<void> {
    while (this.hasTruncation) {
      await this.flushed()
      await this.truncations.apply()
    }
  }

  /** Runs the write loop again after a truncation, which may have blocked or unblocked the queued writes. */
  truncated(): void {
    this.#run()
  }

  /**
   * Recounts the bytes that are readable but not in the segment file yet. If there are none, lets the write-ahead log
   * reuse the memory that held this log's batches.
   */
  recount(): void {
    const bytes = this.#parts.segments.active?.unflushed?.bytes ?? 0
    if (this.#flusher !== undefined) this.#flusher.unflushedBytes += bytes - this.#unflushedBytes
    this.#unflushedBytes = bytes
    if (bytes === 0) this.#releaseHold()
  }

  /**
   * Handles an error from another operation on this log. OutOfResources (a full disk, or no file descriptor) pauses the
   * log's writes. Any other error is rethrown.
   */
  stallOn(error: unknown): void {
    if (!(error instanceof OutOfResources)) throw error
    this.#fail(error)
    this.#resume()
  }

  /** Called after each sync. Emits `log.resumed` if writes were reported as paused and now work again. */
  syncEnded(): void {
    if (this.isStalled || !this.#isStallReported) return
    this.#isStallReported = false
    const { directory: folder, onEvent } = this.#parts.context
    onEvent({ level: 'info', event: 'log.resumed', message: `${folder}: writes have resumed`, folder })
  }

  /** Drops the queued batches. Batches that are already readable can still be flushed. */
  close(): void {
    this.#state = 'closed'
    this.queue.clear()
  }

  // `nextTailStep` reads the getters below to choose the next step.

  get isFaulted(): boolean {
    return this.#parts.diskQueue.fault !== null
  }
  get isClosed(): boolean {
    return this.#state === 'closed'
  }
  get isStalled(): boolean {
    return this.#stall !== null
  }
  get hasTruncation(): boolean {
    return this.truncations.pending.length > 0
  }
  get hasUnstagedControlEntries(): boolean {
    const { controlLog, positions } = this.#parts
    return controlLog.hasPending || positions.readable < (this.queue.first?.position ?? positions.end)
  }
  get flushStatus(): TailFacts['flushStatus'] {
    if (this.#flushing !== null) return 'running'
    return this.#unflushedBytes > 0 ? 'pending' : 'done'
  }
  get isFlushRequested(): boolean {
    return this.#parts.positions.flushedOffset < this.#requestedOffset
  }
  get hasChunk(): boolean {
    return this.#unflushedBytes >= (this.#flusher?.chunkBytes ?? 0)
  }
  get hasBacklog(): boolean {
    return this.#unflushedBytes >= backlogBytesMax
  }
  get hasQueuedWrite(): boolean {
    return this.queue.first !== null
  }
  get followsUnsyncedControlEntry(): boolean {
    return this.#parts.controlLog.blocksBatch(this.#next.controlEntriesBefore)
  }
  /**
   * Whether the disk has space for the next write and all unflushed batches. Those of topics cannot take more than their
   * own allowance, so they never hold up a coordinator. A write waits until this is true.
   */
  get hasDiskSpace(): boolean {
    const { purpose, space } = this.#parts.context
    if (space === undefined) return true
    const leftBytes = space.allowance(purpose) - this.#next.bytes
    return (
      leftBytes >= (this.#flusher?.unflushedBytes ?? 0) ||
      leftBytes >= this.#unflushedBytes + space.allowance('progress')
    )
  }
  get hasSeveralBatches(): boolean {
    return this.#next.batches.length > 1
  }
  get beginsSegment(): boolean {
    const { producersBefore, baseOffset } = this.#next
    return producersBefore !== null && this.#parts.segments.active?.baseOffset !== baseOffset
  }
  get isForWal(): boolean {
    const { context, segments, durability } = this.#parts
    if (this.isReplaying || context.settings().syncsEveryWrite !== true) return false
    return (
      this.#next.baseOffset !== segments.active?.baseOffset &&
      durability.walTail?.accepts(this.#next) === true
    )
  }
  get fitsRing(): boolean {
    return this.#walTail.hasSpaceFor(this.#next)
  }

  get #next(): QueuedWrite {
    return this.queue.first as QueuedWrite
  }
  get #walTail(): WalTail {
    return this.#parts.durability.walTail as WalTail
  }

  // The write loop

  /**
   * Performs the steps that `nextTailStep` chooses, until no work is left or a step has to wait.
   * @param stages whether to start making queued entries readable. If an earlier call started that work and had to
   *   wait, the work continues in either case.
   */
  #run(stages = false): void {
    const isStaging = stages || this.#state !== 'idle'
    let state: TailState | null = null
    while (state === null) {
      try {
        state = this.#step(isStaging)
      } catch (error) {
        this.#fail(error)
      }
    }
    if (state !== 'idle') this.#await(state)
    this.#state = state
    this.#parts.positions.assertOrder()
  }

  /**
   * Performs one step of writing. Returns null if the caller should go on to the next step. Otherwise returns the state
   * to stop in, such as 'idle'.
   * @throws Faulted if a file cannot be written or the disk is full
   */
  #step(isStaging: boolean): TailState | null {
    const step = nextTailStep(this, isStaging)
    if (step === 'stageInRing' || step === 'stageDirectly') this.#stageNext(step === 'stageInRing')
    else if (step === 'flush') this.#beginFlush(this.#poolBytesMin)
    else if (step === 'writeControlLog') this.#writeControlLog()
    else if (step === 'roll') this.#roll()
    else if (step === 'split') this.queue.splitFirst()
    else if (step === 'stall') {
      const reason = 'the remaining disk space is reserved for deletions'
      throw new OutOfResources('disk', `write to ${this.#parts.context.directory}: ${reason}`)
    } else return step
    return null
  }

  /** Starts the background work that `state` waits for, unless that work is already running. */
  #await(state: TailState): void {
    if (state === 'awaitingRing') {
      this.#ringWait ??= this.#walTail.whenFreed().then(() => {
        this.#ringWait = null
        this.#resume()
      })
    } else if (state === 'faulted') {
      this.queue.clear()
      this.#leaveRing(null)
    } else if (
      state !== this.#state &&
      (state === 'awaitingTruncation' || state === 'awaitingControlLogSync')
    )
      this.#endWaitsLater()
  }

  #endWaitsLater(): void {
    if (this.#isEndOfWaitsQueued) return
    this.#isEndOfWaitsQueued = true
    this.#parts.diskQueue.enqueueInBackground(() => {
      this.#isEndOfWaitsQueued = false
      return this.#endWaits(false)
    })
  }

  /**
   * Continues writing after a wait. Calls `onProgress` if more entries have become readable or have been written. Also
   * calls `onProgress` if writing has stopped again for a different reason.
   */
  #resume(stages = false, written = this.#parts.positions.written): void {
    const { positions, onProgress } = this.#parts
    const { readable } = positions
    const state = this.#state
    this.#run(stages)
    const hasStopped = this.#state !== state && this.#state !== 'idle'
    if (hasStopped || positions.readable !== readable || positions.written !== written) onProgress()
  }

  /**
   * Waits until the entries appended so far are readable. Returns early if a full disk or a lack of file descriptors
   * pauses writes.
   * This method may truncate or sync files. Call it inside `diskQueue.enqueue`, so that no other sync runs meanwhile.
   */
  async #endWaits(stages: boolean): Promise<void> {
    const { positions, diskQueue, controlLog } = this.#parts
    const { end } = positions
    try {
      for (this.#resume(stages); ; this.#resume()) {
        const state = this.#state
        if (state === 'awaitingTruncation') await this.applyTruncations()
        else if (positions.readable >= end) break
        else if (state === 'awaitingControlLogSync') await diskQueue.guard(() => controlLog.sync())
        else if (state === 'awaitingRing') await this.#ringWait
        else if (state === 'awaitingFlush') await this.#flushing
        else break
      }
      // Later entries get a turn of their own, or a steady stream of them would keep the log from ever being synced.
      if (this.#state === 'awaitingControlLogSync') this.#endWaitsLater()
    } catch (error) {
      this.#fail(error)
      this.#resume()
    }
  }

  /**
   * Handles an error from a write:
   * - OutOfResources (a full disk, or no file descriptor) pauses writes.
   * - Any other Faulted error marks the log as failed.
   * - All other errors are rethrown.
   */
  #fail(error: unknown): void {
    if (!(error instanceof Faulted)) throw error
    this.#parts.diskQueue.recordFault(error)
    if (!(error instanceof OutOfResources)) return
    this.#stall = error
    // The broker reports a hung disk once for all its logs.
    if (this.#isStallReported || error instanceof DiskHung) return
    this.#isStallReported = true
    const { directory, onEvent } = this.#parts.context
    const message =
      `${directory}: ${error.message}; reads are served, and writes resume automatically ` +
      (error instanceof FileHeld
        ? 'when the file is released'
        : 'when disk space and file descriptors are available')
    onEvent({ level: 'warn', event: 'log.waiting', message, folder: directory })
  }

  // The actions that the write loop performs

  #writeControlLog(): void {
    const { cleanMarker, controlLog, positions } = this.#parts
    cleanMarker.remove()
    controlLog.write()
    positions.stagedTo(positions.readableOffset)
  }

  #roll(): void {
    const { cleanMarker, segments } = this.#parts
    cleanMarker.remove()
    sealActive(this.#parts, this.#next.producersBefore)
    segments.active = segments.add(this.#next.baseOffset, null)
  }

  #stageNext(isInRing: boolean): void {
    const { cleanMarker, segments, positions, durability } = this.#parts
    const write = this.#next
    const segment = segments.active
    assert(segment?.endOffset === write.baseOffset, 'a write continues its segment')
    assert(
      batch.baseOffset(write.batches[0] as Buffer, 0) === write.baseOffset,
      'a queued batch does not change',
    )
    if (cleanMarker.exists) cleanMarker.remove()
    const unflushed = segment.addUnflushed(write.batches, write.appendedMs)
    if (isInRing) {
      unflushed.add(this.#walTail.copy(write))
      this.#hold ??= (this.#flusher as Flusher).hold(this)
    } else {
      durability.walTail?.bypass(write)
      unflushed.retain(write.batches)
      this.#requestedOffset = segment.endOffset
    }
    this.queue.dequeue()
    positions.stagedTo(segment.endOffset)
    this.recount()
  }

  get #poolBytesMin(): number {
    // With a wait limit, a synchronous write takes a trip to a thread too, and holds the event loop meanwhile.
    if (this.#parts.context.disk.hasWaitLimit === true) return 0
    return this.#parts.context.settings().threadPoolWriteBytesMin ?? Infinity
  }

  /** Writes all unflushed batches: in the thread pool if they total at least `poolBytesMin`, else synchronously. */
  #beginFlush(poolBytesMin: number): void {
    const segment = this.#parts.segments.active as Segment
    const hold = this.#hold
    this.#hold = null
    if (hold !== null) hold.isWaiting = false
    const createsFile = segment.bytes === this.#unflushedBytes
    const flush = { segment, endOffset: segment.endOffset, hold, createsFile }
    if (this.#unflushedBytes >= poolBytesMin) this.#flushing = this.#flushInPool(flush)
    else this.#flushOnLoop(flush)
  }

  #flushOnLoop(flush: Flush): void {
    const { context, durability } = this.#parts
    // Preallocation only speeds up syncs of the segment, so skip it while the write-ahead log provides durability.
    const spareBytes =
      durability.walTail?.isInUse === true ? 0 : (context.space?.allowance('optional') ?? Infinity)
    try {
      const zeros = flush.segment.flush(Math.min(context.settings().preallocatedBytesMax, spareBytes))
      context.space?.take(zeros)
      this.#flushEnded(flush)
    } catch (error) {
      this.#flushFailed(flush, error)
    }
  }

  async #flushInPool(flush: Flush): Promise<void> {
    const error = await flush.segment.flushAsync().catch((cause: unknown) => cause)
    const { written } = this.#parts.positions
    if (error === undefined) this.#flushEnded(flush)
    else this.#flushFailed(flush, error)
    this.#flushing = null
    this.#resume(false, written)
  }

  #flushEnded({ segment, endOffset, hold, createsFile }: Flush): void {
    const { durability, positions } = this.#parts
    durability.markSegmentDirty(segment, false)
    // The first flush creates the file, possibly after the last directory sync, so the directory needs another sync.
    if (createsFile) durability.markDirectoryDirty()
    positions.flushedTo(endOffset)
    this.recount()
    if (hold !== null) this.#flusher?.release(hold)
  }

  #flushFailed({ segment, hold }: Flush, error: unknown): void {
    this.#requestedOffset = 0
    this.#leaveRing(hold)
    this.#fail(error)
    try {
      if (error instanceof OutOfResources) segment.removePartialWrite()
    } catch (cause) {
      this.#fail(cause)
    }
  }

  /**
   * After a failure, copies the unflushed batches out of the write-ahead log's ring buffer. All logs share that buffer,
   * so batches that stayed there would block the other logs.
   */
  #leaveRing(failed: RingHold | null): void {
    if (failed !== null || this.#hold !== null) this.#parts.segments.active?.unflushed?.detach()
    if (failed !== null) this.#flusher?.release(failed)
    this.#releaseHold()
  }

  #releaseHold(): void {
    if (this.#hold !== null) this.#flusher?.release(this.#hold)
    this.#hold = null
  }
}
