/**
 * Stores the standings of a broker's replicas (standing.ts), by the names of their directories:
 *
 *     inventory              '<directory> <word>' for each required file and for the kind; 'complete' if none is missing
 *     returned               the directories with `isReturned`
 *     in-doubt               the directories with `isInDoubt`
 *     released               the last retired directory of each partition. Earlier incarnations are retired too
 *     diverged-<directory>   `divergedEpoch`, unless that is 0
 */
import { Faulted, OutOfResources } from '../../base/errors.ts'
import { GroupCommit } from '../../io/group-commit.ts'
import type { Disk } from '../../io/world.ts'
import { FilePool } from '../../log/files/file-pool.ts'
import { temporarySuffix } from '../../log/files/names.ts'
import type { StoredFile } from '../../log/files/stored-file.ts'
import { readCheckedFile, replaceWholeFile } from '../../log/files/whole-file.ts'
import { removePlaceholder } from '../../log/state/recovery-point.ts'
import { type RequirableFile, type RequiredFiles, requirableFiles } from '../../replica/required-files.ts'
import { LineSet, lineBytes } from './line-set.ts'
import { type Standing, type StandingChange, type StandingKind, standingAfter } from './standing.ts'

const complete = 'complete'
const divergedPrefix = 'diverged-'
const words = [...requirableFiles, 'replaced', 'stand-in', 'rejoin', 'lost'] as const
type Word = (typeof words)[number]

/** Builds a line. A long name truncates the word, which is safe: the current words differ in their first letter. */
const lineOf = (name: string, word: Word): string => `${name} ${word}`.slice(0, lineBytes)

/** The parts of a directory's name, '<partition key>.<incarnation>'. */
const keyIn = (name: string): string => name.replace(/\.\d+$/, '')
const incarnationIn = (name: string): number => Number(name.split('.')[1] ?? 0)

/** These changes succeed on a full disk, and are written with the next one: a broker must still start and delete. */
const deferrable: readonly StandingChange['type'][] = [
  'opened',
  'lossAccepted',
  'caughtUp',
  'doubtEnded',
  'released',
  'forgotten',
]

export class StandingStore {
  readonly inventoryPath: string
  readonly #disk: Disk
  readonly #dataDirectory: string
  readonly #inventory: LineSet
  readonly #returned: LineSet
  readonly #inDoubt: LineSet
  readonly #released: LineSet
  /** The lines of `released`, by partition key. */
  readonly #lastReleased = new Map<string, string>()
  readonly #divergedEpochs = new Map<string, number>()
  /** Makes the names of the replicas' directories durable. Otherwise a power loss could keep a line without its directory. */
  readonly #parentSyncs = new GroupCommit(() => this.#disk.syncFolder(`${this.#dataDirectory}/partitions`))

  /** @throws Faulted */
  constructor(disk: Disk, dataDirectory: string) {
    this.inventoryPath = `${dataDirectory}/inventory`
    this.#disk = disk
    this.#dataDirectory = dataDirectory
    this.#inventory = new LineSet(disk, dataDirectory, 'inventory')
    if (this.#inventory.isDamaged) this.#inventory.delete(complete)
    this.#returned = new LineSet(disk, dataDirectory, 'returned')
    this.#inDoubt = new LineSet(disk, dataDirectory, 'in-doubt')
    this.#released = new LineSet(disk, dataDirectory, 'released')
    for (const name of this.#released.values()) this.#release(name)
    for (const file of disk.list(dataDirectory)) {
      if (!file.startsWith(divergedPrefix) || file.endsWith(temporarySuffix)) continue
      const epoch = Number(readCheckedFile({ disk, files: disk }, `${dataDirectory}/${file}`).toString())
      const isValid = epoch > 0 && epoch === (epoch | 0)
      this.#divergedEpochs.set(file.slice(divergedPrefix.length), isValid ? epoch : 0)
    }
  }

  get storedFiles(): StoredFile[] {
    return [this.#inventory, this.#returned, this.#inDoubt, this.#released]
  }

  of(name: string): Standing {
    const listed = words.filter((word) => this.#inventory.has(lineOf(name, word)))
    const required = requirableFiles.filter((file) => listed.includes(file))
    return {
      ...this.#kindOf(name, listed),
      required,
      isReturned: this.#returned.has(name),
      isInDoubt: this.#inDoubt.has(name),
    }
  }

  #kindOf(name: string, listed: readonly Word[]): StandingKind {
    if (listed.includes('replaced')) return { kind: 'outdated', wasStandIn: listed.includes('stand-in') }
    if (listed.includes('stand-in'))
      return { kind: 'standIn', divergedEpoch: this.#divergedEpochs.get(name) ?? 0 }
    const cause = listed.findLast((word) => word === 'rejoin' || word === 'lost')
    if (cause !== undefined) return { kind: 'earlierCopy', cause }
    if (listed.length > 0) return { kind: 'voter' }
    return { kind: this.#isReleased(name) ? 'retired' : 'new' }
  }

  /**
   * Changes standings, durably. What restricts a replica is written before what it replaces is deleted, so a crash
   * never leaves a replica with more rights than it has before or after. Concurrent changes share their syncs.
   * @throws Faulted
   */
  async change(names: string | readonly string[], change: StandingChange): Promise<void> {
    await Promise.all([names].flat().map((name) => this.#change(name, change)))
  }

  async #change(name: string, change: StandingChange): Promise<void> {
    if (change.type === 'diverged') await this.#storeDivergedEpoch(name, change.epoch)
    const after = standingAfter(this.of(name), change)
    const isDeferrable = deferrable.includes(change.type)
    const flush = (lines: LineSet): Promise<void> =>
      isDeferrable ? unlessFull(lines.flush()) : lines.flush()
    if (change.type === 'diskReturned' || change.type === 'verified') {
      if (after.isReturned) this.#returned.add(name)
      else this.#returned.delete(name)
      return await flush(this.#returned)
    }
    if (change.type === 'doubted' || change.type === 'doubtEnded') {
      if (after.isInDoubt) this.#inDoubt.add(name)
      else this.#inDoubt.delete(name)
      return await flush(this.#inDoubt)
    }
    // A line that outlives its replica restricts nothing, so its removal can wait for the next flush.
    if (!after.isInDoubt) this.#inDoubt.delete(name)
    if (change.type === 'released') {
      this.#release(name)
      await flush(this.#released)
    }
    const isStandIn = after.kind === 'standIn'
    const isEpochStale = this.#divergedEpochs.has(name) && !(isStandIn && after.divergedEpoch > 0)
    if (isEpochStale && isStandIn) this.#removeDivergedEpoch(name)
    const wanted = wordsOf(after).map((word) => lineOf(name, word))
    const lines = words.map((word) => lineOf(name, word))
    const added = wanted.filter((line) => !this.#inventory.has(line))
    const deleted = lines.filter((line) => this.#inventory.has(line) && !wanted.includes(line))
    for (const line of added) this.#inventory.add(line)
    if ((isStandIn || added.length > 0) && deleted.length > 0) await flush(this.#inventory)
    for (const line of deleted) this.#inventory.delete(line)
    // Flush even without a difference, because an earlier attempt may have changed the lines and then failed.
    if (!isDeferrable || added.length + deleted.length > 0) await flush(this.#inventory)
    if (isEpochStale && !isStandIn) this.#removeDivergedEpoch(name)
  }

  /** The replicas in the inventory: all that are neither new nor retired. */
  listed(): Set<string> {
    const lines = this.#inventory.values().filter((line) => line !== complete)
    return new Set(lines.map((line) => line.slice(0, line.indexOf(' '))))
  }

  lists(name: string): boolean {
    return words.some((word) => this.#inventory.has(lineOf(name, word)))
  }

  returned(): string[] {
    return this.#returned.values()
  }

  /** The last released replica of each partition. */
  released(): string[] {
    return this.#released.values()
  }

  /** Whether the inventory lists everything. False after it was lost, or after a release without inventories. */
  get isComplete(): boolean {
    return this.#inventory.has(complete)
  }

  /** Declares the inventory complete, once its lines are durable. @throws Faulted */
  async complete(): Promise<void> {
    await this.#inventory.flush()
    this.#inventory.add(complete)
    await this.#inventory.flush()
  }

  requiredFiles(name: string): RequiredFiles {
    return {
      has: (file) => this.#inventory.has(lineOf(name, file)),
      add: async (file) => {
        await this.#parentSyncs.request()
        await this.#change(name, { type: 'promised', files: [file] })
      },
    }
  }

  /**
   * Checks that none of the files that a replica is known to have written is missing. The recovery point file is
   * skipped, because log recovery checks that file and can sometimes do without it.
   * @throws Faulted 'bytes' when the replica's files are an outdated copy, or its directory or its vote file is missing
   */
  check(name: string): void {
    const { kind, required } = this.of(name)
    const directory = this.#directoryOf(name)
    if (kind === 'outdated')
      throw new Faulted(
        'bytes',
        'this broker has started with an empty disk or an older copy of its data. If its volume is not mounted, ' +
          'stop the broker and mount it, and do not accept the loss',
      )
    if (required.length > 0 && this.#disk.stat(directory) === null)
      throw new Faulted('bytes', `${directory} is missing, although this broker has stored a replica there`)
    if (required.includes('vote') && !this.#exists(name, 'vote'))
      throw new Faulted('bytes', `${directory}/vote is missing, so this replica has lost its votes`)
  }

  /**
   * Cleans up after the logs whose first sync a crash has interrupted. Only a complete inventory proves that a log has
   * promised nothing, and only at the start: later, an accepted loss or an adopted orphan is unlisted too.
   */
  removePlaceholders(names: readonly string[]): void {
    if (!this.isComplete) return
    const disk = this.#disk
    const files = new FilePool({ disk, openMax: 4 })
    for (const name of names) {
      if (this.#inventory.has(lineOf(name, 'barrier'))) continue
      try {
        removePlaceholder({ disk, files, directory: this.#directoryOf(name) })
      } catch (error) {
        // One unreadable directory must not stop the broker. Its replica reports the fault when it opens.
        if (!(error instanceof Faulted) || error instanceof OutOfResources) throw error
      }
    }
  }

  /** Requires the files that an opening replica has, once their names are durable. @throws Faulted */
  async adopt(name: string): Promise<void> {
    const required = this.requiredFiles(name)
    const found = requirableFiles.filter((file) => !required.has(file) && this.#exists(name, file))
    if (found.length === 0) return
    const synced = Promise.all([this.#disk.syncFolder(this.#directoryOf(name)), this.#parentSyncs.request()])
    const list = (): Promise<void> => {
      // Check again, because the disk may have been replaced while the replica was being opened.
      this.check(name)
      return this.#change(name, { type: 'opened', files: found })
    }
    await unlessFull(synced.then(list))
  }

  /**
   * Brings the standings in line with the replicas that are placed here, before any of them is opened. They change
   * before this returns; the promise is for their durability.
   * @param placed for each replica, whether its partition has others
   * @param wasLost the inventory itself was lost, so it is only safe to assume that missing files are lost too
   * @throws Faulted
   */
  async reconcile(placed: ReadonlyMap<string, boolean>, wasLost: boolean): Promise<void> {
    const unplaced = [...new Set([...this.listed(), ...this.#inDoubt.values()])].filter(
      (name) => !placed.has(name),
    )
    const changes = [this.change(unplaced, { type: 'forgotten' })]
    for (const [name, isReplicated] of wasLost ? placed : []) {
      // An unreplicated partition is lost only if its directory is missing, since its files appear with the first record.
      const isDirectoryMissing = this.#disk.stat(this.#directoryOf(name)) === null
      const expected = isReplicated ? requirableFiles : isDirectoryMissing ? (['barrier'] as const) : []
      const files = expected.filter((file) => !this.#exists(name, file))
      changes.push(this.#change(name, { type: 'lost', files }))
    }
    await unlessFull(Promise.all(changes).then(() => this.complete()))
  }

  /** Forgets the retired replicas of topics that no longer exist. The next release of a replica writes that. */
  pruneRetired(hasTopic: (name: string) => boolean): void {
    for (const [key, name] of this.#lastReleased) {
      if (hasTopic(name)) continue
      this.#released.delete(name)
      this.#lastReleased.delete(key)
    }
  }

  #isReleased(name: string): boolean {
    const last = this.#lastReleased.get(keyIn(name))
    return last !== undefined && incarnationIn(name) <= incarnationIn(last)
  }

  /** Keeps the later one of `name` and the last released replica of its partition. */
  #release(name: string): void {
    const last = this.#lastReleased.get(keyIn(name))
    const [kept, dropped] = last !== undefined && this.#isReleased(name) ? [last, name] : [name, last]
    this.#released.add(kept)
    if (dropped !== undefined && dropped !== kept) this.#released.delete(dropped)
    this.#lastReleased.set(keyIn(name), kept)
  }

  async #storeDivergedEpoch(name: string, epoch: number): Promise<void> {
    const disk = this.#disk
    const path = `${this.#dataDirectory}/${divergedPrefix}${name}`
    await replaceWholeFile({ disk, files: disk }, path, [Buffer.from(`${epoch}\n`)])
    this.#divergedEpochs.set(name, epoch)
    await disk.syncFolder(this.#dataDirectory)
  }

  #removeDivergedEpoch(name: string): void {
    this.#disk.remove(`${this.#dataDirectory}/${divergedPrefix}${name}`)
    this.#divergedEpochs.delete(name)
  }

  #exists(name: string, file: RequirableFile): boolean {
    return this.#disk.stat(`${this.#directoryOf(name)}/${file}`) !== null
  }

  #directoryOf(name: string): string {
    return `${this.#dataDirectory}/partitions/${name}`
  }
}

function wordsOf(standing: Standing): Word[] {
  const listed: Word[] = [...standing.required]
  if (standing.kind === 'outdated') listed.push('replaced')
  if (standing.kind === 'standIn' || (standing.kind === 'outdated' && standing.wasStandIn))
    listed.push('stand-in')
  if (standing.kind === 'earlierCopy') listed.push(standing.cause)
  return listed
}

/** Ignores a full disk. What has changed in memory is then written with the next flush. @throws Faulted */
async function unlessFull(write: Promise<void>): Promise<void> {
  try {
    await write
  } catch (error) {
    if (!(error instanceof OutOfResources)) throw error
  }
}
