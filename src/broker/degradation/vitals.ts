/** The latencies by which a broker compares itself with its peers. No single stall, however long, changes them much. */

/** In ms; `unmeasured` while there are too few samples. */
export interface Vitals {
  /** The median delay of a timer. */
  readonly cpu: number
  /** The median time of a sync. */
  readonly disk: number
  /** The mean time that a round trip loses to spikes, such as retransmissions, on the way to the best peer. */
  readonly link: number
  /** The median round trip to the best peer, including the wait behind the records that are sent to it. */
  readonly roundTrip: number
}

export const unmeasured = -1
/** The mean time between two samples. */
export const sampleMs = 500
const windowSize = 20
const samplesMin = 3
/** About one retransmission timeout of TCP. */
const spikeMsMax = 250

/** The latest samples of one quantity. */
export class SampleWindow {
  /** null stands for an interval in which there was nothing to measure. */
  readonly #samples: (number | null)[] = []

  add(sample: number | null): void {
    if (this.#samples.push(sample) > windowSize) this.#samples.shift()
  }

  /** Empty until the window is full. */
  get #values(): number[] {
    return this.#samples.length < windowSize ? [] : this.#samples.filter((sample) => sample !== null)
  }

  get median(): number {
    const sorted = this.#values.sort((a, b) => a - b)
    return sorted.length < samplesMin ? unmeasured : (sorted[sorted.length >> 1] ?? unmeasured)
  }

  /** A spike is what a sample takes beyond twice the next one. So neither distance nor a change of route counts. */
  get meanSpike(): number {
    const values = this.#values
    if (values.length === 0) return unmeasured
    const spikes = values.map((ms, at) => Math.min(Math.max(0, ms - 2 * (values[at + 1] ?? ms)), spikeMsMax))
    return spikes.reduce((sum, ms) => sum + ms) / values.length
  }
}
