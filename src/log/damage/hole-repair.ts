/** Finds the holes of a log, and fills them with its peers' batches. @see docs/internals/storage.md#damage */
import { Faulted } from '../../base/errors.ts'
import { sumOf } from '../../base/sum.ts'
import * as batch from '../../records/batch.ts'
import { LogChanged } from '../compaction/chunks.ts'
import { type CompactedLog, rewriteBytesMax, rewriteShortage } from '../compaction/cleaning-round.ts'
import type { LogCompaction } from '../compaction/compaction.ts'
import type { DamagedRange, Log, PatchResult, PatchSource, Repair } from '../log.ts'
import type { LogParts } from '../log-parts.ts'
import { holeOf, walkSegment } from '../recovery/inspection.ts'
import { verdictOn } from '../recovery/verdict.ts'
import { misplacedIn, scanFile } from '../segment/scan.ts'
import { type Hole, type Segment, SegmentDamaged } from '../segment/segment.ts'
import { readDamagedSegments, writeDamagedSegments } from './damage-file.ts'
import { rangeOf } from './patch.ts'
import { PatchFetcher } from './patch-fetcher.ts'
import { PatchedCopy, PatchUnusable, remainsOf } from './patched-copy.ts'

interface RepairedLog
  extends CompactedLog,
    Pick<Log, 'maybeRoll' | 'sync' | 'onWritten' | 'lacksProducerStates'> {
  /** See `ReadableLog.truncations`. */
  readonly truncations: number
}

/** The result of a round of patches, while it is collected. */
type Outcome = { -readonly [Key in keyof PatchResult]: PatchResult[Key] }

/** An index has 32 bits for a position. */
const copyBytesMax = 2 ** 32 - 1

export class HoleRepair implements Repair {
  readonly #log: RepairedLog
  readonly #parts: LogParts
  readonly #compaction: LogCompaction
  /** The segments that have to be scanned for holes. */
  readonly #suspects: Set<Segment>
  /** The segments whose files somebody has deleted. An open descriptor may still read them, so they may have no holes. */
  readonly #unlinked = new WeakSet<Segment>()
  /** The base offsets in the file `damaged-segments`. */
  #stored: readonly number[]
  /** The first offset of each hole that the peers have not been seen to have. */
  readonly #suppliedEnds = new WeakMap<Hole, number>()
  /** The size that a copy of each segment has reached. A missing segment's is not known before. */
  readonly #copySizes = new WeakMap<Segment, number>()
  /** Ends the wait for a peer. */
  #cancelFetch: (error: LogChanged) => void = () => {}
  #isStopped = false
  /** The offset at which the segment that is being copied ends; 0 if there is none. */
  copiedEnd = 0

  constructor(log: RepairedLog, parts: LogParts, compaction: LogCompaction) {
    this.#log = log
    this.#parts = parts
    this.#compaction = compaction
    this.#stored = readDamagedSegments(parts.context)
    this.#suspects = new Set(this.#stored.flatMap((offset) => parts.segments.holding(offset) ?? []))
    // After a close, the clean marker vouches for a segment in which this start has found holes.
    const found = this.#damagedSegments.map(({ baseOffset }) => baseOffset)
    if (found.some((offset) => !this.#stored.includes(offset))) {
      this.#stored = [...new Set([...this.#stored, ...found])]
      writeDamagedSegments(parts.context, this.#stored)
    }
  }

  get #damagedSegments(): Segment[] {
    return this.#parts.segments.list.filter(
      (segment) => segment.holes.length > 0 || this.#unlinked.has(segment),
    )
  }

  /** See `LogView.damage`. */
  get ranges(): DamagedRange[] {
    const holes = this.#damagedSegments.flatMap((segment) => segment.holes)
    return holes.map(offsetsOf).filter(({ endOffset }) => endOffset > this.#log.start)
  }

  /** See `LogMaintenance.needsRepair`. */
  get isNeeded(): boolean {
    return this.#suspects.size > 0 || this.#stored.length > 0 || this.#damagedSegments.length > 0
  }

  get canRebuildProducerStates(): boolean {
    const last = this.#damagedSegments.flatMap(({ holes }) => holes).at(-1)
    return last === undefined || last.to.offset <= this.#parts.snapshots.unknownFrom
  }

  suspect({ path, position }: Pick<SegmentDamaged, 'path' | 'position'>): boolean {
    const { segments } = this.#parts
    const segment = segments.list.find(({ baseOffset }) => segments.path(baseOffset, 'batches') === path)
    if (segment === undefined || this.#suspects.has(segment)) return false
    if (segment.holes.some(({ from, to }) => from.position <= position && position < to.position))
      return false
    this.#suspects.add(segment)
    // A round of compaction can take minutes, and the patch would have to wait for it.
    this.#compaction.interrupt()
    return true
  }

  patch(sources: readonly PatchSource[], committedOffset: number): Promise<PatchResult> {
    const fetcher = new PatchFetcher({
      log: this.#log,
      compaction: this.#compaction,
      snapshots: this.#parts.snapshots,
      sources: sources.map((source) => this.#untilStopped(source)),
    })
    return this.#compaction.inTurn(async () => {
      const outcome: Outcome = { bytes: 0, isUnavailable: false, obstacle: null }
      for (const segment of [...this.#suspects])
        await this.#attempt(segment, outcome, () => this.#scan(segment))
      for (const segment of this.#damagedSegments)
        await this.#attempt(segment, outcome, () =>
          this.#patchSegment(segment, fetcher, committedOffset, outcome),
        )
      const baseOffsets = this.#damagedSegments.map(({ baseOffset }) => baseOffset)
      if (this.#isStopped) return outcome
      if (baseOffsets.join() !== this.#stored.join()) writeDamagedSegments(this.#parts.context, baseOffsets)
      this.#stored = baseOffsets
      // The log's owner has to hear of a sync that has completed or failed.
      this.#log.onWritten()
      return outcome
    })
  }

  /** Ends the round in progress. The caller waits for it with `LogCompaction.stop`. */
  stop(): void {
    this.#isStopped = true
    this.#cancelFetch(new LogChanged())
  }

  readonly #checkOpen = (): void => {
    if (this.#isStopped) throw new LogChanged()
  }

  readonly #misplaced = (buffer: Buffer, at: number): string | null =>
    misplacedIn(this.#log.controlEntries, buffer, at)

  #untilStopped(source: PatchSource): PatchSource {
    return (request) =>
      new Promise((resolve, reject) => {
        this.#checkOpen()
        this.#cancelFetch = reject
        source(request).then(resolve, reject)
      })
  }

  /** Runs the work for one segment. If it fails, the other segments are still repaired, and the next round repeats it. */
  async #attempt(segment: Segment, outcome: Outcome, work: () => Promise<void>): Promise<void> {
    try {
      this.#checkOpen()
      if (segment.isRemoved) this.#suspects.delete(segment)
      else await work()
    } catch (error) {
      if (error instanceof LogChanged || segment.isRemoved) return
      outcome.isUnavailable ||= error instanceof PatchUnusable
      if (error instanceof SegmentDamaged) this.suspect(error)
      else if (error instanceof Faulted) outcome.obstacle = error
      else throw error
    }
  }

  async #scan(segment: Segment): Promise<void> {
    const { truncations } = this.#log
    const { position: fileSize, offset: endOffset } = segment.flushedEnd
    const start = { offset: segment.baseOffset, position: 0 }
    // An open log has had every batch in its files, and none of them can be torn.
    const bounds = {
      baseOffset: segment.baseOffset,
      durableOffset: endOffset,
      fileSize,
      endOffset,
      misplaced: this.#misplaced,
    }
    const holes: Hole[] = []
    await walkSegment(segment, start, bounds, {
      onBatch: this.#checkOpen,
      onFlaw: (flaw) => {
        const hole = verdictOn(flaw, true) === 'patch' ? holeOf(flaw) : null
        if (hole !== null) holes.push(hole)
        return hole !== null
      },
    })
    if (truncations !== this.#log.truncations) return
    this.#lookForFile(segment)
    segment.setHoles(holes)
    this.#suspects.delete(segment)
  }

  /** Returns whether the segment has its file, and remembers that. An operator may have put it back. */
  #lookForFile(segment: Segment): boolean {
    const exists = this.#parts.context.disk.stat(segment.file.path) !== null
    if (exists) this.#unlinked.delete(segment)
    else this.#unlinked.add(segment)
    return exists
  }

  async #patchSegment(
    segment: Segment,
    fetcher: PatchFetcher,
    committedOffset: number,
    outcome: Outcome,
  ): Promise<void> {
    const deletedEnd = this.#log.controlEntries.base.offset
    let [dropsDeleted, gainsRecords, keepsHole] = [false, false, false]
    /** The holes that a copy may fill only in part. */
    const partial: Hole[] = []
    for (const hole of segment.holes) {
      if (await this.#closeIfIntact(segment, hole)) continue
      const fitting = await fetcher.exactFit(segment, hole)
      if (await this.#writeInPlace(segment, hole, fitting)) {
        outcome.bytes += hole.to.position - hole.from.position
        continue
      }
      if (fitting.length === 0) partial.push(hole)
      const { offset, endOffset } = offsetsOf(hole)
      const isDeleted = endOffset <= deletedEnd
      const range = { offset: isDeleted ? offset : Math.max(offset, deletedEnd), endOffset }
      if (fitting.length === 0 && (await fetcher.firstPiece(range)).length === 0) keepsHole = true
      else if (isDeleted) dropsDeleted = true
      else gainsRecords = true
    }
    outcome.isUnavailable ||= keepsHole
    // The copy waits for a pending scan, because it would leave out batches that are intact again, and that no peer may have.
    if (this.#suspects.has(segment)) return
    // The intact batches of a deleted file last only as long as its descriptor.
    const savedBytes = this.#lookForFile(segment)
      ? 0
      : sumOf(segment.intactRuns(), ({ from, to }) => to.position - from.position)
    // A copy needs disk space, which deleted records are worth only if no hole stays.
    if (!gainsRecords && (!dropsDeleted || keepsHole) && savedBytes === 0) return
    for (const hole of partial) {
      if ((await remainsOf(segment, hole)) !== null || (await this.#isSupplied(hole, fetcher))) continue
      outcome.isUnavailable = true
      return
    }
    outcome.bytes += await this.#copy(segment, fetcher, committedOffset)
    if (segment.isRemoved) outcome.bytes += savedBytes
  }

  /** Whether the peers have all offsets of a hole. Asking first saves a copy that would be given up in each round. */
  async #isSupplied(hole: Hole, fetcher: PatchFetcher): Promise<boolean> {
    const endOffset = hole.to.offset
    for (let offset = this.#suppliedEnds.get(hole) ?? hole.from.offset; offset < endOffset;) {
      this.#suppliedEnds.set(hole, offset)
      const piece = rangeOf(await fetcher.firstPiece({ offset, endOffset }))
      if (piece.offset > offset) return false
      offset = piece.endOffset
    }
    this.#suppliedEnds.delete(hole)
    return true
  }

  /** Returns whether the hole is gone. A torn write harms nothing, because it covers only the hole's bytes. */
  async #writeInPlace(segment: Segment, hole: Hole, batches: readonly Buffer[]): Promise<boolean> {
    if (batches.length === 0 || !this.#lookForFile(segment)) return false
    const { diskQueue } = this.#parts
    await diskQueue.enqueue(async () => {
      diskQueue.throwIfFaulted()
      if (!this.#parts.segments.hasRun([segment]) || !segment.holes.includes(hole)) throw new LogChanged()
      try {
        segment.file.write(batches, hole.from.position)
      } catch (error) {
        // A write to a part of a bad block fails, because the system has to read the rest. The segment is copied then.
        if (!(error instanceof Faulted)) throw error
      }
      await diskQueue.guard(() => segment.file.sync())
    })
    return await this.#closeIfIntact(segment, hole)
  }

  /** Reads a hole again, and removes it if its batches are intact: it was patched, or the disk's error has passed. */
  async #closeIfIntact(segment: Segment, hole: Hole): Promise<boolean> {
    let maxTimestamp = -1
    const { problem, nextOffset } = await scanFile(segment, {
      ...hole.from,
      fileSize: hole.to.position,
      misplaced: this.#misplaced,
      onBatch: (buffer, at) => {
        maxTimestamp = Math.max(maxTimestamp, batch.maxTimestamp(buffer, at))
      },
    })
    if (!segment.holes.includes(hole)) throw new LogChanged()
    // If only the first batches of the hole are intact again, a new scan has to find where the damage now begins.
    if (problem !== null && nextOffset > hole.from.offset) this.#suspects.add(segment)
    if (problem !== null || nextOffset !== hole.to.offset) return false
    segment.setHoles(segment.holes.filter((other) => other !== hole))
    // An index that was built around the hole lacks its timestamps, so lookups by time would miss its records.
    if (maxTimestamp > segment.locate(nextOffset).timestampBefore) {
      this.#parts.cleanMarker.remove()
      segment.rebuildIndex('it lacked the repaired batches')
    }
    return true
  }

  /** Returns the size of the patches; 0 if the segment cannot be replaced yet. */
  async #copy(source: Segment, fetcher: PatchFetcher, committedOffset: number): Promise<number> {
    const log = this.#log
    const { context, segments } = this.#parts
    if (source === segments.active && !log.maybeRoll(Infinity)) return 0
    // An election may truncate uncommitted batches, which during the swap closes the log. But a log that lacks
    // producer states cannot wait for a commit, because its partition may have no leader until it is repaired.
    if (source.endOffset > committedOffset && !log.lacksProducerStates) return 0
    const { truncations } = log
    const bytesMax = rewriteBytesMax(context)
    const checkSize = (bytes: number): void => {
      this.#copySizes.set(source, bytes)
      if (bytes > copyBytesMax) throw new PatchUnusable(source, 'its copy would be too large for a segment')
      if (bytes > bytesMax) throw rewriteShortage(context, source.baseOffset, bytes, bytesMax)
    }
    checkSize(Math.max(source.bytes, this.#copySizes.get(source) ?? 0))
    await log.sync()
    const copy = new PatchedCopy({
      log,
      context,
      source,
      fetcher,
      checkSize,
      checkOpen: () => {
        this.#checkOpen()
        if (truncations !== log.truncations) throw new LogChanged()
      },
    })
    this.copiedEnd = source.endOffset
    try {
      return await copy.replaceSource()
    } finally {
      this.copiedEnd = 0
    }
  }
}

const offsetsOf = ({ from, to }: Hole): DamagedRange => ({ offset: from.offset, endOffset: to.offset })
