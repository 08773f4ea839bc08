import { Faulted } from '../base/errors.ts'
import { dirname } from './paths.ts'
import type { Disk } from './world.ts'

/** The responses for a directory that is closed to this process, such as a read-only root or another user's home. */
const outOfReach = ['EACCES', 'EPERM', 'EROFS', 'ENOTSUP', 'ERR_ACCESS_DENIED']

/**
 * Makes the name of a directory durable, and those of all directories around it, because a file is lost with any of
 * them. That a directory exists proves nothing: whoever created it may have been killed before the sync.
 * @throws Faulted
 */
export async function syncParents(disk: Disk, path: string): Promise<void> {
  for (let at = path; at !== dirname(at); at = dirname(at)) {
    try {
      await disk.syncFolder(dirname(at))
    } catch (error) {
      const code = error instanceof Faulted && (error.cause as NodeJS.ErrnoException | undefined)?.code
      if (!outOfReach.includes(code || '')) throw error
    }
  }
}
