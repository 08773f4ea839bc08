/**
 * The open files of all logs of a broker: at most `openMax` descriptors for any number of partitions and
 * segments.
 *
 * `open` returns a File that takes a descriptor when it is used. The pool may close the descriptor between
 * two uses and opens it again on demand. It closes files without unsynced writes first, and picks among them
 * with the clock algorithm (second chance), whose cost does not grow with the number of open files.
 *
 * It may also close files with unsynced writes, because one turn can write to more partitions than there are
 * descriptors. That is safe on Linux: the pages stay dirty, fdatasync works on the file and not on the
 * descriptor, and a failed write-back is reported to the next descriptor if no other has seen it (errseq,
 * since 4.17). After a failed sync the pool keeps the file failed, so that a new descriptor cannot make a
 * later sync succeed.
 *
 * A reader may pin a file. That costs no descriptor until the owner closes the file, usually to delete it. From then on
 * the pool keeps a descriptor for the reader. So few files may be pinned that all of them can have one.
 */

import { assert } from '../../base/assert.ts'
import { Faulted, isDiskFull, OutOfResources } from '../../base/errors.ts'
import { Semaphore } from '../../io/waiting.ts'
import type { Disk, File, WritePurpose } from '../../io/world.ts'

export interface FilePoolOptions {
  readonly disk: Pick<Disk, 'open' | 'stat' | 'rename'>
  /** The maximum number of descriptors, at least 2. */
  readonly openMax: number
}

/** Keeps a file readable after its owner has closed and deleted it. */
export interface FilePin {
  /** Whether the owner has closed the file. */
  readonly isClosed: boolean
  /** Like `File.readAsync`. @throws Faulted */
  read(into: Buffer, position: number): Promise<number>
  /** Does nothing the second time. */
  release(): void
}

export class FilePool {
  readonly #disk: Pick<Disk, 'open' | 'stat' | 'rename'>
  readonly #openMax: number
  /** The maximum number of asynchronous operations in progress. It leaves descriptors for synchronous ones. */
  readonly #busyMax: number
  readonly #busy: Semaphore
  /** Open files without unsynced writes. */
  readonly #clean = new ClockRing()
  /** Open files with unsynced writes. */
  readonly #dirty = new ClockRing()
  /** The pins of each pinned file, with their `onClosed` callbacks. */
  readonly #pins = new Map<File, Map<FilePin, () => void>>()

  constructor(options: FilePoolOptions) {
    assert(options.openMax >= 2, 'a file pool may open two files')
    this.#disk = options.disk
    this.#openMax = options.openMax
    this.#busyMax = Math.max(1, Math.floor(options.openMax * 0.75))
    this.#busy = new Semaphore(this.#busyMax)
  }

  /** The number of open descriptors. */
  get openCount(): number {
    return this.#clean.size + this.#dirty.size
  }

  /** Like `Disk.open`, but the file is not opened or created before its first use. */
  open(path: string, mode: 'read' | 'write' | 'create', purpose?: WritePurpose): File {
    return new PooledFile(this, path, mode, purpose)
  }

  /** Renames a file of this pool. Operations in progress on it continue. @throws Faulted */
  rename(file: File, path: string, purpose?: WritePurpose): void {
    assert(file instanceof PooledFile, 'a pool renames its own files')
    this.#disk.rename(file.path, path, purpose)
    file.path = path
  }

  /**
   * Closes the descriptors of the idle files in `directory`. A file that is used again gets a new one. @throws Faulted
   */
  releaseDirectory(directory: string): void {
    const prefix = `${directory}/`
    for (const file of [...this.#clean, ...this.#dirty])
      if (file.isIdle && file.path.startsWith(prefix)) this.release(file)
  }

  /**
   * Frees the blocks that XFS preallocates beyond the end of a growing file, which can double the file's disk usage.
   * Truncating a file to its current size releases those blocks.
   */
  trimAll(): void {
    for (const file of [...this.#clean, ...this.#dirty]) file.trim()
  }

  /** Whether all of `files` may be pinned. Pins and asynchronous operations leave a descriptor for synchronous ones. */
  mayPin(files: readonly File[]): boolean {
    const added = files.filter((file) => !this.#pins.has(file)).length
    return (
      this.#pins.size + added + this.#busyMax < this.#openMax &&
      files.every((file) => file instanceof PooledFile && !file.isClosed)
    )
  }

  /** Pins a file for which `mayPin` holds. `onClosed` is called if the owner closes it before the pin is released. */
  pin(file: File, onClosed: () => void): FilePin {
    assert(file instanceof PooledFile, 'a pool pins its own files')
    const pins = this.#pins.get(file) ?? new Map<FilePin, () => void>()
    const pin: FilePin = {
      get isClosed() {
        return file.isClosed
      },
      read: (into, position) => this.run(file, (handle) => handle.readAsync(into, position), pin),
      release: () => {
        if (!pins.delete(pin) || pins.size > 0) return
        this.#pins.delete(file)
        if (file.isClosed) this.release(file)
      },
    }
    this.#pins.set(file, pins.set(pin, onClosed))
    return pin
  }

  /** Closes the descriptor of `file`, or opens one for its pins while the path is still valid. For PooledFile. */
  closed(file: PooledFile): void {
    const pins = this.#pins.get(file)
    if (pins === undefined) {
      this.release(file)
      return
    }
    for (const onClosed of pins.values()) onClosed()
    file.mode = 'read'
    try {
      this.acquire(file)
    } catch (error) {
      // The fault is not the owner's. Without a descriptor, the reads through the pins fail.
      if (!(error instanceof Faulted)) throw error
    }
  }

  /** Returns the descriptor of `file`, which it opens if necessary. For PooledFile. */
  acquire(file: PooledFile): File {
    if (file.handle === null) {
      if (this.openCount >= this.#openMax) this.#evict()
      file.handle = this.#open(file)
      this.updateRing(file)
      file.isUsed = false
    } else file.isUsed = true
    return file.handle
  }

  /** Opens the file. When sockets have taken the last descriptors, the pool closes one of its own and tries again. */
  #open({ path, mode, purpose }: PooledFile): File {
    try {
      return this.#disk.open(path, mode, purpose)
    } catch (error) {
      const victim = error instanceof OutOfResources ? this.#idleFile() : null
      if (victim === null) throw error
      this.release(victim)
      return this.#disk.open(path, mode, purpose)
    }
  }

  /** Moves an open file to the clean or the dirty ring after `isDirty` has changed. Called by PooledFile. */
  updateRing(file: PooledFile): void {
    const [to, from] = file.isDirty ? [this.#dirty, this.#clean] : [this.#clean, this.#dirty]
    from.delete(file)
    to.add(file)
  }

  release(file: PooledFile): void {
    file.handle?.close()
    file.handle = null
    this.#clean.delete(file)
    this.#dirty.delete(file)
  }

  size(file: PooledFile): number {
    if (file.handle === null) {
      const found = this.#disk.stat(file.path)
      if (found !== null) return found.size
    }
    return this.acquire(file).size()
  }

  /** Runs an asynchronous operation, during which the file keeps its descriptor. For PooledFile. */
  async run<Value>(
    file: PooledFile,
    action: (handle: File) => Promise<Value>,
    pin?: FilePin,
  ): Promise<Value> {
    if (!this.#busy.tryAcquire()) await this.#busy.acquire()
    file.busy++
    try {
      // A closed file is never opened again, because its path may name a different file by now.
      if (pin === undefined || file.handle === null) file.checkOpen()
      return await action(this.acquire(file))
    } finally {
      file.busy--
      this.#busy.release()
    }
  }

  #evict(): void {
    const victim = this.#idleFile()
    assert(victim !== null, 'a full file pool has an idle file')
    this.release(victim)
  }

  #idleFile(): PooledFile | null {
    return this.#clean.idle() ?? this.#dirty.idle()
  }
}

/**
 * A ring of open files for eviction by the clock algorithm; `#hand` points at the next candidate. A Set with an iterator
 * as its hand would leak: until the iterator advances, V8 keeps every hash table that the Set has discarded.
 */
class ClockRing {
  readonly #files: PooledFile[] = []
  #hand = 0

  get size(): number {
    return this.#files.length
  }

  [Symbol.iterator](): Iterator<PooledFile> {
    return this.#files.values()
  }

  add(file: PooledFile): void {
    if (this.#files[file.slot] !== file) file.slot = this.#files.push(file) - 1
  }

  delete(file: PooledFile): void {
    if (this.#files[file.slot] !== file) return
    const last = this.#files.pop()
    if (last === undefined || last === file) return
    last.slot = file.slot
    this.#files[last.slot] = last
  }

  /** An idle file that was not used since the hand last passed it; null if all are busy. */
  idle(): PooledFile | null {
    // Go round twice, because the first round may only clear `isUsed`.
    for (let left = 2 * this.size; left > 0; left--) {
      const file = this.#files[this.#hand % this.size]
      this.#hand = (this.#hand + 1) % this.size
      if (!file?.isIdle) continue
      if (!file.isUsed) return file
      file.isUsed = false
    }
    return null
  }
}

class PooledFile implements File {
  readonly purpose: WritePurpose | undefined
  path: string
  readonly #pool: FilePool
  mode: 'read' | 'write' | 'create'
  handle: File | null = null
  /** The file's index in its ring, while it has a descriptor. */
  slot = 0
  /** Whether the file was used again since it was opened, or since the hand last passed it. */
  isUsed = false
  /** The number of asynchronous operations in progress. */
  busy = 0
  isClosed = false
  #writes = 0
  #syncedWrites = 0
  #trimmedWrites = 0
  #failure: Faulted | null = null

  constructor(
    pool: FilePool,
    path: string,
    mode: 'read' | 'write' | 'create',
    purpose: WritePurpose | undefined,
  ) {
    this.purpose = purpose
    this.#pool = pool
    this.path = path
    this.mode = mode
  }

  /** Whether the pool may take the descriptor. A closed file has one only for its pins. */
  get isIdle(): boolean {
    return this.busy === 0 && !this.isClosed
  }

  get isDirty(): boolean {
    return this.#writes !== this.#syncedWrites
  }

  write(buffers: readonly Buffer[], position: number): void {
    this.#acquireForWriting().write(buffers, position)
  }

  async writeAsync(buffers: readonly Buffer[], position: number): Promise<void> {
    this.#checkWritable()
    this.#noteWrite()
    try {
      await this.#pool.run(this, (handle) => {
        this.#markCreated()
        return handle.writeAsync(buffers, position)
      })
    } catch (error) {
      if (!isDiskFull(error) || this.isClosed) throw error
      // Retry synchronously, because only synchronous writes can use the disk space that the broker sets aside for a
      // full disk (broker/storage/reserve-disk.ts).
      this.write(buffers, position)
    } finally {
      // Mark the file as dirty again, because a sync that ended during the write may have missed a part of it.
      this.#noteWrite()
    }
  }

  read(into: Buffer, position: number): number {
    this.checkOpen()
    return this.#pool.acquire(this).read(into, position)
  }

  async readAsync(into: Buffer, position: number): Promise<number> {
    this.checkOpen()
    return await this.#pool.run(this, (handle) => handle.readAsync(into, position))
  }

  async sync(): Promise<void> {
    this.#checkWritable()
    try {
      let writes = 0
      await this.#pool.run(this, (handle) => {
        writes = this.#writes
        return handle.sync()
      })
      this.#syncedWrites = Math.max(this.#syncedWrites, writes)
      if (this.handle !== null) this.#pool.updateRing(this)
    } catch (error) {
      this.#syncFailed(error)
    }
  }

  async writeThrough(bytes: Buffer, position: number): Promise<boolean> {
    this.#checkWritable()
    try {
      return await this.#pool.run(
        this,
        (handle) => handle.writeThrough?.(bytes, position) ?? Promise.resolve(false),
      )
    } catch (error) {
      return this.#syncFailed(error)
    }
  }

  #syncFailed(error: unknown): never {
    // Without a descriptor no sync began, so the file has not failed.
    if (!(error instanceof OutOfResources)) this.#failure = error as Faulted
    throw error
  }

  truncate(size: number): void {
    this.#acquireForWriting().truncate(size)
  }

  /** Frees the blocks that XFS preallocated past the file's end. No data changes, so errors are ignored. */
  trim(): void {
    if (!this.isIdle || this.#trimmedWrites === this.#writes) return
    this.#trimmedWrites = this.#writes
    try {
      this.handle?.truncate(this.handle.size())
    } catch (error) {
      if (!(error instanceof Faulted)) throw error
    }
  }

  size(): number {
    this.checkOpen()
    return this.#pool.size(this)
  }

  close(): void {
    if (this.isClosed) return
    this.isClosed = true
    this.#pool.closed(this)
  }

  #acquireForWriting(): File {
    this.#checkWritable()
    this.#noteWrite()
    const handle = this.#pool.acquire(this)
    this.#markCreated()
    return handle
  }

  #noteWrite(): void {
    const wasClean = !this.isDirty
    this.#writes++
    if (wasClean && this.handle !== null) this.#pool.updateRing(this)
  }

  /** Switches to mode 'write', so that reopening a deleted file fails instead of creating an empty one. */
  #markCreated(): void {
    if (this.mode === 'create') this.mode = 'write'
  }

  #checkWritable(): void {
    this.checkOpen()
    if (this.#failure !== null) throw this.#failure
  }

  /** Throws if the file is closed. That is no bug: a segment may be deleted while a read waits. @throws Faulted */
  checkOpen(): void {
    if (!this.isClosed) return
    throw new Faulted('disk', `use ${this.path}`, {
      cause: Object.assign(new Error('EBADF: the file is closed'), { code: 'EBADF' }),
    })
  }
}
