/** One file of the write-ahead log: `<generation, 20 digits>-<id in hex>.wal`. */
import type { File } from '../../io/world.ts'
import type { FilePool } from '../files/file-pool.ts'
import { offsetName } from '../files/names.ts'
import { Preallocation } from '../segment/preallocation.ts'
import { decodeFrames, type WalBatch } from './frames.ts'

const namePattern = /^(\d{20})-([0-9a-f]{16})\.wal$/
/** Zeros ahead of the frames of a file that is used for the first time. */
const zerosAhead = { bytesMin: 0, bytesMax: 1_048_576 }

export interface WalFileName {
  /** Orders the files. */
  readonly generation: number
  readonly id: Buffer
}

/** null for any other file. */
export function parseWalFileName(name: string): WalFileName | null {
  const [, generation, id] = namePattern.exec(name) ?? []
  return id === undefined ? null : { generation: Number(generation), id: Buffer.from(id, 'hex') }
}

export class WalFile {
  /** The logs whose records in this file may not be durable in their segments. Each use has a set of its own. */
  holders = new Set<string>()
  readonly #files: FilePool
  readonly #folder: string
  readonly #file: File
  readonly #preallocation: Preallocation
  #id: Buffer
  /** Where the durable frames end. */
  #end = 0
  /** Where the frames of any use have ended: below that, writes need no new blocks. */
  #allocatedEnd = 0
  /** What `load` has read. */
  #loaded: ReadonlyMap<string, readonly WalBatch[]> | null = null
  /** False for the file of an earlier process, and after a failure: its pages may never reach the disk (R-15). */
  isReusable: boolean

  constructor(files: FilePool, folder: string, name: WalFileName, mode: 'create' | 'read') {
    this.#files = files
    this.#folder = folder
    this.#id = name.id
    this.#file = files.open(this.#pathOf(name), mode)
    this.#preallocation = new Preallocation(this.#file)
    this.isReusable = mode === 'create'
  }

  get path(): string {
    return this.#file.path
  }

  get name(): string {
    return this.path.slice(this.#folder.length + 1)
  }

  get id(): Buffer {
    return this.#id
  }

  get end(): number {
    return this.#end
  }

  /** Reads the file of an earlier process, and keeps its batches in memory until `unload`. @throws Faulted */
  async load(): Promise<void> {
    this.#end = this.#file.size()
    this.#loaded = await this.#read()
    for (const name of this.#loaded.keys()) this.holders.add(name)
  }

  unload(): void {
    this.#loaded = null
  }

  /** @throws Faulted */
  async batchesOf(name: string): Promise<readonly WalBatch[]> {
    return (this.#loaded ?? (await this.#read())).get(name) ?? []
  }

  /** Creates the file, which is durable once the caller has synced the folder. @throws Faulted */
  create(): void {
    this.#file.truncate(0)
  }

  /** Makes it an empty file of another name, which the caller must make durable before a write. @throws Faulted */
  reuse(name: WalFileName): void {
    this.#files.rename(this.#file, this.#pathOf(name))
    this.#id = name.id
    this.#end = 0
    this.holders = new Set()
  }

  /** Writes and syncs a frame. @throws Faulted */
  async append(frame: Buffer, inThreadPool: boolean): Promise<void> {
    const end = this.#end + frame.length
    const isAllocated = end <= this.#allocatedEnd
    const isDurable = isAllocated && (await this.#file.writeThrough?.(frame, this.#end)) === true
    if (!isDurable) {
      if (inThreadPool) await this.#file.writeAsync([frame], this.#end)
      else if (isAllocated) this.#file.write([frame], this.#end)
      else this.#preallocation.write([frame], this.#end, zerosAhead)
      await this.#file.sync()
    }
    this.#end = end
    this.#allocatedEnd = Math.max(this.#allocatedEnd, end)
  }

  close(): void {
    this.#file.close()
  }

  async #read(): Promise<Map<string, WalBatch[]>> {
    const bytes = Buffer.allocUnsafeSlow(this.#end)
    return decodeFrames(bytes.subarray(0, await this.#file.readAsync(bytes, 0)), this.#id, this.path)
  }

  #pathOf({ generation, id }: WalFileName): string {
    return `${this.#folder}/${offsetName(generation, `-${id.toString('hex')}.wal`)}`
  }
}
