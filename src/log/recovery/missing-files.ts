/** Tells a log that has lost a file from a new one, and names the file. */
import { Faulted } from '../../base/errors.ts'
import { barrierName, imageSuffix, journalName } from '../files/names.ts'
import type { LogContext } from '../log-context.ts'

type Context = Pick<LogContext, 'disk' | 'folder'>

/**
 * For a log that has been synced before. The barrier is created atomically, so an empty file counts as missing.
 * @throws Faulted 'bytes'
 */
export function requireBarrier(context: Context): void {
  requireFile(context, barrierName, 'so it is unknown whether the log is complete')
}

/** For a log whose barrier covers entries. @throws Faulted 'bytes' */
export function requireJournal(context: Context): void {
  requireFile(context, journalName, 'although the log had durable entries')
}

/** For the log of a state machine, which is trimmed only below an image. @throws Faulted 'bytes' */
export function requireImage({ disk, folder }: Context, logStart: number): void {
  if (logStart === 0) return
  const images = disk.list(folder).filter((name) => name.endsWith(imageSuffix))
  if (images.some((name) => disk.stat(`${folder}/${name}`)?.size !== 0)) return
  const what = images.length === 0 ? `*${imageSuffix} is missing` : `${images.at(-1)} is empty`
  throw new Faulted(
    'bytes',
    `open log ${folder}: it starts at offset ${logStart}, and there is no image of the state below: ${folder}/${what}`,
  )
}

function requireFile({ disk, folder }: Context, name: string, consequence: string): void {
  const path = `${folder}/${name}`
  const size = disk.stat(path)?.size
  if (size !== undefined && size > 0) return
  const state = size === undefined ? 'missing' : 'empty'
  throw new Faulted('bytes', `open log ${folder}: ${path} is ${state}, ${consequence}; nothing was changed`)
}
