import { Faulted } from '../../base/errors.ts'
import type { Disk } from '../../io/world.ts'

/** Gives an idle disk a write and a sync, by which it can show whether it is slow or hangs. */
export async function probeDisk(disk: Pick<Disk, 'open'>, dataDir: string): Promise<void> {
  try {
    const file = disk.open(`${dataDir}/probe`, 'create')
    try {
      file.write([Buffer.alloc(1)], 0)
      await file.sync()
    } finally {
      file.close()
    }
  } catch (error) {
    // The logs and the health checks report a full or broken disk.
    if (!(error instanceof Faulted)) throw error
  }
}
