/**
 * Log compaction (`cleanup.policy=compact`): of the records with the same key only the last one stays. As in
 * Kafka a round has two passes:
 *
 *     clean            | dirty                  | active segment
 *                      | 1. offsets of the last record of each key, as many as fit into memory
 *     2. cleaned again, from the start          |
 *
 * Unlike Kafka's, a cleaned log has no gaps, because it is the Raft log as well: empty batches cover the
 * offsets of removed records. @see docs/internals/storage.md#empty-batches
 *
 * A key is removed from older segments before newer ones, so that a tombstone is never removed before what it deletes.
 * @source org.apache.kafka.storage.internals.log.Cleaner#doClean
 */
import { Chaskey, chaskeyKeySize } from '../../base/chaskey.ts'
import { OutOfResources } from '../../base/errors.ts'
import {
  cleanerOffsetName,
  markerBytesName,
  removalOffsetName,
  uncoordinatedOffsetName,
} from '../files/names.ts'
import type { LogContext } from '../log-context.ts'
import type { Segment } from '../segment/segment.ts'
import { backlogOf, type DirtyRange, dirtyRange } from './backlog.ts'
import { LogChanged } from './chunks.ts'
import { readCleanerOffset, replaceCleanerOffset, writeCleanerOffset } from './cleaner-offset.ts'
import { CleaningRound, type CompactedLog } from './cleaning-round.ts'
import { copyWithoutDeleted } from './deleted-records.ts'
import type { CompactionBacklog, CompactionLimits, CompactionOptions, CompactionResult } from './options.ts'

export class LogCompaction {
  readonly #log: CompactedLog
  readonly #context: LogContext
  /** The offset up to which the log is clean; null before it is read from its file. */
  #cleanEnd: number | null = null
  #removalOffset: number | null = null
  #heldOffset: number | null = null
  /** The `markerBytes` of the last round; null before it is read from its file. */
  #markerBytes: number | null = null
  /** The `end` argument of the last successful `reclaimDeleted` call. Repeating that call would free nothing. */
  #reclaimedEnd = 0
  #round: CleaningRound | null = null
  #running: Promise<unknown> = Promise.resolve()
  #isStopped = false

  /** @param fileNames the files that the log's directory had when it was opened */
  constructor(log: CompactedLog, fileNames: readonly string[], context: LogContext) {
    this.#log = log
    this.#context = context
    if (!fileNames.includes(cleanerOffsetName)) this.#cleanEnd = 0
    if (!fileNames.includes(removalOffsetName)) this.#removalOffset = 0
    if (!fileNames.includes(markerBytesName)) this.#markerBytes = 0
  }

  /** See Log.compactionBacklog. @throws Faulted */
  backlog(limits: CompactionLimits): CompactionBacklog {
    this.#markerBytes ??= readCleanerOffset(this.#context, markerBytesName)
    const backlog = backlogOf(this.#log.closedSegments, this.dirtyRange(limits), limits, this.#markerBytes)
    return this.#heldOffset === null ? backlog : { ...backlog, heldOffset: this.#heldOffset }
  }

  /** See Log.compact. Calls that overlap run one after the other. */
  compact(options: CompactionOptions): Promise<CompactionResult> {
    return this.inTurn(() => this.#compact(options))
  }

  /**
   * Rewrites `segment` without its deleted records, and returns the bytes freed.
   * @param end the offset below which all batches are durably deleted
   */
  reclaimDeleted(segment: Segment, end: number, budget: CompactionOptions['budget']): Promise<number> {
    const pause = async (): Promise<void> => {
      await budget.yieldIfSpent()
      if (this.#isStopped || segment.isRemoved) throw new LogChanged()
    }
    return this.inTurn(async () => {
      if (end === this.#reclaimedEnd) return 0
      try {
        await pause()
        const freedBytes = await copyWithoutDeleted(this.#log, segment, end, this.#context, pause)
        this.#reclaimedEnd = end
        return freedBytes
      } catch (error) {
        if (error instanceof LogChanged) return 0
        throw error
      }
    })
  }

  /** Runs `work` while nothing else rewrites the log's segments. */
  inTurn<Result>(work: () => Promise<Result>): Promise<Result> {
    const result = this.#running.then(work)
    this.#running = result.catch(() => {}) // the caller handles the error of `result`
    return result
  }

  /** Ends the round in progress early. Later rounds run as usual. */
  interrupt(): void {
    this.#round?.stop()
  }

  /** Durably marks the log as clean below `offset`, and dirty from there on. Call it inside `inTurn`. @throws Faulted */
  async storeCleanOffset(offset: number): Promise<void> {
    await replaceCleanerOffset(this.#context, offset)
    await this.#log.swap.sync()
    this.#cleanEnd = offset
  }

  /** Ends the round in progress. The log does not change any more when this has resolved. */
  async stop(): Promise<void> {
    this.#isStopped = true
    this.interrupt()
    await this.#running
  }

  async #compact(requested: CompactionOptions): Promise<CompactionResult> {
    const options = await this.#raiseRemovalOffset(requested)
    const range = this.dirtyRange(options)
    const hash = new Chaskey(this.#context.random?.bytes(chaskeyKeySize) ?? Buffer.alloc(chaskeyKeySize))
    const round = new CleaningRound(this.#log, range, hash, { ...this.#context, ...options })
    const isReleased = (this.#heldOffset ?? Infinity) < (options.removalOffset ?? Infinity)
    if (this.#isStopped || (range.end === range.from && !isReleased))
      return { ...round.totals, cleanOffset: range.from, isComplete: !this.#isStopped }
    this.#round = round
    try {
      const cleanEnd = await round.run()
      // Sync the segments before the clean offset is stored. Otherwise a crash could bring back an old one that counts
      // as clean, or shorten one below the clean offset, where recovery restores nothing from the write-ahead log. A round
      // that has not advanced ends at the log start, which may lie in a segment that is not even written.
      await this.#log.swap.sync()
      if (cleanEnd > range.from) await this.storeCleanOffset(cleanEnd)
      this.#heldOffset = round.heldOffset
      this.#noteMarkerBytes(round.markerBytes)
      const result = { ...round.totals, cleanOffset: cleanEnd, isComplete: cleanEnd >= range.end }
      return round.malformed === null ? result : { ...result, malformed: round.malformed }
    } catch (error) {
      if (!(error instanceof LogChanged)) throw error
      return { ...round.totals, cleanOffset: range.from, isComplete: false }
    } finally {
      this.#round = null
    }
  }

  /** Stores the size too, because a quiet log may see a restart between any two rounds. @throws Faulted */
  #noteMarkerBytes(bytes: number): void {
    const hasChanged = bytes !== this.#markerBytes
    this.#markerBytes = bytes
    try {
      if (hasChanged) writeCleanerOffset(this.#context, bytes, markerBytesName)
    } catch (error) {
      if (!(error instanceof OutOfResources)) throw error
    }
  }

  /** See Log.compactionRange. @throws Faulted */
  dirtyRange(limits: CompactionLimits): DirtyRange {
    return dirtyRange(this.#log.closedSegments, this.cleanOffset, limits, this.#context.clock.now())
  }

  /** See Log.removalOffset. @throws Faulted */
  get removalOffset(): number {
    if (this.#removalOffset === null) {
      const stored = readCleanerOffset(this.#context, removalOffsetName)
      // As with the clean offset, one beyond the end belongs to another log.
      if (stored > this.#log.end) writeCleanerOffset(this.#context, 0, removalOffsetName)
      this.#removalOffset = stored > this.#log.end ? 0 : stored
    }
    return this.#removalOffset
  }

  /**
   * Stores the removal offset before a round relies on it. If a power loss lowered it, a patch or the write-ahead log could
   * bring back values whose tombstones are gone. Without disk space, the round keeps the previous offset.
   */
  async #raiseRemovalOffset(options: CompactionOptions): Promise<CompactionOptions> {
    const { removalOffset: offset = 0 } = options
    if (this.#isStopped || offset <= this.removalOffset || offset > this.#log.end) return options
    try {
      await replaceCleanerOffset(this.#context, offset, removalOffsetName)
      await this.#log.swap.sync()
    } catch (error) {
      if (error instanceof OutOfResources) return { ...options, removalOffset: this.removalOffset }
      throw error
    }
    this.#removalOffset = offset
    return options
  }

  /** See Log.uncoordinatedOffset. @throws Faulted */
  get uncoordinatedOffset(): number {
    return readCleanerOffset(this.#context, uncoordinatedOffsetName)
  }

  /** See Log.cleanOffset. @throws Faulted */
  get cleanOffset(): number {
    this.#cleanEnd ??= readCleanerOffset(this.#context)
    const { start, end } = this.#log
    // An offset beyond the end belongs to another log, as when an operator has copied the directory.
    if (this.#cleanEnd > end) {
      // Overwrite it, or it would count again once the log has grown; other replicas rely on it.
      writeCleanerOffset(this.#context, 0)
      this.#cleanEnd = 0
    }
    return Math.max(start, this.#cleanEnd)
  }
}
