/**
 * Prepares a replica for the truncation of a doubtful tail (log/recovery/doubtful-tail.ts). Its standing records the
 * doubt, which elections respect, and the bytes become a kept copy, which supplies patches.
 */
import { readAroundBadSectorsAsync } from '../../log/files/bad-sectors.ts'
import type { DoubtfulTail, TailKeeper } from '../../log/recovery/doubtful-tail.ts'
import { type LostHistoriesOptions, storeTail } from './lost-histories.ts'

const chunkBytes = 1_048_576

export class DoubtfulTailKeeper implements TailKeeper {
  readonly #options: LostHistoriesOptions
  readonly #directoryName: string
  #wasInDoubt = false
  #copy: string | null = null

  constructor(options: LostHistoriesOptions, directoryName: string) {
    this.#options = options
    this.#directoryName = directoryName
  }

  async keep(tail: DoubtfulTail): Promise<void> {
    const { dataDirectory, onEvent } = this.#options
    const { offset } = tail.from
    this.#wasInDoubt = dataDirectory.standings.of(this.#directoryName).isInDoubt
    await dataDirectory.standings.change(this.#directoryName, { type: 'doubted' })
    const copy = await storeTail(this.#options, this.#directoryName, offset, () => this.#read(tail))
    this.#copy = typeof copy === 'string' ? copy : null
    const outcome =
      typeof copy === 'string'
        ? `They are kept in ${copy}, unless the write-ahead log restores them`
        : `No copy is kept: ${copy.message}`
    onEvent({
      level: 'warn',
      event: 'partition.tail.doubtful',
      message:
        `${tail.path}: the ${tail.bytes} bytes from offset ${offset} on are either a torn write or damaged records. ` +
        `${outcome}. If the partition stays without a leader, see "A doubtful tail" in docs/reference/recovery.md`,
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

  async *#read({ path, from, fileBytes }: DoubtfulTail): AsyncGenerator<Buffer[]> {
    const file = this.#options.files.open(path, 'read')
    try {
      for (let position = from.position; position < fileBytes; position += chunkBytes) {
        const chunk = Buffer.alloc(Math.min(chunkBytes, fileBytes - position))
        await readAroundBadSectorsAsync(file, chunk, position)
        yield [chunk]
      }
    } finally {
      file.close()
    }
  }
}
