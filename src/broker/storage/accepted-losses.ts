/**
 * An operator lets a replica continue without what it has lost by creating the file `accept-loss-<topic id>-
 * <index>` in the data folder. The next start acts on the file and removes it, so it cannot cover a later loss.
 * For the only replica, the file may hold the lowest offset at which the partition is to continue. For one of
 * several it may hold `discard`, which lets the partition start over from an empty log.
 */
import { Faulted } from '../../base/errors.ts'
import type { Disk } from '../../io/world.ts'
import { DataFolderRefused } from './identity.ts'

const prefix = 'accept-loss-'
const discard = 'discard'

/** The name of the file for the replica of the partition `name`. */
export function acceptLossName(name: string): string {
  return `${prefix}${name}`
}

interface AcceptingReplica {
  readonly isOnlyReplica: boolean
  /** A majority of its members might elect an empty log without a voter, or no revision would tell them who votes. */
  readonly areVotersUncertain?: boolean
}

export class AcceptedLosses {
  readonly #disk: Disk
  readonly #dataFolder: string
  /** What the files hold, by replica. */
  readonly #contents = new Map<string, number | typeof discard>()

  /** @throws DataFolderRefused when such a file holds something other than an offset or `discard`; Faulted */
  constructor(disk: Disk, dataFolder: string) {
    this.#disk = disk
    this.#dataFolder = dataFolder
    for (const file of disk.list(dataFolder).filter((name) => name.startsWith(prefix))) {
      const name = file.slice(prefix.length)
      this.#contents.set(name, this.#read(name))
    }
  }

  /** undefined unless the operator has accepted a loss of this replica. */
  endOffsetMin(name: string): number | undefined {
    const content = this.#contents.get(name)
    return content === discard ? 0 : content
  }

  isDiscarded(name: string): boolean {
    return this.#contents.get(name) === discard
  }

  /** @throws Faulted when the file asks for something that this replica cannot do */
  check(name: string, replica: AcceptingReplica): void {
    const problem = problemWith(this.#contents.get(name) ?? 0, replica)
    if (problem === null) return
    // Not 'bytes', which would start a repair and move the replica's folder.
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
    await this.#disk.syncFolder(this.#dataFolder)
  }

  /** The last resort, as a sentence for the operator. */
  advice(name: string): string {
    if (this.#contents.has(name)) return `${this.#pathOf(name)} is kept for the next start`
    return (
      `To continue without what is lost, create the empty file ${this.#pathOf(name)} and restart the broker ` +
      '(see "Missing files" in docs/recovery.md)'
    )
  }

  #pathOf(name: string): string {
    return `${this.#dataFolder}/${acceptLossName(name)}`
  }

  #read(name: string): number | typeof discard {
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

function problemWith(content: number | typeof discard, replica: AcceptingReplica): string | null {
  if (content !== discard) {
    if (content === 0 || replica.isOnlyReplica) return null
    return 'holds an offset, at which only a partition with a single replica can continue'
  }
  if (replica.isOnlyReplica) return `holds "${discard}", which is for one of several replicas`
  if (replica.areVotersUncertain !== true) return null
  return `holds "${discard}", but a partition cannot start over from an empty log during a reassignment among three or more brokers, or after one below feature level 4`
}
