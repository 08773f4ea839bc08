/** Bounds a sample value: a small schema whose types each use the next one twice has values of exponential size. */
export class SampleBudget {
  #left = 10_000

  /** @throws Error when the sample has too many values, characters or bytes */
  spend(count = 1): void {
    this.#left -= count
    if (this.#left < 0) throw new Error('a sample of this schema would be too large')
  }
}

export const sampleUuid = '00000000-0000-4000-8000-000000000000'
