/**
 * Everything that changes a log. Changes take effect in memory at once and in order; files follow. Four things delay
 * them:
 *
 * - A truncation of durable batches touches no file before the barrier has been lowered, durably
 *   (file-truncations.ts). Nothing is written meanwhile.
 * - A batch after a mark other than an epoch start waits until that mark is durable (Journal#blocksBatches).
 * - A small write waits for space in the ring, a large one for the flush of a backlog, and a new segment for the flush
 *   of the last one (SegmentWriter#wait).
 * - After a write that found no disk space (`shortage`), only a sync writes.
 */
import { assert } from '../base/assert.ts'
import { Faulted, OutOfResources } from '../base/errors.ts'
import * as batch from '../records/batch.ts'
import type { AppendQueue } from './append-queue.ts'
import { SegmentSwap } from './compaction/segment-swap.ts'
import { Durability } from './durability.ts'
import { FileTruncations } from './file-truncations.ts'
import { DiskQueue } from './files/disk-queue.ts'
import type { Mark, NewStart } from './log.ts'
import type { LogContext } from './log-context.ts'
import { ObsoleteSegments } from './obsolete-segments.ts'
import type { Recovered } from './recovery/recovery.ts'
import { resetFiles } from './reset.ts'
import { hasPassedSegmentMs } from './segment/roll.ts'
import type { Segments } from './segment/segments.ts'
import { SegmentWriter } from './segment-writer.ts'
import { Shortage } from './shortage.ts'
import type { DurableEnd } from './state/barrier.ts'
import { CleanMarker } from './state/clean-marker.ts'
import type { Journal } from './state/journal.ts'
import type { Marks } from './state/marks.ts'
import { rebuildProducers } from './state/producer-replay.ts'
import type { Producers } from './state/producers.ts'
import { RecoveryPoints, type SyncKind } from './state/recovery-points.ts'
import { forgetFailedSync, logFaulted } from './state/sync-failed.ts'
import { WriteBehind } from './write-behind.ts'

const notPlainBits = batch.attributeBits.delayed | batch.attributeBits.transactional

export class LogWriter {
  readonly segments: Segments
  readonly producers: Producers
  readonly #context: LogContext
  readonly #diskQueue: DiskQueue
  readonly #recovered: Recovered
  readonly #journal: Journal
  protected readonly durability: Durability
  protected readonly writer: SegmentWriter
  protected readonly queue: AppendQueue
  protected readonly writeBehind: WriteBehind
  #end: number
  #plainFrom: number
  #endPosition: number
  #readableEnd: number
  #readablePosition: number
  readonly #cleanMarker: CleanMarker
  readonly #recoveryPoints: RecoveryPoints
  #truncations = 0
  readonly #fileTruncations: FileTruncations
  readonly #obsolete: ObsoleteSegments
  /** Whether `stage` has left batches in the queue, for one of the four reasons at the top of this file. */
  #hasBlocked = false
  readonly swap: SegmentSwap
  readonly #shortage: Shortage
  onWritten: () => void = () => {}
  readonly appendTime = (): number => this.#context.appendTime?.() ?? this.#context.clock.now()

  constructor(context: LogContext, recovered: Recovered) {
    this.#context = context
    this.#diskQueue = new DiskQueue(context.clock, (fault) => {
      this.queue.clear()
      logFaulted(context, fault)
    })
    this.#shortage = new Shortage(context)
    this.#recovered = recovered
    this.#journal = recovered.journal
    this.segments = recovered.segments
    this.producers = recovered.producers
    const active = this.segments.last ?? null
    this.#end = active?.endOffset ?? this.marks.base.offset
    this.#endPosition = this.marks.positionOf(this.#end)
    this.#readableEnd = this.#end
    this.#plainFrom = this.#end
    this.#readablePosition = this.#endPosition
    // Name each dependency: spreading objects would take a tenth of the time that a log needs to open.
    const { disk, directory, wal } = context
    const { journal, segments, producers, snapshots, barrier, isClean } = recovered
    const diskQueue = this.#diskQueue
    const durability = new Durability(
      { disk, directory, journal, segments, snapshots, barrier, wal },
      isClean ? this.#endPosition : 0,
    )
    for (const segment of recovered.scanned)
      durability.markSegmentDirty(segment, segment !== active || recovered.isIndexResumed)
    const cleanMarker = new CleanMarker(context, durability, isClean)
    const shortage = this.#shortage
    const onFlushed = (): void => this.#onFlushed()
    const writeBehind = new WriteBehind({ context, durability, diskQueue, shortage, onFlushed })
    const onWaitEnded = (): void => this.#onWaitEnded()
    const writer = new SegmentWriter({ context, recovered, durability, writeBehind, shortage, onWaitEnded })
    const fileTruncations = new FileTruncations(diskQueue, durability, writeBehind)
    this.durability = durability
    this.writer = writer
    this.writeBehind = writeBehind
    this.queue = writer.queue
    this.#cleanMarker = cleanMarker
    this.#fileTruncations = fileTruncations
    this.#recoveryPoints = new RecoveryPoints(context, recovered, durability)
    this.#obsolete = new ObsoleteSegments({ recovered, diskQueue, durability, writer, fileTruncations, wal })
    this.swap = new SegmentSwap({
      disk,
      directory,
      segments,
      journal,
      producers,
      snapshots,
      diskQueue,
      durability,
      cleanMarker,
    })
  }

  /**
   * Syncs what recovery has found: after a crash it may exist in the page cache only, and consensus counts it
   * as durable.
   * @param obsolete base offsets of segments below the start of the log, which are deleted
   */
  async finishRecovery(obsolete: readonly number[]): Promise<void> {
    if ((this.#cleanMarker.exists && this.#recovered.barrier.exists) || this.#journal.bytes === 0) return
    this.durability.markDirectoryDirty()
    if (obsolete.length > 0) this.writer.takeSnapshot(this.#end)
    await this.sync('background')
    if (this.shortage !== null) throw this.shortage
    forgetFailedSync(this.#context)
    for (const baseOffset of obsolete) this.segments.removeFiles(baseOffset)
  }

  get marks(): Marks {
    return this.#journal.marks
  }
  get start(): number {
    return this.marks.start
  }
  get end(): number {
    return this.#end
  }
  get plainFrom(): number {
    return this.#plainFrom
  }
  get endPosition(): number {
    return this.#endPosition
  }

  /** The exclusive offset up to which the segments hold the log, in their files or in memory. */
  get readableEnd(): number {
    return this.#readableEnd
  }
  get readablePosition(): number {
    return this.#readablePosition
  }

  /** Where the batches in the files of the segments end. */
  get #flushedEnd(): DurableEnd {
    const offset = this.writeBehind.baseOffset
    if (offset === null) return { offset: this.#readableEnd, position: this.#readablePosition }
    return { offset, position: this.marks.positionOf(offset) }
  }
  get writtenPosition(): number {
    const offset = this.writeBehind.baseOffset
    if (offset === null) return this.#readablePosition
    return Math.max(this.marks.positionOf(offset), this.durability.position)
  }
  get durablePosition(): number {
    return this.durability.position
  }
  get fault(): Faulted | null {
    return this.#diskQueue.fault
  }
  get shortage(): OutOfResources | null {
    return this.#shortage.cause
  }
  get writeStall(): OutOfResources | null {
    return this.#shortage.lastingCause
  }

  /** The number of truncations and of replaced segments so far. A read that spans one starts over. */
  get truncations(): number {
    return this.#truncations + this.segments.replacements
  }

  append(bytes: Buffer, appendedMs = this.appendTime()): void {
    this.#diskQueue.throwIfFaulted()
    assert(bytes.length === batch.batchSize(bytes, 0), 'one whole batch is appended')
    assert(batch.baseOffset(bytes, 0) === this.#end, 'a batch begins at the end of the log')
    assert(
      batch.leaderEpoch(bytes, 0) === this.marks.lastEpoch,
      'a batch has the epoch that the last mark opened',
    )
    const count = batch.lastOffsetDelta(bytes, 0) + 1
    assert(count > 0, 'a batch has a record')
    this.queue.push(bytes, this.#context.settings(), appendedMs, this.producers)
    this.producers.append(bytes, 0)
    this.#context.space?.take(bytes.length)
    this.#recoveryPoints.appended(bytes.length)
    this.#end += count
    this.#endPosition += count
    if ((batch.attributes(bytes, 0) & notPlainBits) !== 0 || batch.recordCount(bytes, 0) !== count)
      this.#plainFrom = this.#end
  }

  appendMark(mark: Mark, epoch: number): number {
    this.#diskQueue.throwIfFaulted()
    const position = this.#endPosition
    this.#journal.append({ mark, position, offset: this.#end, epoch })
    if (mark.kind !== 'epochStart') this.queue.noteNonEpochMark()
    this.#endPosition++
    return position
  }

  stage(): void {
    this.#diskQueue.throwIfFaulted()
    if (this.shortage !== null || !this.#fileTruncations.isEmpty) this.#hasBlocked = true
    else this.#maybeWritePending()
    // Write the blocked batches in the background. After a wait of the writer, `#onWaitEnded` does that.
    if (this.#hasBlocked && this.shortage === null && this.writer.wait === null)
      this.#diskQueue.enqueueInBackground(() => this.#writeBlocked())
  }

  flush(): void {
    if (this.shortage === null && this.#fileTruncations.isEmpty) this.writeBehind.flush()
  }

  /** Calls `#writePending`. A full disk sets `shortage` instead of throwing. @throws Faulted */
  #maybeWritePending(): void {
    this.#shortage.guardSync(() => this.#diskQueue.guardSync(() => this.#writePending()))
    this.#hasBlocked ||= this.shortage !== null
  }

  /** Writes the journal and the queued batches, up to the first that is blocked. */
  #writePending(): void {
    this.#hasBlocked = false
    if (this.#readablePosition === this.#endPosition && !this.#journal.hasPending) return
    this.#cleanMarker.remove()
    this.#journal.write()
    try {
      this.writer.write(this.#journal.blocksBatches)
    } finally {
      const next = this.queue.first
      this.#hasBlocked = next !== undefined
      // The queue is also empty when a fault or `discard` has dropped its batches.
      const end = next?.baseOffset ?? this.segments.last?.endOffset ?? this.#readableEnd
      this.#readableEnd = end
      this.#readablePosition = end === this.#end ? this.#endPosition : this.marks.positionOf(end)
    }
  }

  /**
   * Completes what blocks the queued batches (a truncation, a wait of the writer, a sync of the journal), and writes those
   * appended so far. Ends early when there is no disk space.
   */
  async #writeBlocked(): Promise<void> {
    this.#diskQueue.throwIfFaulted()
    const { readablePosition, endPosition: until, shortage } = this
    // Take no more batches into memory unless those that are there can be written.
    if (shortage !== null) await this.#shortage.retry(() => this.writeBehind.flushed())
    while (this.#hasBlocked && this.shortage === null) {
      await this.#fileTruncations.apply()
      if (this.writer.wait !== null) await this.writer.wait
      else if (this.#journal.blocksBatches) await this.#diskQueue.guard(() => this.#journal.sync())
      this.#diskQueue.throwIfFaulted()
      if (!this.#fileTruncations.isEmpty || this.shortage !== null) continue
      this.#maybeWritePending()
      if (this.#readablePosition >= until && this.writer.wait !== null) break
    }
    if (this.#readablePosition !== readablePosition) this.onWritten()
  }

  /** Stays quiet about batches that the write-ahead log has already made durable, because nobody waits for them. */
  #onFlushed(): void {
    const hasFailed = this.fault !== null || this.shortage !== null
    if (hasFailed || this.writtenPosition > this.durablePosition) this.onWritten()
  }

  #onWaitEnded(): void {
    try {
      this.stage()
    } catch (error) {
      if (!(error instanceof Faulted)) throw error // `fault` and the log.faulted event report it
    }
    this.onWritten()
  }

  maybeRoll(offset = 0): boolean {
    const { active } = this.writer
    const isBusy = !this.queue.isEmpty || !this.#fileTruncations.isEmpty
    if (this.fault !== null || active === null || isBusy) return false
    const isOld = hasPassedSegmentMs(active.firstAppendMs, this.appendTime(), this.#context.settings())
    if (!isOld && active.baseOffset >= offset) return false
    try {
      // Flush on the event loop, so that a log with occasional writes is not found busy each time.
      if (this.shortage === null) this.writeBehind.flush(Infinity)
      if (!this.writeBehind.isIdle) return false
      this.#diskQueue.guardSync(() => {
        this.#cleanMarker.remove()
        this.writer.roll(this.#end)
      })
      return true
    } catch (error) {
      if (error instanceof OutOfResources) return false
      throw error
    }
  }

  sync(kind: SyncKind = 'foreground'): Promise<number> {
    return this.#diskQueue.enqueue(() => this.#syncOnce(kind))
  }

  async #syncOnce(kind: SyncKind): Promise<number> {
    this.#diskQueue.throwIfFaulted()
    await this.#shortage.guard(async () => {
      await this.#fileTruncations.apply()
      if (this.#recoveryPoints.isDue(this.writer.active, kind)) await this.#writeRecoveryPoint()
      else await this.#writeToFiles()
      await this.#diskQueue.guard(() => this.durability.sync(this.#flushedEnd))
      if (this.#obsolete.isDue) await this.#deleteObsolete()
    })
    this.#shortage.endSync()
    return this.durablePosition
  }

  /** Brings the batches that were appended so far into the files, unless there is no disk space for them. */
  async #writeToFiles(): Promise<void> {
    await this.#writeBlocked()
    await this.writeBehind.flushed()
    await this.#fileTruncations.apply()
    this.#diskQueue.throwIfFaulted()
  }

  /** Writes all batches that were appended so far, and a recovery point after them. */
  async #writeRecoveryPoint(): Promise<void> {
    const snapshot = this.#recoveryPoints.capture(this.#end)
    const truncations = this.#truncations
    this.#hasBlocked = true
    await this.#writeToFiles()
    if (truncations !== this.#truncations || this.shortage !== null) return
    this.#diskQueue.guardSync(() => this.#recoveryPoints.write(this.writer.active, snapshot))
  }

  /** See `Log.shortenRecovery`. @throws Faulted */
  protected async syncInBackground(isIdle: boolean): Promise<void> {
    if (isIdle) await this.#diskQueue.enqueue(() => this.#markClean('background'))
    else if (this.#recoveryPoints.isDue(this.writer.active, 'background')) await this.sync('background')
  }

  get needsRecovery(): boolean {
    return !this.#cleanMarker.exists && this.#journal.bytes > 0
  }

  truncate(position: number): void {
    this.#diskQueue.throwIfFaulted()
    const { marks } = this
    assert(position >= marks.base.position && position <= this.#endPosition, 'a truncation lies in the log')
    if (position === this.#endPosition) return
    const offset = marks.offsetAt(position)
    // The position comes from a leader, whose batches may end elsewhere than those of this log.
    if ((this.queue.baseOf(offset) ?? this.segments.baseOf(offset)) !== offset)
      throw new Faulted(
        'bytes',
        `truncate ${this.#context.directory} at offset ${offset}, which lies inside a batch`,
      )
    const removesNonEpochMark = marks
      .between(position, this.#endPosition)
      .some(({ mark }) => mark.kind !== 'epochStart')
    this.#truncations++
    this.#journal.truncate(position)
    this.queue.truncate(offset)
    this.#end = offset
    this.#endPosition = position
    this.#readablePosition = Math.min(this.#readablePosition, position)
    this.durability.truncate({ position, offset })
    this.#diskQueue.guardSync(() => {
      let truncateFiles: (() => void) | null = null
      if (offset < this.#readableEnd) {
        this.#cleanMarker.remove()
        this.#recoveryPoints.invalidate()
        truncateFiles = this.writer.truncate(offset)
        this.#readableEnd = Math.min(this.#readableEnd, offset)
      }
      if (!this.producers.rollBack(offset)) {
        rebuildProducers({ ...this.#recovered, marks, queued: this.queue.batches() }, offset)
      }
      const mustWait = truncateFiles !== null && (!this.writeBehind.isIdle || removesNonEpochMark)
      if (mustWait || this.durability.isBelowBarrier(position) || !this.#fileTruncations.isEmpty) {
        this.#fileTruncations.add(truncateFiles ?? (() => {}), removesNonEpochMark && truncateFiles !== null)
        this.#diskQueue.enqueueInBackground(() => this.#fileTruncations.apply())
      } else {
        truncateFiles?.()
      }
    })
  }

  async advanceLogStart(offset: number): Promise<void> {
    this.#diskQueue.throwIfFaulted()
    if (this.swap.isUnderWay) await this.swap.ended()
    if (offset <= this.start) return
    assert(offset <= this.#end, 'the log starts in the log')
    this.#journal.advanceLogStart(offset, this.queue.baseOf(offset) ?? this.segments.baseOf(offset))
    this.#obsolete.isDue = true
    await this.#diskQueue.enqueue(() => this.#shortage.guard(() => this.#deleteObsolete()))
  }

  async #deleteObsolete(): Promise<void> {
    this.#diskQueue.throwIfFaulted()
    await this.writeBehind.flushed()
    while (!this.#fileTruncations.isEmpty) await this.#fileTruncations.apply()
    if (this.shortage === null) this.#maybeWritePending()
    this.#diskQueue.guardSync(() => this.#cleanMarker.remove())
    await this.#obsolete.delete()
  }

  /** See `DiskQueue.complete`. */
  protected complete(action: () => Promise<void>): Promise<void> {
    return this.#diskQueue.enqueue(() => this.#diskQueue.complete(action))
  }

  async reset(start: NewStart): Promise<void> {
    assert(start.position > this.marks.base.position, 'a log is reset to a later position')
    await this.#diskQueue.enqueue(async () => {
      await this.#diskQueue.complete(() => this.#fileTruncations.apply())
      await this.#writeToFiles()
      if (this.shortage !== null) this.queue.clear()
      this.#diskQueue.guardSync(() => this.#cleanMarker.remove())
      const parts = { ...this.#recovered, durability: this.durability, diskQueue: this.#diskQueue }
      await resetFiles(parts, start, () => {
        this.#truncations++
        this.writer.reset()
        this.#end = this.#readableEnd = start.offset
        this.#plainFrom = start.offset
        this.#endPosition = this.#readablePosition = start.position
      })
      this.#obsolete.eraseAll()
    })
  }

  async close(): Promise<void> {
    try {
      await this.#diskQueue.enqueue(() => this.#markClean('foreground'))
    } catch (error) {
      if (!(error instanceof OutOfResources)) throw error // without the marker, the next opening checks the log
    } finally {
      await this.#closeFiles()
    }
  }

  async discard(): Promise<void> {
    await this.#closeFiles()
  }

  /** Closes the files after a last flush, for readers that have pinned them. Queued batches are dropped. */
  async #closeFiles(): Promise<void> {
    this.queue.clear()
    await this.#diskQueue.enqueue(async () => {
      await Promise.all([this.writer.wait, this.writeBehind.flushed()])
      this.writeBehind.discard()
      const { barrier, snapshots } = this.#recovered
      for (const part of [this.#journal, this.segments, barrier, snapshots]) part.close()
    })
  }

  /** Syncs everything and writes the clean marker, unless the log changes meanwhile. */
  async #markClean(kind: SyncKind): Promise<void> {
    if (this.fault !== null) return
    const { endPosition, truncations, start } = this
    const isAtRest = (): boolean =>
      this.shortage === null &&
      this.#endPosition === endPosition &&
      this.truncations === truncations &&
      this.start === start
    this.#hasBlocked = true
    await this.#writeToFiles()
    if (this.shortage !== null || !this.needsRecovery) return
    // Seal the active segment without syncing its index: the next opening checks that index.
    if (isAtRest()) this.#diskQueue.guardSync(() => this.writer.active?.seal())
    await this.#syncOnce(kind)
    if (!isAtRest()) return
    this.#diskQueue.guardSync(() =>
      this.#cleanMarker.write({
        offset: this.#end,
        position: this.#endPosition,
        journalBytes: this.#journal.bytes,
        segments: this.segments.list,
        producers: [...this.producers.entries()],
        aborted: this.producers.transactions.aborted,
      }),
    )
  }
}
