/** A copy in memory of a folder on any disk. */
import type { Disk } from '../io/world.ts'

/** By name: the bytes of a file, or a folder. */
export type FolderCopy = ReadonlyMap<string, Buffer | FolderCopy>

/** Synchronous, so that the copies of several running brokers are of one instant. */
export function copyFolder(disk: Disk, path: string): FolderCopy {
  const copy = new Map<string, Buffer | FolderCopy>()
  for (const name of disk.list(path)) {
    // Windows lets nobody read a file that is locked.
    if (name === 'lock') continue
    const at = `${path}/${name}`
    const { isFolder, size } = disk.stat(at) ?? { isFolder: false, size: 0 }
    if (isFolder) {
      copy.set(name, copyFolder(disk, at))
      continue
    }
    const file = disk.open(at, 'read')
    try {
      const bytes = Buffer.allocUnsafeSlow(size)
      copy.set(name, bytes.subarray(0, file.read(bytes, 0)))
    } finally {
      file.close()
    }
  }
  return copy
}

/** Replaces the folder at `path`, which no process may use. */
export async function replaceFolder(disk: Disk, path: string, copy: FolderCopy): Promise<void> {
  await disk.removeFolder(path)
  writeFolder(disk, path, copy)
}

function writeFolder(disk: Disk, path: string, copy: FolderCopy): void {
  disk.mkdir(path)
  for (const [name, content] of copy) {
    if (!Buffer.isBuffer(content)) {
      writeFolder(disk, `${path}/${name}`, content)
      continue
    }
    const file = disk.open(`${path}/${name}`, 'create')
    try {
      file.write([content], 0)
    } finally {
      file.close()
    }
  }
}
