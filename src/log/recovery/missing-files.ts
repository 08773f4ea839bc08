/** Tells a machine that has lost its image from a new one, and names the file. */
import { Faulted } from '../../base/errors.ts'
import { imageSuffix } from '../files/names.ts'
import type { LogContext } from '../log-context.ts'

type Context = Pick<LogContext, 'disk' | 'directory'>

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
