/** One round of cleaning; see compaction.ts. */

import type { Chaskey } from '../../base/chaskey.ts'
import { isDiskFull, OutOfResources, Refused } from '../../base/errors.ts'
import * as batch from '../../records/batch.ts'
import type { AbortedTransaction, Log, LogSettings } from '../log.ts'
import type { LogContext } from '../log-context.ts'
import { shareWindow } from '../segment/roll.ts'
import { misplacedIn } from '../segment/scan.ts'
import type { AppendTimes, Segment } from '../segment/segment.ts'
import { relativeOffsetMax } from '../segment/segment-index.ts'
import type { Segments } from '../segment/segments.ts'
import type { ControlEntries } from '../state/control-entries.ts'
import type { Producers } from '../state/producers.ts'
import type { DirtyRange } from './backlog.ts'
import { BatchCompression } from './batch-compression.ts'
import { BatchFilter } from './batch-filter.ts'
import { type Chunk, ChunkMemory, chunksOf, LogChanged } from './chunks.ts'
import { CleanedSegment } from './cleaned-segment.ts'
import { CleanedTransactions } from './cleaned-transactions.ts'
import { OffsetMap } from './offset-map.ts'
import type { CompactionOptions, MalformedBatches } from './options.ts'
import { visitRecords } from './record-fields.ts'
import { SegmentCleaner } from './segment-cleaner.ts'
import type { SegmentSwap } from './segment-swap.ts'

/** What compaction sees of the log. */
export interface CompactedLog {
  readonly segments: Segments
  /** All segments but the active one. */
  readonly closedSegments: readonly Segment[]
  readonly controlEntries: ControlEntries
  readonly start: number
  readonly end: number
  readonly producers: Producers
  readonly swap: SegmentSwap
  readonly abortedTransactions: Log['abortedTransactions']
}

type CleaningRoundOptions = LogContext & CompactionOptions

export class CleaningRound {
  readonly totals = { bytesBefore: 0, bytesAfter: 0, recordsRemoved: 0 }
  /** See `CompactionBacklog.heldOffset`. Set by `run`. */
  heldOffset: number | null = null
  malformed: MalformedBatches | null = null
  /** See `SegmentCleaner.markerBytes`. */
  markerBytes = 0
  readonly #log: CompactedLog
  readonly #options: CleaningRoundOptions
  readonly #range: DirtyRange
  readonly #offsets: OffsetMap
  readonly #compression: BatchCompression
  readonly #memory = new ChunkMemory()
  #isStopped = false
  /** The error from the first compacted segment that did not fit on the disk; null if all have fit so far. */
  #shortage: OutOfResources | null = null
  readonly #stopped: Promise<void>
  stop: () => void = () => {}

  constructor(log: CompactedLog, range: DirtyRange, hash: Chaskey, options: CleaningRoundOptions) {
    this.#log = log
    this.#options = options
    this.#range = range
    this.#offsets = new OffsetMap(hash, range, options.keyMapBytesMax)
    options.onKeyMap?.(this.#offsets.bytes)
    this.#compression = new BatchCompression(
      options.thread,
      options.settings().expandedBytesMax,
      options.buffers,
    )
    this.#stopped = new Promise((resolve) => {
      this.stop = () => {
        this.#isStopped = true
        resolve()
      }
    })
  }

  /** Returns the offset up to which the log is clean. @throws LogChanged, Faulted */
  async run(): Promise<number> {
    const log = this.#log
    const { settings, clock } = this.#options
    log.swap.begin()
    const cleanEnd = await this.#mapKeys()
    const filter = new BatchFilter({
      ...this.#options,
      offsets: this.#offsets,
      endOffset: cleanEnd,
      nowMs: this.#options.nowMs ?? clock.now(),
      compression: this.#compression,
    })
    const segments = log.closedSegments.filter(
      ({ baseOffset, endOffset }) => baseOffset < cleanEnd && endOffset <= this.#range.end,
    )
    const transactions = new CleanedTransactions()
    // Merge only as many segments as would fit on the disk if no record were removed.
    const segmentBytesMax = Math.min(settings().segmentBytesMax, rewriteBytesMax(this.#options))
    for (const group of groupsOf(segments, { ...settings(), segmentBytesMax }))
      await this.#cleanGroup(group, filter, transactions)
    this.heldOffset = filter.heldOffset
    this.malformed = filter.malformed
    if (this.#shortage === null) return cleanEnd
    // This round has freed disk space, so the next round may be able to clean the skipped groups.
    if (this.totals.bytesAfter < this.totals.bytesBefore) return this.#range.from
    throw this.#shortage
  }

  /**
   * Puts the keys of the dirty records into the map until it is full. Returns the offset below which all keys are
   * mapped.
   */
  async #mapKeys(): Promise<number> {
    const { from, end } = this.#range
    if (from === end) return end
    const { budget } = this.#options
    const transactions = new CleanedTransactions()
    for (const segment of this.#log.closedSegments) {
      if (segment.endOffset <= from || segment.baseOffset >= end) continue
      transactions.add(await abortedIn(this.#log, Math.max(from, segment.baseOffset), segment.endOffset))
      for await (const chunk of chunksOf(segment, from, this.#memory)) {
        for (const at of chunk.positions) {
          await budget.yieldIfSpent()
          const { buffer } = chunk
          if (batch.isControl(buffer, at)) transactions.end(buffer, at)
          if (batch.isControl(buffer, at) || transactions.isAborted(buffer, at)) continue
          const missing = await this.#mapKeysOf(buffer, at)
          if (missing !== null) return missing
        }
        await this.#pause(chunk)
      }
    }
    return end
  }

  /** Maps the keys of one batch. Returns the offset of the first record that does not fit into the map, or null. */
  async #mapKeysOf(buffer: Buffer, at: number): Promise<number | null> {
    const { budget } = this.#options
    const baseOffset = batch.baseOffset(buffer, at)
    const count = batch.recordCount(buffer, at)
    try {
      const records = await this.#compression.expandedRecords(buffer, at)
      let missing: number | null = null
      await visitRecords(records, count, budget, ({ keyFrom, keyEnd, offsetDelta }) => {
        const offset = baseOffset + offsetDelta
        if (keyFrom < 0 || offset < this.#range.from) return true
        if (this.#offsets.put(records, keyFrom, keyEnd, offset)) return true
        missing = offset
        return false
      })
      return missing
    } catch (error) {
      if (!(error instanceof Refused)) throw error
      return null
    }
  }

  /**
   * Merges the segments in `group` into one new segment, and leaves out the obsolete records. If the new segment does
   * not fit on the disk, the old segments stay. They are still read to the end, because compacting later segments
   * requires knowing which transactions began here.
   */
  async #cleanGroup(
    group: readonly Segment[],
    filter: BatchFilter,
    transactions: CleanedTransactions,
  ): Promise<void> {
    const { segments, controlEntries, swap, producers } = this.#log
    const { baseOffset } = group[0] as Segment
    const bytesBefore = group.reduce((sum, { bytes }) => sum + bytes, 0)
    const bytesMax = rewriteBytesMax(this.#options)
    let fits = true
    const cleaned = new CleanedSegment({ ...this.#options, segments, controlEntries, baseOffset })
    const openProducers = swap.openProducersAt(baseOffset)
    const cleaner = new SegmentCleaner({
      ...this.#options,
      ...{ filter, cleaned, producers, transactions, openProducers },
    })
    // No checksum covers an epoch, and a rewritten batch with a wrong one could no longer be patched in place.
    const misplaced = (buffer: Buffer, at: number) =>
      batch.baseOffset(buffer, at) < controlEntries.base.offset
        ? null
        : misplacedIn(controlEntries, buffer, at)
    try {
      let source: AppendTimes = { firstAppendMs: 0, lastAppendMs: 0 }
      for (const segment of group) {
        source = segment
        transactions.add(await abortedIn(this.#log, segment.baseOffset, segment.endOffset))
        for await (const chunk of chunksOf(segment, segment.baseOffset, this.#memory, misplaced)) {
          await cleaner.add(chunk)
          fits &&= await this.#write(cleaned, source, bytesMax)
          if (!fits) cleaned.dropPending()
          this.#compression.releaseBatches()
          await this.#pause(chunk)
        }
      }
      this.markerBytes += cleaner.markerBytes
      if (!fits) {
        if (cleaner.recordsRemoved === 0 && !cleaner.hasRebuilt) return
        this.#shortage ??= rewriteShortage(this.#options, baseOffset, cleaned.bytes, bytesMax)
        filter.keepTombstones()
        return
      }
      await cleaned.finish(source)
      const bytesAfter = cleaned.segment.bytes
      if (group.length > 1 || cleaner.hasRebuilt || bytesAfter !== bytesBefore) {
        if (!(await swap.replace(group, cleaned, cleaner))) throw new LogChanged()
      }
      this.totals.bytesBefore += bytesBefore
      this.totals.bytesAfter += bytesAfter
      this.totals.recordsRemoved += cleaner.recordsRemoved
    } finally {
      cleaned.discardIfUnused()
    }
  }

  /** Writes the pending batches of `cleaned`. Returns false if there is no disk space for them. */
  async #write(cleaned: CleanedSegment, source: AppendTimes, bytesMax: number): Promise<boolean> {
    if (cleaned.bytes > bytesMax) return false
    try {
      await cleaned.write(source)
      return true
    } catch (error) {
      if (isDiskFull(error)) return false
      throw error
    }
  }

  /** Throttles and yields after each piece of work. `chunk` was read, and at most as much was written. */
  async #pause({ buffer }: Chunk): Promise<void> {
    const { throttle, pageCache } = this.#options
    pageCache.add(buffer.length)
    if (throttle !== undefined) await Promise.race([throttle.wait(buffer.length), this.#stopped])
    if (this.#isStopped) throw new LogChanged()
  }
}

/**
 * Returns the size of the largest segment that compaction has disk space to write.
 * @throws Faulted if the free disk space cannot be read
 */
export function rewriteBytesMax({ space, disk, directory }: LogContext): number {
  return space?.allowance('rewrite') ?? disk.freeBytes(directory)
}

/** The error for a segment whose remaining records do not fit on the disk. */
export function rewriteShortage(
  { directory }: LogContext,
  baseOffset: number,
  neededBytes: number,
  bytesMax: number,
): OutOfResources {
  const cause =
    neededBytes > bytesMax
      ? `only ${Math.max(0, Math.floor(bytesMax))} bytes of disk space are available for it`
      : 'the file system has refused the space'
  const reason = `a copy of the records that stay needs ${neededBytes} bytes, but ${cause}`
  return new OutOfResources('disk', `rewrite the segment at offset ${baseOffset} of ${directory}: ${reason}`)
}

/** Returns the aborted transactions in [from, to). @throws LogChanged if a transaction in the range is still open */
export async function abortedIn(
  log: CompactedLog,
  from: number,
  to: number,
): Promise<readonly AbortedTransaction[]> {
  const aborted = await log.abortedTransactions(from, to)
  // If the log was truncated meanwhile, an abort marker may be gone, and `aborted` may lack that transaction.
  if (log.producers.lastStableOffset(Infinity) < to) throw new LogChanged()
  return aborted
}

/**
 * Groups adjacent segments that together are no larger than one segment may be. Each group is cleaned into one segment:
 * otherwise a compacted log would collect ever more files, ever smaller. A group stays within one roll window, because
 * its records expire together.
 * @source org.apache.kafka.storage.internals.log.Cleaner#groupSegmentsBySize
 */
export function groupsOf(
  segments: readonly Segment[],
  settings: Pick<LogSettings, 'segmentBytesMax' | 'indexBytesMax' | 'rollWindows'>,
): Segment[][] {
  const { segmentBytesMax, indexBytesMax } = settings
  const groups: Segment[][] = []
  let first: Segment | null = null
  let bytes = 0
  let indexBytes = 0
  for (const segment of segments) {
    bytes += segment.bytes
    indexBytes += segment.indexBytes
    const fits =
      bytes <= segmentBytesMax &&
      indexBytes <= indexBytesMax &&
      first !== null &&
      shareWindow(first.lastAppendMs, segment.lastAppendMs, settings) &&
      segment.endOffset - 1 - first.baseOffset <= relativeOffsetMax
    if (fits) {
      groups.at(-1)?.push(segment)
      continue
    }
    groups.push([segment])
    first = segment
    bytes = segment.bytes
    indexBytes = segment.indexBytes
  }
  return groups
}
