/** Refuses work that cannot fit, before it fills a disk that a broker may share. */
import { dirname } from '../../io/paths.ts'
import type { Disk } from '../../io/world.ts'
import { BackupFailed } from './format/errors.ts'

export class SpaceLacking extends BackupFailed {
  override name = 'SpaceLacking'
  readonly path: string
  readonly neededBytes: number
  readonly freeBytes: number

  constructor(path: string, neededBytes: number, freeBytes: number) {
    super(`${path} has too little disk space`)
    this.path = path
    this.neededBytes = neededBytes
    this.freeBytes = freeBytes
  }
}

/** @param path need not exist @throws SpaceLacking, Faulted */
export function checkSpace(disk: Disk, path: string, neededBytes: number): void {
  let existing = path
  while (disk.stat(existing) === null && dirname(existing) !== existing) existing = dirname(existing)
  const freeBytes = disk.freeBytes(existing)
  // Some file systems, such as mounted buckets, report no size at all.
  if (freeBytes < neededBytes && disk.totalBytes(existing) > 0)
    throw new SpaceLacking(path, Math.ceil(neededBytes), freeBytes)
}
