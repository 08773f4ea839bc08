/**
 * The file `clock` in the data directory, by which a broker notices that the clock has jumped while it was down.
 * A broker that cannot read it trusts its clock.
 *
 *     steady time, wall time, steady time plus the jump that waits, how long it has waited; all in ms
 */
import { Faulted } from '../../base/errors.ts'
import type { Disk } from '../../io/world.ts'
import { readHintFile } from '../../log/files/whole-file.ts'
import type { SavedTime } from './steady-clock.ts'

/** The file has a fixed size, so that it is overwritten in place, also on a full disk. */
const digits = 16

export function readSavedTime(disk: Disk, dataDir: string): SavedTime | null {
  try {
    const text = readHintFile({ disk, files: disk }, `${dataDir}/clock`).toString('latin1')
    if (!/^(\d{16} ){3}\d{16}\n$/.test(text)) return null
    const [steadyMs = 0, wallMs = 0, jumpedMs = 0, waitedMs = 0] = text.split(' ').map(Number)
    return {
      steadyMs,
      wallMs,
      ...(jumpedMs !== steadyMs && { jump: { byMs: jumpedMs - steadyMs, waitedMs } }),
    }
  } catch (error) {
    if (error instanceof Faulted) return null
    throw error
  }
}

/** Ignores a disk fault, which the logs and the health checks report. */
export async function saveTime(
  disk: Disk,
  dataDir: string,
  { steadyMs, wallMs, jump }: SavedTime,
): Promise<void> {
  const fields = [steadyMs, wallMs, steadyMs + (jump?.byMs ?? 0), jump?.waitedMs ?? 0]
  const text = fields.map((ms) => String(Math.round(ms)).padStart(digits, '0')).join(' ')
  try {
    const file = disk.open(`${dataDir}/clock`, 'create', 'control')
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
