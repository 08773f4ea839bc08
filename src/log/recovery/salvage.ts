/**
 * Makes a log that recovery refuses usable again, when it has no other replica and an operator has accepted the
 * loss. Every intact batch is kept at its offset, and no offset that is known to have been used is used again:
 *
 *     missing records          restored from the write-ahead log, or else replaced by empty batches, as after compaction
 *     missing marker           written again in the gap (lost-markers.ts)
 *     missing control log      rebuilt from the epochs of the batches; the log starts at the first one that is left
 *     missing, but uploaded    the local log starts after the gap, and the object store serves what lies below
 *
 * A state machine cannot skip changes, so its log ends at the first gap after its image. Nothing is deleted:
 * bytes that are left out go to `*.cut` files. After a crash the salvage can be repeated.
 */

import { Faulted } from '../../base/errors.ts'
import { brokerOf, incarnationOf } from '../../base/member.ts'
import { epochAfterRepair } from '../../raft/epochs.ts'
import { crc, nextOffset, stamp } from '../../records/batch.ts'
import { emptyBatch } from '../../records/empty-batch.ts'
import { readCleanerOffset } from '../compaction/cleaner-offset.ts'
import { readAroundBadSectorsAsync } from '../files/bad-sectors.ts'
import * as names from '../files/names.ts'
import { readCheckedFile, replaceWholeFile } from '../files/whole-file.ts'
import type { ControlEntry } from '../log.ts'
import type { LogContext } from '../log-context.ts'
import { isDamage } from '../segment/segment.ts'
import { type CleanState, decodeCleanMarker } from '../state/clean-marker.ts'
import { ControlLog } from '../state/control-log.ts'
import { ImageFiles } from '../state/images.ts'
import { disowningControlEntry, uploadedEnd } from '../state/manifest.ts'
import { RecoveryPoint } from '../state/recovery-point.ts'
import { continuationOf, lastWrittenEnd, type WalRecords } from '../wal/replay.ts'
import {
  type EpochHistory,
  lowestOffset,
  runsInWal,
  runsOnlyInWal,
  type StrandedRun,
} from '../wal/stranded-runs.ts'
import type { WalFiles } from '../wal/wal-files.ts'
import { hasDoubtfulTail } from './doubtful-tail.ts'
import { segmentFiles } from './dump.ts'
import { gapAtEnd, inspectSegments } from './inspection.ts'
import { completeSwaps } from './interrupted-swaps.ts'
import { LostMarkers, type ReplacedMarker } from './lost-markers.ts'
import { inspectState } from './state-inspection.ts'
import { gapsIn, type IntactRun, type OffsetRange, Survey, type SurveyedSegment } from './survey.ts'
import { readWal } from './tail-segments.ts'
import { verdictOn } from './verdict.ts'

export interface SalvageOptions
  extends Pick<LogContext, 'disk' | 'clock' | 'files' | 'directory' | 'onEvent'> {
  /** The member that becomes the only voter (base/member.ts). */
  readonly member: number
  readonly hasMachine: boolean
  /** Whether the log has or stores snapshots, whose readers notice lost first records only by the log's start. */
  readonly hasSnapshots?: boolean | undefined
  /** The log continues at this offset or above. */
  readonly endOffsetMin: number
  readonly walFiles: Pick<WalFiles, 'recordsOf'>
  /** Builds a batch of one record, which is appended if no batch has survived. */
  readonly replacement?: (() => Buffer | undefined) | undefined
}

export interface Loss {
  /** The records that are known to be lost. */
  readonly lost: readonly OffsetRange[]
  readonly endOffset: number
  /** Whether the log's former end is known. If not, records from `endOffset` on may be lost as well. */
  readonly isEndKnown: boolean
  readonly markers: readonly ReplacedMarker[]
}

interface Plan extends Loss {
  readonly segments: readonly SurveyedSegment[]
  readonly kept: readonly IntactRun[]
  /** The runs that only the write-ahead log has, each in a temporary file. */
  readonly staged: readonly IntactRun[]
  /** The only producer snapshot that is kept, because no batch can replace it; -1 for none. */
  readonly snapshotOffset: number
}

const batchOffsetsMax = 2 ** 31 - 1
const copyBytes = 1_048_576

export type LogCondition =
  /** A start finds nothing but a write that has stopped. */
  | 'intact'
  /** A start writes a damaged file again, and opens the log. */
  | 'rebuilt'
  /** A start truncates a doubtful tail (doubtful-tail.ts), whose intact batches a salvage keeps in the log. */
  | 'doubtful'
  | 'damaged'

export const needsRepair = (condition: LogCondition): boolean =>
  condition === 'doubtful' || condition === 'damaged'

/**
 * Finds what a log that opens may hide, such as corrupt batches in closed segments, or an interrupted salvage. The log
 * must not be open. @throws Faulted
 */
export async function conditionOf(options: SalvageOptions, hasPeers: boolean): Promise<LogCondition> {
  const { disk, files, directory } = options
  if (disk.stat(directory) === null) return 'intact'
  const fileNames = disk.list(directory)
  if (fileNames.includes(names.salvagingName)) return 'damaged'
  try {
    const { bounds, flaws, controlLog } = inspectState(options, fileNames, false)
    const segments = segmentFiles(disk, directory)
    const verdicts = new Set(flaws.map((flaw) => verdictOn(flaw, hasPeers)))
    let isDoubtful = false
    let end = Infinity
    for await (const segment of inspectSegments(files, segments, bounds)) {
      for (const flaw of [segment.gap, ...segment.flaws])
        if (flaw !== null) verdicts.add(verdictOn(flaw, hasPeers))
      if (verdicts.has('refuse') || verdicts.has('patch')) return 'damaged'
      isDoubtful ||= await hasDoubtfulTail(files, segment, { segments, bounds, hasPeers })
      end = segment.endOffset
    }
    const written = await options.walFiles.recordsOf(names.logNameOf(directory))
    // A log that ends below its recovery point does not open, whatever the write-ahead log has.
    if (gapAtEnd(end, bounds) === null)
      isDoubtful ||= runsOnlyInWal(written, controlLog.controlEntries, end).length > 0
    if (isDoubtful) return 'doubtful'
    return verdicts.has('rebuild') ? 'rebuilt' : 'intact'
  } finally {
    files.releaseDirectory(directory)
  }
}

/** What `salvageLog` would give up. The log must not be open. @throws Faulted */
export async function planSalvage(options: SalvageOptions): Promise<Loss> {
  return await withSalvage(options, (salvage) => salvage.plan())
}

/**
 * Salvages a log, which must not be open, and returns what was lost.
 * @param check is called before anything is given up, and throws to prevent that
 * @throws Faulted; 'bytes' when the log cannot be salvaged
 */
export async function salvageLog(options: SalvageOptions, check: (loss: Loss) => void): Promise<Loss> {
  return await withSalvage(options, async (salvage) => {
    const plan = await salvage.plan()
    check(plan)
    await salvage.apply(plan)
    return plan
  })
}

type RestoreOptions = Omit<SalvageOptions, 'member' | 'hasMachine' | 'endOffsetMin'>

const withoutRepair = { member: 0, hasMachine: false, endOffsetMin: 0 }

/**
 * Copies what only the write-ahead log has of a log into its directory, which is about to be moved aside. The log must
 * not be open, and may be damaged. Nothing else is repaired. @throws Faulted
 */
export async function restoreTail(options: RestoreOptions): Promise<void> {
  await withSalvage({ ...options, ...withoutRepair }, (salvage) => salvage.restoreTail())
}

/**
 * Fills the holes below `end` from the write-ahead log, for a start. Batches that continue no intact one are set aside
 * if peers can fill the hole. @throws Faulted; 'bytes' if there are such batches and no peers, so that only a salvage helps
 */
export async function fillHoles(options: RestoreOptions, end: number, hasPeers = false): Promise<void> {
  await withSalvage({ ...options, ...withoutRepair }, (salvage) => salvage.fillHoles(end, hasPeers))
}

async function withSalvage<T>(options: SalvageOptions, work: (salvage: Salvage) => Promise<T>): Promise<T> {
  const { disk, directory } = options
  const fileNames = disk.stat(directory) === null ? [] : await completeSwaps(options, disk.list(directory))
  const salvage = new Salvage(options, fileNames)
  try {
    return await work(salvage)
  } finally {
    salvage.close()
  }
}

class Salvage {
  readonly #options: SalvageOptions
  readonly #fileNames: readonly string[]
  /** The log's recovery point; null if it is damaged. */
  #recoveryPoint: RecoveryPoint | null
  readonly #clean: CleanState | null
  #controlLog: ControlLog
  /**
   * True if it is certain that no synced entry was missing from the control log when the repair began. The control log
   * is the file with the Raft entries that are not records.
   */
  readonly #wasControlLogComplete: boolean
  readonly #stagedPaths: string[] = []

  constructor(options: SalvageOptions, fileNames: readonly string[]) {
    this.#options = options
    this.#fileNames = fileNames
    this.#recoveryPoint = openRecoveryPoint(options)
    this.#clean = decodeCleanMarker(readCheckedFile(options, `${options.directory}/${names.cleanName}`))
    this.#controlLog = ControlLog.load(options)
    const { controlEntries } = this.#controlLog
    const durable = this.#clean ?? (this.#recoveryPoint?.exists === true ? this.#recoveryPoint.durable : null)
    this.#wasControlLogComplete =
      durable !== null && controlEntries.positionOf(durable.offset) >= durable.position
    // An only replica commits everything in its log.
    controlEntries.commit(Infinity)
  }

  async plan(): Promise<Plan> {
    const { hasMachine, endOffsetMin } = this.#options
    const { controlEntries } = this.#controlLog
    const written = await this.#walRecords()
    let segments = await this.#survey()
    if (await this.#replay(segments, written)) segments = await this.#survey()
    const inSegments = segments.flatMap((segment) => segment.runs)
    const staged = await this.#stage(written, this.#stranded(written, inSegments))
    const intact = [...inSegments, ...staged].sort((a, b) => a.from - b.from)
    const knownEnd = Math.max(this.#knownEnd(intact), lastWrittenEnd(written))
    const { kept, end } = hasMachine
      ? this.#keptForMachine(intact)
      : { kept: this.#aboveUploadedGaps(intact), end: Math.max(knownEnd, endOffsetMin) }
    const first = this.#firstOffset(kept)
    const snapshotOffsets = names.offsetsIn(this.#fileNames, names.snapshotSuffix)
    const snapshotOffset =
      snapshotOffsets.findLast(
        (offset) => offset >= first && offset <= Math.max(first, controlEntries.base.offset),
      ) ?? -1
    const lostMarkers = new LostMarkers({
      ...this.#options,
      controlEntries,
      snapshotOffsets,
      clean: this.#clean,
    })
    const markers = await lostMarkers.plan(kept, snapshotOffset, { from: first, to: end })
    return {
      segments,
      kept,
      staged,
      snapshotOffset,
      markers,
      lost: gapsIn(kept, { from: this.#uploadedEnd ?? controlEntries.start, to: Math.max(knownEnd, end) }),
      endOffset: Math.max(end, (markers.at(-1)?.offset ?? -1) + 1),
      isEndKnown: this.#recoveryPoint?.exists === true || this.#clean !== null,
    }
  }

  async restoreTail(): Promise<void> {
    const { disk, directory } = this.#options
    const written = await this.#walRecords()
    if (written.length === 0) return
    const intact = await this.#restore(written)
    const end = intact.at(-1)?.to ?? 0
    const staged = await this.#stage(written, this.#stranded(written, intact))
    // A new segment would hide the later batches of the one in which it begins.
    for (const run of staged) this.#place(run, run.from >= end && disk.stat(this.#path(run.from)) === null)
    if (staged.length > 0) await disk.syncFolder(directory)
  }

  async fillHoles(end: number, hasPeers: boolean): Promise<void> {
    const { disk, directory } = this.#options
    const written = await this.#walRecords()
    const stranded = this.#stranded(written, await this.#restore(written), end)
    if (stranded[0] === undefined) return
    if (!hasPeers)
      throw new Faulted(
        'bytes',
        `open log ${directory}: the batches before offset ${stranded[0].offset} are damaged, and only the ` +
          'write-ahead log has the next ones',
      )
    for (const run of await this.#stage(written, stranded)) this.#place(run, false)
    await disk.syncFolder(directory)
  }

  async apply({ segments, kept, staged, snapshotOffset, markers, endOffset: end }: Plan): Promise<void> {
    const { disk, directory, hasMachine } = this.#options
    // Mark the salvage as in progress. Otherwise the log would open as soon as its gaps are filled, with the producer
    // states from before the loss.
    const salvaging = `${directory}/${names.salvagingName}`
    disk.mkdir(directory)
    await replaceWholeFile(this.#options, salvaging, [Buffer.from('\n')])
    await disk.syncFolder(directory)
    const keptRuns = new Set(kept)
    for (const segment of segments)
      await this.#reduce({ ...segment, runs: segment.runs.filter((run) => keptRuns.has(run)) })
    for (const run of staged) this.#place(run, keptRuns.has(run))
    if (!this.#wasControlLogComplete) {
      // Without their control entries, batches of the write-ahead log cannot be told from stale ones.
      const written = await this.#walRecords()
      const unconfirmed = this.#stranded(written, [...kept, ...staged], Infinity, null)
      for (const run of await this.#stage(written, unconfirmed)) this.#place(run, false)
    }
    if (hasMachine) this.#truncateControlLog(end)
    const first = Math.min(this.#firstOffset(kept), end, this.#uploadedEnd ?? Infinity)
    if (first > this.#controlLog.controlEntries.base.offset) this.#controlLog.advanceLogStart(first, first)
    const markerAt = new Map(markers.map(({ offset, bytes }) => [offset, bytes]))
    for (const gap of gapsIn(kept, { from: first, to: end })) await this.#fill(gap, markerAt)
    await this.#commit(kept.some(({ from, to }) => from < to) ? end : await this.#appendReplacement(end))
    disk.remove(`${directory}/${names.cleanName}`)
    for (const offset of names.offsetsIn(this.#fileNames, names.snapshotSuffix))
      if (offset !== snapshotOffset) disk.remove(names.snapshotPath(directory, offset))
    await disk.syncFolder(directory)
    disk.remove(salvaging)
    await disk.syncFolder(directory)
  }

  close(): void {
    this.#controlLog.close()
    this.#recoveryPoint?.close()
    for (const path of this.#stagedPaths) this.#options.disk.remove(path)
  }

  #walRecords(): Promise<WalRecords> {
    return this.#options.walFiles.recordsOf(names.logNameOf(this.#options.directory))
  }

  /** @param offset segments that end below it are left out */
  #survey(offset = 0): Promise<SurveyedSegment[]> {
    const durable = this.#clean ?? this.#recoveryPoint?.durable ?? { offset: 0, position: 0 }
    const survey = new Survey({ ...this.#options, controlLog: this.#controlLog, durable })
    const { disk, directory } = this.#options
    const files = this.#fileNames.length === 0 ? [] : segmentFiles(disk, directory)
    return survey.segments(files.filter(({ nextBaseOffset = Infinity }) => nextBaseOffset >= offset))
  }

  /** Replays the write-ahead log into the segments of which it has batches, and returns their intact runs. */
  async #restore(written: WalRecords): Promise<IntactRun[]> {
    const lowest = lowestOffset(written)
    let segments = await this.#survey(lowest)
    // Below the clean offset, the write-ahead log has records that compaction has removed, and would never remove again.
    if (await this.#replay(segments, written, readCleanerOffset(this.#options)))
      segments = await this.#survey(lowest)
    return segments.flatMap((segment) => segment.runs)
  }

  /** The uncompacted batches below `endOffset` that only the write-ahead log has, even after a replay. */
  #stranded(
    written: WalRecords,
    intact: readonly OffsetRange[],
    endOffset = Infinity,
    history: EpochHistory | null = this.#controlLog.controlEntries,
  ): StrandedRun[] {
    const offset = Math.max(this.#controlLog.controlEntries.base.offset, readCleanerOffset(this.#options))
    const inFiles = intact.map(({ from, to }) => ({ offset: from, endOffset: to }))
    return runsInWal(written, history, { offset, endOffset }, inFiles)
  }

  /** Copies each run to a temporary file, which `close` removes unless `#place` has renamed it. */
  async #stage(written: WalRecords, runs: readonly StrandedRun[]): Promise<IntactRun[]> {
    const staged: IntactRun[] = []
    for (const run of runs) {
      const path = `${this.#path(run.offset)}.wal${names.temporarySuffix}`
      this.#stagedPaths.push(path)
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
  #place({ from, path }: IntactRun, isSegment: boolean): void {
    if (isSegment) this.#removeIndex(from)
    const target = isSegment ? this.#path(from) : this.#asidePath(from, '.wal')
    this.#options.disk.rename(path, target, 'control')
  }

  /** Writes the batches of the write-ahead log into the gaps from `offset` on, and after the end. Returns whether there were any. */
  async #replay(segments: readonly SurveyedSegment[], written: WalRecords, offset = 0): Promise<boolean> {
    const runs = segments.flatMap((segment) => segment.runs).filter(({ to }) => to >= offset)
    let isChanged = false
    for (const [index, run] of runs.entries()) {
      const next = runs[index + 1]
      if (next?.from !== run.to && (await this.#extend(run, next, written))) isChanged = true
    }
    return isChanged
  }

  /** Appends the batches that continue `run` to its file, durably, as far as they leave the `next` run intact. */
  async #extend(run: IntactRun, next: IntactRun | undefined, written: WalRecords): Promise<boolean> {
    const { controlEntries } = this.#controlLog
    const { to: offset, lastCrc, path } = run
    const position = this.#wasControlLogComplete ? controlEntries.positionOf(offset) : null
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

  /** An index that was built around a hole lacks its batches, and would hide any bytes that they leave of the hole. */
  async #dropIndex(path: string): Promise<void> {
    const { disk, directory } = this.#options
    const segment = segmentFiles(disk, directory).find((file) => file.path === path)
    if (segment !== undefined) this.#removeIndex(segment.baseOffset)
    await disk.syncFolder(directory)
  }

  /** Splits a segment so that each intact run is a segment of its own, and sets corrupt bytes aside. */
  async #reduce({ baseOffset, runs, isCorrupt }: SurveyedSegment): Promise<void> {
    const { disk, files, directory } = this.#options
    const path = this.#path(baseOffset)
    // Copy the last run first, because a repeated survey reads a segment only up to the next one.
    for (const { from, position, endPosition } of runs.filter((run) => run.position > 0).toReversed()) {
      await this.#copy(path, position, endPosition, this.#path(from))
      await disk.syncFolder(directory)
    }
    const [first] = runs
    if (first?.position !== 0) return this.#setAside(baseOffset)
    const file = files.open(path, 'write', 'control')
    try {
      if (first.endPosition < file.size()) {
        if (isCorrupt) await this.#copy(path, first.endPosition, file.size(), this.#asidePath(baseOffset))
        this.#removeIndex(baseOffset)
        file.truncate(first.endPosition)
      }
      await file.sync()
    } finally {
      file.close()
    }
  }

  #appendControlEntry(controlEntry: ControlEntry, offset: number, epoch: number): void {
    this.#controlLog.append({
      controlEntry,
      offset,
      position: this.#controlLog.controlEntries.positionOf(offset),
      epoch,
    })
  }

  /**
   * Where the batches of the salvaged log begin; Infinity if none is left. A start that is known stays, because a
   * consumer below the start resets its offset, by default past all intact records.
   */
  #firstOffset([first]: readonly IntactRun[]): number {
    if (first === undefined) return Infinity
    const { base, start } = this.#controlLog.controlEntries
    const { hasMachine, hasSnapshots } = this.#options
    if (hasMachine || hasSnapshots === true || this.#uploadedEnd !== null) return first.from
    return this.#wasControlLogComplete && start < first.from ? base.offset : first.from
  }

  /** The highest offset that any file says the log has reached. */
  #knownEnd(intact: readonly OffsetRange[]): number {
    const { controlEntries } = this.#controlLog
    const suffixes = [...Object.values(names.segmentSuffixes), names.snapshotSuffix]
    return Math.max(
      this.#uploadedEnd ?? controlEntries.start,
      controlEntries.list.at(-1)?.offset ?? 0,
      this.#recoveryPoint?.durable.offset ?? 0,
      this.#clean?.offset ?? 0,
      intact.at(-1)?.to ?? 0,
      ...suffixes.map((suffix) => names.offsetsIn(this.#fileNames, suffix).at(-1) ?? 0),
    )
  }

  /** The end of what is in the object store; null if nothing is. */
  get #uploadedEnd(): number | null {
    const { manifest } = this.#controlLog.controlEntries
    return manifest.entries.length > 0 ? uploadedEnd(manifest) : null
  }

  /** Leaves out the runs before a gap that begins in the uploaded part, because the local log has to start after it. */
  #aboveUploadedGaps(intact: readonly IntactRun[]): readonly IntactRun[] {
    const end = this.#uploadedEnd ?? 0
    const isBeforeGap = (run: IntactRun, at: number): boolean =>
      run.to < end && intact[at + 1]?.from !== run.to
    return intact.slice(intact.findLastIndex(isBeforeGap) + 1)
  }

  /** The runs that continue the machine's newest image without a gap, and their end offset. */
  #keptForMachine(intact: readonly IntactRun[]): { kept: IntactRun[]; end: number } {
    if (this.#fileNames.length === 0) return { kept: [], end: 0 }
    let end = new ImageFiles(this.#options).newest()?.offset ?? 0
    const kept: IntactRun[] = []
    for (const run of this.#controlLog.controlEntries.start <= end ? intact : []) {
      if (run.from > end) break
      kept.push(run)
      end = Math.max(end, run.to)
    }
    return { kept, end }
  }

  #truncateControlLog(end: number): void {
    const { disk, directory } = this.#options
    if (this.#controlLog.controlEntries.start <= end) {
      this.#controlLog.truncate(this.#controlLog.controlEntries.positionOf(end))
      return
    }
    this.#controlLog.close()
    disk.remove(`${directory}/${names.journalName}`)
    this.#controlLog = ControlLog.load(this.#options)
  }

  /**
   * Fills a range of lost offsets with transaction markers and empty batches. A new batch begins at each epoch change
   * and each Raft control entry.
   */
  async #fill({ from, to }: OffsetRange, markerAt: ReadonlyMap<number, Buffer>): Promise<void> {
    const { controlEntries } = this.#controlLog
    const batches: Buffer[] = []
    for (let offset = from; offset < to; ) {
      // Split a long gap into several segments, because an index holds 32-bit offsets relative to the first one.
      const segmentBase = offset
      const segmentEnd = Math.min(to, offset + batchOffsetsMax)
      while (offset < segmentEnd) {
        const marker = markerAt.get(offset)
        const next =
          marker === undefined
            ? Math.min(segmentEnd, controlEntries.nextControlEntryOffset(offset))
            : offset + 1
        batches.push(marker ?? emptyBatch(offset, next, controlEntries.epochAt(offset)))
        offset = next
      }
      this.#removeIndex(segmentBase)
      await replaceWholeFile(this.#options, this.#path(segmentBase), batches.splice(0), 'rewrite')
    }
  }

  /** Returns the new end of the log. */
  async #appendReplacement(end: number): Promise<number> {
    const batch = this.#options.replacement?.()
    if (batch === undefined) return end
    stamp(batch, 0, { baseOffset: end, leaderEpoch: this.#controlLog.controlEntries.epochAt(end) })
    await this.#fill({ from: end, to: end + 1 }, new Map([[end, batch]]))
    return end + 1
  }

  /** Starts an epoch in which this broker is the only voter, and makes everything durable. */
  async #commit(end: number): Promise<void> {
    const { disk, clock, directory, member } = this.#options
    const controlLog = this.#controlLog
    const epoch = epochAfterRepair(controlLog.controlEntries.lastEpoch, clock.now())
    const { manifest } = controlLog.controlEntries
    // Lost Raft entries may have recorded uploads to the object store. Those objects would now look unused, so garbage
    // collection must be kept from deleting them.
    const mayLackObjects = manifest.revision > 0 && !this.#wasControlLogComplete
    this.#appendControlEntry({ kind: 'epochStart', leaderId: brokerOf(member) }, end, epoch)
    if (mayLackObjects) this.#appendControlEntry(disowningControlEntry(manifest, epoch), end, epoch)
    this.#appendControlEntry(
      { kind: 'voters', voters: [member], outgoing: [], revision: incarnationOf(member) },
      end,
      epoch,
    )
    await disk.syncFolder(directory)
    controlLog.removeTornTail()
    controlLog.write()
    await controlLog.sync()
    if (this.#recoveryPoint === null) disk.remove(`${directory}/${names.barrierName}`)
    this.#recoveryPoint ??= new RecoveryPoint(this.#options)
    await this.#recoveryPoint.create(
      { offset: end, position: controlLog.controlEntries.positionOf(end) },
      clock.now(),
    )
    await disk.syncFolder(directory)
    await disk.syncFolder(names.parentOf(directory))
  }

  /** Creates the file `target` atomically, from the bytes [from, to) of `path`. */
  async #copy(path: string, from: number, to: number, target: string): Promise<void> {
    const source = this.#options.files.open(path, 'read')
    const chunk = Buffer.allocUnsafe(copyBytes)
    await replaceWholeFile(
      this.#options,
      target,
      async (copy) => {
        for (let at = from, got = 1; at < to && got > 0; at += got) {
          got = await readAroundBadSectorsAsync(source, chunk.subarray(0, Math.min(copyBytes, to - at)), at)
          copy.write([chunk.subarray(0, got)], at - from)
        }
      },
      'rewrite',
    ).finally(() => source.close())
  }

  #setAside(baseOffset: number): void {
    this.#options.disk.rename(this.#path(baseOffset), this.#asidePath(baseOffset), 'control')
    this.#removeIndex(baseOffset)
  }

  #removeIndex(baseOffset: number): void {
    this.#options.disk.remove(this.#path(baseOffset, 'index'))
  }

  #asidePath(baseOffset: number, origin = ''): string {
    return `${this.#path(baseOffset)}${origin}.${Math.floor(this.#options.clock.now())}${names.setAsideSuffix}`
  }

  #path(baseOffset: number, kind?: names.SegmentFileKind): string {
    return names.segmentPath(this.#options.directory, baseOffset, kind)
  }
}

function openRecoveryPoint(options: SalvageOptions): RecoveryPoint | null {
  try {
    return new RecoveryPoint(options)
  } catch (error) {
    if (isDamage(error)) return null
    throw error
  }
}
