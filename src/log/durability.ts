/**
 * Tracks which files of a log have unsynced changes, syncs them, and then advances the recovery point. The caller
 * ensures that syncs do not overlap (see DiskQueue). Entries above the recovery point may still be durable through the
 * write-ahead log (wal/wal-tail.ts).
 */

import { OutOfResources } from '../base/errors.ts'
import { logNameOf } from './files/names.ts'
import type { LogContext } from './log-context.ts'
import type { LogPositions } from './positions.ts'
import type { Recovered } from './recovery/recovery.ts'
import type { Segment } from './segment/segment.ts'
import type { DurableEnd } from './state/recovery-point.ts'
import { SegmentList } from './state/segment-list.ts'
import { WalTail } from './wal/wal-tail.ts'

export class Durability {
  /** The part of the log that the write-ahead log makes durable; null if every write needs a sync of its segment. */
  readonly walTail: WalTail | null
  readonly #context: LogContext
  readonly #files: Recovered
  readonly #positions: LogPositions
  readonly #segmentList: SegmentList
  /** The segments written since the last sync. `withIndex` is set if the segment's index needs a sync too. */
  readonly #dirtySegments = new Map<Segment, { withIndex: boolean }>()
  /**
   * Whether the directory needs an fsync to make its file names durable. It starts as true for a new log, so that a
   * power loss never keeps a recovery point above 0 but loses the control log (the file of Raft control entries).
   */
  #isDirectoryDirty: boolean
  /** Whether the recovery point begins as a placeholder, and has not been synced yet. */
  #usesPlaceholder: boolean
  /** The log will be durable up to here when the running sync completes. A truncation during the sync lowers this. */
  #syncEnd: DurableEnd = { offset: 0, position: 0 }

  constructor(context: LogContext, recovered: Recovered, positions: LogPositions, onProgress: () => void) {
    this.#context = context
    this.#files = recovered
    this.#positions = positions
    this.#segmentList = new SegmentList(context, recovered.segments)
    const { wal, directory } = context
    const onWalChange = (): void => {
      this.#advance()
      onProgress()
    }
    this.walTail = wal === undefined ? null : new WalTail(wal, logNameOf(directory), onWalChange)
    this.#isDirectoryDirty = !recovered.recoveryPoint.exists
    this.#usesPlaceholder = context.allowsPlaceholder === true && recovered.controlLog.bytes === 0
    for (const segment of recovered.scanned)
      this.markSegmentDirty(segment, segment !== recovered.segments.last || recovered.isIndexResumed)
  }

  /** The exclusive position up to which the log becomes durable without a `sync`. */
  get pendingPosition(): number {
    const { durable, synced } = this.#positions
    return Math.max(durable, this.walTail?.pendingAbove(synced) ?? 0)
  }

  #advance(): void {
    const positions = this.#positions
    const { durable, synced } = positions
    positions.durable = Math.max(durable, this.walTail?.committedAbove(synced) ?? synced)
    positions.assertOrder()
  }

  /** When the log was last appended to. It skips an empty segment, whose first write has not ended yet. */
  get #lastAppendMs(): number {
    return this.#files.segments.list.findLast(({ bytes }) => bytes > 0)?.lastAppendMs ?? 0
  }

  markSegmentDirty(segment: Segment, withIndex: boolean): void {
    const known = this.#dirtySegments.get(segment)
    if (known === undefined) this.#dirtySegments.set(segment, { withIndex })
    else known.withIndex ||= withIndex
  }

  /** A file was created in the directory, or removed from it. */
  markDirectoryDirty(): void {
    this.#isDirectoryDirty = true
  }

  /**
   * Call this after the log was truncated to `end`. Entries after `end` then no longer count as durable or synced, even
   * when a sync that is still running completes.
   */
  truncate(end: DurableEnd): void {
    const positions = this.#positions
    positions.durable = Math.min(positions.durable, end.position)
    positions.synced = Math.min(positions.synced, end.position)
    this.walTail?.truncate(end.position)
    if (end.position < this.#syncEnd.position) this.#syncEnd = end
  }

  /** Syncs all files of the log, which makes the entries in them durable. @throws Faulted if a write or sync fails */
  async sync(): Promise<void> {
    const { segments, snapshots, recoveryPoint } = this.#files
    const positions = this.#positions
    this.#syncEnd = { offset: positions.flushedOffset, position: positions.flushed }
    if (this.#usesPlaceholder && !recoveryPoint.exists) {
      recoveryPoint.createPlaceholder(this.#lastAppendMs)
      this.markDirectoryDirty()
    }
    await this.#syncFiles()
    snapshots.prune((offset) => segments.has(offset))
    if (!recoveryPoint.exists) {
      await recoveryPoint.create(this.#syncEnd, this.#lastAppendMs)
      await this.syncDirectory()
    }
    recoveryPoint.write(this.#syncEnd, this.#lastAppendMs)
    if (this.#usesPlaceholder) recoveryPoint.rewrite()
    if (this.#usesPlaceholder || this.#needsRecoveryPointSync) await recoveryPoint.sync()
    this.#usesPlaceholder = false
    positions.synced = this.#syncEnd.position
    this.#advance()
    this.#segmentList.maybeWrite(this.#files.controlLog.controlEntries)
  }

  /**
   * Whether the file that stores the recovery point needs an fsync too. It does in two cases:
   * - The recovery point has passed a segment's base offset or a new log start offset, committed or not. Without the
   *   fsync, recovery could not detect the loss of that segment.
   * - The recovery point has reached a new producer snapshot. Without the fsync, recovery could not use the snapshot.
   */
  get #needsRecoveryPointSync(): boolean {
    const { recoveryPoint, segments, controlLog, snapshots } = this.#files
    const last = segments.list.findLast(({ baseOffset }) => baseOffset < recoveryPoint.durable.offset)
    return recoveryPoint.needsSyncFor(
      Math.max(
        last?.baseOffset ?? Infinity,
        controlLog.controlEntries.announcedStart,
        snapshots.lastOffset - 1,
      ),
    )
  }

  /**
   * Durably lowers the recovery point, which is the stored position up to which the log is known to be synced. Call
   * this before truncating the files, or crash recovery would report the removed entries as lost.
   * @throws Faulted if a write or sync fails
   */
  async lowerRecoveryPoint(): Promise<void> {
    const { recoveryPoint, controlLog } = this.#files
    const position = this.#positions.synced
    recoveryPoint.write(
      { position, offset: controlLog.controlEntries.offsetAt(position) },
      this.#lastAppendMs,
    )
    await allOf([recoveryPoint.sync(), this.syncDirectory()])
  }

  /** Makes the segment files and their names durable, without advancing the synced position. @throws Faulted */
  async syncSegments(): Promise<void> {
    await allOf([...this.#segmentSyncs(), this.syncDirectory()])
  }

  async syncDirectory(): Promise<void> {
    this.#isDirectoryDirty = false
    try {
      await this.#context.disk.syncFolder(this.#context.directory)
    } catch (error) {
      this.#isDirectoryDirty = true
      throw error
    }
  }

  #segmentSyncs(): Promise<void>[] {
    const work: Promise<void>[] = []
    for (const [segment, { withIndex }] of this.#dirtySegments) {
      if (segment.isRemoved) continue
      work.push(this.#syncSegment(segment, withIndex))
    }
    this.#dirtySegments.clear()
    return work
  }

  async #syncSegment(segment: Segment, withIndex: boolean): Promise<void> {
    try {
      await allOf([segment.file.sync(), ...(withIndex ? [segment.index.file.sync()] : [])])
    } catch (error) {
      if (segment.isRemoved) return // a file was removed while its sync waited for a descriptor
      this.markSegmentDirty(segment, withIndex)
      throw error
    }
  }

  async #syncFiles(): Promise<void> {
    const { controlLog, snapshots } = this.#files
    const work = this.#segmentSyncs()
    const isControlLogNew = controlLog.isDirty && this.#positions.synced === 0
    if (controlLog.isDirty) work.push(controlLog.sync())
    if (snapshots.isDirty) work.push(snapshots.sync())
    // The control log is the file with the Raft entries that are not records. A full disk may have delayed its
    // creation, so its first sync must sync the directory too.
    if (this.#isDirectoryDirty || isControlLogNew) work.push(this.syncDirectory())
    await allOf(work)
  }
}

/**
 * Waits until all of `work` has ended, even after an error, so that it can be repeated after OutOfResources. Throws the
 * first error, preferring any other to OutOfResources.
 */
async function allOf(work: readonly Promise<void>[]): Promise<void> {
  const errors = (await Promise.allSettled(work)).flatMap((end) =>
    end.status === 'rejected' ? [end.reason] : [],
  )
  if (errors.length > 0) throw errors.find((error) => !(error instanceof OutOfResources)) ?? errors[0]
}
