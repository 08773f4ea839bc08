/**
 * The synchronous calls of node:fs that may wait for a device. file-caller.ts decides which thread makes them, so their
 * arguments and results must survive JSON.
 */
import * as fs from 'node:fs'
import { dirname } from 'node:path'
import { closeDescriptor } from './close-descriptor.ts'

const { O_CREAT, O_NOATIME = 0, O_RDONLY, O_WRONLY } = fs.constants

/** Files from this size on are freed on the thread pool. Removing a smaller one takes less than a millisecond. */
export const largeBytes = 4 * 1024 * 1024

interface EncodedWrite {
  readonly path: string
  readonly hex: string
  readonly position: number
}

/** Other users get no access, even in a directory whose mode lograft may not change. */
const fileMode = 0o640

/** @param data the memory that `read` fills and `write` writes */
export function fileCalls(data: Buffer) {
  return {
    open,
    close: (fd: number) => fs.closeSync(fd),
    read: (fd: number, length: number, position: number) => fs.readSync(fd, data, 0, length, position),
    write: (fd: number, length: number, position: number) => fs.writeSync(fd, data, 0, length, position),
    overwrite: (writes: readonly EncodedWrite[]) =>
      writes.every(({ path, hex, position }) => overwrite(path, Buffer.from(hex, 'hex'), position)),
    truncate,
    stat,
    list: (path: string) => fs.readdirSync(path),
    mkdir: makeDirectory,
    rename: (from: string, to: string) => fs.renameSync(from, to),
    unlink,
  }
}

/** Without O_NOATIME, a cached read updates the access time, for which it may wait for the file system's journal. */
function open(path: string, flags: number): number {
  try {
    return fs.openSync(path, flags | O_NOATIME, fileMode)
  } catch (error) {
    // Only a file's owner may use the flag.
    if (O_NOATIME === 0 || (error as NodeJS.ErrnoException).code !== 'EPERM') throw error
    return fs.openSync(path, flags, fileMode)
  }
}

/** Returns false after any failure, which the separate calls then report, or overcome with the disk reserve. */
function overwrite(path: string, bytes: Buffer, position: number): boolean {
  try {
    const fd = open(path, O_WRONLY | O_CREAT)
    try {
      return fs.writeSync(fd, bytes, 0, bytes.length, position) === bytes.length
    } finally {
      fs.closeSync(fd)
    }
  } catch {
    return false
  }
}

function truncate(fd: number, size: number): void {
  const { atime, mtime } = fs.fstatSync(fd)
  fs.ftruncateSync(fd, size)
  try {
    fs.futimesSync(fd, atime, mtime)
  } catch (error) {
    // Ignore EPERM: only a file's owner may restore its times, and a later time merely delays retention.
    if ((error as NodeJS.ErrnoException).code !== 'EPERM') throw error
  }
}

function stat(path: string): { size: number; isFolder: boolean; modifiedMs: number } | null {
  const found = fs.statSync(path, { throwIfNoEntry: false })
  if (found === undefined) return null
  return { size: found.size, isFolder: found.isDirectory(), modifiedMs: found.mtimeMs }
}

/** Removes a name, if it exists. With `keepsLarge`, returns the last descriptor of a large file, for the caller to close. */
function unlink(path: string, keepsLarge: boolean): number | null {
  const size = fs.lstatSync(path, { throwIfNoEntry: false })?.size
  if (size === undefined) return null
  let fd: number | null = null
  try {
    if (keepsLarge && size >= largeBytes) fd = fs.openSync(path, O_RDONLY)
  } catch {
    // Without a descriptor the removal is slower, but the file goes.
  }
  try {
    fs.unlinkSync(path)
    return fd
  } catch (error) {
    if (fd !== null) closeDescriptor(fd)
    throw error
  }
}

/**
 * Creates a directory and its missing parents. The `recursive` option of Node's mkdir never returns on a file system
 * that returns ENOENT although the parent exists, as /proc does.
 * @source MKDirpSync in Node's node_file.cc
 */
function makeDirectory(path: string, hasParent = false): void {
  try {
    fs.mkdirSync(path)
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException
    // For a root directory, Windows responds EPERM and macOS EISDIR.
    const mayExist = code === 'EEXIST' || code === 'EPERM' || code === 'EISDIR'
    if (mayExist && fs.statSync(path, { throwIfNoEntry: false })?.isDirectory()) return
    if (code !== 'ENOENT' || hasParent || dirname(path) === path) throw error
    makeDirectory(dirname(path))
    // Another process may create the directory in the meantime, as brokers do that share a store.
    makeDirectory(path, true)
  }
}
