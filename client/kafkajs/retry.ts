/** The `retry` option: a number of retries with delays that grow exponentially. */

import { fieldsOf } from './error-mapping.ts'
import { KafkaJSNonRetriableError, KafkaJSNumberOfRetriesExceeded } from './errors.ts'
import { numberOr } from './options.ts'
import type { RetryOptions } from './types.ts'

const defaults = { retries: 5, initialRetryTime: 300, maxRetryTime: 30_000, multiplier: 2, factor: 0.2 }

/** Mistakes in a program, which no retry corrects. */
const programmingErrors = ['TypeError', 'RangeError', 'ReferenceError', 'SyntaxError']

export class RetryPolicy {
  readonly #options: typeof defaults

  constructor(options: RetryOptions | undefined) {
    this.#options = { ...defaults }
    for (const name of Object.keys(defaults) as (keyof typeof defaults)[])
      this.#options[name] = numberOr(options?.[name], defaults[name])
  }

  get retries(): number {
    return Math.min(Math.ceil(this.#options.retries), Number.MAX_SAFE_INTEGER)
  }

  /** @param random uniform in [0, 1); the default gives no jitter */
  delayMs(retryCount: number, random = 0.5): number {
    const { initialRetryTime, multiplier, maxRetryTime, factor } = this.#options
    const delay = initialRetryTime * multiplier ** Math.min(retryCount, 100) * (1 + factor * (2 * random - 1))
    return Math.ceil(Math.min(delay, maxRetryTime))
  }

  /**
   * The sum of all delays. The client retries for this long instead of counting: its delays are shorter, so that it
   * follows a new leader within milliseconds, and it would use up the retries before an election is over.
   */
  get totalMs(): number {
    const counted = Math.min(this.retries, 100)
    let total = (this.retries - counted) * this.delayMs(counted)
    for (let retryCount = 0; retryCount < counted; retryCount++) total += this.delayMs(retryCount)
    return total
  }

  /** The error that ends the attempts after `retryCount` retries; null when there is another one. */
  finalError(error: unknown, retryCount: number): KafkaJSNonRetriableError | null {
    if (!isRetriable(error)) return nonRetriable(error)
    return retryCount < this.retries ? null : this.exhausted(error)
  }

  exhausted(error: unknown): KafkaJSNumberOfRetriesExceeded {
    const { retries: retryCount } = this
    const source = typeof error === 'object' && error !== null ? (error as Error) : String(error)
    return new KafkaJSNumberOfRetriesExceeded(source, { retryCount, retryTime: this.delayMs(retryCount) })
  }
}

/** Any error counts as retriable unless it says otherwise or shows a mistake in the program. */
export function isRetriable(error: unknown): boolean {
  const { retriable, name = '' } = fieldsOf(error)
  return retriable !== false && !programmingErrors.includes(name)
}

export function nonRetriable(error: unknown): KafkaJSNonRetriableError {
  return new KafkaJSNonRetriableError(error as Error, { cause: fieldsOf(error).cause ?? error })
}
