/**
 * The file `inventory` lists what the replicas of this broker must have on disk, so that a replica that has lost
 * its files is not taken for a new one (R-50, decision 24):
 *
 *     <topic id>-<index> barrier   its log has been synced
 *     <topic id>-<index> vote      it has stored a ballot
 *     <topic id>-<index> rejoin    it replaces a lost replica, and is no founding voter
 *     <topic id>-<index> lost      an operator has accepted its loss: it is no candidate while its log is empty
 *     <topic id>-<index> replaced  it was on a disk that has been replaced: any files here are outdated
 *     complete                     no line above is missing
 *
 * A line is added after its file is durable, and deleted before the file is. So no crash leaves a line without
 * its file.
 */
import { Faulted, OutOfResources } from '../../base/errors.ts'
import type { Disk } from '../../io/world.ts'
import { type RequirableFile, type RequiredFiles, requirableFiles } from '../../replica/required-files.ts'
import { LineSet } from './line-set.ts'

/** A replica that the cluster's image places on this broker. */
export interface PlacedReplica {
  /** Whether its partition has other replicas. */
  readonly isReplicated: boolean
  /** Whether a reassignment or a repair may have replaced an earlier replica of the partition here. */
  readonly mayBeReplacement: boolean
}

/**
 * Releases without an inventory remove everything in `deleted/` when they start. As long as this folder is in
 * there, none of them has run.
 */
export const rollbackSentinel = 'inventory-is-current'

const complete = 'complete'
const words = [...requirableFiles, 'rejoin', 'lost', 'replaced']

export class Inventory {
  readonly path: string
  readonly #disk: Disk
  readonly #dataFolder: string
  readonly #lines: LineSet

  /** @throws Faulted */
  constructor(disk: Disk, dataFolder: string) {
    this.path = `${dataFolder}/inventory`
    this.#disk = disk
    this.#dataFolder = dataFolder
    this.#lines = new LineSet(disk, dataFolder, 'inventory')
  }

  get isEmpty(): boolean {
    return this.names().size === 0
  }

  /** Begins the inventory of a new data folder. @throws Faulted */
  async create(): Promise<void> {
    this.#lines.add(complete)
    await this.#lines.flush()
  }

  requiredFiles(name: string): RequiredFiles {
    return {
      has: (file) => this.#lines.has(`${name} ${file}`),
      add: (file) => {
        this.#lines.add(`${name} ${file}`)
        return this.#lines.flush()
      },
    }
  }

  lists(name: string): boolean {
    return words.some((word) => this.#lines.has(`${name} ${word}`))
  }

  isRejoining(name: string): boolean {
    return this.#lines.has(`${name} rejoin`)
  }

  wasOnReplacedDisk(name: string): boolean {
    return this.#lines.has(`${name} replaced`)
  }

  /** @throws Faulted */
  async replaceDisk(lost: readonly string[]): Promise<void> {
    for (const name of lost) this.#lines.add(`${name} replaced`)
    await this.#lines.flush()
  }

  hasLostLog(name: string): boolean {
    return this.#lines.has(`${name} lost`)
  }

  /**
   * Recovery checks the barrier, because it can sometimes do without.
   * @throws Faulted 'bytes' when the folder or the ballot of a replica is missing
   */
  check(name: string): void {
    if (this.wasOnReplacedDisk(name))
      throw new Faulted('bytes', 'this broker has started with an empty disk or an older copy of its data')
    const required = this.requiredFiles(name)
    if (!requirableFiles.some((file) => required.has(file))) return
    const folder = this.#folderOf(name)
    if (this.#disk.stat(folder) === null)
      throw new Faulted('bytes', `${folder} is missing, although this broker has stored a replica there`)
    if (required.has('vote') && !this.#exists(name, 'vote'))
      throw new Faulted('bytes', `${folder}/vote is missing, so this replica has lost its votes`)
  }

  /**
   * Adds the files that a replica has and the inventory lacks: an older release has created them, or a crash came
   * before their line. @throws Faulted
   */
  async adopt(name: string): Promise<void> {
    const required = this.requiredFiles(name)
    const found = requirableFiles.filter((file) => !required.has(file) && this.#exists(name, file))
    if (found.length === 0) return
    await unlessOutOfResources(async () => {
      const folders = [this.#folderOf(name), `${this.#dataFolder}/partitions`]
      await Promise.all(folders.map((folder) => this.#disk.syncFolder(folder)))
      await Promise.all(found.map((file) => required.add(file)))
    })
  }

  /** The quorum continues without a lost replica: the next one here starts empty. @throws Faulted */
  async replace(name: string): Promise<void> {
    this.#lines.add(`${name} rejoin`)
    await this.#lines.flush()
    for (const word of [...requirableFiles, 'replaced']) this.#lines.delete(`${name} ${word}`)
    await this.#lines.flush()
  }

  /** The replica continues as a voter, with whatever files it has left. @throws Faulted */
  async acceptLoss(name: string): Promise<void> {
    this.#lines.add(`${name} lost`)
    await this.#lines.flush()
    for (const word of [...requirableFiles, 'rejoin', 'replaced']) this.#lines.delete(`${name} ${word}`)
    await this.#lines.flush()
  }

  /** To be awaited before the folders of these replicas are removed. @throws Faulted */
  async forget(names: readonly string[]): Promise<void> {
    if (names.filter((name) => this.#delete(name)).length > 0) await this.flush()
  }

  /**
   * Writes what is not durable yet, unless the disk is full: a broker must start and delete topics even then.
   * @throws Faulted
   */
  async flush(): Promise<void> {
    await unlessOutOfResources(() => this.#lines.flush())
  }

  /**
   * Brings the inventory in line with the replicas that are placed here, before any of them is opened. The lines
   * change before this returns; the promise is for their durability.
   * @param mayRollBack whether the cluster's feature level still admits a release that has no inventory
   * @returns whether the inventory itself was lost
   * @throws Faulted
   */
  async reconcile(placed: ReadonlyMap<string, PlacedReplica>, mayRollBack: boolean): Promise<boolean> {
    const sentinel = `${this.#dataFolder}/deleted/${rollbackSentinel}`
    const isCurrent = !mayRollBack || this.#disk.stat(sentinel) !== null
    const wasLost = isCurrent && !this.#lines.has(complete)
    for (const name of this.names()) {
      const replica = placed.get(name)
      // An older release does not delete the lines of a replica that it removes.
      if (replica === undefined || (!isCurrent && replica.mayBeReplacement)) this.#delete(name)
    }
    if (wasLost) for (const [name, replica] of placed) this.#presumeLost(name, replica)
    await unlessOutOfResources(async () => {
      await this.#lines.flush()
      await this.create()
      if (!mayRollBack) await this.#disk.removeFolder(sentinel)
      else if (!isCurrent) {
        this.#disk.mkdir(sentinel)
        await this.#disk.syncFolder(`${this.#dataFolder}/deleted`)
      }
    })
    return wasLost
  }

  /** Without the inventory a new replica cannot be told from a lost one, and only the latter is safe to assume. */
  #presumeLost(name: string, { isReplicated }: PlacedReplica): void {
    // A single voter creates its files with the first record, but its folder at once.
    const isFolderMissing = this.#disk.stat(this.#folderOf(name)) === null
    const expected = isReplicated ? requirableFiles : isFolderMissing ? (['barrier'] as const) : []
    for (const file of expected) if (!this.#exists(name, file)) this.#lines.add(`${name} ${file}`)
  }

  /** Returns whether the replica had any line. */
  #delete(name: string): boolean {
    return words.filter((word) => this.#lines.delete(`${name} ${word}`)).length > 0
  }

  names(): Set<string> {
    const lines = this.#lines.values().filter((line) => line !== complete)
    return new Set(lines.map((line) => line.slice(0, line.indexOf(' '))))
  }

  #exists(name: string, file: RequirableFile): boolean {
    return this.#disk.stat(`${this.#folderOf(name)}/${file}`) !== null
  }

  #folderOf(name: string): string {
    return `${this.#dataFolder}/partitions/${name}`
  }
}

/** What `write` has changed in memory is written with the next flush. @throws Faulted */
async function unlessOutOfResources(write: () => Promise<void>): Promise<void> {
  try {
    await write()
  } catch (error) {
    if (!(error instanceof OutOfResources)) throw error
  }
}
