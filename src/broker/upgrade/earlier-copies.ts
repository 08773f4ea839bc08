/**
 * Detects incomplete copies made by earlier releases, which give every replica incarnation 0, even one that was added
 * later or replaces a lost one. While it copies the log, such a replica reads old memberships that name its predecessor
 * under the same id. So it is used only if it had finished copying; otherwise a new incarnation replaces it.
 */
import { Faulted } from '../../base/errors.ts'
import type { Disk } from '../../io/world.ts'
import type { FilePool } from '../../log/files/file-pool.ts'
import type { Log } from '../../log/log.ts'
import { HardStateFile } from '../../replica/hard-state-file.ts'

export class UnfinishedCopy extends Faulted {
  constructor(directory: string) {
    super('bytes', `${directory} is a copy that began below feature level 4 and is incomplete`)
  }
}

/** Whether a replica of incarnation 0 that joined its quorum empty has yet to finish copying. @throws Faulted */
export function isUnfinishedCopy(log: Log, disk: Disk, files: FilePool): boolean {
  if (log.endPosition === 0) return true
  const hardStates = new HardStateFile({ disk, files, directory: log.directory })
  try {
    const target = hardStates.read().copyTarget
    if (target === undefined) return false
    return (
      log.lastEpoch < target.epoch || (log.lastEpoch === target.epoch && log.endPosition < target.position)
    )
  } finally {
    hardStates.close()
  }
}
