/** Small files that are read and replaced as a whole. */
import type { Disk, File, WritePurpose } from '../../io/world.ts'
import { type OnBadSector, readAroundBadSectors } from './bad-sectors.ts'
import type { FilePool } from './file-pool.ts'
import { temporarySuffix } from './names.ts'

interface Files {
  readonly disk: Disk
  /** The file pool, or the disk itself for a file outside the logs. */
  readonly files: Pick<FilePool, 'open'>
}

/** The content of the file, empty if it does not exist. @throws Faulted */
export function readWholeFile(options: Files, path: string): Buffer {
  return readWith(options, path, (file, bytes) => file.read(bytes, 0))
}

/** As `readWholeFile`, for content that the caller validates: bad sectors are read as zeros. */
export function readCheckedFile(options: Files, path: string, onBadSector?: OnBadSector): Buffer {
  return readWith(options, path, (file, bytes) => readAroundBadSectors(file, bytes, 0, onBadSector))
}

/** As `readCheckedFile`, for a file that may be lost. One with a bad sector is removed, because overwriting it would fail. */
export function readHintFile(options: Files, path: string): Buffer {
  let hasBadSector = false
  const bytes = readCheckedFile(options, path, () => {
    hasBadSector = true
  })
  if (hasBadSector) options.disk.remove(path)
  return bytes
}

function readWith({ disk, files }: Files, path: string, read: (file: File, into: Buffer) => number): Buffer {
  const size = disk.stat(path)?.size ?? 0
  const bytes = Buffer.allocUnsafe(size)
  if (size === 0) return bytes
  const file = files.open(path, 'read')
  try {
    return bytes.subarray(0, read(file, bytes))
  } finally {
    file.close()
  }
}

const smallFile = Buffer.allocUnsafeSlow(4096)

/** As `readCheckedFile`, for a file that is known to exist. A small one needs no `stat`, which costs more than its read. */
export function readExistingFile(options: Files, path: string, onBadSector?: OnBadSector): Buffer {
  const file = options.files.open(path, 'read')
  try {
    const size = readAroundBadSectors(file, smallFile, 0, onBadSector)
    if (size < smallFile.length) return Buffer.from(smallFile.subarray(0, size))
  } finally {
    file.close()
  }
  return readCheckedFile(options, path, onBadSector)
}

/** Writes `content` at the start of the file, without a sync. The file is created if necessary. @throws Faulted */
export function overwriteFile({ files }: Files, path: string, content: readonly Buffer[]): void {
  const file = files.open(path, 'create', 'control')
  try {
    file.write(content, 0)
  } finally {
    file.close()
  }
}

/**
 * Replaces the file atomically: after a crash it is the old one or the new one, whole. The new content is durable once
 * the caller has synced the directory.
 * @param content the bytes, or a function that writes them if they are too many to hold in memory
 * @throws Faulted
 */
export async function replaceWholeFile(
  { disk, files }: Files,
  path: string,
  content: readonly Buffer[] | ((file: File) => Promise<void>),
  purpose: WritePurpose = 'control',
): Promise<void> {
  const temporary = `${path}${temporarySuffix}`
  disk.remove(temporary)
  const file = files.open(temporary, 'create', purpose)
  try {
    if (typeof content === 'function') await content(file)
    else file.write(content, 0)
    await file.sync()
  } finally {
    file.close()
  }
  disk.rename(temporary, path, purpose)
}
