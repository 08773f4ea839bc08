/** Files whose content a running broker also has in memory, or can derive, so that the scrubber can store them again. */
import { isBadSector } from '../../base/errors.ts'
import type { Disk } from '../../io/world.ts'
import type { OnLogEvent } from '../events.ts'
import { parentOf } from './names.ts'

export interface StoredFile {
  readonly path: string
  /** Whether the next start gives up the replica if the file is missing. */
  readonly isRequired?: boolean
  /**
   * Whether the file is as its owner has stored it, or was changed during the check. The owner calls `read` itself, so
   * that it can note its state first. @throws Faulted
   */
  isIntact(read: () => Promise<Buffer>): Promise<boolean>
  /** Replaces the file by a new one, which avoids a bad sector. Resolves with false if that has to wait. @throws Faulted */
  storeAgain(): Promise<boolean>
}

/**
 * Returns whether the file is intact on the device, and the bytes read. Damage counts only if it shows twice. A missing
 * file counts as intact: its owner may have deleted it, and recreating it could hide the loss of the volume.
 * @throws Faulted
 */
export async function checkStoredFile(
  disk: Disk,
  file: StoredFile,
): Promise<{ isIntact: boolean; bytes: number }> {
  if (disk.stat(file.path) === null) return { isIntact: true, bytes: 0 }
  let bytes = 0
  const read = async (): Promise<Buffer> => {
    const content = await readFromDevice(disk, file.path)
    bytes += content.length
    return content
  }
  const check = (): Promise<boolean> =>
    file.isIntact(read).catch((error: unknown) => {
      if (isBadSector(error)) return false
      throw error
    })
  const isIntact = (await check()) || (await check())
  return { isIntact, bytes }
}

async function readFromDevice(disk: Disk, path: string): Promise<Buffer> {
  const content = Buffer.allocUnsafe(disk.stat(path)?.size ?? 0)
  const direct = (await disk.readDirect?.(path, content, 0)) ?? null
  if (direct !== null) return content.subarray(0, direct)
  // This read blocks, because on Windows a file that stayed open meanwhile could not be replaced by its owner.
  const file = disk.open(path, 'read')
  try {
    return content.subarray(0, file.read(content, 0))
  } finally {
    file.close()
  }
}

export function reportRewritten(onEvent: OnLogEvent, path: string): void {
  const message = `${path} was damaged, and this broker has stored it again. Nothing was lost. Check the disk`
  onEvent({ level: 'warn', event: 'log.file.rewritten', message, folder: parentOf(path), file: path })
}
