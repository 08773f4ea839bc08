import type { Disk } from './world.ts'

/** The used space of the file system at `path`, also on an application's disk that does not report it. */
export function usedBytesOf(disk: Disk, path: string): number {
  return disk.usedBytes?.(path) ?? disk.totalBytes(path) - disk.freeBytes(path)
}
