/**
 * The keys of the last records of a partition, with which only writers of the same key conflict. The window is in the
 * leader's memory, and covers one unbroken run of offsets: any batch that is not added empties it.
 */
import { Refused } from '../../base/errors.ts'
import { hashText } from '../../base/text-hash.ts'
import { forEachRecord } from '../../records/records.ts'

/** A batch comes from a table's conditional append, or from any other producer. */
export type BatchSource = 'append' | 'producer'

interface BatchRange {
  readonly baseOffset: number
  readonly endOffset: number
}

const keysMax = 4096
/** Bounds the decompression of one batch, which runs on the event loop. */
const readLimits = { maxExpandedBytes: 4 * 1024 * 1024 }

export class RecentKeys {
  /** A ring of hashes, and the end offset of each one's batch. */
  readonly #hashes: number[] = []
  readonly #ends: number[] = []
  #next = 0
  /** The ring has all keys of the offsets [#start, #end). */
  #start = -1
  #end = -1
  readonly #lastEnd: Record<BatchSource, number> = { append: -1, producer: -1 }

  /** Whether the records from `offset` to `logEnd` are known to come from `sources`, and to lack all of these keys. */
  areUntouched(
    keyHashes: ReadonlySet<number>,
    sources: Readonly<Record<BatchSource, boolean>>,
    offset: number,
    logEnd: number,
  ): boolean {
    if (keyHashes.size === 0 || offset < this.#start || offset > logEnd || logEnd !== this.#end) return false
    if (!sources.append && this.#lastEnd.append > offset) return false
    if (!sources.producer && this.#lastEnd.producer > offset) return false
    for (let age = 1; age <= this.#hashes.length; age++) {
      const at = (this.#next - age + keysMax) % keysMax
      if ((this.#ends[at] as number) <= offset) break
      if (keyHashes.has(this.#hashes[at] as number)) return false
    }
    return true
  }

  /** Ignores offsets that the window has passed, such as those of a producer's duplicate. */
  add(keyHashes: Iterable<number>, source: BatchSource, { baseOffset, endOffset }: BatchRange): void {
    if (endOffset <= this.#end) return
    if (baseOffset !== this.#end) this.#start = baseOffset
    for (const hash of keyHashes) {
      this.#start = Math.max(this.#start, this.#ends[this.#next] ?? -1)
      this.#hashes[this.#next] = hash
      this.#ends[this.#next] = endOffset
      this.#next = (this.#next + 1) % keysMax
    }
    this.#end = endOffset
    this.#lastEnd[source] = endOffset
  }

  /** Whether the window still has all keys from `offset` on. */
  reachesBackTo(offset: number): boolean {
    return this.#start <= offset
  }

  /** Empties the window unless it reaches `logEnd`, so that the next batch continues it. */
  continueAt(logEnd: number): void {
    if (logEnd === this.#end) return
    this.#start = logEnd
    this.#end = logEnd
  }
}

/** Returns null if the batch is too large for the window. */
export function keyHashesOf(batch: Buffer): ReadonlySet<number> | null {
  const hashes = new Set<number>()
  try {
    forEachRecord(batch, 0, readLimits, ({ key }) => {
      // Records without a key must fill the window too, because only that ends the decoding.
      hashes.add(hashText(key?.toString() ?? ''))
      return hashes.size <= keysMax
    })
  } catch (error) {
    if (error instanceof Refused) return null
    throw error
  }
  return hashes.size <= keysMax ? hashes : null
}
