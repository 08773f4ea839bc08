/**
 * An operator lets a replica continue without what it has lost by creating the file `accept-loss-<topic id>-
 * <index>` in the data directory. The next start acts on the file and removes it, so it cannot cover a later loss.
 * For the only replica, the file may hold the lowest offset at which the partition is to continue. For one of
 * several it may hold `discard`, which lets the partition start over from an empty log.
 */
import { Faulted } from '../../base/errors.ts'
import type { Disk } from '../../io/world.ts'
import { DataFolderRefused } from './identity.ts'
import type { AcceptedLoss } from './standing.ts'

const prefix = 'accept-loss-'
const discard = 'discard'

/** The name of the file for the replica of the partition `name`. */
export function acceptLossName(name: string): string {
  return `${prefix}${name}`
}

interface AcceptingReplica {
  readonly isOnlyReplica: boolean
  /** Whether the voters are in doubt because of a reassignment. Starting over from an empty log is then unsafe. */
  readonly areVotersUncertain?: boolean
}

export class AcceptedLosses {
  readonly #disk: Disk
  readonly #dataDirectory: string
  /** The content of each accept-loss file, by partition key. */
  readonly #contents = new Map<string, AcceptedLoss>()

  /** @throws DataFolderRefused when such a file holds something other than an offset or `discard`; Faulted */
  constructor(disk: Disk, dataDirectory: string) {
    this.#disk = disk
    this.#dataDirectory = dataDirectory
    for (const file of disk.list(dataDirectory).filter((name) => name.startsWith(prefix))) {
      const name = file.slice(prefix.length)
      this.#contents.set(name, this.#read(name))
    }
  }

  get isEmpty(): boolean {
    return this.#contents.size === 0
  }

  /** Undefined unless an operator has accepted the replica's loss. */
  of(name: string): AcceptedLoss | undefined {
    return this.#contents.get(name)
  }

  /** @throws Faulted when the file asks for something that this replica cannot do */
  check(name: string, replica: AcceptingReplica): void {
    const problem = problemWith(this.#contents.get(name) ?? 0, replica)
    if (problem === null) return
    // Use the source 'disk', because 'bytes' would start a repair and move the replica's directory.
    throw new Faulted(
      'disk',
      `${this.#pathOf(name)} ${problem}. Nothing was changed: empty or remove the file ` +
        '(see "Missing files" in docs/recovery.md)',
    )
  }

  /** @throws Faulted */
  async remove(name: string): Promise<void> {
    this.#contents.delete(name)
    this.#disk.remove(this.#pathOf(name))
    await this.#disk.syncFolder(this.#dataDirectory)
  }

  /** Returns the advice that tells an operator how to accept the loss as a last resort. */
  advice(name: string): string {
    if (this.#contents.has(name)) return `${this.#pathOf(name)} is kept for the next start`
    return (
      `To continue without what is lost, create the empty file ${this.#pathOf(name)} and restart the broker ` +
      '(see "Missing files" in docs/recovery.md)'
    )
  }

  #pathOf(name: string): string {
    return `${this.#dataDirectory}/${acceptLossName(name)}`
  }

  #read(name: string): AcceptedLoss {
    const file = this.#disk.open(this.#pathOf(name), 'read')
    const bytes = Buffer.alloc(64)
    const text = bytes.toString('latin1', 0, file.read(bytes, 0)).trim()
    file.close()
    if (text === discard) return discard
    if (/^\d{0,13}$/.test(text)) return Number(text)
    throw new DataFolderRefused(
      `${this.#pathOf(name)} must be empty or hold the offset at which the partition continues (at most 13 digits), or "${discard}"`,
    )
  }
}

function problemWith(content: AcceptedLoss, replica: AcceptingReplica): string | null {
  if (content !== discard) {
    if (content === 0 || replica.isOnlyReplica) return null
    return 'holds an offset, at which only a partition with a single replica can continue'
  }
  if (replica.isOnlyReplica) return `holds "${discard}", which is for one of several replicas`
  if (replica.areVotersUncertain !== true) return null
  return `holds "${discard}", but a partition cannot start over from an empty log during a reassignment among three or more brokers, or after one below feature level 4`
}
