/**
 * A disk in memory: for brokers that keep nothing, and for tests of crashes. A process uses it through
 * `mount`. When the process is killed its mount becomes invalid, so that what it still does has no effect.
 *
 * There are two kinds of crashes. `kill` ends the processes, and the page cache survives. `losePower` loses a
 * random part of all that was not synced, file by file and name by name: a created, renamed or removed name
 * is durable only after `syncFolder`.
 *
 * `onOperation` injects faults. It sees every operation before it happens, and may return an error code, shorten a
 * write as a full disk does, fail a sync, or cut the power at this point.
 */

import { assert } from '../../base/assert.ts'
import { sizeOf } from '../../base/bytes.ts'
import { Faulted } from '../../base/errors.ts'
import { isForeignName } from '../../io/foreign-files.ts'
import type { Clock, Disk, File } from '../../io/world.ts'
import type { SeededRandom } from './seeded-random.ts'
import { SimContent, sectorSize, type WriteListener } from './sim-content.ts'
import { failure, partsOf, SimDirectory, type SimNode, simulated } from './sim-directory.ts'
import { WindowsRules } from './windows-rules.ts'

export interface DiskOperation {
  readonly kind:
    | 'create'
    | 'mkdir'
    | 'rename'
    | 'remove'
    | 'removeFolder'
    | 'syncFolder'
    | 'write'
    | 'truncate'
    | 'sync'
    | 'read'
  readonly path: string
  /** The length of a write. */
  readonly bytes: number
  /** By how much a write makes its file longer: what is written in place needs no space on a full disk. */
  readonly growth?: number
  /** Where a read begins. */
  readonly position?: number
}

/**
 * `code` is the error, such as ENOSPC or EIO; `written` is how many bytes of a write still reach the file.
 */
export type DiskFault = { readonly code: string; readonly written?: number } | 'powerOff'

export interface SimDiskOptions {
  readonly clock?: Pick<Clock, 'now'>
  /** Whether `losePower` will be called, which costs a copy of every write. */
  readonly canLosePower?: boolean
  /** Receives each write when it becomes durable. The disk tracks durability only with `canLosePower`. */
  readonly onDurable?: WriteListener | undefined
  readonly capacityBytes?: number
  /** Called before every change and every read; what it returns happens instead of the operation. */
  readonly onOperation?: (operation: DiskOperation) => DiskFault | undefined
  /**
   * Resolves when the device has finished a sync, a read, or the next part of a write; immediately by
   * default.
   */
  readonly device?: (operation: DiskOperation) => Promise<void>
  /**
   * How many bytes of a write are in the file while the device is still working on it; half of them by
   * default. The cut moves back to the start of its sector.
   */
  readonly partialBytes?: (bytes: number) => number
}

/** The free space that creating a directory needs: one block, as on ext4. It is not counted as used afterwards. */
const directoryBytes = 4096

export class SimDisk {
  readonly #options: SimDiskOptions
  readonly #root: SimDirectory
  /** The paths that running processes have locked. */
  readonly locks = new Set<string>()
  /** How many files and directories a process can have open. Beyond it the error is EMFILE. */
  openFilesMax = Infinity
  /** Whether the next mounts refuse what Windows refuses. */
  isWindows = false
  /** How many files the current process has open. */
  openFiles = 0
  /** Increases with every crash: mounts and files of an earlier incarnation are invalid. */
  #incarnation = 0
  #isPoweredOff = false
  /** The size of what other programs keep on the disk. */
  #foreignBytes = 0

  constructor(options: SimDiskOptions = {}) {
    this.#options = options
    this.#root = this.newDirectory()
  }

  /** Returns the disk as one process sees it, until the next crash. */
  mount(): Disk {
    const mount = new SimMount(this, this.#incarnation)
    return this.isWindows ? new WindowsRules(mount) : mount
  }

  /**
   * Ends all processes. What they wrote stays in the page cache, and the disk can be mounted again at once.
   */
  kill(): void {
    this.#incarnation++
    this.#isPoweredOff = false
    this.openFiles = 0
    this.locks.clear()
  }

  /** Cuts the power and restores it. Returns the paths of the files in which that has left garbage. */
  losePower(random: SeededRandom): string[] {
    assert(this.#options.canLosePower === true, 'the disk was made to lose power')
    this.kill()
    return this.#root.losePower(random).map((path) => `/${path}`)
  }

  /** Simulates other programs that fill the disk until `leftBytes` are free. null removes their files. */
  fill(leftBytes: number | null): void {
    this.#foreignBytes = 0
    if (leftBytes !== null) this.#foreignBytes = this.freeBytes() - leftBytes
  }

  /** Makes everything durable, as write-back does after a while. */
  syncAll(): void {
    this.#root.syncAll()
  }

  /** Changes a file without the knowledge of any process, as a failing disk does. */
  damage(path: string, change: (bytes: Buffer) => Buffer): void {
    this.#content(path).damage(change)
  }

  /** Returns the bytes of a file as processes see them. */
  bytesOf(path: string): Buffer {
    return Buffer.from(this.#content(path).bytes)
  }

  // -- for SimMount
  // ---------------------------------------------------------------------------------------------

  find(path: string): SimNode | null {
    let node: SimNode = this.#root
    for (const name of partsOf(path)) {
      const next: SimNode | undefined = node instanceof SimDirectory ? node.get(name) : undefined
      if (next === undefined) return null
      node = next
    }
    return node
  }

  newDirectory(): SimDirectory {
    return new SimDirectory(this.#options.canLosePower === true)
  }

  newContent(): SimContent {
    const content = new SimContent(this.#options.canLosePower === true, this.#options.onDurable)
    this.touch(content)
    return content
  }

  touch(content: SimContent): void {
    content.modifiedMs = this.#options.clock?.now() ?? 0
  }

  isAlive(incarnation: number): boolean {
    return incarnation === this.#incarnation && !this.#isPoweredOff
  }

  /** Returns the fault that replaces an operation, or null. */
  faultOf(operation: DiskOperation): { code: string; written: number } | null {
    const fault = this.#options.onOperation?.(operation)
    if (fault === undefined) return this.#fullFault(operation)
    if (fault !== 'powerOff') return { code: fault.code, written: fault.written ?? 0 }
    this.#isPoweredOff = true
    return { code: 'EIO', written: 0 }
  }

  /** Resolves when the device has finished, and never when the process has ended by then. */
  async device(operation: DiskOperation, incarnation: number): Promise<void> {
    await this.#options.device?.(operation)
    if (!this.isAlive(incarnation)) await new Promise<never>(() => {})
  }

  partialBytes(bytes: number): number {
    return this.#options.partialBytes?.(bytes) ?? bytes >> 1
  }

  freeBytes(): number {
    return this.totalBytes() - this.#root.bytes() - this.#foreignBytes
  }

  totalBytes(): number {
    return this.#options.capacityBytes ?? Number.MAX_SAFE_INTEGER
  }

  #fullFault(operation: DiskOperation): { code: string; written: number } | null {
    const { kind, growth = 0 } = operation
    const isBounded = this.#options.capacityBytes !== undefined || this.#foreignBytes !== 0
    if (!isBounded || (kind !== 'write' && kind !== 'mkdir')) return null
    const free = this.freeBytes()
    const needed = kind === 'mkdir' ? directoryBytes : growth
    const written = operation.bytes - growth + Math.max(0, free)
    return needed <= free || needed === 0 ? null : { code: 'ENOSPC', written }
  }

  #content(path: string): SimContent {
    const found = this.find(path)
    if (!(found instanceof SimContent)) throw failure(`open ${path}`, 'ENOENT')
    return found
  }
}

/** The simulated disk as one process sees it, until the process ends. */
class SimMount implements Disk {
  readonly #disk: SimDisk
  readonly #incarnation: number

  constructor(disk: SimDisk, incarnation: number) {
    this.#disk = disk
    this.#incarnation = incarnation
  }

  open(path: string, mode: 'read' | 'write' | 'create'): File {
    const found = this.#find(path)
    if (found instanceof SimDirectory) throw failure(`open ${path}`, 'EISDIR')
    this.checkDescriptors(`open ${path}`)
    if (found !== null) return new SimFile(this, path, found)
    if (mode !== 'create') throw failure(`open ${path}`, 'ENOENT')
    const { directory, name } = this.#parent(path, 'open')
    this.before({ kind: 'create', path, bytes: 0 })
    const content = this.#disk.newContent()
    directory.set(name, content)
    return new SimFile(this, path, content)
  }

  mkdir(path: string): void {
    let directory = this.#find('/')
    for (const name of partsOf(path)) {
      if (!(directory instanceof SimDirectory)) throw failure(`mkdir ${path}`, 'ENOTDIR')
      let next = directory.get(name)
      if (next === undefined) {
        this.before({ kind: 'mkdir', path, bytes: 0 })
        next = this.#disk.newDirectory()
        directory.set(name, next)
      }
      directory = next
    }
    if (!(directory instanceof SimDirectory)) throw failure(`mkdir ${path}`, 'EEXIST')
  }

  list(path: string): string[] {
    this.checkDescriptors(`list ${path}`)
    return [...this.#directory(path, 'list').names()].filter((name) => !isForeignName(name)).sort()
  }

  stat(path: string): { size: number; isFolder: boolean; modifiedMs: number } | null {
    const found = this.#find(path)
    if (found === null) return null
    if (found instanceof SimDirectory) return { size: 0, isFolder: true, modifiedMs: 0 }
    return { size: found.size, isFolder: false, modifiedMs: found.modifiedMs }
  }

  rename(from: string, to: string): void {
    const source = this.#parent(from, 'rename')
    const target = this.#parent(to, 'rename')
    if (source.directory.get(source.name) === undefined) throw failure(`rename ${from} to ${to}`, 'ENOENT')
    this.before({ kind: 'rename', path: to, bytes: 0 })
    source.directory.move(source.name, target.directory, target.name)
  }

  remove(path: string): void {
    const node = this.#find(path)
    if (node === null) return
    const { directory, name } = this.#parent(path, 'remove')
    if (node instanceof SimDirectory) throw failure(`remove ${path}`, 'EISDIR')
    this.before({ kind: 'remove', path, bytes: 0 })
    directory.delete(name)
  }

  async removeFolder(path: string): Promise<void> {
    if (this.#find(path) === null) return
    this.checkDescriptors(`remove directory ${path}`)
    const { directory, name } = this.#parent(path, 'remove directory')
    this.before({ kind: 'removeFolder', path, bytes: 0 })
    directory.delete(name)
  }

  async syncFolder(path: string): Promise<void> {
    const directory = this.#directory(path, 'sync directory')
    this.checkDescriptors(`sync directory ${path}`)
    const operation: DiskOperation = { kind: 'syncFolder', path, bytes: 0 }
    this.before(operation)
    const count = directory.pendingCount
    await this.device(operation)
    directory.syncNames(count)
  }

  freeBytes(_path: string): number {
    this.check('statfs')
    return this.#disk.freeBytes()
  }

  usedBytes(_path: string): number {
    this.check('statfs')
    return this.#disk.totalBytes() - this.#disk.freeBytes()
  }

  totalBytes(_path: string): number {
    this.check('statfs')
    return this.#disk.totalBytes()
  }

  lock(path: string): { release(): void } | null {
    const { locks } = this.#disk
    if (locks.has(path)) return null
    this.open(path, 'create').close()
    locks.add(path)
    let isHeld = true
    return {
      release: () => {
        if (isHeld && this.#disk.isAlive(this.#incarnation)) locks.delete(path)
        isHeld = false
      },
    }
  }

  // -- for SimFile
  // ------------------------------------------------------------------------------------------------

  check(what: string): void {
    if (!this.#disk.isAlive(this.#incarnation)) throw failure(what, 'EIO')
  }

  /** @throws OutOfResources when the process has no descriptor for one more file or directory */
  checkDescriptors(what: string): void {
    if (this.#disk.openFiles >= this.#disk.openFilesMax) throw failure(what, 'EMFILE')
  }

  countOpen(change: 1 | -1): void {
    if (this.#disk.isAlive(this.#incarnation)) this.#disk.openFiles += change
  }

  /** @throws Faulted when a fault replaces the operation */
  before(operation: DiskOperation): void {
    const fault = this.faultOf(operation)
    if (fault !== null) throw failure(`${operation.kind} ${operation.path}`, fault.code)
  }

  faultOf(operation: DiskOperation): { code: string; written: number } | null {
    this.check(`${operation.kind} ${operation.path}`)
    return this.#disk.faultOf(operation)
  }

  device(operation: DiskOperation): Promise<void> {
    return this.#disk.device(operation, this.#incarnation)
  }

  /** How many bytes of a write are in the file while the device is still working on it. */
  partialBytes(bytes: number): number {
    return this.#disk.partialBytes(bytes)
  }

  touch(content: SimContent): void {
    this.#disk.touch(content)
  }

  #find(path: string): SimContent | SimDirectory | null {
    this.check(`find ${path}`)
    return this.#disk.find(path)
  }

  #directory(path: string, what: string): SimDirectory {
    const found = this.#find(path)
    if (found === null) throw failure(`${what} ${path}`, 'ENOENT')
    if (!(found instanceof SimDirectory)) throw failure(`${what} ${path}`, 'ENOTDIR')
    return found
  }

  #parent(path: string, what: string): { directory: SimDirectory; name: string } {
    const parts = partsOf(path)
    const name = parts.pop()
    assert(name !== undefined, 'the root is not a file')
    return { directory: this.#directory(parts.join('/'), what), name }
  }
}

const writeThroughBytesMax = 4096

class SimFile implements File {
  readonly path: string
  readonly #mount: SimMount
  readonly #content: SimContent
  #isClosed = false

  constructor(mount: SimMount, path: string, content: SimContent) {
    this.#mount = mount
    this.path = path
    this.#content = content
    mount.countOpen(1)
  }

  write(buffers: readonly Buffer[], position: number): void {
    this.#check('write')
    const bytes = sizeOf(buffers)
    const fault = this.#mount.faultOf(this.#writing(bytes, position))
    this.#copy(buffers, position, 0, fault === null ? bytes : fault.written)
    if (fault !== null) throw failure(`write ${this.path}`, fault.code)
  }

  /** Writes in two parts, so that others can see the file while only the first is there. */
  async writeAsync(buffers: readonly Buffer[], position: number): Promise<void> {
    this.#check('write')
    const bytes = sizeOf(buffers)
    const operation = this.#writing(bytes, position)
    await this.#mount.device(operation)
    const fault = this.#mount.faultOf(operation)
    const end = fault === null ? bytes : fault.written
    const partial = this.#mount.partialBytes(bytes)
    // No crash cuts a write inside a sector: a disk writes whole ones, and Linux ends a killed write between pages.
    const some = partial >= end ? end : Math.max(0, partial - ((position + partial) % sectorSize))
    this.#copy(buffers, position, 0, some)
    if (some < end) {
      await this.#mount.device(operation)
      this.#copy(buffers, position, some, end)
    }
    if (fault !== null) throw failure(`write ${this.path}`, fault.code)
  }

  #writing(bytes: number, position: number): DiskOperation {
    const growth = Math.max(0, position + bytes - this.#content.size)
    return { kind: 'write', path: this.path, bytes, growth }
  }

  read(into: Buffer, position: number): number {
    this.#check('read')
    this.#mount.before({ kind: 'read', path: this.path, bytes: into.length, position })
    return this.#content.read(into, position)
  }

  async readAsync(into: Buffer, position: number): Promise<number> {
    this.#check('read')
    const operation: DiskOperation = { kind: 'read', path: this.path, bytes: into.length, position }
    this.#mount.before(operation)
    await this.#mount.device(operation)
    return this.#content.read(into, position)
  }

  async sync(): Promise<void> {
    this.#check('sync')
    const operation: DiskOperation = { kind: 'sync', path: this.path, bytes: 0 }
    const fault = this.#mount.faultOf(operation)
    const count = this.#content.pendingCount
    await this.#mount.device(operation)
    if (fault === null) return this.#content.makeDurable(count)
    this.#content.dropPending()
    throw new Faulted('disk', `sync ${this.path}`, { cause: simulated(fault.code) })
  }

  /** Declines larger writes, so that simulations cover both outcomes. */
  async writeThrough(bytes: Buffer, position: number): Promise<boolean> {
    if (bytes.length > writeThroughBytesMax) return false
    await this.writeAsync([bytes], position)
    await this.sync()
    return true
  }

  truncate(size: number): void {
    this.#check('truncate')
    this.#mount.before({ kind: 'truncate', path: this.path, bytes: size })
    this.#content.truncate(size)
  }

  size(): number {
    this.#check('stat')
    return this.#content.size
  }

  close(): void {
    if (!this.#isClosed) this.#mount.countOpen(-1)
    this.#isClosed = true
  }

  /**
   * Writes the bytes from `from` to `to` of the joined buffers, of which the first byte belongs at
   * `position`.
   */
  #copy(buffers: readonly Buffer[], position: number, from: number, to: number): void {
    let start = 0
    for (const buffer of buffers) {
      const piece = buffer.subarray(Math.max(0, from - start), Math.max(0, to - start))
      if (piece.length > 0) this.#content.write(piece, position + Math.max(from, start))
      start += buffer.length
    }
    if (to > from) this.#mount.touch(this.#content)
  }

  #check(what: string): void {
    if (this.#isClosed) throw failure(`${what} ${this.path}`, 'EBADF')
    this.#mount.check(`${what} ${this.path}`)
  }
}
