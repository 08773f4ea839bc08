/** Operations on directories that take more than one call of `Disk`. */

import { Faulted, FileHeld } from '../base/errors.ts'
import { dirname } from './paths.ts'
import { TaskScope } from './task-scope.ts'
import type { Disk, World } from './world.ts'

/** How long a response may keep a file open after its log has closed it: Kafka's default `file.delete.delay.ms`. */
export const pinnedMsMax = 60_000

const retryMs = 20
const triesMax = (pinnedMsMax + 10_000) / retryMs

/**
 * Renames a directory. On Windows that has to wait until its files are closed, and a file is closed only after the
 * reads and responses that were in progress.
 * @throws Faulted; FileHeld after 70 seconds
 */
export async function moveDirectory(
  { disk, clock }: Pick<World, 'disk' | 'clock'>,
  from: string,
  to: string,
): Promise<void> {
  await new TaskScope(clock).retryOnError(
    retryMs,
    () => disk.rename(from, to, 'control'),
    (error, failures) => error instanceof FileHeld && failures < triesMax,
  )
}

/** The code of the system error behind a fault of the disk, such as ENOENT; empty if it has none. */
export function codeOf(error: unknown): string {
  return (error instanceof Faulted && (error.cause as NodeJS.ErrnoException | undefined)?.code) || ''
}

/** The error codes for a directory that this process cannot open, such as a read-only root or another user's home. */
const outOfReach = ['EACCES', 'EPERM', 'EROFS', 'ENOTSUP', 'ERR_ACCESS_DENIED']

/**
 * Syncs all ancestors of `path`, because losing any of their entries loses the files below. This is needed even if the
 * directories exist: whoever created them may have been killed before syncing.
 * @throws Faulted
 */
export async function syncParents(disk: Disk, path: string): Promise<void> {
  for (let at = path; at !== dirname(at); at = dirname(at)) {
    try {
      await disk.syncFolder(dirname(at))
    } catch (error) {
      if (!outOfReach.includes(codeOf(error))) throw error
    }
  }
}
