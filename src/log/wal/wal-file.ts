/** One file of the write-ahead log: `<generation, 20 digits>-<id in hex>.wal`. */
import type { File, Random } from '../../io/world.ts'
import type { FilePool } from '../files/file-pool.ts'
import { offsetName } from '../files/names.ts'
import { Preallocation } from '../segment/preallocation.ts'
import { fileIdBytes } from './frames.ts'
import { type StoredRecords, scanWalFile } from './stored-records.ts'

const namePattern = /^(\d{20})-([0-9a-f]{16})\.wal$/
/** A write-ahead log file grows ahead of its data by appending zeros. One step appends at most this many bytes. */
const zerosMax = 1_048_576

/**
 * The id of a file that waits for its next use begins with this many zero bytes. The rest stays random: 0.4 reads such a
 * file, and with a predictable id the bytes of a record could pass for a frame.
 */
const spareZeros = 4

/** A random id that is not that of a spare file. */
export function newFileId(random: Random): Buffer {
  return random.bytes(fileIdBytes).fill(1, 0, 1)
}

export interface WalFileName {
  /** A sequence number that orders the files. */
  readonly generation: number
  readonly id: Buffer
}

/** Parses the name of a write-ahead log file; null for any other name. */
export function parseWalFileName(name: string): WalFileName | null {
  const [, generation, id] = namePattern.exec(name) ?? []
  return id === undefined ? null : { generation: Number(generation), id: Buffer.from(id, 'hex') }
}

export class WalFile {
  /** The names of the logs whose records here may not be durable in their segments. `reuse` creates a new set. */
  holders = new Set<string>()
  readonly #files: FilePool
  readonly #directory: string
  readonly #file: File
  readonly #preallocation: Preallocation
  #name: WalFileName
  /** Where the durable frames end. */
  #end = 0
  /** The furthest end of frames in this or an earlier use of the file. Writes below it need no new disk blocks. */
  #allocatedEnd = 0
  /** What `load` has found, for the logs that have yet to replay it. */
  #loaded = new Map<string, StoredRecords>()
  /** The earliest append time of the records in this or an earlier use, whose bytes may still be in the file. */
  oldestAppendMs = Infinity
  /**
   * False for the file of an earlier process, for one with deleted records, and after a failure: its pages may never
   * reach the disk (R-15).
   */
  isReusable: boolean

  constructor(files: FilePool, directory: string, name: WalFileName, mode: 'create' | 'read') {
    this.#files = files
    this.#directory = directory
    this.#name = name
    this.#file = files.open(this.#pathOf(name), mode)
    this.#preallocation = new Preallocation(this.#file)
    this.isReusable = mode === 'create'
  }

  get path(): string {
    return this.#file.path
  }

  get name(): string {
    return this.path.slice(this.#directory.length + 1)
  }

  get id(): Buffer {
    return this.#name.id
  }

  get end(): number {
    return this.#end
  }

  /** Scans the file of an earlier process. @throws Faulted */
  async load(): Promise<void> {
    if (this.id.readUIntBE(0, spareZeros) === 0) return
    this.#loaded = await scanWalFile(this.#file, this.id, this.#file.size())
    for (const name of this.#loaded.keys()) this.holders.add(name)
  }

  /** The records of a holder. Only a log that this process opens a second time needs a new scan. @throws Faulted */
  async recordsOf(name: string): Promise<StoredRecords | undefined> {
    return this.#loaded.get(name) ?? (await scanWalFile(this.#file, this.id, this.#end)).get(name)
  }

  release(name: string): void {
    this.holders.delete(name)
    this.#loaded.delete(name)
  }

  /** Creates the file, which is durable once the caller has synced the directory. @throws Faulted */
  create(): void {
    this.#file.truncate(0)
  }

  /** Renames the file for a new use. The caller must sync the directory before the first write. @throws Faulted */
  reuse(name: WalFileName): void {
    this.#files.rename(this.#file, this.#pathOf(name))
    this.#name = name
    this.#end = 0
    this.holders = new Set()
  }

  /** Renames a file that no log needs, so that `load` skips it. It does no harm if a power loss undoes that. @throws Faulted */
  markAsSpare(): void {
    this.reuse({ generation: this.#name.generation, id: Buffer.from(this.id).fill(0, 0, spareZeros) })
  }

  /** Writes and syncs a frame. @throws Faulted */
  async append(frame: Buffer): Promise<void> {
    const end = this.#end + frame.length
    const isAllocated = end <= this.#allocatedEnd
    // Zeros ahead spare the next small frames a sync of the file's size. A large frame would use them up.
    const isPreallocated = !isAllocated && frame.length <= zerosMax / 8
    const isDurable = !isPreallocated && (await this.#file.writeThrough?.(frame, this.#end)) === true
    if (!isDurable) {
      if (isPreallocated) this.#preallocation.write([frame], this.#end, zerosMax)
      else this.#file.write([frame], this.#end)
      await this.#file.sync()
    }
    this.#end = end
    this.#allocatedEnd = Math.max(this.#allocatedEnd, end)
  }

  close(): void {
    this.#file.close()
  }

  #pathOf({ generation, id }: WalFileName): string {
    return `${this.#directory}/${offsetName(generation, `-${id.toString('hex')}.wal`)}`
  }
}
