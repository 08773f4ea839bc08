/**
 * The file `clock` in the data directory, by which a broker notices that the clock has jumped while it was down.
 * A broker that cannot read it trusts its clock.
 */
import { Faulted } from '../../base/errors.ts'
import type { Disk } from '../../io/world.ts'
import { readWholeFile } from '../../log/files/whole-file.ts'
import type { SavedTime } from './steady-clock.ts'

/** The file has a fixed size, so that it is overwritten in place, also on a full disk. */
const digits = 16

export function readSavedTime(disk: Disk, dataDir: string): SavedTime | null {
  try {
    const text = readWholeFile({ disk, files: disk }, `${dataDir}/clock`).toString('latin1')
    const [, steady, wall] = /^(\d{16}) (\d{16})\n$/.exec(text) ?? []
    return steady === undefined ? null : { steadyMs: Number(steady), wallMs: Number(wall) }
  } catch (error) {
    if (error instanceof Faulted) return null
    throw error
  }
}

/** Ignores a disk fault, which the logs and the health checks report. */
export async function saveTime(disk: Disk, dataDir: string, { steadyMs, wallMs }: SavedTime): Promise<void> {
  const text = [steadyMs, wallMs].map((ms) => String(Math.round(ms)).padStart(digits, '0')).join(' ')
  try {
    const file = disk.open(`${dataDir}/clock`, 'create')
    try {
      file.write([Buffer.from(`${text}\n`)], 0)
      await file.sync()
    } finally {
      file.close()
    }
    await disk.syncFolder(dataDir)
  } catch (error) {
    if (!(error instanceof Faulted)) throw error
  }
}
