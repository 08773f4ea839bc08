/** The files by which a recovery of the cluster (decision 45) or a restore keeps a broker from starting. */
import type { Disk } from '../../io/world.ts'
import { DataFolderRefused } from './identity.ts'

export const fencedName = 'fenced'
export const recoveryPlanName = 'recovery.json'
export const restorePlanName = 'restore.json'

/** @throws DataFolderRefused */
export function checkStartable(disk: Disk, folder: string): void {
  if (disk.stat(`${folder}/${recoveryPlanName}`) !== null) {
    throw new DataFolderRefused(
      `the recovery of ${folder} was interrupted: run \`lograft cluster recover\` for this directory again`,
    )
  }
  if (disk.stat(`${folder}/${restorePlanName}`) !== null) {
    throw new DataFolderRefused(
      `the restore into ${folder} is incomplete: run the same \`lograft backup restore\` again`,
    )
  }
  if (disk.stat(`${folder}/${fencedName}`) !== null) throw fenced(folder)
}

/** @throws Faulted */
export async function fenceFolder(disk: Disk, folder: string): Promise<DataFolderRefused> {
  disk.open(`${folder}/${fencedName}`, 'create').close()
  await disk.syncFolder(folder)
  return fenced(folder)
}

function fenced(folder: string): DataFolderRefused {
  return new DataFolderRefused(
    `the cluster was recovered without this broker, so ${folder} is fenced. It may hold records that the recovery ` +
      'discarded, which `lograft log dump --records` prints. To rejoin, move the directory away and start with an empty one',
  )
}
