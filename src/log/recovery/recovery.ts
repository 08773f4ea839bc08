/**
 * Opens the files in a partition's directory and brings them into a state that can be appended to.
 *
 * Recovery first inspects the files and changes nothing. The table in verdict.ts then decides about each flaw: the log
 * is refused and its files stay as they are, or a torn tail is truncated, or stray bytes are moved aside, or the flaw
 * becomes a hole that the peers can fill (damage/).
 *
 * After a clean shutdown, recovery checks the file sizes and the batches after the last index entry. After a crash it
 * also checks every batch after the last producer snapshot below the recovery point, and the ends of the closed segments
 * that the segment list lacks. All other batches are checked when they are first read (Segment#verify).
 *
 * A batch counts as intact only if its offset follows the previous batch, and the Raft control entries give that offset
 * the same epoch. So batches that a truncation has left behind do not count as part of the log.
 */

import { Faulted, isBadSector } from '../../base/errors.ts'
import * as names from '../files/names.ts'
import type { LogContext } from '../log-context.ts'
import { holeStub, type Segment } from '../segment/segment.ts'
import { Segments } from '../segment/segments.ts'
import type { ControlLog } from '../state/control-log.ts'
import { ProducerSnapshots } from '../state/producer-snapshots.ts'
import { Producers } from '../state/producers.ts'
import { RecoveryPoint } from '../state/recovery-point.ts'
import { readSegmentList } from '../state/segment-list.ts'
import type { WalFiles } from '../wal/wal-files.ts'
import { type DoubtfulTail, findDoubtfulTail, type TailKeeper } from './doubtful-tail.ts'
import { completeSwaps } from './interrupted-swaps.ts'
import {
  type CheckResult,
  damagedBelowRecoveryPoint,
  describeProblem,
  SegmentChecker,
} from './segment-checker.ts'
import { controlLogFlaw, endingAbove, type FileFlaw, inspectState } from './state-inspection.ts'
import { removeStrayBytes } from './stray-bytes.ts'
import { type FlawFacts, type FlawVerdict, verdictOn } from './verdict.ts'
import { mayHaveOnlyCopy } from './wal-copies.ts'
import { fillHoles } from './wal-restore.ts'

export interface Recovered {
  /** The state files in the directory before any repair. Their names have no suffix. */
  readonly fileNames: readonly string[]
  readonly controlLog: ControlLog
  readonly segments: Segments
  readonly producers: Producers
  readonly snapshots: ProducerSnapshots
  readonly recoveryPoint: RecoveryPoint
  /** Whether the log had its clean marker, so that its files needed no repair. */
  readonly isClean: boolean
  /** Segments that were searched for their end. They may not be durable yet. */
  readonly scanned: readonly Segment[]
  /** Whether a scan has continued an index file, whose truncation may not be durable yet. */
  readonly isIndexResumed: boolean
  /**
   * Base offsets of segments below the log's base, which can be deleted once a snapshot has their producer
   * states.
   */
  readonly obsolete: readonly number[]
  /** What was truncated, if it may hold acknowledged batches. */
  readonly doubtfulTail: DoubtfulTail | null
}

/**
 * @param wasSynced whether the log is known to have been synced before, so that it cannot be a new one
 * @param walFiles the write-ahead log, whose batches of this log are dropped once the log is synced
 * @param mayFillHoles false once the write-ahead log has filled the holes that it can
 * @throws Faulted 'bytes' when something that was durable is damaged; no file is changed then, except that a
 *   segment swap is completed
 */
export async function recover(
  context: LogContext,
  wasSynced = false,
  walFiles?: Pick<WalFiles, 'isHeldBy' | 'recordsOf'>,
  tailKeeper?: TailKeeper,
  mayFillHoles = true,
): Promise<Recovered> {
  const { disk, files, directory, settings, isReplicated = false } = context
  const isInWal = walFiles?.isHeldBy(names.logNameOf(directory)) === true
  const mayRestore = isInWal && mayFillHoles
  const fileNames = await completeSwaps(context, listOrCreate(context))
  const state = inspectState(context, fileNames, wasSynced)
  for (const flaw of state.flaws) followVerdict(context, flaw)
  const { controlLog, recoveryPoint, clean, durableEnd, bounds } = state
  const { controlEntries } = controlLog
  const { base } = controlEntries
  const baseOffsets = names.offsetsIn(fileNames, names.segmentSuffixes.batches)
  const syncedOffset = recoveryPoint?.durable.offset ?? 0

  const producers = newProducers(context)
  const snapshots = new ProducerSnapshots(context, producers.transactions, fileNames, base.offset)
  const snapshot =
    clean !== null
      ? { offset: clean.offset, entries: clean.producers, aborted: clean.aborted }
      : snapshots.restorable(durableEnd?.offset ?? base.offset, controlEntries)
  if (snapshot !== null) producers.restore(snapshot.entries, snapshot.offset, snapshot.aborted)

  const checker = new SegmentChecker({
    disk,
    files,
    directory,
    settings,
    fileNames: new Set(fileNames),
    controlEntries,
    bounds,
    syncedOffset,
    storedAppendMs: recoveryPoint?.storedAppendMs ?? null,
    clean,
    listed: clean === null && fileNames.includes(names.segmentListName) ? readSegmentList(context) : [],
    verdictOn: (flaw) => verdictFor(context, flaw, isReplicated || mayRestore),
    producers,
    snapshots,
  })
  // Without a snapshot at the base, the segments below it are the only ones that know some of the producers.
  const from = snapshot?.offset ?? Math.min(baseOffsets[0] ?? Infinity, base.offset)
  const checked = await checker.check(endingAbove(baseOffsets, Math.min(from, base.offset)), from)
  const end = Math.max(base.offset, checked.end)
  const flaw = controlLogFlaw(state, directory, end)
  if (flaw !== null && verdictOn(flaw, false) === 'refuse')
    throw damagedBelowRecoveryPoint(directory, flaw.detail)

  const withStrays = checked.segments.filter(({ strays = [] }) => strays.length > 0)
  if (withStrays.length > 0) {
    files.releaseDirectory(directory)
    context.producerMemory?.release(directory)
    for (const segment of withStrays) await removeStrayBytes(context, segment)
    return await recover(context, wasSynced, walFiles, tailKeeper, mayFillHoles)
  }

  // The write-ahead log may have the last intact copy of a damaged batch, and drops it once the log is open.
  const written = mayRestore ? await walFiles.recordsOf(names.logNameOf(directory)) : []
  const checkedLog = { segments: checked.segments, controlEntries, bounds, scannedFrom: from }
  // An only replica must not lose a corrupt tail, so the next attempt refuses whatever is left of it.
  const restoresTail = mayRestore && !isReplicated && isCorruptTail(checked.segments.at(-1)?.flaw)
  if (restoresTail || (isInWal && (await mayHaveOnlyCopy(context, checkedLog, written)))) {
    files.releaseDirectory(directory)
    context.producerMemory?.release(directory)
    await fillHoles({ ...context, walFiles }, end, context.allowsHoles).catch((error: unknown) => {
      if (!isBadSector(error)) throw error
    })
    return await recover(context, wasSynced, walFiles, tailKeeper, false)
  }

  // An expired segment outlives a clean shutdown if another program holds it.
  const hasObsolete = (baseOffsets[1] ?? Infinity) <= base.offset
  const isClean = clean !== null && !hasObsolete && checked.segments.every(({ isScanned }) => !isScanned)
  const doubtfulTail = isClean ? null : await findDoubtfulTail(context, checked, controlEntries, walFiles)
  // Without a recovery point or a clean marker, nothing shows whether the end of the log is missing. A control entry
  // beyond the end shows that it is, but not whether it was synced.
  const mayLackEnd = durableEnd === null || (controlEntries.list.at(-1)?.offset ?? 0) > end
  if (doubtfulTail !== null || mayLackEnd) await tailKeeper?.doubt()
  if (doubtfulTail !== null) await tailKeeper?.keep(doubtfulTail)
  const segments = new Segments(context)
  const recovered: Recovered = {
    fileNames: fileNames.filter((name) => !name.includes('.')),
    controlLog,
    segments,
    producers,
    snapshots,
    recoveryPoint: recoveryPoint ?? newRecoveryPoint(context),
    isClean,
    scanned: [],
    isIndexResumed: checked.segments.some(({ isScanned, index }) => isScanned && index !== null),
    obsolete: [],
    doubtfulTail,
  }
  if (isClean) {
    controlLog.markDurable()
    recovered.recoveryPoint.markDurable()
    for (const segment of checked.segments) segments.add(segment.baseOffset, segment)
    return recovered
  }
  if (controlLog.loadedEnd <= (recoveryPoint?.durable.position ?? 0)) controlLog.markDurable()
  const scanned = repair(context, recovered, fileNames, checked, end)
  const isAlways = isInWal || fileNames.includes(names.syncFailedName)
  for (const segment of scanned) rewriteInPlace(segment, syncedOffset, isAlways)
  if (controlLog.isDirty) controlLog.rewriteInPlace()
  if (!wasSynced) recoveryPoint?.rewrite()
  snapshots.rewriteInPlace(syncedOffset)
  for (const { offset, entries, lastAppendMs } of checked.boundaries)
    snapshots.write({ offset, epoch: controlEntries.epochAt(offset - 1), entries, lastAppendMs })
  const first = segments.list[0]?.baseOffset ?? Infinity
  const obsolete = baseOffsets.filter((offset) => offset < first && !checked.detached.includes(offset))
  return Object.assign(recovered, { scanned, obsolete })
}

const isCorruptTail = (flaw?: FlawFacts | null): boolean =>
  flaw?.kind === 'corrupt' && flaw.zone === 'unsynced'

/** @param hasCopy whether a peer or the write-ahead log may supply what a truncation removes */
function verdictFor({ allowsHoles }: LogContext, flaw: FlawFacts, hasCopy = false): FlawVerdict {
  const verdict = verdictOn(flaw, allowsHoles === true)
  return verdict === 'refuse' && hasCopy && isCorruptTail(flaw) ? 'truncate' : verdict
}

/** Refuses the log, or reports a file that it writes again. `repair` truncates a torn one. @throws Faulted 'bytes' */
function followVerdict(context: LogContext, flaw: FileFlaw): void {
  const { directory, onEvent } = context
  const verdict = verdictFor(context, flaw)
  if (verdict === 'refuse') throw new Faulted('bytes', `open log ${directory}: ${flaw.detail}`)
  if (verdict === 'rebuild')
    onEvent({ level: 'error', event: 'log.barrier.damaged', message: flaw.detail, folder: directory })
}

/** Lists the log's directory, which it creates if necessary. @throws Faulted */
function listOrCreate({ disk, directory, purpose }: LogContext): string[] {
  try {
    return disk.list(directory)
  } catch (error) {
    if (!(error instanceof Faulted)) throw error
    disk.mkdir(directory, purpose)
    return disk.list(directory)
  }
}

/** A function of its own, so that the callback does not keep the variables of `recover` in memory. */
function newProducers({ settings, clock, directory, producerMemory }: LogContext): Producers {
  const producers: Producers = new Producers(settings(), clock, (states) =>
    producerMemory?.added(directory, producers, states),
  )
  return producers
}

/** Brings the files in line with the intact part of the log. Returns the segments that were scanned. */
function repair(
  context: LogContext,
  { controlLog, snapshots, segments, doubtfulTail }: Recovered,
  fileNames: readonly string[],
  checked: CheckResult,
  end: number,
): Segment[] {
  const { disk, directory, onEvent } = context
  for (const name of fileNames) {
    if (name === names.cleanName || name.endsWith(names.temporarySuffix)) disk.remove(`${directory}/${name}`)
  }
  const reportTornTail = (path: string, position: number, bytes: number, offset: number, problem: string) => {
    const what = path === doubtfulTail?.path ? 'a doubtful tail' : 'a partial write'
    const message = `${path}: truncated ${bytes} bytes of ${what} at position ${position}${problem}`
    onEvent({
      level: 'warn',
      event: 'log.tail.cut',
      message,
      folder: directory,
      file: path,
      position,
      bytes,
      offset,
    })
  }
  const scanned: Segment[] = []
  for (const found of checked.segments) {
    const isEmpty = found.totals.bytes === 0
    if (isEmpty || found.totals.endOffset <= controlLog.controlEntries.base.offset) {
      found.index?.file.close()
      const path = segments.path(found.baseOffset, 'batches')
      if (found.flaw !== null)
        reportTornTail(path, 0, found.fileBytes, found.baseOffset, `: ${describeProblem(found.flaw.problem)}`)
      // Delete an empty segment now, because the next one may begin at the same offset and need its file name.
      if (isEmpty) segments.removeFiles(found.baseOffset)
      continue
    }
    const segment = segments.add(found.baseOffset, found)
    if (found.isMissing === true) segment.file.write([holeStub(found.baseOffset)], 0)
    found.index?.trim()
    if (found.isScanned) scanned.push(segment)
    if (found.fileBytes === segment.bytes) continue
    const { bytes, endOffset, file } = segment
    if (found.flaw !== null)
      reportTornTail(
        file.path,
        bytes,
        found.fileBytes - bytes,
        endOffset,
        `: ${describeProblem(found.flaw.problem)}`,
      )
    file.truncate(bytes)
  }
  for (const baseOffset of checked.detached) setAside(context, baseOffset, end)
  for (const segment of scanned) if (segment !== segments.last) segment.seal()
  if (controlLog.tornBytes > 0) {
    reportTornTail(`${directory}/${names.journalName}`, controlLog.bytes, controlLog.tornBytes, end, '')
    controlLog.removeTornTail()
  }
  controlLog.truncate(controlLog.controlEntries.positionOf(end))
  controlLog.write()
  snapshots.removeAbove(end)
  if (fileNames.length === 0) return [] // the log is new
  onEvent({
    level: 'info',
    event: 'log.recovered',
    message: `${directory}: checked ${scanned.length} of ${segments.list.length} segments, ends at ${end}`,
    folder: directory,
    segments: scanned.length,
    endOffset: end,
  })
  return scanned
}

/** How much `rewriteInPlace` reads and writes at a time. */
const chunkBytes = 1_048_576
/**
 * The largest unsynced part that is rewritten as a precaution after a kill. It is exceeded only where `flush.messages`
 * is raised, so that acknowledgements do not wait for a sync.
 */
const inDoubtBytesMax = 16 * chunkBytes

/**
 * Writes the part of a segment above the recovery point again, with the same bytes, so that the next sync covers it.
 * After a failed sync the page cache shows pages that never reached the disk, but considers them clean, and
 * another sync would report success.
 *
 * A process that is killed during a sync cannot record a failure, so up to `inDoubtBytesMax` bytes are always
 * rewritten. More is expensive, and is rewritten only with `isAlways`: after a recorded sync failure, or if the
 * write-ahead log made those bytes durable.
 */
function rewriteInPlace(segment: Segment, fromOffset: number, isAlways: boolean): void {
  if (fromOffset >= segment.endOffset) return
  let position = fromOffset <= segment.baseOffset ? 0 : segment.floorOfOffset(fromOffset).position
  if (!isAlways && segment.bytes - position > inDoubtBytesMax) return
  const chunk = Buffer.allocUnsafe(Math.min(chunkBytes, segment.bytes - position))
  for (const { from, to } of segment.intactRuns()) {
    position = Math.max(position, from.position)
    while (position < to.position) {
      const wanted = Math.min(chunk.length, to.position - position)
      const got = segment.file.read(chunk.subarray(0, wanted), position)
      if (got < wanted)
        throw new Faulted('disk', `read ${segment.file.path}: ${got} of ${wanted} bytes at ${position}`)
      segment.file.write([chunk.subarray(0, got)], position)
      position += got
    }
  }
}

/**
 * Renames a segment that follows a gap in the log, instead of deleting it. The segment lies above the recovery point
 * and was never acknowledged, but only an operator may delete it.
 */
function setAside({ disk, directory, onEvent }: LogContext, baseOffset: number, end: number): void {
  const path = names.segmentPath(directory, baseOffset)
  onEvent({
    level: 'warn',
    event: 'log.segment.aside',
    message: `${path} does not follow the end of the log at ${end}; kept as ${path}${names.setAsideSuffix}`,
    folder: directory,
    baseOffset,
    endOffset: end,
  })
  disk.rename(path, `${path}${names.setAsideSuffix}`, 'control')
  disk.remove(names.segmentPath(directory, baseOffset, 'index'))
}

function newRecoveryPoint(context: LogContext): RecoveryPoint {
  context.disk.remove(`${context.directory}/${names.barrierName}`)
  return new RecoveryPoint(context)
}
