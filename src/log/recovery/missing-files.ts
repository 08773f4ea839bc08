/** Tells a log that has lost a file from a new one, and names the file. */
import { Faulted } from '../../base/errors.ts'
import { barrierName, imageSuffix, journalName } from '../files/names.ts'
import type { LogContext } from '../log-context.ts'

type Context = Pick<LogContext, 'disk' | 'directory'>

/**
 * Throws if the recovery point's file is missing or empty. Call it for a log that has been synced.
 * @throws Faulted 'bytes'
 */
export function requireRecoveryPoint(context: Context): void {
  requireFile(context, barrierName, 'so it is unknown whether the log is complete')
}

/**
 * Checks the control log, which is the file with the Raft entries that are not records. Call this only for a log that
 * had durable entries, because only such a log is sure to have the file.
 * @throws Faulted 'bytes' if the file is missing or empty
 */
export function requireControlLog(context: Context): void {
  requireFile(context, journalName, 'although the log had durable entries')
}

/** Throws if the log of a state machine is trimmed, but has no image of the state below. @throws Faulted 'bytes' */
export function requireImage({ disk, directory }: Context, logStart: number): void {
  if (logStart === 0) return
  const images = disk.list(directory).filter((name) => name.endsWith(imageSuffix))
  if (images.some((name) => disk.stat(`${directory}/${name}`)?.size !== 0)) return
  const what = images.length === 0 ? `*${imageSuffix} is missing` : `${images.at(-1)} is empty`
  throw new Faulted(
    'bytes',
    `open log ${directory}: it starts at offset ${logStart}, and there is no image of the state below: ${directory}/${what}`,
  )
}

function requireFile({ disk, directory }: Context, name: string, consequence: string): void {
  const path = `${directory}/${name}`
  const size = disk.stat(path)?.size
  if (size !== undefined && size > 0) return
  const state = size === undefined ? 'missing' : 'empty'
  throw new Faulted(
    'bytes',
    `open log ${directory}: ${path} is ${state}, ${consequence}; nothing was changed`,
  )
}
