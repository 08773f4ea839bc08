/** Copies the batches that only the write-ahead log has intact into the directory of a log that is not open. */
import { Faulted } from '../../base/errors.ts'
import { crc, nextOffset } from '../../records/batch.ts'
import { readCleanerOffset } from '../compaction/cleaner-offset.ts'
import * as names from '../files/names.ts'
import { continuationOf, type WalRecords } from '../wal/replay.ts'
import { type EpochHistory, lowestOffset, runsInWal, type StrandedRun } from '../wal/stranded-runs.ts'
import { type ClosedLog, type ClosedLogOptions, withClosedLog } from './closed-log.ts'
import { segmentFiles } from './dump.ts'
import { removeStrayBytes } from './stray-bytes.ts'
import type { IntactRun, OffsetRange, SurveyedSegment } from './survey.ts'
import { readWal } from './tail-segments.ts'

/**
 * Copies what only the write-ahead log has of a log into its directory, which is about to be moved aside. The log must
 * not be open, and may be damaged. Nothing else is repaired. @throws Faulted
 */
export async function restoreTail(options: ClosedLogOptions): Promise<void> {
  await withClosedLog(options, (log) => new WalRestore(options, log).restoreTail())
}

/**
 * Fills the holes below `end` from the write-ahead log, for a start. Batches that continue no intact one are set aside
 * if peers can fill the hole. @throws Faulted; 'bytes' if there are such batches and no peers, so that only a salvage helps
 */
export async function fillHoles(options: ClosedLogOptions, end: number, hasPeers = false): Promise<void> {
  await withClosedLog(options, (log) => new WalRestore(options, log).fillHoles(end, hasPeers))
}

export class WalRestore {
  readonly #options: ClosedLogOptions
  readonly #log: ClosedLog

  constructor(options: ClosedLogOptions, log: ClosedLog) {
    this.#options = options
    this.#log = log
  }

  async restoreTail(): Promise<void> {
    const { disk, directory } = this.#options
    const written = await this.#log.walRecords()
    if (written.length === 0) return
    const intact = runsOf(await this.#restore(written))
    const end = intact.at(-1)?.to ?? 0
    const staged = await this.stage(written, this.stranded(written, intact))
    // A new segment would hide the later batches of the one in which it begins.
    for (const run of staged) this.place(run, run.from >= end && disk.stat(this.#log.path(run.from)) === null)
    if (staged.length > 0) await disk.syncFolder(directory)
  }

  async fillHoles(end: number, hasPeers: boolean): Promise<void> {
    const written = await this.#log.walRecords()
    const segments = await this.#restore(written)
    await this.#setAside(written, this.stranded(written, runsOf(segments), end), hasPeers)
    // Batches that are smaller than their hole leave stray bytes. The start would not look for those, because the size of
    // the file still matches the clean marker. This step comes last, since a bad sector fails it.
    for (const segment of segments.filter(({ strays = [] }) => strays.length > 0))
      await removeStrayBytes(this.#options, segment)
  }

  async #setAside(written: WalRecords, stranded: readonly StrandedRun[], hasPeers: boolean): Promise<void> {
    const { disk, directory } = this.#options
    if (stranded[0] === undefined) return
    if (!hasPeers)
      throw new Faulted(
        'bytes',
        `open log ${directory}: the batches before offset ${stranded[0].offset} are damaged, and only the ` +
          'write-ahead log has the next ones',
      )
    for (const run of await this.stage(written, stranded)) this.place(run, false)
    await disk.syncFolder(directory)
  }

  /** Replays the write-ahead log into the segments of which it has batches, and returns what they then hold. */
  async #restore(written: WalRecords): Promise<SurveyedSegment[]> {
    const lowest = lowestOffset(written)
    const segments = await this.#log.survey(lowest)
    // Below the clean offset, the write-ahead log has records that compaction has removed, and would never remove again.
    const isChanged = await this.replay(segments, written, readCleanerOffset(this.#options))
    return isChanged ? await this.#log.survey(lowest) : segments
  }

  /** The uncompacted batches below `endOffset` that only the write-ahead log has, even after a replay. */
  stranded(
    written: WalRecords,
    intact: readonly OffsetRange[],
    endOffset = Infinity,
    history: EpochHistory | null = this.#log.controlLog.controlEntries,
  ): StrandedRun[] {
    const offset = Math.max(this.#log.controlLog.controlEntries.base.offset, readCleanerOffset(this.#options))
    const inFiles = intact.map(({ from, to }) => ({ offset: from, endOffset: to }))
    return runsInWal(written, history, { offset, endOffset }, inFiles)
  }

  /** Copies each run to a temporary file, which is removed in the end unless `place` has renamed it. */
  async stage(written: WalRecords, runs: readonly StrandedRun[]): Promise<IntactRun[]> {
    const staged: IntactRun[] = []
    for (const run of runs) {
      const path = `${this.#log.path(run.offset)}.wal${names.temporarySuffix}`
      this.#log.stagedPaths.push(path)
      let [endPosition, lastCrc] = [0, 0]
      const file = this.#options.files.open(path, 'create', 'rewrite')
      try {
        file.truncate(0)
        for (const batches of readWal(written, run)) {
          await file.writeAsync(batches, endPosition)
          for (const bytes of batches) {
            endPosition += bytes.length
            lastCrc = crc(bytes, 0)
          }
        }
        await file.sync()
      } finally {
        file.close()
      }
      staged.push({ from: run.offset, to: run.endOffset, path, position: 0, endPosition, lastCrc })
    }
    return staged
  }

  /** Makes a staged run a segment, or sets it aside. */
  place({ from, path }: IntactRun, isSegment: boolean): void {
    if (isSegment) this.#log.removeIndex(from)
    const target = isSegment ? this.#log.path(from) : this.#log.asidePath(from, '.wal')
    this.#options.disk.rename(path, target, 'control')
  }

  /** Writes the batches of the write-ahead log into the gaps from `offset` on, and after the end. Returns whether there were any. */
  async replay(segments: readonly SurveyedSegment[], written: WalRecords, offset = 0): Promise<boolean> {
    const runs = runsOf(segments).filter(({ to }) => to >= offset)
    let isChanged = false
    for (const [index, run] of runs.entries()) {
      const next = runs[index + 1]
      if (next?.from !== run.to && (await this.#extend(run, next, written))) isChanged = true
    }
    return isChanged
  }

  /** Appends the batches that continue `run` to its file, durably, as far as they leave the `next` run intact. */
  async #extend(run: IntactRun, next: IntactRun | undefined, written: WalRecords): Promise<boolean> {
    const { controlEntries } = this.#log.controlLog
    const { to: offset, lastCrc, path } = run
    const position = this.#log.wasControlLogComplete ? controlEntries.positionOf(offset) : null
    const endPositionMax = next?.path === path ? next.position : Infinity
    const file = this.#options.files.open(path, 'write', 'control')
    let end = run.endPosition
    try {
      for (const chunk of continuationOf(
        { offset, position, epoch: controlEntries.epochAt(offset), lastCrc },
        written,
      )) {
        const start = end
        const batches: Buffer[] = []
        for (const { bytes } of chunk) {
          if (nextOffset(bytes, 0) > (next?.from ?? Infinity) || end + bytes.length > endPositionMax) break
          batches.push(bytes)
          end += bytes.length
        }
        if (end > start && start === run.endPosition && next?.path === path) await this.#dropIndex(path)
        if (end > start) await file.writeAsync(batches, start)
        if (batches.length < chunk.length) break
      }
      if (end > run.endPosition) await file.sync()
      return end > run.endPosition
    } finally {
      file.close()
    }
  }

  /**
   * Removes a segment's index before batches are restored into a hole of the segment. The index lacks the restored
   * batches. If the batches fill only part of the hole, the index would also hide the damaged bytes that remain.
   */
  async #dropIndex(path: string): Promise<void> {
    const { disk, directory } = this.#options
    const segment = segmentFiles(disk, directory).find((file) => file.path === path)
    if (segment !== undefined) this.#log.removeIndex(segment.baseOffset)
    await disk.syncFolder(directory)
  }
}

const runsOf = (segments: readonly SurveyedSegment[]): IntactRun[] => segments.flatMap(({ runs }) => runs)
