/** The files by which a recovery of the cluster or a restore keeps a broker from starting. */
import type { Disk } from '../../io/world.ts'
import { DataFolderRefused } from './identity.ts'

export const fencedName = 'fenced'
export const recoveryPlanName = 'recovery.json'
export const restorePlanName = 'restore.json'

/** @throws DataFolderRefused */
export function checkStartable(disk: Disk, directory: string): void {
  if (disk.stat(`${directory}/${recoveryPlanName}`) !== null) {
    throw new DataFolderRefused(
      `the recovery of ${directory} was interrupted: run \`lograft cluster recover\` for this directory again, or \`lograft cluster fork\` if it was a fork`,
    )
  }
  if (disk.stat(`${directory}/${restorePlanName}`) !== null) {
    throw new DataFolderRefused(
      `the restore into ${directory} is incomplete: run the same \`lograft backup restore\` again`,
    )
  }
  if (disk.stat(`${directory}/${fencedName}`) !== null) throw fenced(directory)
}

/** @throws Faulted */
export async function fenceDirectory(disk: Disk, directory: string): Promise<DataFolderRefused> {
  disk.open(`${directory}/${fencedName}`, 'create', 'control').close()
  await disk.syncFolder(directory)
  return fenced(directory)
}

function fenced(directory: string): DataFolderRefused {
  return new DataFolderRefused(
    `the cluster was recovered without this broker, so ${directory} is fenced. It may hold records that the recovery ` +
      'discarded, which `lograft log dump --records` prints. To rejoin, move the directory away and start with an empty one',
  )
}
