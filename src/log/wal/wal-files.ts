/**
 * The files of the write-ahead log. When the active one is full, a checkpoint syncs the logs that have records in
 * it, and it is reused. A log that cannot be synced keeps its files until it is opened again or deleted.
 */
import { Faulted } from '../../base/errors.ts'
import type { Disk, Random } from '../../io/world.ts'
import type { FilePool } from '../files/file-pool.ts'
import type { SharedRoom } from '../log-context.ts'
import { fileIdBytes, type WalBatch } from './frames.ts'
import { parseWalFileName, WalFile } from './wal-file.ts'
import { WalMarkers } from './wal-markers.ts'

/** With so many files in use, logs sync their own segments until a checkpoint has freed one. */
const filesMax = 4
/** Leaves threads for the syncs of commit rounds, and for reads. */
const checkpointSyncsMax = 2

export interface WalFilesOptions {
  readonly disk: Disk
  readonly files: FilePool
  /** The data folder, with `wal/` and `partitions/`. */
  readonly dataDir: string
  /** A log that it lists is not deleted when its folder is missing: an operator may put the folder back. */
  readonly inventory?: { lists(name: string): boolean }
}

/** What is needed to add files. */
export interface WalGrowth {
  readonly random: Random
  readonly fileBytes: number
  readonly room?: SharedRoom | undefined
}

export interface CheckpointedLog {
  /** Syncs the segments. Resolves with whether all that was written before is durable in them; never rejects. */
  checkpoint(): Promise<boolean>
}

export class WalFiles {
  readonly openLogs = new Map<string, CheckpointedLog>()
  readonly #options: WalFilesOptions
  readonly #folder: string
  readonly #markers: WalMarkers
  /** The active file and all that have holders or a marker, oldest first. */
  #inUse: WalFile[] = []
  #active: WalFile | null = null
  #spare: WalFile | null = null
  #nextGeneration = 0
  #checkpoint: Promise<void> | null = null
  #isCheckpointDue = false
  #freeing = Promise.resolve()
  #hasFolders = false
  #isClosed = false

  private constructor(options: WalFilesOptions) {
    this.#options = options
    this.#folder = `${options.dataDir}/wal`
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
    const entries = disk.stat(this.#folder) === null ? [] : disk.list(this.#folder)
    for (const name of entries.flatMap((entry) => parseWalFileName(entry) ?? [])) {
      const file = new WalFile(files, this.#folder, name, 'read')
      this.#inUse.push(file)
      this.#nextGeneration = name.generation + 1
      await file.load()
    }
    this.#markers.check(this.#inUse)
  }

  /** The active file, if it has room for so many bytes. A frame that is larger than a file gets an empty one. */
  activeFor(bytes: number, { fileBytes }: WalGrowth): WalFile | null {
    const file = this.#active
    return file?.isReusable === true && (file.end === 0 || file.end + bytes <= fileBytes) ? file : null
  }

  /** Continues in another file. Resolves with null when there are too many, or the disk is nearly full. @throws Faulted */
  async rotate({ random, fileBytes, room }: WalGrowth): Promise<WalFile | null> {
    const { disk, files, dataDir } = this.#options
    const isDue = this.#active !== null || this.#inUse.length >= filesMax
    this.#active = null
    if (isDue) this.#startCheckpoint()
    await this.#freeUnheld()
    const spare = this.#spare
    const hasRoom = Math.min(room?.spareBytes ?? Infinity, disk.freeBytes(dataDir)) >= filesMax * fileBytes
    if (spare === null && (this.#inUse.length >= filesMax || !hasRoom)) return null

    const name = { generation: this.#nextGeneration++, id: random.bytes(fileIdBytes) }
    const file = spare ?? new WalFile(files, this.#folder, name, 'create')
    this.#spare = null
    this.#active = file
    this.#inUse.push(file)
    try {
      if (spare !== null) spare.reuse(name)
      else {
        await this.#createFolders()
        file.create()
      }
      await disk.syncFolder(this.#folder)
    } catch (error) {
      file.isReusable = false
      throw error
    }
    return file
  }

  /** Writes and syncs a frame. @throws Faulted */
  async append(file: WalFile, frame: Buffer, inThreadPool: boolean): Promise<void> {
    const isFirst = file.end === 0
    await file.append(frame, inThreadPool)
    if (isFirst) await this.#markers.add(file)
  }

  isHeldBy(name: string): boolean {
    return this.#inUse.some(({ holders }) => holders.has(name))
  }

  /** The batches of a log that is not open, in the order of their writes. @throws Faulted */
  async batchesOf(name: string): Promise<WalBatch[]> {
    const held = this.#inUse.filter(({ holders }) => holders.has(name))
    return (await Promise.all(held.map((file) => file.batchesOf(name)))).flat()
  }

  /** All records of this log are durable in its segments. */
  release(name: string): void {
    for (const { holders } of this.#inUse) holders.delete(name)
    this.#freeing = this.#freeUnheld()
  }

  /** Removes the files that no log needs. No commit round may be in progress. */
  async close(): Promise<void> {
    this.#active = null
    this.#startCheckpoint()
    await this.#checkpoint
    if (this.#spare !== null) this.#remove(this.#spare)
    this.closeFiles()
  }

  closeFiles(): void {
    this.#isClosed = true
    for (const file of this.#inUse) file.close()
  }

  async #createFolders(): Promise<void> {
    if (this.#hasFolders) return
    const { disk, dataDir } = this.#options
    disk.mkdir(this.#folder)
    this.#markers.createFolder()
    await disk.syncFolder(dataDir)
    this.#hasFolders = true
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
      for (const file of this.#inUse) file.unload()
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

  /** Calls are serialized, so that no file is freed twice. */
  #freeUnheld(): Promise<void> {
    this.#freeing = this.#freeing.then(async () => {
      for (const file of this.#closedFiles) if (file.holders.size === 0) await this.#free(file)
    })
    return this.#freeing
  }

  async #free(file: WalFile): Promise<void> {
    if (this.#isClosed) return
    try {
      await this.#markers.remove(file)
    } catch (error) {
      if (error instanceof Faulted) return // The file stays in use until the next attempt.
      throw error
    }
    if (this.#isClosed) return
    this.#inUse = this.#inUse.filter((other) => other !== file)
    if (file.isReusable && this.#spare === null) this.#spare = file
    else this.#remove(file)
  }

  /** A file that stays, or returns after a power loss, does no harm: replay skips what the logs have. */
  #remove(file: WalFile): void {
    try {
      file.close()
      this.#options.disk.remove(file.path)
    } catch (error) {
      if (!(error instanceof Faulted)) throw error
    }
  }
}
