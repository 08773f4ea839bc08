/**
 * Reads the files that say what a log's segments must hold: the control log, the recovery point and the clean marker. It
 * tells a log that has lost one of them from a new one, changes no file and decides nothing (verdict.ts).
 */
import * as names from '../files/names.ts'
import { readExistingFile } from '../files/whole-file.ts'
import type { LogFiles } from '../log-context.ts'
import { misplacedIn } from '../segment/scan.ts'
import { isDamage } from '../segment/segment.ts'
import { type CleanState, decodeCleanMarker } from '../state/clean-marker.ts'
import { ControlLog } from '../state/control-log.ts'
import { type DurableEnd, RecoveryPoint } from '../state/recovery-point.ts'
import type { LogBounds } from './inspection.ts'
import type { FlawFacts } from './verdict.ts'

export interface FileFlaw extends FlawFacts {
  readonly path: string
  readonly detail: string
}

export interface InspectedState {
  readonly controlLog: ControlLog
  /** null if its file is damaged. */
  readonly recoveryPoint: RecoveryPoint | null
  /** The marker of a clean close, if the files still match it. */
  readonly clean: CleanState | null
  /** The end that the log must reach; null if it is not known. */
  readonly durableEnd: DurableEnd | null
  readonly bounds: LogBounds
  readonly flaws: readonly FileFlaw[]
}

/**
 * @param fileNames the files in the directory
 * @param wasSynced whether the log is known to have been synced before, so that it cannot be a new one
 * @throws Faulted; 'bytes' if an entry of the control log is invalid
 */
export function inspectState(
  log: LogFiles,
  fileNames: readonly string[],
  wasSynced: boolean,
): InspectedState {
  const { disk, directory } = log
  const flaws: FileFlaw[] = []
  const journalPath = `${directory}/${names.journalName}`
  const barrierPath = `${directory}/${names.barrierName}`
  const requireFile = (path: string, consequence: string): void => {
    const size = disk.stat(path)?.size
    if (size === undefined || size === 0)
      flaws.push(lostState(path, `${path} is ${size === undefined ? 'missing' : 'empty'}, ${consequence}`))
  }
  // The recovery point is read first, so that a running broker cannot raise it past the files that are read here.
  const stored = readRecoveryPoint(log, fileNames)
  const recoveryPoint = typeof stored === 'string' ? null : stored
  // An unreadable part of the journal must not be truncated as if a crash had torn it.
  const controlLog = ControlLog.load(log, fileNames, ({ message }) => {
    if (flaws.length === 0) flaws.push(lostState(journalPath, message))
  })
  const { controlEntries, tornBytes } = controlLog
  const { base } = controlEntries
  const marker = readCleanMarker(log, fileNames, controlLog)
  // After an unclean shutdown, only the recovery point can prove that no synced data is missing.
  if (wasSynced && marker === null) requireFile(barrierPath, 'so it is unknown whether the log is complete')
  if (typeof stored === 'string' && flaws.at(-1)?.path !== barrierPath)
    flaws.push({ kind: 'derivedState', zone: 'unknown', isBounded: false, path: barrierPath, detail: stored })
  if (controlLog.bytes === 0 && (recoveryPoint === null || recoveryPoint.durable.position > 0))
    requireFile(journalPath, 'although the log had durable entries')
  if (tornBytes > 0) {
    const detail = `${tornBytes} bytes after the last complete control entry`
    flaws.push({ kind: 'torn', zone: 'unsynced', isBounded: false, path: journalPath, detail })
  }
  // If the log was once synced beyond the end that the marker states, the marker and the segments are outdated copies.
  const clean = marker !== null && marker.position >= (recoveryPoint?.durable.position ?? 0) ? marker : null
  const durable = clean ?? recoveryPoint?.durable ?? null
  const durableEnd = durable && {
    offset: Math.max(durable.offset, base.offset),
    position: Math.max(durable.position, base.position),
  }
  const bounds: LogBounds = {
    baseOffset: base.offset,
    durableOffset: durableEnd?.offset ?? null,
    hasEpoch: controlEntries.lastEpoch > 0,
    misplaced: (buffer, at) => misplacedIn(controlEntries, buffer, at),
  }
  return { controlLog, recoveryPoint, clean, durableEnd, bounds, flaws }
}

/** Checks that the control log has all synced entries of a log whose segments reach the recovery point, and end at `end`. */
export function controlLogFlaw(
  { controlLog, durableEnd }: InspectedState,
  directory: string,
  end: number,
): FileFlaw | null {
  const { controlEntries } = controlLog
  const position = controlEntries.positionOf(Math.max(end, controlEntries.base.offset))
  if (durableEnd === null || position >= durableEnd.position) return null
  const detail = `the journal lacks ${durableEnd.position - position} of its synced entries`
  return lostState(`${directory}/${names.journalName}`, detail)
}

/** The base offsets of the segments that end above `offset`. The last one, whose end is unknown, always counts. */
export function endingAbove(baseOffsets: readonly number[], offset: number): number[] {
  return baseOffsets.filter((_, i) => (baseOffsets[i + 1] ?? Infinity) > offset)
}

function lostState(path: string, detail: string): FileFlaw {
  return { kind: 'lostState', zone: 'synced', isBounded: false, path, detail }
}

/** Returns the recovery point, or what is wrong with its file. */
function readRecoveryPoint(log: LogFiles, fileNames: readonly string[]): RecoveryPoint | string {
  try {
    return new RecoveryPoint(log, fileNames)
  } catch (error) {
    if (isDamage(error)) return error.message
    throw error
  }
}

/** The marker of a clean close; null if there is none or the sizes of the files differ from it. */
function readCleanMarker(
  log: LogFiles,
  fileNames: readonly string[],
  controlLog: ControlLog,
): CleanState | null {
  if (!fileNames.includes(names.cleanName)) return null
  const { disk, directory } = log
  const state = decodeCleanMarker(readExistingFile(log, `${directory}/${names.cleanName}`))
  if (state === null || state.controlLogBytes !== controlLog.bytes || controlLog.tornBytes > 0) return null
  // An interrupted advance of the log start leaves segments that lie wholly below the base.
  const baseOffsets = endingAbove(
    names.offsetsIn(fileNames, names.segmentSuffixes.batches),
    controlLog.controlEntries.base.offset,
  )
  const isSame =
    baseOffsets.length === state.segments.length &&
    state.segments.every(({ baseOffset, bytes }, index) => {
      const path = names.segmentPath(directory, baseOffset)
      return baseOffset === baseOffsets[index] && disk.stat(path)?.size === bytes
    })
  return isSame ? state : null
}
