/**
 * An estimate of which parts of the logs the system's page cache holds. Node cannot ask the system (it has no
 * preadv2 with RWF_NOWAIT). The system evicts roughly the oldest pages first, so bytes count as cached until
 * as many as the cache holds have been added since: written to any log, or read from the disk.
 */

/** The number of steps in which the cache is tracked, so the estimate is exact to a sixteenth of its size. */
const stepsMax = 16
/**
 * A single slow read may only have waited for a CPU. Each adds 10 to a score, each fast read subtracts 1, and
 * above 20 the estimate is corrected: after three slow reads in a row.
 */
const slowReadScore = 10
const slowScoreMax = 20

/** Counts the bytes that enter the page cache. All logs of the broker share one instance. */
export class PageCache {
  readonly bytesMax: number
  readonly stepBytes: number
  #bytesAdded = 0

  constructor(bytesMax: number) {
    this.bytesMax = bytesMax
    this.stepBytes = bytesMax / stepsMax
  }

  /** The bytes that have entered the cache since the broker started. */
  get bytesAdded(): number {
    return this.#bytesAdded
  }

  add(bytes: number): void {
    this.#bytesAdded += bytes
  }
}

/**
 * How much of the end of one log is cached. After a truncation the estimate is too high until the log has
 * grown back; the cost is one blocking read.
 */
export class CachedTail {
  readonly #cache: PageCache
  #logBytes = 0
  #slowScore = 0
  /** The size of the log at past sizes of `bytesAdded`, oldest first, at least `stepBytes` apart. */
  #samples: { readonly bytesAdded: number; readonly logBytes: number }[] = []

  constructor(cache: PageCache) {
    this.#cache = cache
  }

  /** Bytes were appended to the log. */
  write(bytes: number): void {
    const { bytesAdded, stepBytes } = this.#cache
    const last = this.#samples.at(-1)
    if (last === undefined || bytesAdded - last.bytesAdded >= stepBytes) {
      this.#dropEvicted()
      this.#samples.push({ bytesAdded, logBytes: this.#logBytes })
    }
    this.#logBytes += bytes
    this.#cache.add(bytes)
  }

  /** The number of bytes at the end of the log that are cached. */
  get bytes(): number {
    this.#dropEvicted()
    const first = this.#samples[0]
    return first === undefined ? 0 : this.#logBytes - first.logBytes
  }

  /** Records a read that was as fast as one from memory. */
  readFast(): void {
    if (this.#slowScore > 0) this.#slowScore--
  }

  /**
   * A read, `bytesFromEnd` from the end of the log, took as long as a disk takes. After several of them, only
   * the last half of `bytesFromEnd` counts as cached.
   */
  readSlowly(bytesFromEnd: number): void {
    this.#slowScore += slowReadScore
    if (this.#slowScore <= slowScoreMax) return
    this.#slowScore = 0
    const from = this.#logBytes - bytesFromEnd / 2
    while ((this.#samples[0]?.logBytes ?? from) < from) this.#samples.shift()
  }

  #dropEvicted(): void {
    const { bytesAdded, bytesMax } = this.#cache
    for (let first = this.#samples[0]; first !== undefined; first = this.#samples[0]) {
      if (bytesAdded - first.bytesAdded <= bytesMax) return
      this.#samples.shift()
    }
  }
}
