/**
 * The file `inventory` lists what the replicas of this broker must have on disk, so that a replica that has lost
 * its files is not mistaken for a new one:
 *
 *     <directory> barrier   its log has been synced
 *     <directory> vote      it has stored a ballot
 *     <directory> replaced  it was on a disk that has been replaced: any files here are outdated
 *     <directory> stand-in  an operator has accepted its loss, and it has not caught up since
 *     complete              no line above is missing
 *
 * A line is added after its file is durable, and deleted before the file is. So no crash leaves a line without
 * its file.
 */
import { Faulted, OutOfResources } from '../../base/errors.ts'
import type { Disk } from '../../io/world.ts'
import { type RequirableFile, type RequiredFiles, requirableFiles } from '../../replica/required-files.ts'
import { LineSet, lineBytes } from './line-set.ts'

/** A replica that the cluster's image places on this broker. */
export interface PlacedReplica {
  /** Whether its partition has other replicas. */
  readonly isReplicated: boolean
}

const complete = 'complete'
/** Words that stem from earlier releases, for a replica that started empty: as a replacement, or after a loss. */
const earlierWords = ['rejoin', 'lost'] as const
const words = [...requirableFiles, 'replaced', 'stand-in', ...earlierWords] as const
type Word = (typeof words)[number]

/** Builds a line. A long name truncates the word, which is safe: the current words differ in their first letter. */
const lineOf = (name: string, word: Word): string => `${name} ${word}`.slice(0, lineBytes)

export class Inventory {
  readonly path: string
  readonly #disk: Disk
  readonly #dataDirectory: string
  readonly #lines: LineSet

  /** @throws Faulted */
  constructor(disk: Disk, dataDirectory: string) {
    this.path = `${dataDirectory}/inventory`
    this.#disk = disk
    this.#dataDirectory = dataDirectory
    this.#lines = new LineSet(disk, dataDirectory, 'inventory')
  }

  get isEmpty(): boolean {
    return this.names().size === 0
  }

  /** Begins the inventory of a new data directory. @throws Faulted */
  async create(): Promise<void> {
    this.#lines.add(complete)
    await this.#lines.flush()
  }

  requiredFiles(name: string): RequiredFiles {
    return {
      has: (file) => this.#has(name, file),
      add: (file) => {
        this.#lines.add(lineOf(name, file))
        return this.#lines.flush()
      },
    }
  }

  lists(name: string): boolean {
    return words.some((word) => this.#has(name, word))
  }

  /** Whether the inventory lists everything. False after it was lost, or after a release without inventories. */
  get isComplete(): boolean {
    return this.#lines.has(complete)
  }

  wasOnReplacedDisk(name: string): boolean {
    return this.#has(name, 'replaced')
  }

  /** @throws Faulted */
  async replaceDisk(lost: readonly string[]): Promise<void> {
    for (const name of lost) this.#lines.add(lineOf(name, 'replaced'))
    await this.#lines.flush()
  }

  isStandIn(name: string): boolean {
    return this.#has(name, 'stand-in')
  }

  /** Whether an earlier release has let this replica start empty, and why. */
  earlierRestart(name: string): (typeof earlierWords)[number] | undefined {
    return earlierWords.findLast((word) => this.#has(name, word))
  }

  /**
   * Checks that a replica has its required files, except for the barrier: recovery checks that, and can sometimes do
   * without it.
   * @throws Faulted 'bytes' when the directory or the ballot of a replica is missing
   */
  check(name: string): void {
    if (this.wasOnReplacedDisk(name))
      throw new Faulted(
        'bytes',
        'this broker has started with an empty disk or an older copy of its data. If its volume is not mounted, ' +
          'stop the broker and mount it, and do not accept the loss',
      )
    const required = this.requiredFiles(name)
    if (!requirableFiles.some((file) => required.has(file))) return
    const directory = this.#directoryOf(name)
    if (this.#disk.stat(directory) === null)
      throw new Faulted('bytes', `${directory} is missing, although this broker has stored a replica there`)
    if (required.has('vote') && !this.#exists(name, 'vote'))
      throw new Faulted('bytes', `${directory}/vote is missing, so this replica has lost its votes`)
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
      const directories = [this.#directoryOf(name), `${this.#dataDirectory}/partitions`]
      await Promise.all(directories.map((directory) => this.#disk.syncFolder(directory)))
      await Promise.all(found.map((file) => required.add(file)))
    })
  }

  /** Records that a replica is a replacement, as an earlier release has noted in forgotten/. @throws Faulted */
  async addRejoin(name: string): Promise<void> {
    this.#lines.add(lineOf(name, 'rejoin'))
    await this.#lines.flush()
  }

  /**
   * Clears a replica's entries in the inventory, so that its missing files no longer keep it from opening. It then opens
   * in the role `as`.
   * @throws Faulted
   */
  async restart(name: string, as: 'stand-in' | 'voter'): Promise<void> {
    if (as === 'stand-in') {
      this.#lines.add(lineOf(name, as))
      await this.#lines.flush()
    }
    for (const word of words) if (word !== as) this.#lines.delete(lineOf(name, word))
    await this.#lines.flush()
  }

  /** Clears the stand-in line of a replica that has caught up, or was made the only voter. @throws Faulted */
  async endStandIn(name: string): Promise<void> {
    if (this.#lines.delete(lineOf(name, 'stand-in'))) await this.flush()
  }

  /** Deletes the lines of these replicas. Await it before removing their directories. @throws Faulted */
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
   * @param wasLost the inventory itself was lost
   * @throws Faulted
   */
  async reconcile(placed: ReadonlyMap<string, PlacedReplica>, wasLost: boolean): Promise<void> {
    for (const name of this.names()) if (!placed.has(name)) this.#delete(name)
    if (wasLost) for (const [name, replica] of placed) this.#presumeLost(name, replica)
    await unlessOutOfResources(async () => {
      await this.#lines.flush()
      await this.create()
    })
  }

  /** Lists a replica's missing files as required. Without the old inventory, it is only safe to assume them lost. */
  #presumeLost(name: string, { isReplicated }: PlacedReplica): void {
    // An unreplicated partition is lost only if its directory is missing, since its files appear with the first record.
    const isDirectoryMissing = this.#disk.stat(this.#directoryOf(name)) === null
    const expected = isReplicated ? requirableFiles : isDirectoryMissing ? (['barrier'] as const) : []
    for (const file of expected) if (!this.#exists(name, file)) this.#lines.add(lineOf(name, file))
  }

  /** Returns whether the replica had any line. */
  #delete(name: string): boolean {
    return words.filter((word) => this.#lines.delete(lineOf(name, word))).length > 0
  }

  names(): Set<string> {
    const lines = this.#lines.values().filter((line) => line !== complete)
    return new Set(lines.map((line) => line.slice(0, line.indexOf(' '))))
  }

  #has(name: string, word: Word): boolean {
    return this.#lines.has(lineOf(name, word))
  }

  #exists(name: string, file: RequirableFile): boolean {
    return this.#disk.stat(`${this.#directoryOf(name)}/${file}`) !== null
  }

  #directoryOf(name: string): string {
    return `${this.#dataDirectory}/partitions/${name}`
  }
}

/** Ignores a full disk. What `write` has changed in memory is then written with the next flush. @throws Faulted */
export async function unlessOutOfResources(write: () => Promise<void>): Promise<void> {
  try {
    await write()
  } catch (error) {
    if (!(error instanceof OutOfResources)) throw error
  }
}
