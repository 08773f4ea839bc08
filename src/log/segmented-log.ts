import { unpooledBuffers } from '../base/buffer-pool.ts'
import { Faulted, type OutOfResources } from '../base/errors.ts'
import { noItems, withItem } from '../base/short-list.ts'
import type { World, WritePurpose } from '../io/world.ts'
import { LogCompaction } from './compaction/compaction.ts'
import { isWorthCopying } from './compaction/deleted-records.ts'
import type {
  CompactionBacklog,
  CompactionLimits,
  CompactionOptions,
  CompactionResult,
} from './compaction/options.ts'
import { SegmentSwap } from './compaction/segment-swap.ts'
import { HoleRepair } from './damage/hole-repair.ts'
import { DirectoryUsage } from './directory-usage.ts'
import type { LogEvent } from './events.ts'
import type { FilePool } from './files/file-pool.ts'
import { damagedSegmentsName, logNameOf } from './files/names.ts'
import type { StoredFile } from './files/stored-file.ts'
import type * as face from './log.ts'
import type { LogContext } from './log-context.ts'
import { createLogParts, type LogParts } from './log-parts.ts'
import { LogWriter } from './log-writer.ts'
import { LogReader } from './read/log-reader.ts'
import { PageCache } from './read/page-cache.ts'
import { scrubBatches } from './read/scrub.ts'
import { type DoubtfulTail, strandedTail, type TailKeeper } from './recovery/doubtful-tail.ts'
import { type Recovered, recover } from './recovery/recovery.ts'
import type { IndexCache } from './segment/index-cache.ts'
import { damaged, type Segment } from './segment/segment.ts'
import type { Segments } from './segment/segments.ts'
import type { SharedSpace } from './shared-space.ts'
import { AbortedIndex } from './state/aborted-index.ts'
import type { ControlEntries } from './state/control-entries.ts'
import { ImageFiles } from './state/images.ts'
import type { ManifestState } from './state/manifest.ts'
import { ProducerCleaner } from './state/producer-cleaner.ts'
import type { ProducerMemory } from './state/producer-memory.ts'
import { encodeSnapshot } from './state/producer-snapshots.ts'
import type { Producers } from './state/producers.ts'
import { StateFiles } from './state/state-files.ts'
import { continuationOf } from './wal/replay.ts'
import type { CheckpointedLog, WalFiles } from './wal/wal-files.ts'
import type { WriteAheadLog } from './wal/write-ahead-log.ts'

/** Shared by all logs of the broker. */
export interface LogMemory {
  /** Estimates what the system's page cache holds. */
  readonly pageCache: PageCache
  readonly producers?: ProducerMemory
  readonly indexes?: IndexCache
}

export interface OpenLogOptions {
  /** Without `buffers`, each read allocates its memory. `random` makes the hashes of keys unpredictable. */
  readonly world: Pick<World, 'disk' | 'clock'> & Partial<Pick<World, 'buffers' | 'random'>>
  /** Created if it does not exist. The caller makes its name durable in the parent directory. */
  readonly directory: string
  /** The log is known to have been synced before: without its files it is damaged, not new. */
  readonly wasSynced?: boolean
  /** The caller runs `removePlaceholder` after a crash, so a new log may save a sync (recovery-point.ts). */
  readonly allowsPlaceholder?: boolean
  /** Returns whether the feature level allows the file `segments` (state/segment-list.ts). */
  readonly listsSegments?: () => boolean
  /** Whether the log may open with damaged batches, because it has peers that can supply them. */
  readonly allowsHoles?: boolean | undefined
  /**
   * Whether peers have the acknowledged writes too. Corrupt batches above the recovery point that cannot become a hole
   * are then truncated as a doubtful tail, instead of refused.
   */
  readonly isReplicated?: boolean | undefined
  /** Saves a tail that may hold acknowledged batches before recovery truncates it. */
  readonly tailKeeper?: TailKeeper | undefined
  readonly settings: face.LogSettings
  /** The pool of file descriptors, shared by all logs of the broker. */
  readonly files: FilePool
  readonly onEvent?: (event: LogEvent) => void
  /** Returns the append time for new batches. Defaults to the wall clock. */
  readonly appendTime?: (() => number) | undefined
  /** What the logs of the broker share. */
  readonly memory?: LogMemory
  readonly space?: SharedSpace
  /** The purpose for which batches are written; 'progress' by default. */
  readonly purpose?: WritePurpose | undefined
  /** The write-ahead log files to replay. Required for a log of a data directory. */
  readonly walFiles?: WalFiles
  /** The write-ahead log, which writes to `walFiles`. */
  readonly wal?: WriteAheadLog
}

/** What the page cache is assumed to hold of a log that is opened without `memory`. */
const cachedBytesAlone = 32 * 1024 * 1024

/**
 * Opens the log in `directory`, or a new one if there is none. After a crash it is checked, and a torn tail
 * removed, and what it lacks is replayed from the write-ahead log.
 * @throws Faulted 'bytes' when the log is damaged below its durable end: the files stay as they are
 */
export async function openLog(options: OpenLogOptions): Promise<face.Log> {
  const { world, directory, files, walFiles, onEvent = () => {} } = options
  const current = { settings: options.settings }
  const { disk, clock } = world
  const context = {
    disk,
    clock,
    directory,
    files,
    settings: () => current.settings,
    onEvent,
    buffers: world.buffers ?? unpooledBuffers,
    pageCache: options.memory?.pageCache ?? new PageCache(cachedBytesAlone),
    random: world.random,
    allowsPlaceholder: options.allowsPlaceholder,
    allowsHoles: options.allowsHoles,
    isReplicated: options.isReplicated,
    listsSegments: options.listsSegments,
    space: options.space,
    purpose: options.purpose ?? 'progress',
    wal: options.wal,
    producerMemory: options.memory?.producers,
    indexCache: options.memory?.indexes,
  }
  let log: SegmentedLog | undefined
  try {
    const recovered = await recover(context, options.wasSynced, walFiles, options.tailKeeper)
    log = new SegmentedLog(context, recovered, current, options.appendTime ?? (() => clock.now()))
    await log.writer.finishRecovery(recovered)
    const recoveredBytes = log.sizeBytes
    if (walFiles === undefined) return log
    const stranded = await log.replay(walFiles)
    const [{ doubtfulTail }, { tailKeeper }] = [recovered, options]
    const isRestored = stranded === null && doubtfulTail?.hasControlEntries === false
    if (isRestored && log.sizeBytes - recoveredBytes >= doubtfulTail.writtenBytes) await tailKeeper?.release()
    // The copy of a doubtful tail has the stranded batches already.
    if (stranded !== null && doubtfulTail === null) {
      await tailKeeper?.doubt()
      await tailKeeper?.keep(stranded)
    }
    log.attach(walFiles)
    return log
  } catch (error) {
    // A replay that has failed leaves batches in memory, which the flusher counts.
    await log?.discard()
    // Close the files, because on Windows they would keep the directory from being deleted or moved aside.
    files.releaseDirectory(directory)
    context.producerMemory?.release(directory)
    throw error
  }
}

/** Implements `Log` by delegating to the components that write, read and compact it. */
export class SegmentedLog implements face.Log, CheckpointedLog {
  readonly appendTime: () => number
  readonly directory: string
  readonly images: ImageFiles
  readonly segments: Segments
  readonly controlEntries: ControlEntries
  readonly producers: Producers
  readonly swap: SegmentSwap
  readonly writer: LogWriter
  resets = 0
  onWritten: () => void = () => {}
  onCorruption: (fault: Faulted) => void = () => {}
  readonly #parts: LogParts
  readonly #current: { settings: face.LogSettings }
  readonly #reader: LogReader
  readonly #aborted: AbortedIndex
  readonly #compaction: LogCompaction
  readonly #usage: DirectoryUsage
  readonly #producerCleaner: ProducerCleaner
  /** Created at the first sign of damage, which most logs never have. */
  #repair: HoleRepair | null = null
  #walFiles: WalFiles | null = null
  #closing: Promise<void> | null = null

  /** @param current what `context.settings` returns */
  constructor(
    context: LogContext,
    recovered: Recovered,
    current: { settings: face.LogSettings },
    appendTime: () => number,
  ) {
    this.appendTime = appendTime
    this.#parts = createLogParts(context, recovered, () => this.onWritten())
    this.directory = context.directory
    this.segments = recovered.segments
    this.controlEntries = recovered.controlLog.controlEntries
    this.producers = recovered.producers
    this.swap = new SegmentSwap(this.#parts)
    this.writer = new LogWriter(this.#parts, recovered.isClean)
    this.images = new ImageFiles(context)
    this.#current = current
    this.#aborted = new AbortedIndex(this.#parts)
    this.#reader = new LogReader(this, context)
    this.#compaction = new LogCompaction(this, recovered.fileNames, context)
    this.#usage = new DirectoryUsage(this.#parts)
    this.#producerCleaner = new ProducerCleaner(this.#parts, this.writer.tail, this.#usage)
    if (
      recovered.fileNames.includes(damagedSegmentsName) ||
      recovered.scanned.some(({ holes }) => holes.length > 0)
    )
      this.#repair = this.repair
  }

  get repair(): HoleRepair {
    this.#repair ??= new HoleRepair(this, this.#parts, this.#compaction)
    return this.#repair
  }
  get needsRepair(): boolean {
    return this.#repair?.isNeeded === true
  }
  get damage(): readonly face.DamagedRange[] {
    return this.#repair?.ranges ?? noItems
  }
  get lacksProducerStates(): boolean {
    return this.writer.lacksProducerStates
  }

  /** Replays what the log lacks, and returns the batches that cannot be replayed. @throws Faulted */
  async replay(walFiles: WalFiles): Promise<DoubtfulTail | null> {
    const { directory, onEvent } = this.#parts.context
    const name = logNameOf(directory)
    const { end, segments } = this
    const { last } = segments
    if (!walFiles.isHeldBy(name)) return null
    const written = await walFiles.recordsOf(name)
    const lastCrc = last?.lastBatchCrc() ?? null
    const logEnd = { offset: end, position: this.endPosition, epoch: this.lastEpoch, lastCrc }
    this.writer.tail.isReplaying = true
    for (const chunk of continuationOf(logEnd, written)) {
      for (const { bytes, appendedMs } of chunk) this.append(bytes, appendedMs)
      // Sync each chunk, so that the next one is read only when this one has left the memory.
      await this.writer.sync('background')
      if (this.writeStall !== null) throw this.writeStall
    }
    this.writer.tail.isReplaying = false
    if (this.end > end) {
      const message = `${directory}: restored offsets ${end} to ${this.end - 1} from the write-ahead log`
      onEvent({
        level: 'info',
        event: 'log.replayed',
        message,
        folder: directory,
        fromOffset: end,
        endOffset: this.end,
      })
    }
    const path = segments.path(last?.baseOffset ?? end, 'batches')
    return strandedTail(written, this.controlEntries, path, this.end)
  }

  /** Gives up the log's old records in the write-ahead log, and lets its checkpoints sync this log. */
  attach(walFiles: WalFiles): void {
    const name = logNameOf(this.directory)
    walFiles.release(name)
    walFiles.openLogs.set(name, this)
    this.#walFiles = walFiles
  }

  async checkpoint(): Promise<boolean> {
    try {
      const { readablePosition } = this
      await this.sync()
      return this.#parts.positions.synced >= readablePosition
    } catch (error) {
      if (error instanceof Faulted) return false // `fault` and the log.faulted event report it
      throw error
    } finally {
      this.onWritten()
    }
  }

  async shortenRecovery(isIdle: boolean): Promise<void> {
    if (this.#closing !== null || this.writeStall !== null) return
    try {
      await this.writer.shortenRecovery(isIdle)
    } catch (error) {
      if (!(error instanceof Faulted)) throw error
    }
    this.onWritten()
  }

  async cleanProducers(highWatermark: number): Promise<void> {
    if (this.#closing !== null || this.fault !== null) return
    await this.#producerCleaner.clean(highWatermark)
    if (this.fault !== null) this.onWritten()
  }

  get needsSync(): boolean {
    const { pendingPosition, walTail } = this.#parts.durability
    const { state } = this.writer.tail
    // Queued batches may be waiting for buffer space or for a flush. Leave those batches out: they may still go to the
    // write-ahead log, and then the segment file needs no sync for them.
    const isUndecided = (state === 'awaitingRing' || state === 'awaitingFlush') && walTail?.isInUse === true
    return pendingPosition < (isUndecided ? this.readablePosition : this.endPosition)
  }

  get start(): number {
    return this.controlEntries.start
  }
  get base(): face.Base {
    return this.controlEntries.base
  }
  get end(): number {
    return this.#parts.positions.endOffset
  }
  get endPosition(): number {
    return this.#parts.positions.end
  }
  get readableEnd(): number {
    return this.#parts.positions.readableOffset
  }
  get readablePosition(): number {
    return this.#parts.positions.readable
  }
  get writtenPosition(): number {
    return this.#parts.positions.written
  }
  get durablePosition(): number {
    return this.#parts.positions.durable
  }
  get plainFrom(): number {
    return this.writer.plainFrom
  }
  get fault(): Faulted | null {
    return this.#parts.diskQueue.fault
  }
  get writeStall(): OutOfResources | null {
    return this.writer.tail.writeStall
  }
  get needsRecovery(): boolean {
    return this.writer.needsRecovery
  }
  get truncations(): number {
    return this.writer.truncations + this.segments.replacements
  }
  get manifest(): ManifestState {
    return this.controlEntries.manifest
  }

  commitControlEntries(position: number): face.PlacedControlEntry | undefined {
    return this.controlEntries.commit(position)
  }

  adoptManifest(manifest: ManifestState): void {
    const { revision, start } = this.manifest
    if (manifest.revision > revision || (manifest.revision === revision && manifest.start > start))
      this.controlEntries.manifest = manifest
  }

  get lastEpoch(): number {
    return this.controlEntries.lastEpoch
  }

  get closedSegments(): readonly Segment[] {
    return this.segments.list.filter((segment) => segment !== this.segments.active)
  }

  get sizeBytes(): number {
    return this.segments.bytes
  }

  get diskBytes(): number {
    return this.sizeBytes + this.#usage.overheadBytes
  }

  get queuedBytes(): number {
    return this.writer.tail.queue.bytes
  }

  get unwrittenBytes(): number {
    return this.writer.tail.bytes
  }

  get segmentSummaries(): readonly face.SegmentSummary[] {
    return this.segments.list
  }

  producersBelow(offset: number): Buffer {
    const epoch = Math.max(0, this.epochOf(offset - 1))
    return Buffer.concat(encodeSnapshot({ offset, epoch, entries: this.producers.entriesBelow(offset) }))
  }

  append(batch: Buffer, appendedMs = this.appendTime()): void {
    this.writer.append(batch, appendedMs)
    this.#reader.cachedTail.write(batch.length)
  }

  appendControlEntry(controlEntry: face.ControlEntry, epoch: number): number {
    return this.writer.appendControlEntry(controlEntry, epoch)
  }

  stage(): void {
    this.writer.tail.stage()
  }

  flush(): void {
    this.writer.tail.flush()
  }

  sync(): Promise<number> {
    return this.writer.sync('foreground')
  }

  maybeRoll(offset = 0): boolean {
    return this.writer.maybeRoll(offset, this.appendTime())
  }

  truncate(position: number): void {
    // Only a repair replaces uncommitted batches. The log's owner opens it again, and the leader repeats the truncation.
    if (this.swap.isUnderWay && this.offsetAt(position) < (this.#repair?.copiedEnd ?? 0))
      throw damaged(this.directory, position, 'a damaged segment is being replaced')
    this.writer.truncate(position)
    this.#aborted.truncated()
  }

  async advanceLogStart(offset: number): Promise<void> {
    if (this.swap.isUnderWay) await this.swap.ended()
    await this.writer.advanceLogStart(offset)
    if (this.#parts.context.allowsHoles === true) await this.shortenRecovery(false)
  }

  async reset(start: face.NewStart): Promise<void> {
    const { image, offset, epoch } = start
    const { diskQueue } = this.#parts
    // The image is written first and the older ones are deleted last, so that after a crash either log has its image.
    if (image !== undefined)
      await diskQueue.enqueue(() => diskQueue.complete(() => this.images.add(offset, epoch, image)))
    await this.writer.reset(start)
    if (image !== undefined)
      await diskQueue.enqueue(() =>
        diskQueue.complete(async () => this.images.removeBefore({ offset, epoch })),
      )
    this.resets++
  }

  read(offset: number, limits: face.FetchLimits): face.ReadBatches | Promise<face.ReadBatches> {
    return this.#reader.read(offset, limits)
  }

  pinExtent(offset: number, limits: face.ExtentLimits): face.PinnedExtent | null {
    try {
      return offset < this.cleanOffset ? null : this.#reader.pinExtent(offset, limits)
    } catch (error) {
      // The caller falls back to `read`, which reports a fault that matters.
      if (error instanceof Faulted) return null
      throw error
    }
  }

  scrub(offset: number, bytesMax: number): Promise<face.ScrubStep> {
    return scrubBatches(this, this.#parts, offset, bytesMax)
  }

  storedFiles(from: number, to: number): StoredFile[] {
    const images = from === 0 ? this.images.storedFiles() : []
    return [...new StateFiles(this.#parts, this.writer).between(from, to), ...images]
  }

  bytesBetween(offset: number, boundOffset: number): number {
    return this.#reader.bytesBetween(offset, boundOffset)
  }

  get segmentBytesMax(): number {
    return this.#current.settings.segmentBytesMax
  }

  offsetForTime(timestamp: number, boundOffset: number, from = 0): Promise<face.RecordPlace | null> {
    return this.#reader.offsetForTime(timestamp, boundOffset, from)
  }

  offsetOfMaxTimestamp(boundOffset: number, from = 0): Promise<face.RecordPlace | null> {
    return this.#reader.offsetOfMaxTimestamp(boundOffset, from)
  }

  abortedTransactions(
    from: number,
    to: number,
  ): readonly face.AbortedTransaction[] | Promise<readonly face.AbortedTransaction[]> {
    return this.#aborted.find(from, to)
  }

  appendTimes(from: number, until: number): face.AppendTime[] {
    let times: face.AppendTime[] = []
    const { list } = this.segments
    for (let at = Math.max(0, this.segments.indexOf(from)); at < list.length; at++) {
      const { baseOffset, endOffset, lastAppendMs: appendedMs } = list[at] as Segment
      if (baseOffset >= until) break
      times = withItem(times, { endOffset, appendedMs })
    }
    return times
  }

  epochOf(offset: number): number {
    return this.controlEntries.epochOf(offset)
  }

  epochEnd(epoch: number): { epoch: number; endOffset: number } {
    return this.controlEntries.epochEnd(epoch, this.end)
  }

  epochBefore(position: number): number {
    return this.controlEntries.epochBefore(position)
  }

  offsetAt(position: number): number {
    return this.controlEntries.offsetAt(position)
  }

  positionOf(offset: number): number {
    return this.controlEntries.positionOf(offset)
  }

  controlEntriesBetween(fromPosition: number, toPosition: number): readonly face.PlacedControlEntry[] {
    return this.controlEntries.between(fromPosition, toPosition)
  }

  get cleanOffset(): number {
    return this.#compaction.cleanOffset
  }

  get removalOffset(): number {
    return this.#compaction.removalOffset
  }

  get uncoordinatedOffset(): number {
    return this.#compaction.uncoordinatedOffset
  }

  compactionBacklog(limits: CompactionLimits): CompactionBacklog {
    return this.#compaction.backlog(limits)
  }

  compactionRange(limits: CompactionLimits): { readonly from: number; readonly end: number } {
    return this.#compaction.dirtyRange(limits)
  }

  compact(options: CompactionOptions): Promise<CompactionResult> {
    return this.#compaction.compact(options)
  }

  async reclaimDeleted(boundOffset: number, budget: CompactionOptions['budget']): Promise<number> {
    const [first] = this.segments.list
    if (first === undefined || first.endOffset > boundOffset || !this.writer.isTrimmed) return 0
    if (this.#closing !== null || !isWorthCopying(this, first, this.#parts.context)) return 0
    if (first === this.segments.active && !this.maybeRoll(this.start)) return 0
    return await this.#compaction.reclaimDeleted(first, this.base.offset, budget)
  }

  configure(settings: face.LogSettings): void {
    this.#current.settings = settings
    this.producers.configure(settings)
  }

  close(): Promise<void> {
    this.#closing ??= this.#closeWith(() => this.writer.close())
    return this.#closing
  }

  discard(): Promise<void> {
    this.#closing ??= this.#closeWith(() => this.writer.discard())
    return this.#closing
  }

  /** Ends compaction and waits for an image that is being written: nothing changes the directory afterwards. */
  async #closeWith(closeFiles: () => Promise<void>): Promise<void> {
    const name = logNameOf(this.directory)
    this.#walFiles?.openLogs.delete(name)
    this.#parts.context.producerMemory?.release(this.directory)
    this.#repair?.stop()
    await Promise.all([this.images.idle(), this.#compaction.stop()])
    await closeFiles().finally(() => this.#parts.durability.walTail?.abandon())
    if (this.fault === null && this.#parts.positions.synced === this.durablePosition)
      this.#walFiles?.release(name)
  }
}
