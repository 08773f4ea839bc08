/** Migrates what releases 0.1 to 0.3 keep differently in a data directory. */
import type { World } from '../../io/world.ts'
import type { DataDirectory } from '../storage/data-directory.ts'
import { unrecordedLevel } from '../storage/identity.ts'

/**
 * Levels 1 and 2 keep no inventory, whereas at higher levels a missing one counts as lost. So this must be durable
 * before the directory records a higher level.
 * @throws Faulted
 */
export async function startInventory({
  identity,
  standings,
}: Pick<DataDirectory, 'identity' | 'standings'>): Promise<void> {
  if (identity.featureLevel <= unrecordedLevel && !standings.isComplete) await standings.complete()
}

/** Migrates forgotten/, where release 0.3 keeps a file for each replica under repair. @throws Faulted */
export async function migrateForgotten(
  { disk, clock }: Pick<World, 'disk' | 'clock'>,
  dataDirectory: DataDirectory,
): Promise<void> {
  const path = `${dataDirectory.path}/forgotten`
  if (disk.stat(path) === null) return
  for (const name of disk.list(path).filter((file) => !file.endsWith('.tmp'))) {
    // The file holds 'new' when the directory is that of the replacement, and else 'damaged'.
    if (disk.stat(`${path}/${name}`)?.size === 'new'.length)
      await dataDirectory.standings.change(name, { type: 'migrated' })
    else await dataDirectory.quarantine(name, clock.now())
  }
  await disk.removeFolder(path)
  await disk.syncFolder(dataDirectory.path)
}
