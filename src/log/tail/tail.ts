/**
 * The entries of a log that its files lack. A batch waits in the queue until it is staged. From then on its segment
 * serves it from memory, until a flush has written it to the file:
 *
 *     | in the file | staged: in the ring, or in their own buffers | queued |
 *                   ^ flushed                                      ^ readable ^ end
 *
 * `#run` performs what `nextTailStep` decides, until that is a state. Whatever ends a state calls `#resume`.
 */
import { assert } from '../../base/assert.ts'
import { Faulted, OutOfResources } from '../../base/errors.ts'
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
 * The limit for staged batches that bypass the ring. Followers read them from memory and commit them, so a leader whose
 * disk hangs would otherwise go on accepting records.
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
  /** Whether the batches come from the write-ahead log. They do not return to it. */
  isReplaying = false
  readonly #parts: LogParts
  readonly #flusher: Flusher | undefined
  #state: TailState = 'idle'
  #stall: OutOfResources | null = null
  #isStallReported = false
  /** A flush is requested for the batches below this offset. */
  #requestedOffset = 0
  /** The flush in the thread pool, and the wait for space in the ring. Each resolves after `#resume`. */
  #flushing: Promise<void> | null = null
  #ringWait: Promise<void> | null = null
  /** Keeps the batches in the ring that were staged since the last flush began. */
  #hold: RingHold | null = null
  /** The size of the staged batches that are only in memory. */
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

  /** See `Log.stage`. @throws Faulted */
  stage(): void {
    this.#run(true)
    this.#parts.diskQueue.throwIfFaulted()
  }

  /** See `Log.flush`. With `isOnLoop` it has ended on return, unless another flush is running. @throws Faulted */
  flush(isOnLoop = false): void {
    if (this.isStalled || this.hasTruncation || this.flushStatus === 'done') return
    this.#requestedOffset = this.#parts.positions.readableOffset
    if (isOnLoop && this.flushStatus === 'pending' && !this.isFaulted) this.#beginFlush(Infinity)
    this.#run()
    this.#parts.diskQueue.throwIfFaulted()
  }

  async flushed(): Promise<void> {
    const { positions } = this.#parts
    const offset = positions.readableOffset
    this.#requestedOffset = offset
    this.#resume()
    await this.#flushing
    // That flush may have begun before the last of these batches were staged. The next one has them.
    if (positions.flushedOffset < offset) await this.#flushing
  }

  /**
   * Retries after a write stall, and brings all entries appended so far into the files, unless the writes stall.
   * Call it from an action in the disk queue. @throws Faulted
   */
  async drain(): Promise<void> {
    if (this.isStalled) {
      // Stage no more batches unless those in memory can be written.
      await this.flushed()
      if (this.flushStatus === 'done') this.#stall = null
    }
    await this.#endWaits(true)
    await this.flushed()
    await this.applyTruncations()
    this.#parts.diskQueue.throwIfFaulted()
  }

  /** Call it from an action in the disk queue. The batches that stay are flushed first. @throws Faulted */
  async applyTruncations(): Promise<void> {
    while (this.hasTruncation) {
      await this.flushed()
      await this.truncations.apply()
    }
  }

  /** Continues after a truncation, which may begin or end a state. */
  truncated(): void {
    this.#run()
  }

  /** Follows a change of the staged batches. A hold ends with the last of them, even if those were truncated. */
  recount(): void {
    const bytes = this.#parts.segments.active?.unflushed?.bytes ?? 0
    if (this.#flusher !== undefined) this.#flusher.unflushedBytes += bytes - this.#unflushedBytes
    this.#unflushedBytes = bytes
    if (bytes === 0) this.#releaseHold()
  }

  /** Begins a write stall if an operation outside the tail has failed with OutOfResources. @throws any other error */
  stallOn(error: unknown): void {
    if (!(error instanceof OutOfResources)) throw error
    this.#fail(error)
    this.#resume()
  }

  /** Reports that writes have resumed, if a sync has ended without a write stall after one was reported. */
  syncEnded(): void {
    if (this.isStalled || !this.#isStallReported) return
    this.#isStallReported = false
    const { directory: folder, onEvent } = this.#parts.context
    onEvent({ level: 'info', event: 'log.resumed', message: `${folder}: writes have resumed`, folder })
  }

  /** Drops the queued batches. The staged ones can still be flushed. */
  close(): void {
    this.#state = 'closed'
    this.queue.clear()
  }

  // The facts for `nextTailStep`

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
    return this.#next.followsControlEntry && this.#parts.controlLog.blocksBatches
  }
  /** The disk space is reserved before the batches can be acknowledged. */
  get hasDiskSpace(): boolean {
    const { directory, space } = this.#parts.context
    return space?.allowsAppend(directory, this.#next.bytes + (this.#flusher?.unflushedBytes ?? 0)) !== false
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

  // The loop

  /** @param stages whether to begin staging. A tail that is not idle continues to stage anyway. */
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

  /** Performs the next action and returns null, or returns the state in which the tail stops. @throws Faulted */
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

  /** Starts what ends `state`, unless that is under way. */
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
      this.#parts.diskQueue.enqueueInBackground(() => this.#endWaits(false))
  }

  /** Runs the loop in the background. A flush of batches that are durable already is not reported: nobody waits for it. */
  #resume(stages = false, written = this.#parts.positions.written): void {
    const { positions, onProgress } = this.#parts
    const { readable } = positions
    const state = this.#state
    this.#run(stages)
    const hasStopped = this.#state !== state && this.#state !== 'idle'
    if (hasStopped || positions.readable !== readable || positions.written !== written) onProgress()
  }

  /**
   * Ends each state that holds up the entries appended so far, except a write stall. It runs in the disk queue, because
   * a truncation or a sync of the control log must not overlap another sync. @throws Faulted
   */
  async #endWaits(stages: boolean): Promise<void> {
    const { positions, diskQueue, controlLog } = this.#parts
    const { end } = positions
    try {
      for (this.#resume(stages); ; this.#resume()) {
        const state = this.#state
        if (state === 'awaitingTruncation') await this.applyTruncations()
        else if (state === 'awaitingControlLogSync') await diskQueue.guard(() => controlLog.sync())
        else if (state === 'awaitingRing' && positions.readable < end) await this.#ringWait
        else if (state === 'awaitingFlush' && positions.readable < end) await this.#flushing
        else return
      }
    } catch (error) {
      this.#fail(error)
      this.#resume()
    }
  }

  /** Records a fault, or begins a write stall. @throws any error that is not Faulted */
  #fail(error: unknown): void {
    if (!(error instanceof Faulted)) throw error
    this.#parts.diskQueue.recordFault(error)
    if (!(error instanceof OutOfResources)) return
    this.#stall = error
    if (this.#isStallReported) return
    this.#isStallReported = true
    const { directory, onEvent } = this.#parts.context
    const message =
      `${directory}: ${error.message}; reads are served, and writes resume automatically ` +
      'when disk space and file descriptors are available'
    onEvent({ level: 'warn', event: 'log.waiting', message, folder: directory })
  }

  // The actions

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
    return this.#parts.context.settings().threadPoolWriteBytesMin ?? Infinity
  }

  /** Flushes all staged batches. @param poolBytesMin a smaller flush runs on the event loop */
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
    // Zeros only speed up syncs of the segment, so a log that the write-ahead log makes durable gets none.
    const spareBytes = durability.walTail?.isInUse === true ? 0 : (context.space?.spareBytes ?? Infinity)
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
    // While the first flush waited for disk space or a thread, the directory may have been synced without the file.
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

  /** Copies batches that cannot be flushed out of the ring, so that one log cannot stop the others. */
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
