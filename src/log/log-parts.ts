import { Faulted } from '../base/errors.ts'
import { Durability } from './durability.ts'
import { DiskQueue } from './files/disk-queue.ts'
import { syncFailedName } from './files/names.ts'
import type { LogContext } from './log-context.ts'
import { LogPositions } from './positions.ts'
import type { Recovered } from './recovery/recovery.ts'
import { CleanMarker } from './state/clean-marker.ts'

/** The components of an open log, shared by all code that changes the log. */
export interface LogParts
  extends Pick<Recovered, 'controlLog' | 'segments' | 'producers' | 'snapshots' | 'recoveryPoint'> {
  readonly context: LogContext
  readonly positions: LogPositions
  readonly diskQueue: DiskQueue
  readonly durability: Durability
  readonly cleanMarker: CleanMarker
  /** Called when background writes have made progress, or have had to pause. */
  readonly onProgress: () => void
}

export function createLogParts(context: LogContext, recovered: Recovered, onProgress: () => void): LogParts {
  const { controlLog, segments, producers, snapshots, recoveryPoint, isClean } = recovered
  segments.active = segments.last ?? null
  const positions = new LogPositions(
    controlLog.controlEntries,
    segments.last?.endOffset ?? controlLog.controlEntries.base.offset,
    isClean,
  )
  const diskQueue = new DiskQueue(context.clock, (fault) => logFaulted(context, fault))
  const durability = new Durability(context, recovered, positions, onProgress)
  const cleanMarker = new CleanMarker(context, () => durability.markDirectoryDirty(), isClean)
  // biome-ignore format: the names of the interface; a spread would take a tenth of the time that a log needs to open
  return { context, controlLog, segments, producers, snapshots, recoveryPoint, positions, diskQueue, durability, cleanMarker, onProgress }
}

/**
 * Reports the first fault of a log, after which the log accepts no further write. Also creates a marker file, which
 * tells the next process that the page cache may hold data that never reached the disk. The marker is not synced,
 * because a loss of power empties the page cache too.
 */
function logFaulted({ disk, directory, onEvent }: LogContext, { message }: Faulted): void {
  onEvent({
    level: 'error',
    event: 'log.faulted',
    message: `${directory}: ${message}; nothing is written to this log any more`,
    folder: directory,
  })
  try {
    disk.open(`${directory}/${syncFailedName}`, 'create', 'control').close()
  } catch (error) {
    if (!(error instanceof Faulted)) throw error
  }
}
