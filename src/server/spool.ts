/**
 * Temporary files for what slow clients have not finished sending or reading, while memory is short. A file is open
 * only during one operation, so thousands of them take no descriptors. Nothing is synced.
 */
import type { BufferPool } from '../base/buffer-pool.ts'
import { sizeOf } from '../base/bytes.ts'
import { Faulted } from '../base/errors.ts'
import type { BrokerEvent } from '../base/event.ts'
import { EventLimiter } from '../io/event-limiter.ts'
import { EvictedBytes, type FileCopy } from '../io/evicted-bytes.ts'
import type { Disk, File, Random, World } from '../io/world.ts'
import { applyKeystream } from './spool-cipher.ts'

export interface SpoolOptions {
  readonly world: Pick<World, 'disk' | 'clock' | 'buffers' | 'random'>
  readonly dataDir: string
  /** The disk space that the logs can do without (broker/storage/space-plan.ts). */
  readonly space: { allowance(purpose: 'optional'): number; take(bytes: number): void }
  readonly onEvent: (event: BrokerEvent) => void
}

const spoolBytesMax = 8 * 1024 ** 3
const eventIntervalMs = 600_000

export class Spool {
  /** The size of all files. */
  bytes = 0
  readonly disk: Disk
  readonly buffers: BufferPool
  readonly random: Random
  readonly directory: string
  readonly #space: SpoolOptions['space']
  readonly #events: EventLimiter<BrokerEvent>
  #serial = 0

  constructor({ world: { disk, clock, buffers, random }, dataDir, space, onEvent }: SpoolOptions) {
    this.disk = disk
    this.buffers = buffers
    this.random = random
    this.directory = `${dataDir}/spool`
    this.#space = space
    this.#events = new EventLimiter({ clock, onEvent, countMax: 1, intervalMs: eventIntervalMs })
  }

  /** Removes the files that a crash has left, and no others: the directory may be older than the broker's use of it. */
  clear(): void {
    const { disk, directory } = this
    try {
      if (disk.stat(directory) === null) return
      for (const name of disk.list(directory))
        if (/^[1-9]\d*$/.test(name)) disk.remove(`${directory}/${name}`)
    } catch (error) {
      this.failed(error)
    }
  }

  /** The file appears on the disk with its first write. */
  createFile(): SpoolFile {
    return new SpoolFile(this, `${this.directory}/${++this.#serial}`)
  }

  /** Writes runs of buffers to one file, which is removed when all are read or discarded. null if that has failed. */
  async evict(runs: readonly (readonly Buffer[])[]): Promise<EvictedBytes[] | null> {
    const file = this.createFile()
    if (!(await file.appendAsync(runs.flat()))) {
      file.remove()
      return null
    }
    const unread = new Set(runs.keys())
    let end = 0
    return runs.map((run, index) => {
      const copy = this.#copyIn(file, end, unread, index)
      end += sizeOf(run)
      return new EvictedBytes(run, copy)
    })
  }

  /** This is a method of its own, so that the closures cannot keep the evicted buffers alive. */
  #copyIn(file: SpoolFile, start: number, unread: Set<number>, index: number): FileCopy {
    return {
      isCached: false,
      read: (at, length) => file.read(this.buffers.take(length), start + at),
      release: () => {
        if (unread.delete(index) && unread.size === 0) file.remove()
      },
    }
  }

  /** For SpoolFile. The spool leaves as much spare disk space as it takes, so it never fills the disk. */
  allocate(bytes: number): boolean {
    if (this.bytes + bytes > Math.min(spoolBytesMax, this.#space.allowance('optional') - bytes)) {
      this.#reportUnavailable(`it holds ${this.bytes} bytes, and may take no more disk space`)
      return false
    }
    this.bytes += bytes
    this.#space.take(bytes)
    return true
  }

  /** For SpoolFile. Reports a fault of the disk, and throws any other error again. */
  failed(error: unknown): void {
    if (!(error instanceof Faulted)) throw error
    this.#reportUnavailable(error.description)
  }

  #reportUnavailable(cause: string): void {
    this.#events.reportLimited('', {
      level: 'warn',
      event: 'spool.unavailable',
      message:
        `${this.directory} cannot take the bytes of slow clients: ${cause}. While they fill the memory, ` +
        'large requests and fetches of other clients may wait. Free disk space, or add memory',
    })
  }
}

export class SpoolFile {
  bytes = 0
  readonly path: string
  readonly #spool: Spool

  constructor(spool: Spool, path: string) {
    this.#spool = spool
    this.path = path
  }

  /** Returns false if the caller has to keep the bytes in memory. @param key encrypts them, unless it is null */
  append(buffer: Buffer, key: Buffer | null): boolean {
    if (!this.#spool.allocate(buffer.length)) return false
    let file: File | undefined
    try {
      file = this.#openToWrite()
      file.write([key === null ? buffer : applyKeystream(key, this.bytes, buffer)], this.bytes)
      this.bytes += buffer.length
      return true
    } catch (error) {
      return this.#writeFailed(buffer.length, error)
    } finally {
      file?.close()
    }
  }

  /** As `append`, on the thread pool. */
  async appendAsync(buffers: readonly Buffer[]): Promise<boolean> {
    const bytes = sizeOf(buffers)
    if (!this.#spool.allocate(bytes)) return false
    let file: File | undefined
    try {
      file = this.#openToWrite()
      await file.writeAsync(buffers, this.bytes)
      this.bytes += bytes
      return true
    } catch (error) {
      return this.#writeFailed(bytes, error)
    } finally {
      file?.close()
    }
  }

  /** Fills `into`, and resolves with it. @throws Faulted */
  async read(into: Buffer, position: number): Promise<Buffer> {
    const file = this.#spool.disk.open(this.path, 'read')
    try {
      const got = await file.readAsync(into, position)
      if (got < into.length) throw new Faulted('bytes', `${this.path} ends at ${position + got}`)
      return into
    } finally {
      file.close()
    }
  }

  remove(): void {
    this.#spool.bytes -= this.bytes
    this.bytes = 0
    try {
      this.#spool.disk.remove(this.path)
    } catch (error) {
      this.#spool.failed(error)
    }
  }

  #openToWrite(): File {
    const { disk, directory } = this.#spool
    if (this.bytes === 0) disk.mkdir(directory)
    return disk.open(this.path, 'create')
  }

  #writeFailed(bytes: number, error: unknown): false {
    this.#spool.bytes -= bytes
    this.#spool.failed(error)
    return false
  }
}
