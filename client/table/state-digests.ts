/** Digests of a partition's state at its recent offsets, with which an instance compares the snapshots of others. */
import { hashText, mix } from '../../src/base/text-hash.ts'

/** The digests of at least this many batches are kept, and of at most twice as many. */
const batchesKept = 8192

export class StateDigests {
  /** The sum of the entries' hashes, which does not depend on their order. */
  current = 0
  readonly #offsets: number[] = []
  readonly #digests: number[] = []

  /** Replaces the text of a key; undefined stands for an absent key. */
  replace(id: string, before: string | undefined, after: string | undefined): void {
    this.current = (this.current - hashOf(id, before) + hashOf(id, after)) | 0
  }

  /** Notes that the current digest holds from this offset on. */
  record(offset: number): void {
    this.#offsets.push(offset)
    if (this.#digests.push(this.current) < 2 * batchesKept) return
    this.#offsets.splice(0, batchesKept)
    this.#digests.splice(0, batchesKept)
  }

  /** Returns undefined if the offset is too old. */
  at(offset: number): number | undefined {
    return this.#digests[this.#offsets.findLastIndex((from) => from <= offset)]
  }
}

/** Snapshots contain sums of this hash, so it must not change. */
function hashOf(id: string, text: string | undefined): number {
  return text === undefined ? 0 : mix(hashText(text, hashText(id)))
}
