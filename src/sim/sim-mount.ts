import { assert } from '../base/assert.ts'
import { sizeOf } from '../base/buffers.ts'
import { diskFault, Faulted } from '../base/errors.ts'
import type { Disk, File } from '../io/world.ts'
import type { SimContent } from './sim-content.ts'
import type { DiskOperation, SimDisk } from './sim-disk.ts'
import { partsOf, SimFolder } from './sim-folder.ts'

/** The simulated disk as one process sees it, until the process ends. */
export class SimMount implements Disk {
  readonly #disk: SimDisk
  readonly #incarnation: number

  constructor(disk: SimDisk, incarnation: number) {
    this.#disk = disk
    this.#incarnation = incarnation
  }

  open(path: string, mode: 'read' | 'write' | 'create'): File {
    const found = this.#find(path)
    if (found instanceof SimFolder) throw failure(`open ${path}`, 'EISDIR')
    this.checkDescriptors(`open ${path}`)
    if (found !== null) return new SimFile(this, path, found)
    if (mode !== 'create') throw failure(`open ${path}`, 'ENOENT')
    const { folder, name } = this.#parent(path, 'open')
    this.before({ kind: 'create', path, bytes: 0 })
    const content = this.#disk.newContent()
    folder.set(name, content)
    return new SimFile(this, path, content)
  }

  mkdir(path: string): void {
    let folder = this.#find('/')
    for (const name of partsOf(path)) {
      if (!(folder instanceof SimFolder)) throw failure(`mkdir ${path}`, 'ENOTDIR')
      let next = folder.get(name)
      if (next === undefined) {
        this.before({ kind: 'mkdir', path, bytes: 0 })
        next = this.#disk.newFolder()
        folder.set(name, next)
      }
      folder = next
    }
    if (!(folder instanceof SimFolder)) throw failure(`mkdir ${path}`, 'EEXIST')
  }

  list(path: string): string[] {
    this.checkDescriptors(`list ${path}`)
    return [...this.#folder(path, 'list').names()].sort()
  }

  stat(path: string): { size: number; isFolder: boolean; modifiedMs: number } | null {
    const found = this.#find(path)
    if (found === null) return null
    if (found instanceof SimFolder) return { size: 0, isFolder: true, modifiedMs: 0 }
    return { size: found.size, isFolder: false, modifiedMs: found.modifiedMs }
  }

  rename(from: string, to: string): void {
    const source = this.#parent(from, 'rename')
    const target = this.#parent(to, 'rename')
    if (source.folder.get(source.name) === undefined) throw failure(`rename ${from} to ${to}`, 'ENOENT')
    this.before({ kind: 'rename', path: to, bytes: 0 })
    source.folder.move(source.name, target.folder, target.name)
  }

  remove(path: string): void {
    const { folder, name } = this.#parent(path, 'remove')
    const node = folder.get(name)
    if (node === undefined) return
    if (node instanceof SimFolder) throw failure(`remove ${path}`, 'EISDIR')
    this.before({ kind: 'remove', path, bytes: 0 })
    folder.delete(name)
  }

  /** Nothing on this disk slows other writers down. */
  readonly isBusy = false

  async removeFolder(path: string): Promise<void> {
    if (this.#find(path) === null) return
    this.checkDescriptors(`remove folder ${path}`)
    const { folder, name } = this.#parent(path, 'remove folder')
    this.before({ kind: 'removeFolder', path, bytes: 0 })
    folder.delete(name)
  }

  async syncFolder(path: string): Promise<void> {
    const folder = this.#folder(path, 'sync folder')
    this.checkDescriptors(`sync folder ${path}`)
    const operation: DiskOperation = { kind: 'syncFolder', path, bytes: 0 }
    this.before(operation)
    const count = folder.pendingCount
    await this.device(operation)
    folder.syncNames(count)
  }

  freeBytes(_path: string): number {
    this.check('statfs')
    return this.#disk.freeBytes()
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

  /** @throws OutOfResources when the process has no descriptor for one more file or folder */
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

  #find(path: string): SimContent | SimFolder | null {
    this.check(`find ${path}`)
    return this.#disk.find(path)
  }

  #folder(path: string, what: string): SimFolder {
    const found = this.#find(path)
    if (found === null) throw failure(`${what} ${path}`, 'ENOENT')
    if (!(found instanceof SimFolder)) throw failure(`${what} ${path}`, 'ENOTDIR')
    return found
  }

  #parent(path: string, what: string): { folder: SimFolder; name: string } {
    const parts = partsOf(path)
    const name = parts.pop()
    assert(name !== undefined, 'the root is not a file')
    return { folder: this.#folder(parts.join('/'), what), name }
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
    const some = Math.min(end, this.#mount.partialBytes(bytes))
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
    this.#mount.before({ kind: 'read', path: this.path, bytes: into.length })
    return this.#content.read(into, position)
  }

  async readAsync(into: Buffer, position: number): Promise<number> {
    this.#check('read')
    const operation: DiskOperation = { kind: 'read', path: this.path, bytes: into.length }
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

export function failure(operation: string, code: string): Faulted {
  return diskFault(operation, simulated(code))
}

function simulated(code: string): Error {
  return Object.assign(new Error(`${code}: simulated`), { code })
}
