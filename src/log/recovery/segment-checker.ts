/**
 * The first step of recovery: inspects the segments in a directory as far as the clean marker, the segment list and
 * the indexes do not vouch for them, and follows the verdict on each flaw. It changes no file.
 */

import { Faulted, isBadSector } from '../../base/errors.ts'
import type { File } from '../../io/world.ts'
import * as batch from '../../records/batch.ts'
import { offsetName, offsetsIn, type SegmentFileKind, segmentPath, segmentSuffixes } from '../files/names.ts'
import type { LogContext } from '../log-context.ts'
import { lastAppendAfterCrash } from '../segment/roll.ts'
import { type ScanProblem, scanFile } from '../segment/scan.ts'
import {
  type AppendTimes,
  damaged,
  type Hole,
  headerProblem,
  holeStub,
  type SegmentContent,
  SegmentTotals,
} from '../segment/segment.ts'
import { EntryList, IndexDamaged, SegmentIndex } from '../segment/segment-index.ts'
import type { CleanSegment, CleanState } from '../state/clean-marker.ts'
import type { ControlEntries } from '../state/control-entries.ts'
import type { ProducerSnapshots } from '../state/producer-snapshots.ts'
import type { ProducerEntry, Producers } from '../state/producers.ts'
import type { ListedSegment } from '../state/segment-list.ts'
import {
  gapAtEnd,
  gapBefore,
  holeOf,
  type LogBounds,
  type SegmentFlaw,
  type SegmentGap,
  walkSegment,
} from './inspection.ts'
import type { FlawFacts, FlawVerdict } from './verdict.ts'

export interface CheckedSegment extends SegmentContent {
  readonly baseOffset: number
  readonly fileBytes: number
  /** Whether the segment's batches were scanned, either all of them or those after a producer snapshot. */
  readonly isScanned: boolean
  /** The flaw at which the segment ends; null if no bytes follow its last batch or hole, or only preallocated zeros. */
  readonly flaw: SegmentFlaw | null
  /** Whether it has no file, and consists of a hole. */
  readonly isMissing?: boolean
  /** The stray bytes in its file. The segment cannot be used until they are removed. */
  readonly strays?: readonly Pick<Hole, 'from' | 'to'>[]
}

export interface CheckResult {
  readonly segments: readonly CheckedSegment[]
  /** The offset at which the intact part of the log ends. */
  readonly end: number
  /** Base offsets of segments that do not continue the intact part. */
  readonly detached: readonly number[]
  /** The producer states at the ends of segments that were read and have no snapshot there. */
  readonly boundaries: readonly {
    readonly offset: number
    readonly entries: readonly ProducerEntry[]
    readonly lastAppendMs: number
  }[]
}

export interface SegmentCheckerOptions extends Pick<LogContext, 'disk' | 'files' | 'directory' | 'settings'> {
  /** The names of all files in the directory. */
  readonly fileNames: ReadonlySet<string>
  readonly controlEntries: ControlEntries
  readonly bounds: LogBounds
  /** The offset below which the segments are known to be synced. */
  readonly syncedOffset: number
  /** When the broker last appended to the log, as of the recovery point; null if it is not known. */
  readonly storedAppendMs: number | null
  readonly clean: CleanState | null
  /** The entries of the segment list, which may be outdated. */
  readonly listed: readonly ListedSegment[]
  readonly verdictOn: (flaw: FlawFacts) => FlawVerdict
  /** The producer states, which the checker updates as it reads batches. */
  readonly producers: Producers
  readonly snapshots: ProducerSnapshots
}

export class SegmentChecker {
  readonly #options: SegmentCheckerOptions
  readonly #inMarker: ReadonlyMap<number, CleanSegment>
  readonly #inList: ReadonlyMap<number, ListedSegment>
  /** The offset up to which the producer states include the log. */
  #producersOffset = 0

  constructor(options: SegmentCheckerOptions) {
    this.#options = options
    this.#inMarker = new Map(options.clean?.segments.map((segment) => [segment.baseOffset, segment]))
    this.#inList = new Map(options.listed.map((segment) => [segment.baseOffset, segment]))
  }

  /** @throws Faulted 'bytes' when a flaw is refused */
  async check(baseOffsets: readonly number[], producersOffset: number): Promise<CheckResult> {
    this.#producersOffset = producersOffset
    const { controlEntries, directory, bounds, snapshots, verdictOn } = this.#options
    const segments: CheckedSegment[] = []
    const boundaries: CheckResult['boundaries'][number][] = []
    let end = bounds.baseOffset
    for (const [index, baseOffset] of baseOffsets.entries()) {
      const gap = gapBefore(baseOffset, end, bounds)
      if (gap !== null) {
        const verdict = verdictOn(gap)
        if (verdict === 'truncate') return { segments, end, detached: baseOffsets.slice(index), boundaries }
        if (verdict !== 'patch') throw this.#gapRefused(gap, baseOffset)
        for (const missing of this.#missingSegments(gap, baseOffset)) segments.push(missing)
      }
      const next = baseOffsets[index + 1]
      const segment =
        this.#closedInMarker(baseOffset, next) ??
        this.#closedInList(baseOffset, next) ??
        this.#withAppendTime(await this.#checkSegment(baseOffset, next), next)
      segments.push(segment)
      end = segment.totals.endOffset
      if (segment.flaw !== null) {
        const verdict = verdictOn(segment.flaw)
        if (verdict === 'truncate')
          return { segments, end, detached: baseOffsets.slice(index + 1), boundaries }
        if (verdict !== 'ignore') throw this.#flawRefused(segment.flaw, baseOffset)
      }
      if (
        end === next &&
        end === this.#producersOffset &&
        !snapshots.has(end, controlEntries.epochAt(end - 1))
      ) {
        const entries = [...this.#options.producers.entries()]
        boundaries.push({ offset: end, entries, lastAppendMs: segment.lastAppendMs })
      }
    }
    const gap = gapAtEnd(end, bounds)
    if (gap !== null && verdictOn(gap) === 'refuse') {
      throw damagedBelowRecoveryPoint(
        directory,
        `${this.#gapAt(gap.offset)}: the segments end at offset ${end}, but were durable up to ${bounds.durableOffset}`,
      )
    }
    return { segments, end, detached: [], boundaries }
  }

  /** Returns the segments that fill a gap with holes. The indexes that are left tell where the lost ones began. */
  #missingSegments(gap: SegmentGap, endOffset: number): CheckedSegment[] {
    const { fileNames, snapshots } = this.#options
    const indexed = offsetsIn([...fileNames], segmentSuffixes.index)
    const baseOffsets = [gap.offset, ...indexed.filter((offset) => gap.offset < offset && offset < endOffset)]
    return baseOffsets.map((baseOffset, at): CheckedSegment => {
      const to = { offset: baseOffsets[at + 1] ?? endOffset, position: holeStub(baseOffset).length }
      const totals = new SegmentTotals(baseOffset)
      const entries = new EntryList()
      const hole = { from: totals.end, to, detail: 'the segment is missing' }
      this.#skip(hole, totals, entries)
      const lastAppendMs = snapshots.lastAppendMs(to.offset) ?? this.#stat(endOffset).lastAppendMs
      const times = { firstAppendMs: lastAppendMs, lastAppendMs }
      return {
        ...unscanned(baseOffset, totals, times, null),
        entries,
        holes: [hole],
        isScanned: true,
        isMissing: true,
      }
    })
  }

  /** Adds a hole to a segment's totals. The producer states are unknown from its first batch that they lack. */
  #skip({ from, to }: Hole, totals: SegmentTotals, entries: EntryList): void {
    const { snapshots } = this.#options
    if (to.offset > this.#producersOffset)
      snapshots.unknownFrom = Math.min(snapshots.unknownFrom, Math.max(from.offset, this.#producersOffset))
    totals.skipTo(to, entries.add)
  }

  /** Names the file in which the log should continue at `offset`. */
  #gapAt(offset: number): string {
    const { fileNames, controlEntries } = this.#options
    const path = this.#path(offset)
    if (fileNames.has(offsetName(offset, segmentSuffixes.batches))) return `${path} is empty`
    return offset === controlEntries.base.offset
      ? `the first segment is missing (${path}, or an earlier one that holds this offset)`
      : `${path} is missing, or the segment before it is truncated`
  }

  #gapRefused({ offset }: SegmentGap, baseOffset: number): Faulted {
    const problem = `${this.#path(baseOffset)} begins where offset ${offset} comes next`
    return this.#refused(offset, baseOffset > offset ? `${this.#gapAt(offset)}: ${problem}` : problem)
  }

  #flawRefused({ from, zone, problem }: SegmentFlaw, baseOffset: number): Faulted {
    const { directory, bounds } = this.#options
    const what = `${this.#path(baseOffset)} at ${from.position}: ${describeProblem(problem)}`
    if (zone === 'unsynced') return new Faulted('bytes', `open log ${directory}: ${what}`)
    return this.#refused(Math.max(from.offset, bounds.baseOffset), what)
  }

  #refused(offset: number, problem: string): Faulted {
    const {
      bounds: { durableOffset },
      directory,
    } = this.#options
    const bound =
      durableOffset === null ? 'its durable end is unknown' : `it was durable up to offset ${durableOffset}`
    return damagedBelowRecoveryPoint(directory, `${problem} (offset ${offset}; ${bound})`)
  }

  /** A closed segment that the clean marker describes. It needs no I/O, and a start may find a great many. */
  #closedInMarker(baseOffset: number, nextBase: number | undefined): CheckedSegment | null {
    const known = this.#inMarker.get(baseOffset)
    if (known === undefined || nextBase === undefined || known.endOffset > this.#producersOffset) return null
    return unscanned(
      baseOffset,
      new SegmentTotals(known.endOffset, known.bytes, known.maxTimestamp),
      known,
      null,
    )
  }

  /** A closed and synced segment that still matches its entry in the segment list. It needs no read. */
  #closedInList(baseOffset: number, nextBase: number | undefined): CheckedSegment | null {
    const { controlEntries, fileNames, syncedOffset } = this.#options
    const listed = this.#inList.get(baseOffset)
    if (listed === undefined) return null
    const { endOffset, lastEpoch, bytes, maxTimestamp, lastAppendMs } = listed
    const isUnchanged =
      endOffset === nextBase &&
      endOffset <= Math.min(syncedOffset, this.#producersOffset) &&
      lastEpoch === controlEntries.epochAt(endOffset - 1) &&
      fileNames.has(offsetName(baseOffset, segmentSuffixes.index)) &&
      bytes === this.#stat(baseOffset).bytes
    if (!isUnchanged) return null
    const totals = new SegmentTotals(endOffset, bytes, maxTimestamp)
    return unscanned(baseOffset, totals, { firstAppendMs: lastAppendMs, lastAppendMs }, null)
  }

  async #checkSegment(baseOffset: number, nextBase: number | undefined): Promise<CheckedSegment> {
    const { bounds, syncedOffset } = this.#options
    const known = this.#inMarker.get(baseOffset)
    const expectedEnd = known?.endOffset ?? nextBase
    const isDurable =
      known !== undefined || (nextBase !== undefined && nextBase <= (bounds.durableOffset ?? 0))
    if (isDurable && expectedEnd !== undefined && expectedEnd <= this.#producersOffset) {
      const checked = await this.#checkEnd(baseOffset, expectedEnd, known, nextBase === undefined)
      if (checked !== null) return checked
    } else if (baseOffset < this.#producersOffset && this.#producersOffset <= syncedOffset) {
      const checked = await this.#checkFrom(baseOffset, this.#producersOffset, expectedEnd)
      if (checked !== null) return checked
    }
    return await this.#scan(baseOffset, null, expectedEnd)
  }

  /**
   * Relies on the clean marker or the index for all but the end of the segment. Returns null if they do not
   * match the file, so that every batch has to be read.
   */
  async #checkEnd(
    baseOffset: number,
    expectedEnd: number,
    known: CleanSegment | undefined,
    isLast: boolean,
  ): Promise<CheckedSegment | null> {
    const found = known ?? this.#stat(baseOffset)
    const fileBytes = found.bytes
    return await this.#withIndex(baseOffset, async (file, index) => {
      const last = index.count - 1
      if (last < 0 || index.position(last) > fileBytes) return null
      // The last entry of a sealed segment points to its end, where there is no batch to compare. Then the
      // one before is used.
      const from = totalsAt(baseOffset, index, index.position(last) === fileBytes ? last - 1 : last)
      if (from.bytes > 0 && !beginsAt(file, baseOffset)) return null
      let { maxTimestamp } = from
      const { problem, nextOffset } = await scanFile(file, {
        position: from.bytes,
        offset: from.endOffset,
        fileSize: fileBytes,
        misplaced: this.#options.bounds.misplaced,
        onBatch: (buffer, at) => {
          maxTimestamp = Math.max(maxTimestamp, batch.maxTimestamp(buffer, at))
        },
      })
      if (problem !== null || nextOffset !== expectedEnd) return null
      const totals = new SegmentTotals(nextOffset, fileBytes, maxTimestamp, fileBytes - index.position(last))
      return unscanned(baseOffset, totals, found, isLast ? index : null)
    })
  }

  /**
   * Scans a segment from the offset of a producer checkpoint, and trusts the index for earlier batches. The scan begins
   * at least one batch early, so that a wrong index is not mistaken for a write interrupted by a crash. Returns null if
   * the intact batches end before the checkpoint.
   */
  #checkFrom(
    baseOffset: number,
    checkpointOffset: number,
    endOffset?: number,
  ): Promise<CheckedSegment | null> {
    return this.#withIndex(baseOffset, async (file, index) => {
      if (!beginsAt(file, baseOffset)) return null
      index.loadIntact(checkpointOffset - 1 - baseOffset)
      const checked = await this.#scan(baseOffset, index, endOffset)
      return checked.totals.endOffset >= checkpointOffset ? checked : null
    })
  }

  /** Opens a segment and its index for `check`, whose result may keep the index. Returns null if that is unusable. */
  async #withIndex(
    baseOffset: number,
    check: (file: File, index: SegmentIndex) => Promise<CheckedSegment | null>,
  ): Promise<CheckedSegment | null> {
    const { files, fileNames } = this.#options
    if (!fileNames.has(offsetName(baseOffset, segmentSuffixes.index))) return null
    const file = files.open(this.#path(baseOffset), 'read')
    const index = new SegmentIndex(
      files.open(this.#path(baseOffset, 'index'), 'create', 'control'),
      baseOffset,
      false,
    )
    let checked: CheckedSegment | null = null
    try {
      checked = await check(file, index)
    } catch (error) {
      if (!(error instanceof IndexDamaged || isBadSector(error))) throw error
    } finally {
      file.close()
      if (checked?.index !== index) index.file.close()
    }
    return checked
  }

  /** Checks the batches after the last entry of `index`, or all without one. */
  async #scan(baseOffset: number, index: SegmentIndex | null, endOffset = Infinity): Promise<CheckedSegment> {
    const { files, settings, producers, bounds, verdictOn } = this.#options
    const { bytes: fileBytes, firstAppendMs, lastAppendMs } = this.#stat(baseOffset)
    const interval = settings().indexIntervalBytes
    const totals =
      index === null ? new SegmentTotals(baseOffset) : totalsAt(baseOffset, index, index.count - 1)
    const entries = new EntryList()
    const file = files.open(this.#path(baseOffset), 'read')
    const onBatch = (buffer: Buffer, at: number): void => {
      totals.add(buffer, at, interval, entries.add)
      if (batch.baseOffset(buffer, at) < this.#producersOffset) return
      producers.append(buffer, at)
      this.#producersOffset = batch.nextOffset(buffer, at)
    }
    const holes: Hole[] = []
    const strays: Hole[] = []
    let last: SegmentFlaw | null = null
    const onFlaw = (flaw: SegmentFlaw): boolean => {
      // Before the producer checkpoint, a flaw may come from a wrong index. The caller then scans without it.
      const isCertain = index === null || flaw.from.offset >= this.#producersOffset
      const verdict = isCertain ? verdictOn(flaw) : null
      const hole = verdict === 'patch' || verdict === 'rebuild' ? holeOf(flaw) : null
      if (hole === null) last = flaw
      else if (verdict === 'rebuild') strays.push(hole)
      else {
        holes.push(hole)
        this.#skip(hole, totals, entries)
      }
      return hole !== null
    }
    await walkSegment(file, totals.end, { ...bounds, fileSize: fileBytes, endOffset }, { onBatch, onFlaw })
    file.close()
    return {
      baseOffset,
      fileBytes,
      totals,
      index,
      entries,
      firstAppendMs,
      lastAppendMs,
      isScanned: true,
      holes,
      strays,
      flaw: last,
    }
  }

  /**
   * Sets the segment's time of the last append, from which retention counts, to the time that the log has stored. The
   * file's modification time is only a fallback, because it is wrong after a copy or a restore.
   */
  #withAppendTime(segment: CheckedSegment, nextBase: number | undefined): CheckedSegment {
    const { clean, bounds, snapshots, storedAppendMs, settings } = this.#options
    if (clean !== null) return segment
    const storedMs = nextBase === undefined ? storedAppendMs : snapshots.lastAppendMs(nextBase)
    if (storedMs === null) return segment
    const durableOffset = bounds.durableOffset ?? 0
    const lastAppendMs =
      nextBase !== undefined || segment.totals.endOffset <= durableOffset
        ? storedMs
        : segment.baseOffset < durableOffset
          ? lastAppendAfterCrash(storedMs, segment.lastAppendMs, settings())
          : Math.max(storedMs, segment.lastAppendMs)
    return { ...segment, firstAppendMs: lastAppendMs, lastAppendMs }
  }

  #stat(baseOffset: number): AppendTimes & { bytes: number } {
    const found = this.#options.disk.stat(this.#path(baseOffset))
    if (found === null) throw damaged(this.#path(baseOffset), 0, 'the file is missing')
    // The time of the first append is lost; that of the last one takes its place.
    const modifiedMs = Math.ceil(found.modifiedMs)
    return { bytes: found.size, firstAppendMs: modifiedMs, lastAppendMs: modifiedMs }
  }

  #path(baseOffset: number, kind?: SegmentFileKind): string {
    return segmentPath(this.#options.directory, baseOffset, kind)
  }
}

/** Describes a segment that is intact to the end of its file, and whose index on disk is complete. */
function unscanned(
  baseOffset: number,
  totals: SegmentTotals,
  { firstAppendMs, lastAppendMs }: AppendTimes,
  index: SegmentIndex | null,
): CheckedSegment {
  return {
    baseOffset,
    fileBytes: totals.bytes,
    totals,
    index,
    entries: null,
    firstAppendMs,
    lastAppendMs,
    isScanned: false,
    flaw: null,
  }
}

/** The totals of the batches before an entry of the index; of none for entry -1. @throws IndexDamaged */
function totalsAt(baseOffset: number, index: SegmentIndex, entry: number): SegmentTotals {
  if (entry < 0) return new SegmentTotals(baseOffset)
  return new SegmentTotals(
    baseOffset + index.relativeOffset(entry),
    index.position(entry),
    index.timestampBefore(entry),
  )
}

/** Whether the file begins with the header of a batch at `offset`. */
function beginsAt(file: File, offset: number): boolean {
  const header = Buffer.allocUnsafe(batch.batchHeaderSize)
  return file.read(header, 0) === header.length && headerProblem(header, 0, offset) === null
}

export const describeProblem = ({ reason, detail }: ScanProblem): string => `${reason}: ${detail}`

export function damagedBelowRecoveryPoint(directory: string, what: string): Faulted {
  return new Faulted('bytes', `open log ${directory}: ${what}. Damage below the durable end`)
}
