/**
 * Remembers replicas whose log was damaged: with the log they have lost the votes and acknowledgements that
 * they gave to their quorums. Each has a file in the folder `forgotten/`, until its quorum has replaced it
 * and its new log says so itself:
 *
 *     damaged   the partition's folder is moved aside; the replica neither votes nor acknowledges
 *     new       the quorum continues without the replica; the folder holds the log of a new one
 *
 * Without the file, an empty folder would look like that of a founding voter, which could then vote against
 * its own earlier vote.
 */
import type { Disk } from '../../io/world.ts'

export type LostReplicaState = 'damaged' | 'new'

const temporary = '.tmp'

export class LostReplicas {
  readonly #disk: Disk
  readonly #folder: string
  readonly #states = new Map<string, LostReplicaState>()

  /** @throws Faulted */
  constructor(disk: Disk, dataFolder: string) {
    this.#disk = disk
    this.#folder = `${dataFolder}/forgotten`
    if (disk.stat(this.#folder) === null) return
    for (const name of disk.list(this.#folder))
      if (!name.endsWith(temporary)) this.#states.set(name, this.#read(name))
  }

  /** null for a replica that has lost nothing. */
  of(name: string): LostReplicaState | null {
    return this.#states.get(name) ?? null
  }

  /** Durable when it resolves. @throws Faulted */
  async set(name: string, state: LostReplicaState): Promise<void> {
    const path = `${this.#folder}/${name}`
    if (this.#disk.stat(this.#folder) === null) this.#disk.mkdir(this.#folder)
    // An earlier attempt may have created the folder and failed before this sync.
    await this.#disk.syncFolder(this.#folder.slice(0, this.#folder.lastIndexOf('/')))
    this.#disk.remove(path + temporary)
    const file = this.#disk.open(path + temporary, 'create')
    try {
      file.write([Buffer.from(state)], 0)
      await file.sync()
    } finally {
      file.close()
    }
    this.#disk.rename(path + temporary, path)
    await this.#disk.syncFolder(this.#folder)
    this.#states.set(name, state)
  }

  /**
   * To be called when the new log contains its voters, or when the partition is not here any more. @throws
   * Faulted
   */
  clear(name: string): void {
    if (!this.#states.delete(name)) return
    this.#disk.remove(`${this.#folder}/${name}`)
  }

  /** A file that cannot be understood counts as 'damaged', the state in which the replica does nothing. */
  #read(name: string): LostReplicaState {
    const file = this.#disk.open(`${this.#folder}/${name}`, 'read')
    const room = Buffer.alloc(16)
    const text = room.toString('latin1', 0, file.read(room, 0))
    file.close()
    return text === 'new' ? 'new' : 'damaged'
  }
}
