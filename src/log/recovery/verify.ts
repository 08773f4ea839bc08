/**
 * Checks logs offline, for `lograft log verify`. It reads every segment, the control log, the recovery point and the
 * write-ahead log, changes nothing, and reports with each finding how a broker would treat it at its next start.
 */
import { Faulted, Refused } from '../../base/errors.ts'
import type { Disk } from '../../io/world.ts'
import { batchHeaderSize } from '../../records/batch.ts'
import { expand } from '../../records/codecs.ts'
import { checkStoredRecords } from '../../records/record-scan.ts'
import { FilePool } from '../files/file-pool.ts'
import * as names from '../files/names.ts'
import type { ControlEntries } from '../state/control-entries.ts'
import { ControlLog } from '../state/control-log.ts'
import { type DurableEnd, RecoveryPoint } from '../state/recovery-point.ts'
import { type BatchSummary, batchesOf, type SegmentFile, segmentFiles } from './dump.ts'
import { OfflineWal, type OfflineWalOptions } from './offline-wal.ts'

export interface Finding {
  /**
   * - `damage`: durable bytes have changed. A broker does not open this log.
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

export interface VerifyReport {
  readonly segments: number
  readonly batches: number
  readonly records: number
  readonly bytes: number
  readonly findings: readonly Finding[]
}

export interface VerifyOptions extends OfflineWalOptions {
  /** A segment, a partition's directory, or any directory above them. */
  readonly path: string
  /** The data directories whose write-ahead logs are checked even if they have no segments; `path` by default. */
  readonly dataDirs?: readonly string[]
  readonly expandedBytesMax: number
  /** Called after each segment with the number of bytes that were read, and of all bytes. */
  readonly onProgress?: (bytes: number, total: number) => void
}

/** Segments are read one at a time. */
const filesOpenMax = 8

/** How often a directory is checked while a running broker deletes or replaces its segments. */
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
      await new DirectoryCheck(options, wal, nothingKnown, counts).run(all, () => onProgress?.(total, total))
    } else {
      for (const dataDir of options.dataDirs ?? [path]) await wal.open(dataDir)
      for (const directory of new Set(all.map((segment) => segment.directory)))
        add(counts, await checkDirectory(options, wal, directory, onSegment))
    }
  } finally {
    wal.close()
  }
  for (const [dataDir, { description }] of wal.faults)
    counts.findings.push({ kind: 'damage', path: `${dataDir}/wal`, position: null, detail: description })
  return counts
}

async function checkDirectory(
  options: VerifyOptions,
  wal: OfflineWal,
  directory: string,
  onSegment: (bytes: number) => void,
): Promise<Counts> {
  const { disk } = options
  const list = (): SegmentFile[] =>
    disk.stat(directory) === null
      ? []
      : segmentFiles(disk, directory).filter((one) => one.directory === directory)
  for (let attempt = 1; ; attempt++) {
    const counts = noCounts()
    // Read the recovery point before the segments, so that a running broker cannot raise it past the data read here.
    const context = contextOf(disk, directory, counts.findings)
    const segments = list()
    const mayRepeat = (): boolean => attempt < attemptsMax && segments.some((one) => isReplaced(disk, one))
    try {
      await new DirectoryCheck(options, wal, context, counts).run(segments, () => onSegment(counts.bytes))
      if (counts.findings.length === 0 || !mayRepeat()) return counts
    } catch (error) {
      if (!(error instanceof Faulted) || !mayRepeat()) throw error
    }
  }
}

/** Whether a running broker has deleted, compacted or truncated a segment since it was listed. */
function isReplaced(disk: Disk, { path, bytes, nextBaseOffset }: SegmentFile): boolean {
  const size = disk.stat(path)?.size ?? -1
  return nextBaseOffset === undefined ? size < bytes : size !== bytes
}

/**
 * What the segments of a log are checked against: the Raft entries that are not records, and the recovery point. A
 * field is null if its file is missing or damaged.
 */
interface Context {
  readonly controlEntries: ControlEntries | null
  readonly durable: DurableEnd | null
}

const nothingKnown: Context = { controlEntries: null, durable: null }

function contextOf(disk: Disk, directory: string, findings: Finding[]): Context {
  const files = new FilePool({ disk, openMax: filesOpenMax })
  const orFinding = <T>(name: string, read: () => T): T | null => {
    const path = `${directory}/${name}`
    try {
      return disk.stat(path) === null ? null : read()
    } catch (error) {
      if (!(error instanceof Faulted)) throw error
      findings.push({ kind: 'damage', path, position: null, detail: error.message })
      return null
    }
  }
  const controlLog = orFinding(names.journalName, () => ControlLog.load({ disk, files, directory }))
  const recoveryPoint = orFinding(names.barrierName, () => new RecoveryPoint({ disk, files, directory }))
  const durable = recoveryPoint?.exists === true ? recoveryPoint.durable : null
  if (controlLog !== null && controlLog.tornBytes > 0) {
    const detail = `${controlLog.tornBytes} bytes after the last complete control entry`
    findings.push({ kind: 'torn', path: `${directory}/${names.journalName}`, position: null, detail })
  }
  recoveryPoint?.close()
  return { controlEntries: controlLog?.controlEntries ?? null, durable }
}

/** A report that is being collected. */
type Counts = Record<Exclude<keyof VerifyReport, 'findings'>, number> & { readonly findings: Finding[] }

function noCounts(): Counts {
  return { segments: 0, batches: 0, records: 0, bytes: 0, findings: [] }
}

function add(total: Counts, part: Counts): void {
  for (const name of ['segments', 'batches', 'records', 'bytes'] as const) total[name] += part[name]
  for (const finding of part.findings) total.findings.push(finding)
}

/** Checks the segments of one partition, oldest first. */
class DirectoryCheck {
  readonly #options: VerifyOptions
  readonly #wal: OfflineWal
  readonly #context: Context
  readonly #counts: Counts
  /** The offset after the last intact batch. */
  #end: number | null = null

  constructor(options: VerifyOptions, wal: OfflineWal, context: Context, counts: Counts) {
    this.#options = options
    this.#wal = wal
    this.#context = context
    this.#counts = counts
  }

  async run(segments: readonly SegmentFile[], onSegment: () => void): Promise<void> {
    for (const segment of segments) {
      this.#checkBaseOffset(segment)
      await this.#checkBatches(segment)
      this.#counts.segments++
      onSegment()
    }
    const { durable } = this.#context
    const last = segments.at(-1)
    if (durable !== null && last !== undefined && (this.#end ?? 0) < durable.offset) {
      const detail = `the log ends at offset ${this.#end ?? 0}, and was durable up to ${durable.offset}`
      this.#report('damage', last.path, null, detail)
    }
  }

  #checkBaseOffset({ path, baseOffset }: SegmentFile): void {
    const base = this.#context.controlEntries?.base.offset
    if (this.#end === null && base !== undefined && baseOffset > base) {
      this.#report('damage', path, null, `the log begins at ${base}, but its first segment at ${baseOffset}`)
    }
    if (this.#end !== null && baseOffset !== this.#end) {
      this.#report('damage', path, null, `begins at offset ${baseOffset} where ${this.#end} comes next`)
    }
  }

  async #checkBatches(segment: SegmentFile): Promise<void> {
    let fileEnd = segment.baseOffset
    let end = fileEnd
    let { bytes } = segment
    const batches = batchesOf(this.#options.disk, segment, this.#wal)
    let next = await batches.next()
    for (; next.done !== true; next = await batches.next()) {
      const { summary, buffer, at, isInWal } = next.value
      end = summary.lastOffset + 1
      if (!isInWal) fileEnd = end
      bytes = Math.max(bytes, summary.position + summary.bytes)
      this.#counts.batches++
      this.#counts.records += summary.count
      this.#checkEpoch(segment, summary)
      this.#checkRecords(segment, summary, buffer, at)
    }
    this.#counts.bytes += bytes
    // A broker replays nothing into a segment that has lost synced batches.
    this.#end = fileEnd < (this.#context.durable?.offset ?? 0) ? fileEnd : end
    const problem = next.value
    if (problem === null) return
    this.#report(this.#kindAt(fileEnd), segment.path, problem.position, problem.detail)
  }

  #checkEpoch({ path }: SegmentFile, { baseOffset, leaderEpoch, position }: BatchSummary): void {
    const { controlEntries } = this.#context
    if (controlEntries === null || baseOffset < controlEntries.base.offset) return
    const expected = controlEntries.epochAt(baseOffset)
    if (leaderEpoch !== expected) {
      this.#report(
        this.#kindAt(baseOffset),
        path,
        position,
        `epoch ${leaderEpoch} where the journal has ${expected}`,
      )
    }
  }

  /** Bad bytes at or after the recovery point are torn: a record there may be durable only in the write-ahead log. */
  #kindAt(offset: number): Finding['kind'] {
    const { durable } = this.#context
    return durable !== null && offset >= durable.offset ? 'torn' : 'damage'
  }

  #checkRecords({ path }: SegmentFile, summary: BatchSummary, buffer: Buffer, at: number): void {
    const { position, bytes, codec } = summary
    const payload = buffer.subarray(at + batchHeaderSize, at + bytes)
    try {
      checkStoredRecords(buffer.subarray(at), expand(codec, payload, this.#options.expandedBytesMax))
    } catch (error) {
      if (!(error instanceof Refused)) throw error
      this.#report('unreadable', path, position, error.message)
    }
  }

  #report(kind: Finding['kind'], path: string, position: number | null, detail: string): void {
    this.#counts.findings.push({ kind, path, position, detail })
  }
}
