/** Limits the memory and the bandwidth that the uploads of a broker take. */
import type { MemoryUse } from '../../config/memory-budget.ts'
import type { TaskScope } from '../../io/task-scope.ts'
import { Semaphore } from '../../io/waiting.ts'
import type { Clock } from '../../io/world.ts'

export interface UploadBudgetOptions {
  readonly clock: Pick<Clock, 'monotonic'>
  readonly scope: TaskScope
  readonly objectBytesMax: number
  readonly bytesPerSecond: () => number
}

/** An object is in memory while it is uploaded, so only this many large ones are at a time. */
export const largeUploadsMax = 3
/** An upload is small up to this share of the largest. */
const smallShare = 1 / 16
/** A waiting upload notices a new rate limit within this time. */
const pauseMsMax = 1000

export class UploadBudget {
  readonly objectBytesMax: number
  readonly #options: UploadBudgetOptions
  readonly #large = new Semaphore(largeUploadsMax)
  /** Uploads wait for the rate limit one after the other, so that none starves. */
  readonly #line = new Semaphore(1)
  /** The bytes of earlier uploads that the rate limit had not allowed yet at `#debtMs`. */
  #debt = 0
  #debtMs = 0
  #uploadingBytes = 0

  constructor(options: UploadBudgetOptions) {
    this.objectBytesMax = options.objectBytesMax
    this.#options = options
  }

  get memoryUse(): MemoryUse {
    return { bytes: this.#uploadingBytes, bytesMax: largeUploadsMax * this.objectBytesMax }
  }

  /** Runs an upload of about `bytes` when the limits allow it, or at once after the scope is cancelled. */
  run<Result>(bytes: number, upload: () => Promise<Result>): Promise<Result> {
    const paced = async (): Promise<Result> => {
      await this.#line.run(() => this.#charge(bytes))
      this.#uploadingBytes += bytes
      try {
        return await upload()
      } finally {
        this.#uploadingBytes -= bytes
      }
    }
    return bytes > this.objectBytesMax * smallShare ? this.#large.run(paced) : paced()
  }

  async #charge(bytes: number): Promise<void> {
    const { clock, scope, bytesPerSecond } = this.#options
    while (!scope.isCancelled) {
      const [nowMs, bytesPerMs] = [clock.monotonic(), bytesPerSecond() / 1000]
      this.#debt = Math.max(0, this.#debt - (nowMs - this.#debtMs) * bytesPerMs)
      this.#debtMs = nowMs
      const delayMs = this.#debt / bytesPerMs
      if (delayMs < 1) break
      await scope.sleep(Math.min(Math.ceil(delayMs), pauseMsMax))
    }
    this.#debt += bytes
  }
}
