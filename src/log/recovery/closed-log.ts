import * as names from '../files/names.ts'
import { readCheckedFile } from '../files/whole-file.ts'
import type { LogContext } from '../log-context.ts'
import { isDamage } from '../segment/segment.ts'
import { type CleanState, decodeCleanMarker } from '../state/clean-marker.ts'
import { ControlLog } from '../state/control-log.ts'
import { RecoveryPoint } from '../state/recovery-point.ts'
import type { WalRecords } from '../wal/replay.ts'
import type { WalFiles } from '../wal/wal-files.ts'
import { segmentFiles } from './dump.ts'
import { completeSwaps } from './interrupted-swaps.ts'
import { Survey, type SurveyedSegment } from './survey.ts'

export interface ClosedLogOptions
  extends Pick<LogContext, 'disk' | 'clock' | 'files' | 'directory' | 'onEvent'> {
  readonly walFiles: Pick<WalFiles, 'recordsOf'>
  /** The leader that a recreated start of an epoch names. It matters only if the control log is written. */
  readonly member?: number
}

/** Completes interrupted swaps of segments, and then lends the log to `work`. @throws Faulted */
export async function withClosedLog<T>(
  options: ClosedLogOptions,
  work: (log: ClosedLog) => Promise<T>,
): Promise<T> {
  const { disk, directory } = options
  const fileNames = disk.stat(directory) === null ? [] : await completeSwaps(options, disk.list(directory))
  const log = new ClosedLog(options, fileNames)
  try {
    return await work(log)
  } finally {
    log.close()
  }
}

export class ClosedLog {
  readonly #options: ClosedLogOptions
  readonly fileNames: readonly string[]
  /** The log's recovery point; null if it is damaged. */
  recoveryPoint: RecoveryPoint | null
  readonly clean: CleanState | null
  controlLog: ControlLog
  /**
   * True if it is certain that no synced entry was missing from the control log when the repair began. The control log
   * is the file with the Raft entries that are not records.
   */
  readonly wasControlLogComplete: boolean
  /** The temporary files that `close` removes. */
  readonly stagedPaths: string[] = []

  constructor(options: ClosedLogOptions, fileNames: readonly string[]) {
    this.#options = options
    this.fileNames = fileNames
    this.recoveryPoint = openRecoveryPoint(options)
    this.clean = decodeCleanMarker(readCheckedFile(options, `${options.directory}/${names.cleanName}`))
    this.controlLog = ControlLog.load(options)
    const { controlEntries } = this.controlLog
    const durable = this.clean ?? (this.recoveryPoint?.exists === true ? this.recoveryPoint.durable : null)
    this.wasControlLogComplete =
      durable !== null && controlEntries.positionOf(durable.offset) >= durable.position
    // An only replica commits everything in its log.
    controlEntries.commit(Infinity)
  }

  close(): void {
    this.controlLog.close()
    this.recoveryPoint?.close()
    for (const path of this.stagedPaths) this.#options.disk.remove(path)
  }

  walRecords(): Promise<WalRecords> {
    return this.#options.walFiles.recordsOf(names.logNameOf(this.#options.directory))
  }

  /**
   * @param offset segments that end below it are left out. Runs of deleted batches are left out too, unless they reach
   *   this offset, because the write-ahead log may continue them beyond the base of the log.
   */
  survey(offset?: number): Promise<SurveyedSegment[]> {
    const durable = this.clean ?? this.recoveryPoint?.durable ?? { offset: 0, position: 0 }
    const { disk, directory, member = 0 } = this.#options
    const survey = new Survey({ ...this.#options, member, controlLog: this.controlLog, durable })
    const files = this.fileNames.length === 0 ? [] : segmentFiles(disk, directory)
    return survey.segments(
      files.filter(({ nextBaseOffset = Infinity }) => nextBaseOffset >= (offset ?? 0)),
      Math.min(offset ?? Infinity, this.controlLog.controlEntries.base.offset + 1),
    )
  }

  removeIndex(baseOffset: number): void {
    this.#options.disk.remove(this.path(baseOffset, 'index'))
  }

  asidePath(baseOffset: number, origin = ''): string {
    return `${this.path(baseOffset)}${origin}.${Math.floor(this.#options.clock.now())}${names.setAsideSuffix}`
  }

  path(baseOffset: number, kind?: names.SegmentFileKind): string {
    return names.segmentPath(this.#options.directory, baseOffset, kind)
  }
}

function openRecoveryPoint(options: ClosedLogOptions): RecoveryPoint | null {
  try {
    return new RecoveryPoint(options)
  } catch (error) {
    if (isDamage(error)) return null
    throw error
  }
}
