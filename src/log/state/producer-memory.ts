/**
 * Bounds the producer states of all logs of a broker together. At the limit, the logs that have the most lose their
 * least recently used ones, so that a flood of producers in one topic does not evict the few of another.
 */

/** The estimated heap size of a producer state with a full window of five batches. */
export const producerStateBytes = 700
/** The share of the limit that an eviction keeps. It frees a tenth at once, because it has to visit every log. */
const keptShare = 0.9

export interface EvictableProducers {
  readonly size: number
  /** Evicts states until `size` remain, or only those with an open transaction. */
  evictDownTo(size: number): void
}

export class ProducerMemory {
  readonly #statesMax: number
  readonly #onEviction: (statesMax: number) => void
  /** The producer states of each log, by its directory. */
  readonly #logs = new Map<string, EvictableProducers>()
  /** The states at the last count, and all that were added since. */
  #states = 0

  constructor(bytesMax: number, onEviction: (statesMax: number) => void) {
    this.#statesMax = Math.floor(bytesMax / producerStateBytes)
    this.#onEviction = onEviction
  }

  get bytes(): number {
    let states = 0
    for (const { size } of this.#logs.values()) states += size
    return states * producerStateBytes
  }

  added(directory: string, log: EvictableProducers, states: number): void {
    this.#logs.set(directory, log)
    this.#states += states
    if (this.#states > this.#statesMax) this.#evict()
  }

  release(directory: string): void {
    this.#logs.delete(directory)
  }

  #evict(): void {
    const kept = Math.floor(this.#statesMax * keptShare)
    const logs = [...this.#logs.values()].sort((a, b) => a.size - b.size)
    const states = logs.reduce((sum, { size }) => sum + size, 0)
    this.#states = Math.min(states, kept)
    if (states <= kept) return
    let left = kept
    for (const [index, log] of logs.entries()) {
      log.evictDownTo(Math.max(1, Math.floor(left / (logs.length - index))))
      left -= log.size
    }
    this.#onEviction(this.#statesMax)
  }
}
