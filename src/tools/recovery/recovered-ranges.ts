/**
 * Which offsets of a kept copy `log recover` has appended to a topic. The partition cannot tell: the records have new
 * offsets there, and may have been compacted since.
 *
 * Each range of a run leaves an empty file `<time of the copy>.<topic id>.<offset>-<end offset>.recovered` in the copy, and renames
 * it as it advances, which needs no disk space. The time tells it from the files of an orphan that became a replica again.
 */
import type { KeptCopy } from '../../broker/storage/kept-copies.ts'
import type { Disk } from '../../io/world.ts'
import type { BatchSummary } from '../../log/recovery/dump.ts'

export class RecoveredRanges {
  readonly #disk: Disk
  readonly #directory: string
  readonly #prefix: string
  readonly #earlier: readonly { offset: number; endOffset: number }[]
  #own: { offset: number; endOffset: number } | undefined

  /** @throws Faulted */
  constructor(disk: Disk, copy: KeptCopy, topicId: string) {
    this.#disk = disk
    this.#directory = copy.path
    this.#prefix = `${copy.keptAtMs}.${topicId}.`
    this.#earlier = disk.list(copy.path).flatMap((name) => {
      const [, prefix, offset, endOffset] = /^(.*\.)(\d+)-(\d+)\.recovered$/.exec(name) ?? []
      return prefix === this.#prefix ? [{ offset: Number(offset), endOffset: Number(endOffset) }] : []
    })
  }

  /** Whether an earlier run has appended the batch. */
  has({ baseOffset }: BatchSummary): boolean {
    return this.#earlier.some(({ offset, endOffset }) => offset <= baseOffset && baseOffset < endOffset)
  }

  /** Begins a new file with the next batch. Call it for a batch that is skipped, which a later run may have to append. */
  endRange(): void {
    this.#own = undefined
  }

  /** Adds the batch once `append` has succeeded. A copy that is not writable fails before that. @throws Faulted */
  async add({ baseOffset, lastOffset }: BatchSummary, append: () => Promise<unknown>): Promise<void> {
    const { offset, endOffset } = this.#own ?? { offset: baseOffset, endOffset: baseOffset }
    const path = (end: number): string => `${this.#directory}/${this.#prefix}${offset}-${end}.recovered`
    if (this.#own === undefined) this.#disk.open(path(endOffset), 'create').close()
    await append()
    this.#disk.rename(path(endOffset), path(lastOffset + 1))
    this.#own = { offset, endOffset: lastOffset + 1 }
    await this.#disk.syncFolder(this.#directory)
  }
}
