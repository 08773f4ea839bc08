import { Faulted } from '../base/errors.ts'
import type { Disk } from './world.ts'

/**
 * Keeps users outside its group from reading what lograft has in a directory. The entries are restricted too, because the
 * directory may be a mount point that belongs to root. One with other programs' directories, such as /srv, keeps its mode.
 * @param isOwn whether lograft may have created an entry of this name
 * @throws Faulted
 */
export function makePrivate(disk: Disk, path: string, isOwn: (name: string) => boolean): void {
  if (disk.denyOthers === undefined) return
  const names = disk.list(path)
  for (const name of names.filter(isOwn)) disk.denyOthers(`${path}/${name}`)
  const isShared = names.some((name) => !isOwn(name) && mayBeDirectory(disk, `${path}/${name}`))
  if (!isShared) disk.denyOthers(path)
}

/** A different user's entry may be a link that this process cannot follow. */
function mayBeDirectory(disk: Disk, path: string): boolean {
  try {
    return disk.stat(path)?.isFolder === true
  } catch (error) {
    if (error instanceof Faulted) return true
    throw error
  }
}
