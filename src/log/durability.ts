/**
 * Tracks which files of a log have unsynced changes, syncs them, and records in the barrier how far the log
 * is durable in them. The caller ensures that syncs do not overlap (see DiskQueue). Beyond that, the log may be durable
 * through the write-ahead log (wal/wal-tail.ts).
 */
import { OutOfResources } from '../base/errors.ts'
import type { Disk } from '../io/world.ts'
import { logNameOf } from './files/names.ts'
import type { Segment } from './segment/segment.ts'
import type { Segments } from './segment/segments.ts'
import type { Barrier, DurableEnd } from './state/barrier.ts'
import type { Journal } from './state/journal.ts'
import type { ProducerSnapshots } from './state/producer-snapshots.ts'
import { WalTail, type WalTailListener } from './wal/wal-tail.ts'
import type { WriteAheadLog } from './wal/write-ahead-log.ts'

export interface DurabilityOptions {
  readonly disk: Disk
  readonly directory: string
  readonly journal: Journal
  readonly segments: Segments
  readonly snapshots: ProducerSnapshots
  readonly barrier: Barrier
  readonly wal?: WriteAheadLog | undefined
}

export class Durability implements WalTailListener {
  /** The part of the log that the write-ahead log makes durable; null if every write needs a sync of its segment. */
  readonly tail: WalTail | null
  /** Called when a commit round of the write-ahead log has changed `position` or `pendingPosition`. */
  onChanged: () => void = () => {}
  readonly #disk: Disk
  readonly #directory: string
  readonly #journal: Journal
  readonly #segments: Segments
  readonly #snapshots: ProducerSnapshots
  readonly #barrier: Barrier
  #position: number
  #filePosition: number
  /** Segments written since the last sync. An index is synced only when it is sealed, truncated or at a recovery point. */
  readonly #dirtySegments = new Map<Segment, { withIndex: boolean }>()
  /**
   * Whether the directory has entries that may not be durable. It starts as true for a new log, so that a power loss
   * never leaves a barrier without a journal.
   */
  #isDirectoryDirty: boolean
  /** Whether the directory's own entry in its parent may not be durable, which holds until the first sync. */
  #isParentDirty: boolean
  /** For each sync in progress, the end up to which it makes the log durable. Truncations lower it. */
  readonly #syncedEnds = new Set<{ offset: number; position: number }>()

  /** @param position the exclusive position up to which the log is known to be durable */
  constructor(options: DurabilityOptions, position: number) {
    this.#disk = options.disk
    this.#directory = options.directory
    this.#journal = options.journal
    this.#segments = options.segments
    this.#snapshots = options.snapshots
    this.#barrier = options.barrier
    this.#position = position
    this.#filePosition = position
    this.tail =
      options.wal === undefined ? null : new WalTail(options.wal, logNameOf(options.directory), this)
    this.#isDirectoryDirty = !options.barrier.exists
    this.#isParentDirty = !options.barrier.exists
  }

  /** The exclusive position up to which the log is durable. */
  get position(): number {
    return this.#position
  }

  /** The exclusive position up to which the log becomes durable without a `sync`. */
  get pendingPosition(): number {
    return Math.max(this.#position, this.tail?.pendingAbove(this.#filePosition) ?? 0)
  }

  /** The exclusive position up to which the log is durable in its own files, without the write-ahead log. */
  get filePosition(): number {
    return this.#filePosition
  }

  tailChanged(): void {
    this.#advance()
    this.onChanged()
  }

  #advance(): void {
    this.#position = Math.max(
      this.#position,
      this.tail?.committedAbove(this.#filePosition) ?? this.#filePosition,
    )
  }

  /** When the log was last appended to. It skips an empty segment, whose first write has not ended yet. */
  get #lastAppendMs(): number {
    return this.#segments.list.findLast(({ bytes }) => bytes > 0)?.lastAppendMs ?? 0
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

  /** Lowers all durable positions to `end` after a truncation, including those that running syncs will report. */
  truncate(end: DurableEnd): void {
    this.#position = Math.min(this.#position, end.position)
    this.#filePosition = Math.min(this.#filePosition, end.position)
    this.tail?.truncate(end.position)
    for (const syncedEnd of this.#syncedEnds) {
      if (syncedEnd.position <= end.position) continue
      syncedEnd.position = end.position
      syncedEnd.offset = end.offset
    }
  }

  /** Whether recovery would report damage if the log ended at `position`. */
  isBelowBarrier(position: number): boolean {
    return position < this.#barrier.durable.position
  }

  /** Syncs all files, which hold the log up to `written`. Returns the durable end position. @throws Faulted */
  async sync(written: DurableEnd): Promise<number> {
    const syncedEnd = { ...written }
    this.#syncedEnds.add(syncedEnd)
    try {
      await this.#syncFiles()
      this.#snapshots.prune((offset) => this.#segments.has(offset))
      if (!this.#barrier.exists) {
        await this.#barrier.create({ ...syncedEnd }, this.#lastAppendMs)
        await this.syncDirectory()
      }
      if (syncedEnd.position >= this.#filePosition) {
        this.#barrier.write({ ...syncedEnd }, this.#lastAppendMs)
        if (this.#needsBarrierSync) await this.#barrier.sync()
      }
      this.#filePosition = Math.max(this.#filePosition, syncedEnd.position)
      this.#advance()
    } finally {
      this.#syncedEnds.delete(syncedEnd)
    }
    return this.#position
  }

  /**
   * Whether the barrier must be synced too. Recovery notices a lost segment only if the synced barrier lies above both
   * the segment's base and the log start. An announced start counts, because it may be durable once it is written.
   * A recovery point survives a power loss only if the synced barrier has reached it.
   */
  get #needsBarrierSync(): boolean {
    const { offset } = this.#barrier.durable
    const last = this.#segments.list.findLast(({ baseOffset }) => baseOffset < offset)
    return this.#barrier.needsSyncFor(
      Math.max(
        last?.baseOffset ?? Infinity,
        this.#journal.marks.announcedStart,
        this.#snapshots.lastOffset - 1,
      ),
    )
  }

  /**
   * Durably lowers the barrier to the durable end of the files, so that they may be truncated to there.
   * @throws Faulted
   */
  async lowerBarrier(): Promise<void> {
    const position = this.#filePosition
    this.#barrier.write({ position, offset: this.#journal.marks.offsetAt(position) }, this.#lastAppendMs)
    await allOf([this.#barrier.sync(), this.syncDirectory()])
  }

  /** Makes the truncation and the removal of segment files durable. @throws Faulted */
  async syncTruncations(): Promise<void> {
    await allOf([...this.#segmentSyncs(), this.syncDirectory()])
  }

  async syncDirectory(): Promise<void> {
    this.#isDirectoryDirty = false
    try {
      await this.#disk.syncFolder(this.#directory)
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
      await allOf([segment.file.sync(), ...(withIndex ? [segment.indexFile.sync()] : [])])
    } catch (error) {
      if (segment.isRemoved) return // a file was removed while its sync waited for a descriptor
      this.markSegmentDirty(segment, withIndex)
      throw error
    }
  }

  async #syncFiles(): Promise<void> {
    const work = this.#segmentSyncs()
    const isJournalNew = this.#journal.isDirty && this.#filePosition === 0
    if (this.#journal.isDirty) work.push(this.#journal.sync())
    if (this.#snapshots.isDirty) work.push(this.#snapshots.sync())
    // Also sync the directory for a new journal: a full disk may have delayed its creation past an earlier sync.
    if (this.#isDirectoryDirty || isJournalNew) work.push(this.syncDirectory())
    if (this.#isParentDirty) work.push(this.#syncParent())
    await allOf(work)
  }

  async #syncParent(): Promise<void> {
    await this.#disk.syncFolder(this.#directory.slice(0, this.#directory.lastIndexOf('/')))
    this.#isParentDirty = false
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
