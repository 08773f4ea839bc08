/**
 * An operator lets a replica continue without what it has lost by creating the file `accept-loss-<its folder's
 * name>` in the data folder. The next start acts on the file and removes it, so it cannot cover a later loss.
 * The file may hold the lowest offset at which the partition is to continue.
 */
import type { Disk } from '../../io/world.ts'
import { DataFolderRefused } from './identity.ts'

const prefix = 'accept-loss-'

export class AcceptedLosses {
  readonly #disk: Disk
  readonly #dataFolder: string
  /** The lowest next offset, by replica. */
  readonly #offsets = new Map<string, number>()

  /** @throws DataFolderRefused when such a file holds something other than an offset; Faulted */
  constructor(disk: Disk, dataFolder: string) {
    this.#disk = disk
    this.#dataFolder = dataFolder
    for (const file of disk.list(dataFolder).filter((name) => name.startsWith(prefix))) {
      const name = file.slice(prefix.length)
      this.#offsets.set(name, this.#read(name))
    }
  }

  /** undefined unless the operator has accepted a loss of this replica. */
  endOffsetMin(name: string): number | undefined {
    return this.#offsets.get(name)
  }

  /** @throws Faulted */
  async remove(name: string): Promise<void> {
    this.#offsets.delete(name)
    this.#disk.remove(this.#pathOf(name))
    await this.#disk.syncFolder(this.#dataFolder)
  }

  /** The last resort, as a sentence for the operator. */
  advice(name: string): string {
    return (
      `To continue without what is lost, create the empty file ${this.#pathOf(name)} and restart the broker ` +
      '(see "Missing files" in docs/operations.md)'
    )
  }

  #pathOf(name: string): string {
    return `${this.#dataFolder}/${prefix}${name}`
  }

  #read(name: string): number {
    const file = this.#disk.open(this.#pathOf(name), 'read')
    const bytes = Buffer.alloc(64)
    const text = bytes.toString('latin1', 0, file.read(bytes, 0)).trim()
    file.close()
    if (/^\d{0,13}$/.test(text)) return Number(text)
    throw new DataFolderRefused(
      `${this.#pathOf(name)} must be empty or hold the offset at which the partition continues (at most 13 digits)`,
    )
  }
}
