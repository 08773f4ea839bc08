/**
 * Ties waits and timers to their owner: a client, a producer, a consumer or a single call. Cancelling the
 * scope rejects every pending wait and clears every timer, so a closed owner leaves no hanging promise and
 * keeps no process alive.
 */
import { asKafkaError, type KafkaError, TimedOut } from './errors.ts'
import type { Clock, Timer } from './transport.ts'

export class CancellationScope {
  readonly #clock: Clock
  readonly #callbacks = new Set<(reason: KafkaError) => void>()
  #reason: KafkaError | null = null

  constructor(clock: Clock) {
    this.#clock = clock
  }

  get isCancelled(): boolean {
    return this.#reason !== null
  }

  /** @throws KafkaError the reason of the cancellation */
  throwIfCancelled(): void {
    if (this.#reason !== null) throw this.#reason
  }

  /**
   * Calls back once on cancellation; immediately when the scope is cancelled already.
   * @returns a function that removes the callback
   */
  onCancel(callback: (reason: KafkaError) => void): () => void {
    if (this.#reason !== null) {
      callback(this.#reason)
      return () => {}
    }
    this.#callbacks.add(callback)
    return () => this.#callbacks.delete(callback)
  }

  /** Calls back after `delayMs` unless the scope is cancelled first. */
  setTimer(delayMs: number, callback: () => void): Timer {
    if (this.#reason !== null) return { cancel: () => {} }
    const timer = this.#clock.setTimer(delayMs, () => {
      removeCallback()
      callback()
    })
    const removeCallback = this.onCancel(() => timer.cancel())
    return {
      cancel: () => {
        removeCallback()
        timer.cancel()
      },
      setAwaited: (isAwaited) => timer.setAwaited?.(isAwaited),
    }
  }

  sleep(ms: number): Promise<void> {
    return this.wait((resolve) => {
      const timer = this.#clock.setTimer(ms, resolve)
      return () => timer.cancel()
    })
  }

  /** Settles like `promise`, but rejects on cancellation and after `timeoutMs`. */
  withTimeout<T>(promise: Promise<T>, timeoutMs: number, what: string): Promise<T> {
    return this.wait((resolve, reject) => {
      promise.then(resolve, reject)
      const timer = this.#clock.setTimer(timeoutMs, () => reject(new TimedOut(what, timeoutMs)))
      return () => timer.cancel()
    })
  }

  /** Settles like `promise`, but rejects on cancellation. */
  race<T>(promise: Promise<T>): Promise<T> {
    return this.wait((resolve, reject) => {
      promise.then(resolve, reject)
      return () => {}
    })
  }

  /**
   * Like `new Promise`, but rejects on cancellation.
   * @param start returns a function that releases what the wait holds, such as a timer
   */
  wait<T>(start: (resolve: (value: T) => void, reject: (reason: unknown) => void) => () => void): Promise<T> {
    if (this.#reason !== null) return Promise.reject(this.#reason)
    return new Promise<T>((resolve, reject) => {
      let cleanUp = (): void => {}
      const removeCallback = this.onCancel((reason) => settle(() => reject(reason)))
      const settle = (outcome: () => void): void => {
        removeCallback()
        cleanUp()
        outcome()
      }
      cleanUp = start(
        (value) => settle(() => resolve(value)),
        (reason) => settle(() => reject(reason)),
      )
    })
  }

  cancel(reason: unknown): void {
    if (this.#reason !== null) return
    const error = asKafkaError(reason)
    this.#reason = error
    for (const callback of this.#callbacks) callback(error)
    this.#callbacks.clear()
  }
}
