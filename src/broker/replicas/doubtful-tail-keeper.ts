/**
 * Prepares a replica for the truncation of a doubtful tail (log/recovery/doubtful-tail.ts). Its standing records the
 * doubt, which elections respect, and the bytes become a kept copy, which supplies patches. Until both are stored, the
 * log does not open. The copy may use the disk's reserve, because the truncation frees space again.
 */
import { isDiskFull } from '../../base/errors.ts'
import type { DoubtfulTail, TailKeeper } from '../../log/recovery/doubtful-tail.ts'
import { storeTail, type TailStorage } from './lost-histories.ts'

export class DoubtfulTailKeeper implements TailKeeper {
  readonly #options: TailStorage
  readonly #directoryName: string
  readonly #mustOpen: boolean
  #wasInDoubt = false
  #copy: string | null = null

  /** @param mustOpen whether the log opens even if the reserve is used up, because no space can be freed without it */
  constructor(options: TailStorage, directoryName: string, mustOpen = false) {
    this.#options = options
    this.#directoryName = directoryName
    this.#mustOpen = mustOpen
  }

  async doubt(): Promise<void> {
    const { standings } = this.#options.dataDirectory
    this.#wasInDoubt = standings.of(this.#directoryName).isInDoubt
    await this.#store(standings.change(this.#directoryName, { type: 'doubted' }))
  }

  async keep(tail: DoubtfulTail): Promise<void> {
    const { offset } = tail
    const purpose = this.#mustOpen ? 'control' : 'rewrite'
    const copy = { directoryName: this.#directoryName, reason: 'torn', purpose } as const
    this.#copy = await this.#store(storeTail(this.#options, copy, tail.segments))
    const outcome =
      this.#copy === null
        ? 'No copy is kept, because the disk is full'
        : `They are kept in ${this.#copy}, unless the write-ahead log restores them`
    this.#options.onEvent({
      level: 'warn',
      event: 'partition.tail.doubtful',
      message:
        `${tail.path}: the ${tail.bytes} bytes from offset ${offset} on are either a torn write or damaged records. ` +
        `${outcome}. If the partition stays without a leader, see "A doubtful tail" in docs/recovery.md`,
      file: tail.path,
      offset,
      bytes: tail.bytes,
      ...(this.#copy !== null && { path: this.#copy }),
    })
  }

  async release(): Promise<void> {
    const { world, dataDirectory } = this.#options
    if (!this.#wasInDoubt) await dataDirectory.standings.change(this.#directoryName, { type: 'doubtEnded' })
    if (this.#copy !== null) await world.disk.removeFolder(this.#copy)
  }

  /** Resolves with null if the log has to open without this write. */
  async #store<Result>(write: Promise<Result>): Promise<Result | null> {
    try {
      return await write
    } catch (error) {
      if (this.#mustOpen && isDiskFull(error)) return null
      throw error
    }
  }
}
