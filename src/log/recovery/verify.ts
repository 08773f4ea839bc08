/**
 * Checks logs offline, for `lograft log verify`. It inspects every file of a log and the write-ahead log, changes nothing,
 * and reports with each finding how a broker would treat it at its next start.
 */
import { Faulted, Refused } from '../../base/errors.ts'
import { basename, dirname } from '../../io/paths.ts'
import type { Disk } from '../../io/world.ts'
import * as batch from '../../records/batch.ts'
import { expand } from '../../records/codecs.ts'
import { checkStoredRecords } from '../../records/record-scan.ts'
import { FilePool } from '../files/file-pool.ts'
import * as names from '../files/names.ts'
import { hasDoubtfulTail } from './doubtful-tail.ts'
import { batchesOf, describeScanProblem, type SegmentFile, segmentFiles, unknownCodec } from './dump.ts'
import {
  gapAtEnd,
  type InspectedSegment,
  inspectSegments,
  type LogBounds,
  type OnStoredBatch,
} from './inspection.ts'
import { finalParents, OfflineWal, type OfflineWalOptions } from './offline-wal.ts'
import { controlLogFlaw, type InspectedState, inspectState } from './state-inspection.ts'
import { type FlawFacts, type FlawVerdict, verdictOn } from './verdict.ts'

export interface Finding {
  /**
   * - `damage`: durable bytes have changed or are gone. A broker repairs that, or does not open this log.
   * - `torn`: the bytes lie above the recovery point. A broker truncates them at its next start, and restores what
   *   was acknowledged from the write-ahead log.
   * - `unreadable`: the batch is as the producer sent it, but its records do not parse. Consumers fail at it.
   */
  readonly kind: 'damage' | 'torn' | 'unreadable'
  readonly path: string
  /** The position in the file, in bytes; null if the finding concerns the whole file. */
  readonly position: number | null
  readonly detail: string
}

/** What a start does about a file by itself, and logs. See `LogCondition`. */
export interface Forecast {
  readonly condition: 'rebuilt' | 'doubtful'
  readonly path: string
}

export interface VerifyReport {
  readonly segments: number
  readonly batches: number
  readonly records: number
  readonly bytes: number
  readonly findings: readonly Finding[]
  readonly forecasts: readonly Forecast[]
}

/** What a broker knows about a log when it opens it. */
export interface KnownLog {
  /** See `OpenLogOptions.wasSynced`. */
  readonly wasSynced: boolean
  readonly hasPeers: boolean
}

export interface VerifyOptions extends OfflineWalOptions {
  /** A segment, a partition's directory, or any directory above them. */
  readonly path: string
  /** The data directories whose write-ahead logs are checked even if they have no segments; `path` by default. */
  readonly dataDirs?: readonly string[]
  readonly knownLog?: (directory: string) => KnownLog | undefined
  readonly expandedBytesMax: number
  /** Called after each segment with the number of bytes that were read, and of all bytes. */
  readonly onProgress?: (bytes: number, total: number) => void
}

const findingKinds: Readonly<Record<FlawVerdict, Finding['kind'] | null>> = {
  ignore: null,
  truncate: 'torn',
  rebuild: 'damage',
  patch: 'damage',
  refuse: 'damage',
}

/** Segments are read one at a time. */
const filesOpenMax = 8

/** How often a directory is checked while a running broker deletes or replaces its files. */
const attemptsMax = 5

export async function verify(options: VerifyOptions): Promise<VerifyReport> {
  const { disk, path, onProgress } = options
  const all = segmentFiles(disk, path)
  const total = all.reduce((bytes, segment) => bytes + segment.bytes, 0)
  const counts = noCounts()
  const onSegment = (bytes: number): void => onProgress?.(Math.min(total, counts.bytes + bytes), total)
  const wal = new OfflineWal(options)
  try {
    if (disk.stat(path)?.isFolder === false) {
      // The path names one segment file, so the checks that need the log's other files are skipped.
      add(counts, await new LogCheck(options, wal, dirname(path), onSegment).ofSegments(all))
    } else {
      for (const dataDir of options.dataDirs ?? [path]) await wal.open(dataDir)
      for (const directory of logDirectories(disk, path))
        add(counts, await checkDirectory(options, wal, directory, onSegment))
    }
  } finally {
    wal.close()
  }
  for (const [dataDir, { description }] of wal.faults)
    counts.findings.push({ kind: 'damage', path: `${dataDir}/wal`, position: null, detail: description })
  return counts
}

/** The directories in and below `path` that have a file of a log. @throws Faulted */
export function logDirectories(disk: Disk, path: string): string[] {
  if (disk.stat(path)?.isFolder !== true) return []
  const fileNames = disk.list(path)
  const isSegment = (name: string): boolean =>
    (names.offsetInName(name, names.segmentSuffixes.batches) ?? names.offsetsInSwapName(name)) !== null
  const hasState = [names.journalName, names.barrierName].some(
    (name) => disk.stat(`${path}/${name}`)?.isFolder === false,
  )
  const below = fileNames
    .filter((name) => !isSegment(name))
    .flatMap((name) => logDirectories(disk, `${path}/${name}`))
  return fileNames.some(isSegment) || (hasState && !isSetAside(path)) ? [path, ...below] : below
}

/** No broker opens a log that was set aside, so it needs no file but its segments. */
const isSetAside = (directory: string): boolean => finalParents.includes(basename(dirname(directory)))

async function checkDirectory(
  options: VerifyOptions,
  wal: OfflineWal,
  directory: string,
  onSegment: (bytes: number) => void,
): Promise<Counts> {
  for (let attempt = 1; options.disk.stat(directory) !== null; attempt++) {
    const check = new LogCheck(options, wal, directory, onSegment)
    const mayRepeat = (): boolean => attempt < attemptsMax && check.isOutdated
    try {
      const counts = await check.ofDirectory()
      if (counts.findings.length === 0 || !mayRepeat()) return counts
    } catch (error) {
      if (!(error instanceof Faulted) || !mayRepeat()) throw error
    }
  }
  return noCounts()
}

/** A report that is being collected. */
type Counts = Record<Exclude<keyof VerifyReport, 'findings' | 'forecasts'>, number> & {
  readonly findings: Finding[]
  readonly forecasts: Forecast[]
}

function noCounts(): Counts {
  return { segments: 0, batches: 0, records: 0, bytes: 0, findings: [], forecasts: [] }
}

function add(total: Counts, part: Counts): void {
  for (const name of ['segments', 'batches', 'records', 'bytes'] as const) total[name] += part[name]
  for (const finding of part.findings) total.findings.push(finding)
  total.forecasts.push(...part.forecasts)
}

/** One attempt to check a log. */
class LogCheck {
  readonly #options: VerifyOptions
  readonly #wal: OfflineWal
  readonly #directory: string
  readonly #known: KnownLog | undefined
  readonly #onSegment: (bytes: number) => void
  readonly #counts = noCounts()
  /** The size of each file when it was listed or read; -1 if it was missing. */
  readonly #sizes = new Map<string, number>()
  /** The path of the last segment, which may grow. */
  #lastPath: string | undefined
  /** The offset after the last segment's batches, with those in the write-ahead log. */
  #end: number | null = null

  constructor(
    options: VerifyOptions,
    wal: OfflineWal,
    directory: string,
    onSegment: (bytes: number) => void,
  ) {
    this.#options = options
    this.#wal = wal
    this.#directory = directory
    this.#known = options.knownLog?.(directory)
    this.#onSegment = onSegment
  }

  /** Whether a running broker has deleted, compacted or truncated a segment, or changed another file, since it was read. */
  get isOutdated(): boolean {
    return [...this.#sizes].some(([path, bytes]) =>
      path === this.#lastPath ? this.#sizeOf(path) < bytes : this.#sizeOf(path) !== bytes,
    )
  }

  async ofDirectory(): Promise<Counts> {
    const directory = this.#directory
    const state = this.#inspectState()
    const segments = segmentFiles(this.#options.disk, directory).filter((one) => one.directory === directory)
    await this.ofSegments(segments, state?.bounds)
    if (state === null) return this.#counts
    const end = this.#end ?? state.bounds.baseOffset
    const gap = gapAtEnd(end, state.bounds)
    const { forecasts } = this.#counts
    const path =
      gap === null && forecasts.every(({ condition }) => condition !== 'doubtful')
        ? this.#lastPath
        : undefined
    if (path !== undefined && (await this.#wal.hasStranded(directory, state.controlLog.controlEntries, end)))
      forecasts.push({ condition: 'doubtful', path })
    const flaw = gap === null ? controlLogFlaw(state, directory, end) : null
    if (flaw !== null) this.#report(flaw, flaw.path, null, flaw.detail)
    if (gap !== null) {
      const detail = `the log ends at offset ${end}, and was durable up to ${state.bounds.durableOffset}`
      this.#report(gap, this.#lastPath ?? directory, null, detail)
    }
    return this.#counts
  }

  async ofSegments(segments: readonly SegmentFile[], stored?: LogBounds): Promise<Counts> {
    for (const { path, bytes } of segments) this.#sizes.set(path, bytes)
    this.#lastPath = segments.at(-1)?.path
    const bounds: LogBounds = {
      baseOffset: segments[0]?.baseOffset ?? 0,
      durableOffset: null,
      ...stored,
      misplaced: (buffer, at) => unknownCodec(buffer, at) ?? stored?.misplaced?.(buffer, at) ?? null,
    }
    const log = { segments, bounds, hasPeers: this.#known?.hasPeers === true }
    for await (const segment of inspectSegments(this.#options.disk, segments, bounds, this.#checkBatch)) {
      if (!isSetAside(this.#directory) && (await hasDoubtfulTail(this.#options.disk, segment, log)))
        this.#counts.forecasts.push({ condition: 'doubtful', path: segment.file.path })
      this.#reportGap(segment)
      await this.#finishSegment(segment, bounds)
      this.#counts.segments++
      this.#onSegment(this.#counts.bytes)
    }
    return this.#counts
  }

  /** Reports the flaws of the files other than segments. Returns null if the segments cannot be compared with them. */
  #inspectState(): InspectedState | null {
    const { disk } = this.#options
    const directory = this.#directory
    const journalPath = `${directory}/${names.journalName}`
    for (const path of [journalPath, `${directory}/${names.cleanName}`])
      this.#sizes.set(path, this.#sizeOf(path))
    const files = new FilePool({ disk, openMax: filesOpenMax })
    try {
      const state = inspectState(
        { disk, files, directory },
        disk.list(directory),
        this.#known?.wasSynced === true,
      )
      for (const flaw of state.flaws)
        if (!isSetAside(directory) || this.#sizeOf(flaw.path) >= 0)
          this.#report(flaw, flaw.path, null, flaw.detail)
      const isLost = state.flaws.some(({ kind }) => kind === 'lostState')
      return isLost || this.#sizeOf(journalPath) < 0 ? null : state
    } catch (error) {
      if (!(error instanceof Faulted)) throw error
      this.#counts.findings.push({ kind: 'damage', path: journalPath, position: null, detail: error.message })
      return null
    } finally {
      files.releaseDirectory(directory)
    }
  }

  #reportGap({ file: { path, baseOffset }, gap }: InspectedSegment): void {
    // The write-ahead log may have the end of the previous segment.
    if (gap === null || this.#end === baseOffset) return
    const detail =
      this.#end === null
        ? `the log begins at ${gap.offset}, but its first segment at ${baseOffset}`
        : `begins at offset ${baseOffset} where ${gap.offset} comes next`
    const missing = `: offsets ${gap.offset} to ${baseOffset - 1} are missing before this segment`
    this.#report(gap, path, null, gap.offset < baseOffset ? detail + missing : detail)
  }

  /** Adds the batches that follow a segment's in the write-ahead log, or were written meanwhile, and reports its flaws. */
  async #finishSegment({ file, runs, flaws, endOffset }: InspectedSegment, bounds: LogBounds): Promise<void> {
    const last = runs.at(-1)
    const tail = flaws.find(({ from }) => from.position >= (last?.to.position ?? 0))
    let { bytes } = file
    let end = endOffset
    let isTailFlawed = true
    if (tail === undefined || (tail.kind === 'torn' && tail.problem.reason !== 'misplaced')) {
      const batches = batchesOf(this.#options.disk, file, this.#wal, last)
      let next = await batches.next()
      for (; next.done !== true; next = await batches.next()) {
        const { summary, buffer, at } = next.value
        this.#checkBatch(buffer, at, file, summary.position)
        end = summary.lastOffset + 1
        bytes = Math.max(bytes, summary.position + summary.bytes)
      }
      isTailFlawed = next.value !== null
    }
    this.#counts.bytes += bytes
    // A broker replays nothing into a segment that has lost synced batches.
    this.#end = endOffset < (bounds.durableOffset ?? 0) ? endOffset : end
    for (const flaw of flaws)
      if (flaw !== tail || isTailFlawed)
        this.#report(flaw, file.path, flaw.from.position, describeScanProblem(flaw.problem))
  }

  readonly #checkBatch: OnStoredBatch = (buffer, at, { path }, position) => {
    this.#counts.batches++
    this.#counts.records += batch.recordCount(buffer, at)
    const payload = buffer.subarray(at + batch.batchHeaderSize, at + batch.batchSize(buffer, at))
    try {
      checkStoredRecords(
        buffer.subarray(at),
        expand(batch.codecOf(buffer, at), payload, this.#options.expandedBytesMax),
      )
    } catch (error) {
      if (!(error instanceof Refused)) throw error
      this.#counts.findings.push({ kind: 'unreadable', path, position, detail: error.message })
    }
  }

  #report(flaw: FlawFacts, path: string, position: number | null, detail: string): void {
    const verdict = verdictOn(flaw, this.#known?.hasPeers === true)
    if (verdict === 'rebuild') this.#counts.forecasts.push({ condition: 'rebuilt', path })
    const kind = findingKinds[verdict]
    if (kind !== null) this.#counts.findings.push({ kind, path, position, detail })
  }

  #sizeOf(path: string): number {
    return this.#options.disk.stat(path)?.size ?? -1
  }
}
