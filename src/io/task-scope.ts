/**
 * Ties timers, retries and background tasks to the lifetime of their owner, so that a closed owner leaves no timer
 * behind and starts no more work.
 *
 * Cancellation is cooperative: it never throws into a task and never interrupts I/O. It ends `sleep` early, and a task
 * checks `isCancelled` after each await that is followed by something that a closed owner must not do.
 */
import type { Clock, Timer } from './world.ts'

/** The delay before the next attempt in ms: a constant, or a function of the failures so far (1 after the first). */
export type RetryDelay = number | ((failures: number) => number)

/** `firstMs` after the first failure, and twice as long after each further one, up to `maxMs`. */
export function exponentialBackoff(firstMs: number, maxMs: number): (failures: number) => number {
  return (failures) => Math.min(firstMs * 2 ** (failures - 1), maxMs)
}

const settingCheckMs = 5000

export class TaskScope {
  readonly #clock: Pick<Clock, 'setTimer'>
  /** One callback for each pending timer and sleep. */
  readonly #onCancel = new Set<() => void>()
  readonly #tasks = new Set<Promise<void>>()
  #isCancelled = false

  constructor(clock: Pick<Clock, 'setTimer'>) {
    this.#clock = clock
  }

  get isCancelled(): boolean {
    return this.#isCancelled
  }

  /** Calls back after `ms`, unless the timer or the scope is cancelled first. */
  setTimer(ms: number, callback: () => void): Timer {
    return this.#schedule(ms, callback, () => {})
  }

  /** Calls back every `ms` until the scope is cancelled. */
  every(ms: number, callback: () => void): void {
    this.setTimer(ms, () => {
      callback()
      this.every(ms, callback)
    })
  }

  /** Resolves after `ms`, or as soon as the scope is cancelled. */
  sleep(ms: number): Promise<void> {
    return new Promise((resolve) => this.#schedule(ms, resolve, resolve))
  }

  /** Like `sleep`, but also ends within seconds after `setting` has changed, so that a new interval applies soon. */
  async sleepUntilChanged(ms: number, setting: () => number): Promise<void> {
    const before = setting()
    for (let left = ms; left > 0 && !this.#isCancelled && setting() === before; left -= settingCheckMs) {
      await this.sleep(Math.min(left, settingCheckMs))
    }
  }

  /**
   * Repeats `attempt` while it returns false, and resolves with its first other result. Resolves with false if the
   * scope is cancelled first; no attempt starts after that. An error ends the retries.
   */
  async retry<Result>(
    delay: RetryDelay,
    attempt: (failures: number) => Result | false | Promise<Result | false>,
  ): Promise<Result | false> {
    for (let failures = 0; !this.#isCancelled; failures++) {
      const result = await attempt(failures)
      if (result !== false) return result
      await this.sleep(delayAfter(failures + 1, delay))
    }
    return false
  }

  /**
   * Repeats `attempt` while it throws an error that `isRetriable` accepts. The first attempt is made even in a
   * cancelled scope, and cancellation rethrows the last error, so the caller always gets a real outcome.
   */
  async retryOnError<Result>(
    delay: RetryDelay,
    attempt: () => Result | Promise<Result>,
    isRetriable: (error: unknown, failures: number) => boolean,
  ): Promise<Result> {
    for (let failures = 1; ; failures++) {
      try {
        return await attempt()
      } catch (error) {
        if (!isRetriable(error, failures)) throw error
        await this.sleep(delayAfter(failures, delay))
        if (this.#isCancelled) throw error
      }
    }
  }

  /**
   * Starts `task` in the background, unless the scope is cancelled; `close` waits for it. A task handles the errors
   * that it expects. Any other is a bug, and surfaces as an unhandled rejection or from `close`.
   */
  spawn(task: () => Promise<unknown>): void {
    if (this.#isCancelled) return
    const running: Promise<void> = task()
      .then(() => {})
      .finally(() => this.#tasks.delete(running))
    this.#tasks.add(running)
  }

  /** Runs `round` again and again in the background until the scope is cancelled. Each round has to sleep itself. */
  repeat(round: () => Promise<void>): void {
    this.spawn(async () => {
      while (!this.#isCancelled) await round()
    })
  }

  /** Resolves when no task is running. A task of this scope must not await it. */
  async idle(): Promise<void> {
    while (this.#tasks.size > 0) await Promise.all(this.#tasks)
  }

  /** Clears the timers and ends the sleeps, without waiting for the tasks. */
  cancel(): void {
    this.#isCancelled = true
    for (const callback of this.#onCancel) callback()
  }

  /** Cancels the scope, and resolves when its tasks have ended. A task of this scope must not await it. */
  async close(): Promise<void> {
    this.cancel()
    await this.idle()
  }

  #schedule(ms: number, onDue: () => void, onCancel: () => void): Timer {
    if (this.#isCancelled) {
      onCancel()
      return { cancel: () => {} }
    }
    const cancel = (): void => {
      this.#onCancel.delete(cancel)
      timer.cancel()
      onCancel()
    }
    const timer = this.#clock.setTimer(ms, () => {
      this.#onCancel.delete(cancel)
      onDue()
    })
    this.#onCancel.add(cancel)
    return { cancel }
  }
}

function delayAfter(failures: number, delay: RetryDelay): number {
  return typeof delay === 'number' ? delay : delay(failures)
}
