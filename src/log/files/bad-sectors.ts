import { type Faulted, isBadSector } from '../../base/errors.ts'
import type { File } from '../../io/world.ts'

/** The system reads files in pages, so one bad sector costs this much. */
export const badSectorBytes = 4096

export type OnBadSector = (fault: Faulted) => void

/**
 * As `File.read`, but pages that fail twice with EIO are read as zeros. The caller's checksum then fails, so it treats
 * a bad sector like any other damage. @throws Faulted
 */
export function readAroundBadSectors(
  file: File,
  into: Buffer,
  position: number,
  onBadSector?: OnBadSector,
): number {
  try {
    return file.read(into, position)
  } catch (error) {
    if (!isBadSector(error)) throw error
  }
  const length = Math.max(0, Math.min(into.length, file.size() - position))
  for (let at = 0; at < length;) {
    const page = into.subarray(at, Math.min(length, at + badSectorBytes - ((position + at) % badSectorBytes)))
    try {
      page.fill(0, file.read(page, position + at))
    } catch (error) {
      if (!isBadSector(error)) throw error
      page.fill(0)
      onBadSector?.(error)
    }
    at += page.length
  }
  return length
}

/** As `readAroundBadSectors`, in the thread pool. @throws Faulted */
export async function readAroundBadSectorsAsync(
  file: Pick<File, 'readAsync'>,
  into: Buffer,
  position: number,
): Promise<number> {
  try {
    return await file.readAsync(into, position)
  } catch (error) {
    if (!isBadSector(error)) throw error
  }
  const firstBytes = badSectorBytes - (position % badSectorBytes)
  if (into.length <= firstBytes) return into.fill(0).length
  // The range is halved at a page boundary, so that its readable parts take few reads.
  const half = firstBytes + Math.floor((into.length - firstBytes) / badSectorBytes / 2) * badSectorBytes
  const got = await readAroundBadSectorsAsync(file, into.subarray(0, half), position)
  return got < half
    ? got
    : half + (await readAroundBadSectorsAsync(file, into.subarray(half), position + half))
}
