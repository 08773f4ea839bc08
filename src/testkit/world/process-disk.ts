/**
 * A real or simulated disk, as seen by one broker "process" that runs inside this Node process. When the process ends,
 * its files are closed and its locks released, and what it still does has no effect.
 */
import { sizeOf } from '../../base/bytes.ts'
import { usedBytesOf } from '../../io/used-bytes.ts'
import { WaitList } from '../../io/waiting.ts'
import type { Disk, File, RemoveOptions } from '../../io/world.ts'
import { failure } from './sim-directory.ts'
import { UnsyncedWrites } from './unsynced-writes.ts'

/** A limit on free disk space. It outlives the process, because a full disk stays full after a restart. */
export interface SpaceLimit {
  /** The space that is left. It shrinks when a file grows. */
  freeBytes: number
  /** Whether the file at `path` grows regardless of this limit. */
  exempts(path: string): boolean
  /**
   * Whether an attempt to shrink the file at `path` fails with ENOSPC. A test uses this to keep a broker from shrinking
   * the files that the broker has preallocated for a full disk.
   */
  freezes(path: string): boolean
  /** Called for each write that fails with ENOSPC. */
  exceeded(): void
}

export class ProcessDisk implements Disk {
  readonly #disk: Disk
  readonly #limits: ReadonlySet<SpaceLimit>
  readonly #files = new Set<File>()
  readonly #locks = new Set<{ release(): void }>()
  /** The unsynced writes of each file that has been opened, by path. */
  readonly #unsynced = new Map<string, UnsyncedWrites>()
  readonly #whenIdle = new WaitList()
  #operations = 0
  #removals = 0
  #isAlive = true

  constructor(disk: Disk, limits: ReadonlySet<SpaceLimit>) {
    this.#disk = disk
    this.#limits = limits
  }

  open(path: string, mode: 'read' | 'write' | 'create'): File {
    const file = this.#live(this.#disk).open(path, mode)
    const unsynced = this.#unsynced.get(path) ?? new UnsyncedWrites()
    this.#unsynced.set(path, unsynced)
    this.#files.add(file)
    const forWrite = (buffers: readonly Buffer[], position: number): File => {
      const bytes = sizeOf(buffers)
      this.#takeSpace(this.#live(file), position + bytes)
      unsynced.beforeWrite(file, position, bytes)
      return file
    }
    return {
      path,
      write: (buffers, position) => forWrite(buffers, position).write(buffers, position),
      writeAsync: (buffers, position) =>
        this.#run(() => forWrite(buffers, position).writeAsync(buffers, position)),
      read: (into, position) => this.#live(file).read(into, position),
      readAsync: (into, position) => this.#run(() => file.readAsync(into, position)),
      sync: () => {
        const synced = unsynced.beforeSync()
        return this.#run(() => file.sync().then(synced))
      },
      truncate: (size) => {
        this.#checkMayShrink(path)
        this.#live(file).truncate(size)
        unsynced.truncated(size)
      },
      size: () => this.#live(file).size(),
      close: () => {
        if (this.#isAlive && this.#files.delete(file)) file.close()
      },
    }
  }

  mkdir(path: string): void {
    this.#live(this.#disk).mkdir(path)
  }
  list(path: string): string[] {
    return this.#live(this.#disk).list(path)
  }
  stat(path: string): ReturnType<Disk['stat']> {
    return this.#live(this.#disk).stat(path)
  }
  syncFolder(path: string): Promise<void> {
    return this.#run(() => this.#disk.syncFolder(path))
  }
  freeBytes(path: string): number {
    return Math.min(
      this.#live(this.#disk).freeBytes(path),
      ...[...this.#limits].map(({ freeBytes }) => freeBytes),
    )
  }
  usedBytes(path: string): number {
    return usedBytesOf(this.#live(this.#disk), path)
  }

  totalBytes(path: string): number {
    return this.#live(this.#disk).totalBytes(path)
  }

  rename(from: string, to: string): void {
    this.#live(this.#disk).rename(from, to)
    this.#unsynced.delete(to)
    const paths = this.#disk.stat(to)?.isFolder === true ? this.#pathsBelow(from) : [from]
    for (const path of paths) {
      const unsynced = this.#unsynced.get(path)
      this.#unsynced.delete(path)
      if (unsynced !== undefined) this.#unsynced.set(to + path.slice(from.length), unsynced)
    }
  }

  remove(path: string, options?: RemoveOptions): void {
    this.#checkMayShrink(path)
    this.#live(this.#disk).remove(path, options)
    this.#unsynced.delete(path)
  }

  removeFolder(path: string): Promise<void> {
    return this.#run(() => {
      for (const below of this.#pathsBelow(path)) this.#unsynced.delete(below)
      this.#removals++
      return this.#disk.removeFolder(path).finally(() => this.#removals--)
    })
  }

  lock(path: string): ReturnType<Disk['lock']> {
    const lock = this.#live(this.#disk).lock(path)
    if (lock === null) return null
    this.#locks.add(lock)
    return {
      release: () => {
        if (this.#isAlive && this.#locks.delete(lock)) lock.release()
      },
    }
  }

  /** Whether a directory is being removed in the background, so that listed files may disappear at any time. */
  get isRemovingDirectory(): boolean {
    return this.#removals > 0
  }

  /**
   * Ends the process, and resolves when the operations that it had begun are complete.
   * @param unsynced 'lost' also undoes every write that no sync has covered, as a power failure may
   */
  async end(unsynced: 'kept' | 'lost'): Promise<void> {
    this.#isAlive = false
    if (this.#operations > 0) await this.#whenIdle.wait()
    try {
      for (const file of this.#files) file.close()
      if (unsynced === 'lost') this.#undoWrites()
    } finally {
      for (const lock of this.#locks) lock.release()
      this.#files.clear()
      this.#locks.clear()
      this.#unsynced.clear()
    }
  }

  #undoWrites(): void {
    for (const [path, unsynced] of this.#unsynced) {
      if (unsynced.isEmpty || this.#disk.stat(path) === null) continue
      const file = this.#disk.open(path, 'write')
      try {
        unsynced.undo(file)
      } finally {
        file.close()
      }
    }
  }

  #pathsBelow(directory: string): string[] {
    return [...this.#unsynced.keys()].filter((path) => path.startsWith(`${directory}/`))
  }

  #takeSpace(file: File, end: number): void {
    if (this.#limits.size === 0) return
    const growth = Math.max(0, end - file.size())
    const limits = [...this.#limits].filter((limit) => !limit.exempts(file.path))
    const exceeded = limits.filter(({ freeBytes }) => growth > freeBytes)
    for (const limit of exceeded) limit.exceeded()
    if (exceeded.length > 0) throw failure(`write ${file.path}`, 'ENOSPC')
    for (const limit of limits) limit.freeBytes -= growth
  }

  #checkMayShrink(path: string): void {
    for (const limit of this.#limits) if (limit.freezes(path)) throw failure(`shrink ${path}`, 'ENOSPC')
  }

  #live<T>(target: T): T {
    if (!this.#isAlive) throw failure('use the disk of a process that has ended', 'EIO')
    return target
  }

  /** Runs and counts an operation. If the process ends first, the promise never settles, so its caller stops too. */
  #run<T>(operation: () => Promise<T>): Promise<T> {
    return new Promise((resolve, reject) => {
      if (!this.#isAlive) return
      const outcome = operation()
      this.#operations++
      const complete = (): void => {
        if (--this.#operations === 0) this.#whenIdle.resolveAll()
        if (this.#isAlive) outcome.then(resolve, reject)
      }
      outcome.then(complete, complete)
    })
  }
}
