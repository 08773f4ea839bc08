/**
 * Performs all changes to a log. Each change takes effect in memory at once, and reaches the files later:
 * `UnwrittenTail` writes the appended entries, and `DiskQueue` runs syncs and deletions one at a time.
 */
import { assert } from '../base/assert.ts'
import { Faulted, OutOfResources } from '../base/errors.ts'
import * as batch from '../records/batch.ts'
import { syncDamagedSegments } from './damage/damage-file.ts'
import { syncFailedName } from './files/names.ts'
import type { ControlEntry, NewStart } from './log.ts'
import type { LogParts } from './log-parts.ts'
import { deleteObsolete } from './obsolete-segments.ts'
import type { Recovered } from './recovery/recovery.ts'
import { resetFiles } from './reset.ts'
import { hasPassedSegmentMs } from './segment/roll.ts'
import { ProducerCheckpoints, type SyncKind } from './state/producer-checkpoints.ts'
import { rebuildProducers } from './state/producer-replay.ts'
import { sealActive, writeSnapshot } from './tail/active-segment.ts'
import { UnwrittenTail } from './tail/tail.ts'
import { noFiles } from './tail/truncations.ts'

const notPlainBits = batch.attributeBits.delayed | batch.attributeBits.transactional

export class LogWriter {
  readonly tail: UnwrittenTail
  /**
   * All batches at or after this offset are ordinary. That means that none of them has a delivery delay, belongs to a
   * transaction, or was already compacted when it was appended.
   */
  plainFrom: number
  /** The number of truncations and resets so far. */
  truncations = 0
  readonly #parts: LogParts
  readonly #producerCheckpoints: ProducerCheckpoints
  /** The offset up to which old segments have been deleted. On a full disk it may lag behind the log start offset. */
  #deletedStart: number

  constructor(parts: LogParts, isClean: boolean) {
    this.#parts = parts
    this.tail = new UnwrittenTail(parts)
    this.plainFrom = parts.positions.endOffset
    this.#producerCheckpoints = new ProducerCheckpoints(parts, isClean)
    this.#deletedStart = parts.controlLog.controlEntries.start
  }

  /** See `LogView.lacksProducerStates`. The segments and snapshots from which they are rebuilt must then stay. */
  get lacksProducerStates(): boolean {
    return this.#parts.snapshots.unknownFrom < Infinity
  }

  /** Whether the log start offset is durable, and the segments below that offset are deleted. */
  get isTrimmed(): boolean {
    return this.#deletedStart >= this.#parts.controlLog.controlEntries.start
  }

  /**
   * Syncs the files that were found when the log was opened. After a process crash, their data may be only in the page
   * cache. Raft treats every entry in these files as durable, so the data must reach the disk first.
   */
  async finishRecovery({ obsolete }: Recovered): Promise<void> {
    const { context, cleanMarker, recoveryPoint, controlLog, durability, positions, segments } = this.#parts
    if ((cleanMarker.exists && recoveryPoint.exists) || controlLog.bytes === 0) return
    durability.markDirectoryDirty()
    if (obsolete.length > 0) writeSnapshot(this.#parts, positions.endOffset, null)
    await this.sync('background')
    if (this.tail.writeStall !== null) throw this.tail.writeStall
    context.disk.remove(`${context.directory}/${syncFailedName}`)
    if (this.lacksProducerStates) return
    for (const baseOffset of obsolete) segments.removeFiles(baseOffset, { isGarbage: true })
  }

  append(bytes: Buffer, appendedMs: number): void {
    const { context, diskQueue, positions, controlLog, producers } = this.#parts
    diskQueue.throwIfFaulted()
    assert(bytes.length === batch.batchSize(bytes, 0), 'one whole batch is appended')
    assert(batch.baseOffset(bytes, 0) === positions.endOffset, 'a batch begins at the end of the log')
    assert(
      batch.leaderEpoch(bytes, 0) === controlLog.controlEntries.lastEpoch,
      'a batch has the epoch of the last control entry',
    )
    const count = batch.lastOffsetDelta(bytes, 0) + 1
    assert(count > 0, 'a batch has a record')
    this.tail.queue.push(bytes, count, appendedMs)
    producers.append(bytes, 0)
    context.space?.take(bytes.length)
    this.#producerCheckpoints.bytes += bytes.length
    positions.endOffset += count
    positions.end += count
    if ((batch.attributes(bytes, 0) & notPlainBits) !== 0 || batch.recordCount(bytes, 0) !== count)
      this.plainFrom = positions.endOffset
  }

  appendControlEntry(controlEntry: ControlEntry, epoch: number): number {
    const { context, diskQueue, controlLog, positions } = this.#parts
    diskQueue.throwIfFaulted()
    // No checksum covers the epoch of a batch. An only replica can tell a corrupt one from a new one only because it
    // syncs the start of an epoch before its batches. The first epoch is exempt, since its loss leaves no epoch at all.
    const isBlocking = context.isReplicated !== true && controlLog.controlEntries.lastEpoch > 0
    controlLog.append(
      { controlEntry, position: positions.end, offset: positions.endOffset, epoch },
      isBlocking,
    )
    return positions.end++
  }

  maybeRoll(offset: number, nowMs: number): boolean {
    const { context, segments, diskQueue, cleanMarker } = this.#parts
    const { active } = segments
    const { tail } = this
    if (tail.isFaulted || active === null || tail.hasQueuedWrite || tail.hasTruncation) return false
    if (!hasPassedSegmentMs(active.firstAppendMs, nowMs, context.settings()) && active.baseOffset >= offset)
      return false
    try {
      // Flush on the event loop, so that a log with occasional writes is not found busy each time.
      tail.flush(true)
      if (tail.flushStatus !== 'done') return false
      diskQueue.guardSync(() => {
        cleanMarker.remove()
        sealActive(this.#parts, null)
      })
      tail.queue.continueActive()
      return true
    } catch (error) {
      if (error instanceof OutOfResources) return false
      throw error
    }
  }

  sync(kind: SyncKind): Promise<number> {
    return this.#parts.diskQueue.enqueue(() => this.#syncOnce(kind))
  }

  async #syncOnce(kind: SyncKind): Promise<number> {
    const { diskQueue, durability, controlLog, positions } = this.#parts
    const { tail } = this
    diskQueue.throwIfFaulted()
    try {
      await tail.applyTruncations()
      if (this.#producerCheckpoints.isDue(kind)) await this.#drainWithCheckpoint()
      else await tail.drain()
      await diskQueue.guard(() => durability.sync())
      if (this.#deletedStart < controlLog.controlEntries.start) await this.#deleteObsolete()
    } catch (error) {
      tail.stallOn(error)
    }
    tail.syncEnded()
    return positions.durable
  }

  async #drainWithCheckpoint(): Promise<void> {
    const snapshot = this.#producerCheckpoints.capture()
    const { truncations } = this
    await this.tail.drain()
    if (truncations !== this.truncations || this.tail.isStalled) return
    this.#parts.diskQueue.guardSync(() => this.#producerCheckpoints.write(snapshot))
  }

  /** See `Log.shortenRecovery`. @throws Faulted */
  async shortenRecovery(isIdle: boolean): Promise<void> {
    if (isIdle) await this.#parts.diskQueue.enqueue(() => this.#markClean('background'))
    else if (this.#producerCheckpoints.isDue('background')) await this.sync('background')
  }

  get needsRecovery(): boolean {
    return !this.#parts.cleanMarker.exists && this.#parts.controlLog.bytes > 0
  }

  truncate(position: number): void {
    const { context, diskQueue, controlLog, positions, durability, cleanMarker, producers, recoveryPoint } =
      this.#parts
    const { tail } = this
    const { controlEntries } = controlLog
    diskQueue.throwIfFaulted()
    assert(
      position >= controlEntries.base.position && position <= positions.end,
      'a truncation lies in the log',
    )
    if (position === positions.end) return
    const offset = controlEntries.offsetAt(position)
    // The position comes from a leader, whose batches may end elsewhere than those of this log.
    if (tail.queue.baseOf(offset) !== offset)
      throw new Faulted(
        'bytes',
        `truncate ${context.directory} at offset ${offset}, which lies inside a batch`,
      )
    const mustSync = controlEntries
      .between(position, positions.end)
      .some(({ controlEntry }) => controlEntry.kind !== 'epochStart')
    const removesStaged = offset < positions.readableOffset
    this.truncations++
    controlLog.truncate(position)
    tail.queue.truncate(offset)
    positions.truncate(offset, position)
    durability.truncate({ position, offset })
    diskQueue.guardIndivisible(() => {
      let truncation = noFiles
      if (removesStaged) {
        cleanMarker.remove()
        this.#producerCheckpoints.invalidate()
        truncation = tail.truncations.truncateSegments(offset, mustSync)
        tail.queue.continueActive()
        tail.recount()
      }
      if (!producers.rollBack(offset)) rebuildProducers(this.#parts, tail.queue.batches(), offset)
      const mustWait = removesStaged && (tail.flushStatus !== 'done' || mustSync)
      if (mustWait || position < recoveryPoint.positionMax || tail.hasTruncation)
        tail.truncations.pending.push(truncation)
      else tail.truncations.applyOrQueue(truncation)
    })
    tail.truncated()
  }

  async advanceLogStart(offset: number): Promise<void> {
    const { diskQueue, controlLog, positions } = this.#parts
    diskQueue.throwIfFaulted()
    if (offset <= controlLog.controlEntries.start) return
    assert(offset <= positions.endOffset, 'the log starts in the log')
    controlLog.advanceLogStart(offset, this.tail.queue.baseOf(offset))
    await diskQueue.enqueue(() => this.#deleteObsolete().catch((error: unknown) => this.tail.stallOn(error)))
  }

  async #deleteObsolete(): Promise<void> {
    if (this.lacksProducerStates) return
    this.#deletedStart = await deleteObsolete(this.#parts, this.tail)
  }

  async reset(start: NewStart): Promise<void> {
    const { diskQueue, controlLog } = this.#parts
    assert(start.position > controlLog.controlEntries.base.position, 'a log is reset to a later position')
    await diskQueue.enqueue(() =>
      resetFiles(this.#parts, this.tail, start, () => {
        this.truncations++
        this.plainFrom = start.offset
        this.#deletedStart = start.start
      }),
    )
  }

  async close(): Promise<void> {
    try {
      await this.#parts.diskQueue.enqueue(() => this.#markClean('foreground'))
    } catch (error) {
      if (!(error instanceof OutOfResources)) throw error // without the marker, the next opening checks the log
    } finally {
      await this.discard()
    }
  }

  async discard(): Promise<void> {
    const { diskQueue, controlLog, segments, recoveryPoint, snapshots } = this.#parts
    this.tail.close()
    await diskQueue.enqueue(async () => {
      // Flush before closing, because readers that have pinned a segment file still read from it.
      await this.tail.flushed()
      segments.active?.dropUnflushed()
      this.tail.recount()
      for (const part of [controlLog, segments, recoveryPoint, snapshots]) part.close()
    })
  }

  /** Syncs everything and writes the clean marker, unless the log changes meanwhile. */
  async #markClean(kind: SyncKind): Promise<void> {
    const { diskQueue, positions, controlLog, segments, producers, cleanMarker } = this.#parts
    const { tail, truncations } = this
    if (tail.isFaulted) return
    const { end, endOffset } = positions
    const { start } = controlLog.controlEntries
    const isAtRest = (): boolean =>
      !tail.isStalled &&
      positions.end === end &&
      this.truncations === truncations &&
      controlLog.controlEntries.start === start
    await tail.drain()
    if (tail.isStalled || !this.needsRecovery) return
    // Seal the active segment without syncing its index: the next opening checks that index.
    if (isAtRest()) diskQueue.guardSync(() => segments.active?.seal())
    await this.#syncOnce(kind)
    if (segments.list.some(({ holes }) => holes.length > 0)) await syncDamagedSegments(this.#parts.context)
    if (!isAtRest() || tail.isClosed || this.lacksProducerStates) return
    diskQueue.guardSync(() =>
      cleanMarker.write({
        offset: endOffset,
        position: end,
        controlLogBytes: controlLog.bytes,
        segments: segments.list,
        producers: [...producers.entries()],
        aborted: producers.transactions.aborted,
      }),
    )
  }
}
