/**
 * The files of the write-ahead log. When the active one is full, a checkpoint syncs the logs that have records in
 * it, and it is reused. A log that cannot be synced keeps its files until it is opened again or deleted.
 */
import { Faulted } from '../../base/errors.ts'
import type { Disk, File, Random } from '../../io/world.ts'
import type { FilePool } from '../files/file-pool.ts'
import { parseWalFileName, type WalFileName, walFileName } from '../files/names.ts'
import { Preallocation } from '../segment/preallocation.ts'
import type { SharedSpace } from '../shared-space.ts'
import { fileIdBytes } from './frames.ts'
import type { WalRecords } from './replay.ts'
import { type StoredRecords, scanWalFile } from './stored-records.ts'
import { WalMarkers } from './wal-markers.ts'

/** With this many files in use, logs sync their own segments until a checkpoint has freed one. */
const filesMax = 4
/** The limit for concurrent syncs of a checkpoint. It leaves threads for commit rounds and for reads. */
const checkpointSyncsMax = 2
/**
 * A file of `fileBytes` is meant for this many logs, and grows in proportion when it has records of more. A checkpoint
 * costs a sync for each log, so with a fixed size each sync would cover less and less.
 */
const logsPerFile = 25
/** The limit for that growth. With 1,000 logs, a larger file gains nothing. */
const growthMax = 4
/** A write-ahead log file grows ahead of its data by appending zeros. One step appends at most this many bytes. */
const zerosMax = 1_048_576
/**
 * The id of a file that waits for its next use begins with this many zero bytes. The rest stays random: 0.4 reads such a
 * file, and with a predictable id the bytes of a record could pass for a frame.
 */
const spareZeros = 4

export interface WalFilesOptions {
  readonly disk: Disk
  readonly files: FilePool
  /** The data directory, with `wal/` and `partitions/`. */
  readonly dataDir: string
  /** The broker's inventory. A listed log whose directory is missing keeps its records: an operator may restore it. */
  readonly inventory?: { lists(name: string): boolean }
}

/** What is needed to add files. */
export interface WalGrowth {
  readonly random: Random
  /** The size at which a file is full, unless it has records of many logs. */
  readonly fileBytes: number
  readonly space?: SharedSpace | undefined
}

export interface CheckpointedLog {
  /** Syncs the segments. Resolves with whether all that was written before is durable in them; never rejects. */
  checkpoint(): Promise<boolean>
}

export class WalFiles {
  readonly openLogs = new Map<string, CheckpointedLog>()
  readonly #options: WalFilesOptions
  readonly #directory: string
  readonly #markers: WalMarkers
  /** The active file and all that have holders or a marker, oldest first. */
  #inUse: WalFile[] = []
  #active: WalFile | null = null
  #spare: WalFile | null = null
  #nextGeneration = 0
  #checkpoint: Promise<void> | null = null
  #isCheckpointDue = false
  #freeing = Promise.resolve()
  #hasDirectories = false
  #isClosed = false

  private constructor(options: WalFilesOptions) {
    this.#options = options
    this.#directory = `${options.dataDir}/wal`
    this.#markers = new WalMarkers(options.disk, options.dataDir)
  }

  /** Reads what an earlier process has left. @throws Faulted; 'bytes' when it is corrupt or missing */
  static async open(options: WalFilesOptions): Promise<WalFiles> {
    const opened = new WalFiles(options)
    try {
      await opened.#load()
    } catch (error) {
      opened.closeFiles()
      throw error
    }
    return opened
  }

  async #load(): Promise<void> {
    const { disk, files } = this.#options
    const marked = this.#markers.list()
    const entries = disk.stat(this.#directory) === null ? [] : disk.list(this.#directory)
    for (const name of entries.flatMap((entry) => parseWalFileName(entry) ?? [])) {
      const file = new WalFile(files, this.#directory, name, 'read')
      this.#inUse.push(file)
      this.#nextGeneration = name.generation + 1
      await file.load().catch((error: unknown) => {
        // A tool may read the directory of a running broker, which has freed the file in the meantime.
        if (!(error instanceof Faulted) || disk.stat(file.path) !== null) throw error
      })
    }
    this.#markers.check(marked, this.#inUse)
  }

  /** The active file if it has space for `bytes`, else null. An empty file accepts a frame of any size. */
  activeFor(bytes: number, growth: WalGrowth): WalFile | null {
    const file = this.#active
    if (file?.isReusable !== true) return null
    return file.end === 0 || file.end + bytes <= this.#capacityOf(file, growth) ? file : null
  }

  #capacityOf({ holders }: WalFile, { fileBytes, space }: WalGrowth): number {
    const wanted = Math.min(growthMax * fileBytes, (fileBytes * holders.size) / logsPerFile)
    return Math.max(fileBytes, Math.min(wanted, (space?.allowance('optional') ?? Infinity) / filesMax))
  }

  /**
   * Switches to another file. Resolves with null if too many are in use, or the disk is nearly full. @throws Faulted
   */
  async rotate({ random, fileBytes, space }: WalGrowth): Promise<WalFile | null> {
    const { disk, files, dataDir } = this.#options
    const isDue = this.#active !== null || this.#inUse.length >= filesMax
    this.#active = null
    if (isDue) this.#startCheckpoint()
    await this.#freeUnheld()
    const spare = this.#spare
    const hasSpace =
      Math.min(space?.allowance('optional') ?? Infinity, disk.freeBytes(dataDir)) >= filesMax * fileBytes
    if (spare === null && (this.#inUse.length >= filesMax || !hasSpace)) return null

    const name = { generation: this.#nextGeneration++, id: newFileId(random) }
    const file = spare ?? new WalFile(files, this.#directory, name, 'create')
    this.#spare = null
    this.#active = file
    this.#inUse.push(file)
    try {
      if (spare !== null) spare.reuse(name)
      else {
        await this.#createDirectories()
        file.create()
      }
      await disk.syncFolder(this.#directory)
    } catch (error) {
      file.isReusable = false
      throw error
    }
    return file
  }

  /** Writes and syncs a frame. @throws Faulted */
  async append(file: WalFile, frame: Buffer): Promise<void> {
    const isFirst = file.end === 0
    await file.append(frame)
    if (isFirst) await this.#markers.add(file.name)
  }

  isHeldBy(name: string): boolean {
    return this.#inUse.some(({ holders }) => holders.has(name))
  }

  /** The records of a log that is not open. They can be read until it is released. @throws Faulted */
  async recordsOf(name: string): Promise<WalRecords> {
    const held = this.#inUse.filter(({ holders }) => holders.has(name))
    return (await Promise.all(held.map((file) => file.recordsOf(name)))).flatMap((records) => records ?? [])
  }

  /**
   * For a tool that reads the directory of a running broker: forgets the files that the broker has freed, whose records
   * are in their segments by now. Returns whether there were any. @throws Faulted
   */
  forgetFreed(): boolean {
    const freed = this.#inUse.filter(({ path }) => this.#options.disk.stat(path) === null)
    for (const file of freed) file.close()
    this.#inUse = this.#inUse.filter((file) => !freed.includes(file))
    return freed.length > 0
  }

  /** Releases this log's hold on all files, because all its records are durable in its segments. */
  release(name: string): void {
    if (this.#inUse.length === 0) return
    for (const file of this.#inUse) file.release(name)
    this.#freeing = this.#freeUnheld()
  }

  /** Stops reusing the files that may have records from `appendedMs` or earlier, so that they are removed when free. */
  retire(appendedMs: number): void {
    for (const file of this.#inUse) if (file.oldestAppendMs <= appendedMs) file.isReusable = false
    if (this.#spare === null || this.#spare.oldestAppendMs > appendedMs) return
    this.#remove(this.#spare)
    this.#spare = null
  }

  /** Whether no file takes more frames. The next commit round or a checkpoint closes the active one. */
  get isActiveRetired(): boolean {
    return this.#active?.isReusable !== true
  }

  /** Closes the active file, and frees all files whose logs can be synced. No commit round may be in progress. */
  async checkpoint(): Promise<void> {
    this.#active = null
    this.#startCheckpoint()
    await this.#checkpoint
  }

  /** Frees the files of an earlier process that only deleted logs hold. To be called when the other logs are open. */
  freeLeftovers(): void {
    if (this.#closedFiles.length > 0) this.#startCheckpoint()
  }

  /** Removes the files that no log needs. No commit round may be in progress. */
  async close(): Promise<void> {
    await this.checkpoint()
    if (this.#spare !== null) this.#remove(this.#spare)
    this.closeFiles()
  }

  closeFiles(): void {
    this.#isClosed = true
    for (const file of this.#inUse) file.close()
  }

  async #createDirectories(): Promise<void> {
    if (this.#hasDirectories) return
    const { disk, dataDir } = this.#options
    disk.mkdir(this.#directory)
    this.#markers.createDirectory()
    await disk.syncFolder(dataDir)
    this.#hasDirectories = true
  }

  #startCheckpoint(): void {
    this.#isCheckpointDue = true
    this.#checkpoint ??= this.#runCheckpoints()
  }

  async #runCheckpoints(): Promise<void> {
    while (this.#isCheckpointDue) {
      this.#isCheckpointDue = false
      const names = new Set(this.#closedFiles.flatMap(({ holders }) => [...holders])).values()
      const work = async (): Promise<void> => {
        for (const name of names) await this.#checkpointLog(name)
      }
      await Promise.all(Array.from({ length: checkpointSyncsMax }, work))
      await this.#freeUnheld()
    }
    this.#checkpoint = null
  }

  async #checkpointLog(name: string): Promise<void> {
    // Records are in their segments before they get here, so one sync covers all files that are closed by now.
    const covered = this.#closedFiles.map(({ holders }) => holders)
    const isDurable = await (this.openLogs.get(name)?.checkpoint() ?? this.#isDeleted(name))
    if (isDurable) for (const holders of covered) holders.delete(name)
  }

  async #isDeleted(name: string): Promise<boolean> {
    const { disk, dataDir, inventory } = this.#options
    if (inventory?.lists(name) === true) return false
    try {
      if (disk.stat(`${dataDir}/partitions/${name}`) !== null) return false
      await disk.syncFolder(`${dataDir}/partitions`)
      return true
    } catch (error) {
      if (error instanceof Faulted) return false
      throw error
    }
  }

  get #closedFiles(): WalFile[] {
    return this.#inUse.filter((file) => file !== this.#active)
  }

  /** Frees the closed files that no log holds. Calls are serialized, so that no file is freed twice. */
  #freeUnheld(): Promise<void> {
    this.#freeing = this.#freeing.then(async () => {
      for (const file of this.#closedFiles) if (file.holders.size === 0) await this.#free(file)
    })
    return this.#freeing
  }

  async #free(file: WalFile): Promise<void> {
    if (this.#isClosed) return
    try {
      await this.#markers.remove(file.name)
    } catch (error) {
      if (error instanceof Faulted) return // The file stays in use until the next attempt.
      throw error
    }
    if (this.#isClosed) return
    this.#inUse = this.#inUse.filter((other) => other !== file)
    if (file.isReusable && this.#spare === null) this.#keepAsSpare(file)
    else this.#remove(file)
  }

  #keepAsSpare(file: WalFile): void {
    try {
      file.markAsSpare()
      this.#spare = file
    } catch (error) {
      if (!(error instanceof Faulted)) throw error
      this.#remove(file)
    }
  }

  /** Deletes a file and ignores faults. A file that stays does no harm, because replay skips what the logs have. */
  #remove(file: WalFile): void {
    try {
      file.close()
      this.#options.disk.remove(file.path, { isGarbage: true })
    } catch (error) {
      if (!(error instanceof Faulted)) throw error
    }
  }
}

/** A random id that is not that of a spare file. */
function newFileId(random: Random): Buffer {
  return random.bytes(fileIdBytes).fill(1, 0, 1)
}

/** One file of the write-ahead log. */
class WalFile {
  /** The names of the logs whose records here may not be durable in their segments. `reuse` creates a new set. */
  holders = new Set<string>()
  readonly #files: FilePool
  readonly #directory: string
  readonly #file: File
  readonly #preallocation: Preallocation
  #name: WalFileName
  /** Where the durable frames end. */
  #end = 0
  /** The furthest end of synced frames or zeros, in any use of the file. Writes below it need no new disk blocks. */
  #allocatedEnd = 0
  /** What `load` has found, for the logs that have yet to replay it. */
  #loaded = new Map<string, StoredRecords>()
  /** The earliest append time of the records in this or an earlier use, whose bytes may still be in the file. */
  oldestAppendMs = Infinity
  /**
   * False for the file of an earlier process, for one with deleted records, and after a failure: its pages may never
   * reach the disk.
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
    return walFileName(this.#name)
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
    let zeros = 0
    if (!isDurable) {
      if (isPreallocated) zeros = this.#preallocation.write([frame], this.#end, zerosMax)
      else this.#file.write([frame], this.#end)
      await this.#file.sync()
    }
    this.#end = end
    this.#allocatedEnd = Math.max(this.#allocatedEnd, end + zeros)
  }

  close(): void {
    this.#file.close()
  }

  #pathOf(name: WalFileName): string {
    return `${this.#directory}/${walFileName(name)}`
  }
}
