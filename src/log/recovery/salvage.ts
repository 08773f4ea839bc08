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

import { brokerOf, incarnationOf } from '../../base/member.ts'
import { epochAfterRepair } from '../../raft/epochs.ts'
import { stamp } from '../../records/batch.ts'
import { emptyBatch } from '../../records/empty-batch.ts'
import { readAroundBadSectorsAsync } from '../files/bad-sectors.ts'
import * as names from '../files/names.ts'
import { replaceWholeFile } from '../files/whole-file.ts'
import type { ControlEntry } from '../log.ts'
import { ControlLog } from '../state/control-log.ts'
import { ImageFiles } from '../state/images.ts'
import { disowningControlEntry, uploadedEnd } from '../state/manifest.ts'
import { RecoveryPoint } from '../state/recovery-point.ts'
import { lastWrittenEnd } from '../wal/replay.ts'
import { type ClosedLog, type ClosedLogOptions, withClosedLog } from './closed-log.ts'
import { LostMarkers, type ReplacedMarker } from './lost-markers.ts'
import { gapsIn, type IntactRun, type OffsetRange, type SurveyedSegment } from './survey.ts'
import { WalRestore } from './wal-restore.ts'

export interface SalvageOptions extends ClosedLogOptions {
  /** The member that becomes the only voter (base/member.ts). */
  readonly member: number
  readonly hasMachine: boolean
  /** Whether the log has or stores snapshots, whose readers notice lost first records only by the log's start. */
  readonly hasSnapshots?: boolean | undefined
  /** The log continues at this offset or above. */
  readonly endOffsetMin: number
  /** Builds a batch of one record, which is appended if no batch has survived. */
  readonly replacement?: (() => Buffer | undefined) | undefined
}

export interface Loss {
  /** The records that are known to be lost. */
  readonly lost: readonly OffsetRange[]
  readonly endOffset: number
  /** Whether the log's former end is known. If not, records from `endOffset` on may be lost as well. */
  readonly isEndKnown: boolean
  /** Whether the log keeps everything below its recovery point, as it does when a start truncates a torn tail. */
  readonly keepsSynced: boolean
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

function withSalvage<T>(options: SalvageOptions, work: (salvage: Salvage) => Promise<T>): Promise<T> {
  return withClosedLog(options, (log) => work(new Salvage(options, log)))
}

class Salvage {
  readonly #options: SalvageOptions
  readonly #log: ClosedLog
  readonly #restore: WalRestore

  constructor(options: SalvageOptions, log: ClosedLog) {
    this.#options = options
    this.#log = log
    this.#restore = new WalRestore(options, log)
  }

  async plan(): Promise<Plan> {
    const { hasMachine, endOffsetMin } = this.#options
    const { controlEntries } = this.#log.controlLog
    const written = await this.#log.walRecords()
    let segments = await this.#log.survey()
    if (await this.#restore.replay(segments, written)) segments = await this.#log.survey()
    const inSegments = segments.flatMap((segment) => segment.runs)
    const staged = await this.#restore.stage(written, this.#restore.stranded(written, inSegments))
    const intact = [...inSegments, ...staged].sort((a, b) => a.from - b.from)
    const corruptEnd = segments.at(-1)?.corruptEnd ?? 0
    const knownEnd = Math.max(this.#knownEnd(intact), lastWrittenEnd(written), corruptEnd)
    const { kept, end } = hasMachine
      ? this.#keptForMachine(intact)
      : { kept: this.#aboveUploadedGaps(intact), end: Math.max(knownEnd, endOffsetMin) }
    const first = this.#firstOffset(kept)
    const snapshotOffsets = names.offsetsIn(this.#log.fileNames, names.snapshotSuffix)
    const snapshotOffset =
      snapshotOffsets.findLast(
        (offset) => offset >= first && offset <= Math.max(first, controlEntries.base.offset),
      ) ?? -1
    const lostMarkers = new LostMarkers({
      ...this.#options,
      controlEntries,
      snapshotOffsets,
      clean: this.#log.clean,
    })
    const markers = await lostMarkers.plan(kept, snapshotOffset, { from: first, to: end })
    const { recoveryPoint, clean } = this.#log
    const synced = clean ?? (recoveryPoint?.exists === true ? recoveryPoint.durable : null)
    const lost = gapsIn(kept, {
      from: this.#uploadedEnd ?? controlEntries.start,
      to: Math.max(knownEnd, end),
    })
    return {
      segments,
      kept,
      staged,
      snapshotOffset,
      markers,
      lost,
      endOffset: Math.max(end, (markers.at(-1)?.offset ?? -1) + 1),
      isEndKnown: synced !== null,
      keepsSynced: synced !== null && lost.every(({ from }) => from >= synced.offset),
    }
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
    for (const run of staged) this.#restore.place(run, keptRuns.has(run))
    if (!this.#log.wasControlLogComplete) {
      // Without their control entries, batches of the write-ahead log cannot be told from stale ones.
      const written = await this.#log.walRecords()
      const unconfirmed = this.#restore.stranded(written, [...kept, ...staged], Infinity, null)
      for (const run of await this.#restore.stage(written, unconfirmed)) this.#restore.place(run, false)
    }
    if (hasMachine) this.#truncateControlLog(end)
    const first = Math.min(this.#firstOffset(kept), end, this.#uploadedEnd ?? Infinity)
    if (first > this.#log.controlLog.controlEntries.base.offset)
      this.#log.controlLog.advanceLogStart(first, first)
    const markerAt = new Map(markers.map(({ offset, bytes }) => [offset, bytes]))
    for (const gap of gapsIn(kept, { from: first, to: end })) await this.#fill(gap, markerAt)
    await this.#commit(kept.some(({ from, to }) => from < to) ? end : await this.#appendReplacement(end))
    disk.remove(`${directory}/${names.cleanName}`)
    for (const offset of names.offsetsIn(this.#log.fileNames, names.snapshotSuffix))
      if (offset !== snapshotOffset) disk.remove(names.snapshotPath(directory, offset))
    await disk.syncFolder(directory)
    disk.remove(salvaging)
    await disk.syncFolder(directory)
  }

  /** Splits a segment so that each intact run is a segment of its own, and sets corrupt bytes aside. */
  async #reduce({ baseOffset, runs, isCorrupt }: SurveyedSegment): Promise<void> {
    const { disk, files, directory } = this.#options
    const path = this.#log.path(baseOffset)
    // Copy the last run first, because a repeated survey reads a segment only up to the next one.
    for (const { from, position, endPosition } of runs.filter((run) => run.position > 0).toReversed()) {
      await this.#copy(path, position, endPosition, this.#log.path(from))
      await disk.syncFolder(directory)
    }
    const [first] = runs
    if (first?.position !== 0) return this.#setAside(baseOffset)
    const file = files.open(path, 'write', 'control')
    try {
      if (first.endPosition < file.size()) {
        if (isCorrupt) await this.#copy(path, first.endPosition, file.size(), this.#log.asidePath(baseOffset))
        this.#log.removeIndex(baseOffset)
        file.truncate(first.endPosition)
      }
      await file.sync()
    } finally {
      file.close()
    }
  }

  #appendControlEntry(controlEntry: ControlEntry, offset: number, epoch: number): void {
    this.#log.controlLog.append({
      controlEntry,
      offset,
      position: this.#log.controlLog.controlEntries.positionOf(offset),
      epoch,
    })
  }

  /**
   * Where the batches of the salvaged log begin; Infinity if none is left. A start that is known stays, because a
   * consumer below the start resets its offset, by default past all intact records.
   */
  #firstOffset([first]: readonly IntactRun[]): number {
    if (first === undefined) return Infinity
    const { base, start } = this.#log.controlLog.controlEntries
    const { hasMachine, hasSnapshots } = this.#options
    if (hasMachine || hasSnapshots === true || this.#uploadedEnd !== null) return first.from
    return this.#log.wasControlLogComplete && start < first.from ? base.offset : first.from
  }

  /** The highest offset that any file says the log has reached. */
  #knownEnd(intact: readonly OffsetRange[]): number {
    const { controlEntries } = this.#log.controlLog
    const suffixes = [...Object.values(names.segmentSuffixes), names.snapshotSuffix]
    return Math.max(
      this.#uploadedEnd ?? controlEntries.start,
      controlEntries.list.at(-1)?.offset ?? 0,
      this.#log.recoveryPoint?.durable.offset ?? 0,
      this.#log.clean?.offset ?? 0,
      intact.at(-1)?.to ?? 0,
      ...suffixes.map((suffix) => names.offsetsIn(this.#log.fileNames, suffix).at(-1) ?? 0),
    )
  }

  /** The end of what is in the object store; null if nothing is. */
  get #uploadedEnd(): number | null {
    const { manifest } = this.#log.controlLog.controlEntries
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
    if (this.#log.fileNames.length === 0) return { kept: [], end: 0 }
    let end = new ImageFiles(this.#options).newest()?.offset ?? 0
    const kept: IntactRun[] = []
    for (const run of this.#log.controlLog.controlEntries.start <= end ? intact : []) {
      if (run.from > end) break
      kept.push(run)
      end = Math.max(end, run.to)
    }
    return { kept, end }
  }

  #truncateControlLog(end: number): void {
    const { disk, directory } = this.#options
    if (this.#log.controlLog.controlEntries.start <= end) {
      this.#log.controlLog.truncate(this.#log.controlLog.controlEntries.positionOf(end))
      return
    }
    this.#log.controlLog.close()
    disk.remove(`${directory}/${names.journalName}`)
    this.#log.controlLog = ControlLog.load(this.#options)
  }

  /**
   * Fills a range of lost offsets with transaction markers and empty batches. A new batch begins at each epoch change
   * and each Raft control entry.
   */
  async #fill({ from, to }: OffsetRange, markerAt: ReadonlyMap<number, Buffer>): Promise<void> {
    const { controlEntries } = this.#log.controlLog
    const batches: Buffer[] = []
    for (let offset = from; offset < to;) {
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
      this.#log.removeIndex(segmentBase)
      await replaceWholeFile(this.#options, this.#log.path(segmentBase), batches.splice(0), 'rewrite')
    }
  }

  /** Returns the new end of the log. */
  async #appendReplacement(end: number): Promise<number> {
    const batch = this.#options.replacement?.()
    if (batch === undefined) return end
    stamp(batch, 0, { baseOffset: end, leaderEpoch: this.#log.controlLog.controlEntries.epochAt(end) })
    await this.#fill({ from: end, to: end + 1 }, new Map([[end, batch]]))
    return end + 1
  }

  /** Starts an epoch in which this broker is the only voter, and makes everything durable. */
  async #commit(end: number): Promise<void> {
    const { disk, clock, directory, member } = this.#options
    const controlLog = this.#log.controlLog
    const epoch = epochAfterRepair(controlLog.controlEntries.lastEpoch, clock.now())
    const { manifest } = controlLog.controlEntries
    // Lost Raft entries may have recorded uploads to the object store. Those objects would now look unused, so garbage
    // collection must be kept from deleting them.
    const mayLackObjects = manifest.revision > 0 && !this.#log.wasControlLogComplete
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
    if (this.#log.recoveryPoint === null) disk.remove(`${directory}/${names.barrierName}`)
    this.#log.recoveryPoint ??= new RecoveryPoint(this.#options)
    await this.#log.recoveryPoint.create(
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
    this.#options.disk.rename(this.#log.path(baseOffset), this.#log.asidePath(baseOffset), 'control')
    this.#log.removeIndex(baseOffset)
  }
}
