/** Bounds the memory that the indexes of all logs hold for entries which are in their files too. */

export interface CachedIndex {
  /** Frees what can be read again. */
  unload(): void
}

export class IndexCache {
  readonly bytesMax: number
  /** The size of each index, in the order in which they last used their files. */
  readonly #sizes = new Map<CachedIndex, number>()
  #bytes = 0

  constructor(bytesMax: number) {
    this.bytesMax = bytesMax
  }

  get bytes(): number {
    return this.#bytes
  }

  /** Records the size of an index, and unloads others until all fit. */
  set(index: CachedIndex, bytes: number): void {
    this.delete(index)
    this.#bytes += bytes
    for (const oldest of this.#sizes.keys()) {
      if (this.#bytes <= this.bytesMax) break
      this.delete(oldest)
      oldest.unload()
    }
    this.#sizes.set(index, bytes)
  }

  delete(index: CachedIndex): void {
    this.#bytes -= this.#sizes.get(index) ?? 0
    this.#sizes.delete(index)
  }
}
