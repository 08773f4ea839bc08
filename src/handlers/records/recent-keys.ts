/**
 * The keys of the last conditional appends to a partition, with which only writers of the same key conflict. The window
 * is in the leader's memory, and covers one unbroken run of such appends: any other record empties it.
 */

interface Appended {
  readonly baseOffset: number
  readonly keyHashes: Int32Array
}

const appendsMax = 64
const keysMax = 4096

export class RecentKeys {
  #appends: Appended[] = []
  #keyCount = 0
  /** The log end offset after the last append. */
  #end = -1

  /** Whether the records from `offset` to `logEnd` are known to lack all of these keys. */
  areUntouched(keyHashes: ReadonlySet<number>, offset: number, logEnd: number): boolean {
    const first = this.#appends.findLastIndex(({ baseOffset }) => baseOffset === offset)
    if (keyHashes.size === 0 || first < 0 || logEnd !== this.#end) return false
    return this.#appends.slice(first).every((append) => !append.keyHashes.some((hash) => keyHashes.has(hash)))
  }

  /** Notes an append. One that states no keys counts as any other record. */
  add(keyHashes: ReadonlySet<number>, baseOffset: number, endOffset: number): void {
    if (keyHashes.size === 0) return
    if (baseOffset !== this.#end) {
      this.#appends = []
      this.#keyCount = 0
    }
    this.#appends.push({ baseOffset, keyHashes: Int32Array.from(keyHashes) })
    this.#keyCount += keyHashes.size
    this.#end = endOffset
    while (this.#appends.length > appendsMax || this.#keyCount > keysMax)
      this.#keyCount -= this.#appends.shift()?.keyHashes.length ?? 0
  }
}
