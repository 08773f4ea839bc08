import { spawnSync } from 'node:child_process'
import * as fs from 'node:fs'
import { promisify } from 'node:util'
import { sizeOf } from '../base/bytes.ts'
import { DiskHung, diskFault, Faulted, FileHeld } from '../base/errors.ts'
import { alignedBuffer } from '../base/web-assembly.ts'
import { closeDescriptor } from './close-descriptor.ts'
import { readDirect } from './direct-read.ts'
import { DirectWriter } from './direct-writer.ts'
import { FileCaller } from './file-caller.ts'
import { largeBytes } from './file-calls.ts'
import { isForeignName } from './foreign-files.ts'
import { lockFile } from './node-lock.ts'
import { PageCacheCalls } from './page-cache-calls.ts'
import type { PoolCalls } from './pool-calls.ts'
import type { Disk, File, SmallWrite, WaitLimit } from './world.ts'

const { O_CREAT, O_RDONLY, O_RDWR } = fs.constants
const flags = { read: O_RDONLY, write: O_RDWR, create: O_RDWR | O_CREAT }

/** The error codes of a file system that cannot sync directories. */
const withoutDirectorySync = {
  posix: ['EINVAL'],
  windows: ['EINVAL', 'EPERM', 'EACCES', 'EISDIR', 'ENOTSUP'],
}

/** The limit on background removals, each of which may hold a descriptor. */
const removalsMax = 16

/** Counts the calls that may have deleted a file. A file that was open during none of them closes without `fstat`. */
interface Deletions {
  count: number
}

const stickyBit = 0o1000

/**
 * The disk of the machine, through node:fs. Calls that the page cache serves are synchronous; calls that may reach the
 * device use the thread pool.
 */
export class NodeDisk implements Disk {
  /** The number of background removals in progress: of large files and of directories. */
  #removals = 0
  /**
   * The errors of close(2) by path. They say that earlier writes may be lost, so the next sync of the file reports
   * them, as it would have if the descriptor had stayed open.
   */
  readonly #closeErrors = new Map<string, Error>()
  readonly #deletions: Deletions = { count: 0 }
  readonly #isWindows = process.platform === 'win32'
  readonly #caller = new FileCaller()
  readonly #pool: PoolCalls

  constructor(pool: PoolCalls = fs) {
    this.#pool = pool
  }

  limitWaits(limitMs: number, onFailure?: (cause: Error) => void): WaitLimit {
    // Reads need this addon from now on, and its file may be on the disk that will hang.
    PageCacheCalls.get()
    return this.#caller.limitWaits(limitMs, onFailure)
  }

  open(path: string, mode: 'read' | 'write' | 'create'): File {
    return attempt(`open ${path}`, () => {
      const fd = this.#caller.call('open', path, flags[mode])
      const closeErrors = mode === 'read' ? null : this.#closeErrors
      return new NodeFile(path, fd, closeErrors, this.#deletions, this.#caller, this.#pool)
    })
  }

  overwrite(writes: readonly SmallWrite[]): boolean {
    if (this.#caller.data === null) return false
    const encoded = writes.map(({ path, bytes, position }) => ({
      path,
      hex: bytes.toString('hex'),
      position,
    }))
    return attempt('write small files', () => this.#caller.call('overwrite', encoded))
  }

  mkdir(path: string): void {
    attempt(`mkdir ${path}`, () => this.#caller.call('mkdir', path))
  }

  denyOthers(path: string): boolean {
    if (this.#isWindows) return false
    try {
      const { mode } = fs.statSync(path)
      if ((mode & stickyBit) !== 0) return false
      if ((mode & fs.constants.S_IRWXO) !== 0) fs.chmodSync(path, mode & 0o7770)
      return true
    } catch {
      // File systems without modes refuse with various codes. A failing disk also fails the calls that follow.
      return false
    }
  }

  list(path: string): string[] {
    return attempt(`list ${path}`, () => this.#caller.call('list', path))
      .filter((name) => !isForeignName(name))
      .sort()
  }

  stat(path: string): { size: number; isFolder: boolean; modifiedMs: number } | null {
    return attempt(`stat ${path}`, () => this.#caller.call('stat', path))
  }

  rename(from: string, to: string): void {
    this.#deletions.count++
    attempt(`rename ${from} to ${to}`, () => this.#caller.call('rename', from, to))
  }

  remove(path: string): void {
    this.#deletions.count++
    attempt(`remove ${path}`, () => this.#unlink(path))
    this.#closeErrors.delete(path)
  }

  async removeFolder(path: string): Promise<void> {
    this.#deletions.count++
    this.#removals++
    try {
      // A file manager may create a file in a directory that has just been emptied.
      await fs.promises.rm(path, { recursive: true, force: true, maxRetries: 3 })
      for (const file of this.#closeErrors.keys())
        if (file.startsWith(`${path}/`)) this.#closeErrors.delete(file)
    } catch (cause) {
      const operation = `remove directory ${path}`
      const isInUse = (cause as NodeJS.ErrnoException).code === 'ENOTEMPTY'
      throw isInUse ? new FileHeld(operation, cause) : diskFault(operation, cause)
    } finally {
      this.#removals--
    }
  }

  /**
   * Removes the name at once. The blocks and pages of a large file, which take the kernel 0.3 s for each
   * gigabyte, are freed when the thread pool closes the last descriptor.
   */
  #unlink(path: string): void {
    const fd = this.#caller.call('unlink', path, !this.#isWindows && this.#removals < removalsMax)
    if (fd === null) return
    this.#removals++
    // A failure to close loses no data, since nothing was written through this descriptor.
    this.#pool.close(fd, () => this.#removals--)
  }

  allocateAligned(bytes: number): Buffer | undefined {
    try {
      return alignedBuffer(bytes)
    } catch {
      return undefined // WebAssembly is turned off, or the address space is limited
    }
  }

  readDirect(path: string, into: Buffer, position: number): Promise<number | null> {
    return readDirect(this, path, into, position)
  }

  async syncFolder(path: string): Promise<void> {
    const operation = `sync directory ${path}`
    const unsupported = withoutDirectorySync[this.#isWindows ? 'windows' : 'posix']
    const isUnsupported = (cause: unknown) =>
      unsupported.includes((cause as NodeJS.ErrnoException).code ?? '')
    // Windows flushes only a handle with write access, which other systems refuse for a directory.
    const access = this.#isWindows ? O_RDWR : O_RDONLY
    let fd: number
    try {
      fd = this.#caller.data === null ? fs.openSync(path, access) : await promisify(fs.open)(path, access)
    } catch (cause) {
      if (isUnsupported(cause)) return
      throw diskFault(operation, cause)
    }
    await new Promise<void>((resolve, reject) => {
      this.#pool.fsync(fd, (syncError) => {
        const closeError = closeDescriptor(fd)
        const cause = syncError === null || isUnsupported(syncError) ? closeError : syncError
        if (cause === null) resolve()
        else reject(new Faulted('disk', operation, { cause }))
      })
    })
  }

  freeBytes(path: string): number {
    return attempt(`statfs ${path}`, () => spaceOf(path).freeBytes)
  }

  usedBytes(path: string): number {
    return attempt(`statfs ${path}`, () => spaceOf(path).usedBytes)
  }

  totalBytes(path: string): number {
    return attempt(`statfs ${path}`, () => spaceOf(path).totalBytes)
  }

  lock(path: string): { release(): void } | null {
    return attempt(`lock ${path}`, () => lockFile(path))
  }
}

/** Reads of this size go through a backlog, and exceed the kernel's usual readahead, so each would wait for the disk. */
const sequentialReadBytesMin = 512 * 1024

class NodeFile implements File {
  readonly path: string
  readonly #fd: number
  /**
   * The number of calls in progress on the thread pool. The descriptor is closed only after them, or the next open
   * would reuse its number and the calls would reach another file.
   */
  #pending = 0
  #isClosed = false
  /** The writer for `writeThrough`: undefined until its first call, null where direct writes are not available. */
  #direct: DirectWriter | null | undefined

  /** The disk's map of close(2) errors; null for a file that is only read. */
  readonly #closeErrors: Map<string, Error> | null
  readonly #deletions: Readonly<Deletions>
  readonly #deletionsAtOpen: number
  readonly #caller: FileCaller
  readonly #pool: PoolCalls

  constructor(
    path: string,
    fd: number,
    closeErrors: Map<string, Error> | null,
    deletions: Deletions,
    caller: FileCaller,
    pool: PoolCalls,
  ) {
    this.#pool = pool
    this.#caller = caller
    this.#deletions = deletions
    this.#deletionsAtOpen = deletions.count
    this.#closeErrors = closeErrors
    this.path = path
    this.#fd = fd
  }

  write(buffers: readonly Buffer[], position: number): void {
    try {
      this.#checkOpen()
      for (const left = new Unwritten(buffers, position); !left.isEmpty;) {
        const written = this.#writeSome(left.rest, left.at)
        if (written === 0) throw nothingWritten()
        left.wrote(written)
      }
    } catch (cause) {
      throw diskFault(`write ${this.path}`, cause)
    }
  }

  writeAsync(buffers: readonly Buffer[], position: number): Promise<void> {
    const operation = `write ${this.path}`
    return new Promise((resolve, reject) => {
      this.#begin(operation)
      const left = new Unwritten(buffers, position)
      const end = (cause: Error | null): void => {
        this.#finish()
        if (cause === null) resolve()
        else reject(diskFault(operation, cause))
      }
      const step = (): void => {
        this.#pool.writev(this.#fd, left.rest, left.at, (cause, written) => {
          if (cause !== null) return end(cause)
          if (written === 0) return end(nothingWritten())
          left.wrote(written)
          if (left.isEmpty) end(null)
          else step()
        })
      }
      if (left.isEmpty) end(null)
      else step()
    })
  }

  #writeSome(buffers: readonly Buffer[], position: number): number {
    const { data } = this.#caller
    if (data !== null) {
      this.#caller.checkIdle()
      let length = 0
      for (const buffer of buffers) length += buffer.copy(data, length)
      return this.#caller.call('write', this.#fd, length, position)
    }
    const [first] = buffers
    if (first === undefined || buffers.length > 1) return fs.writevSync(this.#fd, buffers, position)
    return fs.writeSync(this.#fd, first, 0, first.length, position)
  }

  /** Cached bytes never go through the thread. Where the kernel cannot tell, the caller's guess is trusted. */
  #readSome(into: Buffer, at: number, position: number): number {
    const { data } = this.#caller
    const length = into.length - at
    const cached =
      data && PageCacheCalls.get()?.readCached(this.#fd, at === 0 ? into : into.subarray(at), position)
    if (typeof cached === 'number') return cached
    if (data !== null && cached === 'uncached')
      return data.copy(
        into,
        at,
        0,
        this.#caller.call('read', this.#fd, Math.min(length, data.length), position),
      )
    this.#caller.checkIdle()
    return fs.readSync(this.#fd, into, at, length, position)
  }

  read(into: Buffer, position: number): number {
    return attempt(`read ${this.path}`, () => {
      this.#checkOpen()
      let done = 0
      while (done < into.length) {
        const got = this.#readSome(into, done, position + done)
        if (got === 0) break
        done += got
      }
      return done
    })
  }

  readAsync(into: Buffer, position: number): Promise<number> {
    const operation = `read ${this.path}`
    return new Promise((resolve, reject) => {
      this.#begin(operation)
      if (into.length >= sequentialReadBytesMin) PageCacheCalls.get()?.widenReadahead(this.#fd)
      let done = 0
      const step = (): void => {
        this.#pool.read(this.#fd, into, done, into.length - done, position + done, (cause, got) => {
          if (cause === null) {
            done += got
            if (got > 0 && done < into.length) return step()
          }
          this.#finish()
          if (cause === null) resolve(done)
          else reject(new Faulted('disk', operation, { cause }))
        })
      }
      step()
    })
  }

  sync(): Promise<void> {
    const operation = `fdatasync ${this.path}`
    return new Promise((resolve, reject) => {
      this.#begin(operation)
      this.#pool.fdatasync(this.#fd, (syncError) => {
        const cause = syncError ?? this.#closeErrors?.get(this.path) ?? null
        this.#closeErrors?.delete(this.path)
        this.#finish()
        if (cause === null) resolve()
        else reject(new Faulted('disk', operation, { cause }))
      })
    })
  }

  writeThrough(bytes: Buffer, position: number): Promise<boolean> {
    const operation = `write and sync ${this.path}`
    return new Promise((resolve, reject) => {
      attempt(operation, () => this.#checkOpen())
      if (this.#direct === undefined) this.#direct = DirectWriter.open(this.#fd)
      if (this.#direct?.accepts(bytes.length, position) !== true) return resolve(false)
      this.#begin(operation)
      this.#direct.write(bytes, position, (cause, isWritten) => {
        this.#finish()
        if (cause === null) resolve(isWritten)
        else reject(new Faulted('disk', operation, { cause }))
      })
    })
  }

  truncate(size: number): void {
    attempt(`truncate ${this.path}`, () => {
      this.#checkOpen()
      this.#caller.call('truncate', this.#fd, size)
    })
  }

  size(): number {
    return attempt(`stat ${this.path}`, () => {
      this.#checkOpen()
      return fs.fstatSync(this.#fd).size
    })
  }

  close(): void {
    if (this.#isClosed) return
    this.#isClosed = true
    if (this.#pending === 0) this.#closeDescriptors(false)
  }

  /** @param isInPool for a close that follows an asynchronous call, because no caller could learn that it is overdue */
  #closeDescriptors(isInPool: boolean): void {
    const onClosed = (error: Error | null): void => {
      if (error !== null && !(error instanceof DiskHung)) this.#closeErrors?.set(this.path, error)
    }
    this.#direct?.close(this.#caller.data !== null)
    if (this.#deletions.count > this.#deletionsAtOpen && isLargeAndDeleted(this.#fd)) {
      // Closing frees the file's blocks, which takes too long for the event loop. A failure loses no data.
      this.#pool.close(this.#fd, () => {})
    } else if (isInPool) this.#pool.close(this.#fd, onClosed)
    else {
      try {
        this.#caller.call('close', this.#fd)
      } catch (error) {
        onClosed(error as Error)
      }
    }
  }

  #begin(operation: string): void {
    attempt(operation, () => this.#checkOpen())
    this.#pending++
  }

  #finish(): void {
    this.#pending--
    if (this.#isClosed && this.#pending === 0) this.#closeDescriptors(this.#caller.data !== null)
  }

  #checkOpen(): void {
    if (this.#isClosed) throw Object.assign(new Error('EBADF: the file is closed'), { code: 'EBADF' })
  }
}

/** The ENOSPC error for a write of 0 bytes, which is how a full disk may end a series of short writes. */
function nothingWritten(): Error {
  return Object.assign(new Error('ENOSPC: nothing was written'), { code: 'ENOSPC' })
}

/** The buffers that are not written yet, and their position in the file. */
class Unwritten {
  rest: readonly Buffer[]
  at: number
  #bytes: number

  constructor(buffers: readonly Buffer[], position: number) {
    this.rest = buffers
    this.at = position
    this.#bytes = sizeOf(buffers)
  }

  get isEmpty(): boolean {
    return this.#bytes === 0
  }

  wrote(count: number): void {
    this.#bytes -= count
    this.at += count
    if (this.#bytes > 0) this.rest = after(this.rest, count)
  }
}

/** `buffers` without their first `count` bytes. */
function after(buffers: readonly Buffer[], count: number): readonly Buffer[] {
  let skip = count
  let index = 0
  for (let first = buffers[0]; first !== undefined && skip >= first.length; first = buffers[index]) {
    skip -= first.length
    index++
  }
  const rest = buffers.slice(index)
  if (skip > 0 && rest[0] !== undefined) rest[0] = rest[0].subarray(skip)
  return rest
}

function attempt<Value>(operation: string, action: () => Value): Value {
  try {
    return action()
  } catch (cause) {
    throw diskFault(operation, cause)
  }
}

/** Caches the block sizes measured with `df`, by the type and `bsize` of the file system. */
const blockSizes = new Map<string, number>()

function spaceOf(path: string): Record<'freeBytes' | 'usedBytes' | 'totalBytes', number> {
  const found = fs.statfsSync(path)
  const blockBytes = blockBytesOf(found, path)
  return {
    freeBytes: found.bavail * blockBytes,
    usedBytes: (found.blocks - found.bfree) * blockBytes,
    totalBytes: found.blocks * blockBytes,
  }
}

/**
 * Returns the unit of the block counts of statfs. That is `frsize`, which Node reports only with libuv 1.52 or later.
 * Without it, a large `bsize` is checked with `df`: on Docker Desktop's shared directories it is 256 times too high.
 */
function blockBytesOf(
  { frsize, bsize, blocks, type }: fs.StatsFs & { frsize?: number },
  path: string,
): number {
  if (frsize !== undefined && frsize > 0) return frsize
  if (bsize <= 4096 || process.platform === 'win32') return bsize
  const key = `${type} ${bsize}`
  const known = blockSizes.get(key)
  if (known !== undefined) return known
  const { stdout } = spawnSync('df', ['-Pk', '--', path], { encoding: 'utf8', timeout: 2000 })
  const totalKiB = Number(/(\d+)\s+\d+\s+-?\d+\s+\d+%/.exec(stdout ?? '')?.[1])
  const measured = 2 ** Math.round(Math.log2((totalKiB * 1024) / blocks))
  const blockBytes = measured >= 512 && measured < bsize ? measured : bsize
  blockSizes.set(key, blockBytes)
  return blockBytes
}

function isLargeAndDeleted(fd: number): boolean {
  try {
    const { nlink, size } = fs.fstatSync(fd)
    return nlink === 0 && size >= largeBytes
  } catch {
    return false // the close that follows reports what is wrong with the descriptor
  }
}
