/** Ways to wait: with a timeout, for the next turn of the event loop, for a permit, for an event. */
import type { Clock } from './world.ts'

/**
 * The outcome of `promise`, or that of `onTimeout` when `timeoutMs` pass first; `onTimeout` may throw. The
 * outcome of `promise` is ignored then, even a rejection.
 */
export function withTimeout<Value, Late>(
  clock: Pick<Clock, 'setTimer'>,
  promise: Promise<Value>,
  timeoutMs: number,
  onTimeout: () => Late,
): Promise<Value | Late> {
  return new Promise((resolve, reject) => {
    const timer = clock.setTimer(timeoutMs, () => resolve(Promise.resolve().then(onTimeout)))
    void promise.then(resolve, reject).finally(() => timer.cancel())
  })
}

/** Lets the event loop serve everything else once. */
export function nextTurn(clock: Pick<Clock, 'soon'>): Promise<void> {
  return new Promise((resolve) => clock.soon(resolve))
}

/** At most `permits` holders at a time; the others wait in the order in which they asked. */
export class Semaphore {
  #free: number
  readonly #queue: (() => void)[] = []

  constructor(permits: number) {
    this.#free = permits
  }

  /** Takes a permit if one is free. Trying this before `acquire` saves a promise. */
  tryAcquire(): boolean {
    if (this.#free === 0) return false
    this.#free--
    return true
  }

  async acquire(): Promise<void> {
    if (!this.tryAcquire()) await new Promise<void>((resolve) => this.#queue.push(resolve))
  }

  async run<T>(work: () => Promise<T>): Promise<T> {
    if (!this.tryAcquire()) await this.acquire()
    try {
      return await work()
    } finally {
      this.release()
    }
  }

  /** Returns a permit. It goes straight to the first waiter, so that a newcomer cannot take it in between. */
  release(): void {
    const next = this.#queue.shift()
    if (next === undefined) this.#free++
    else next()
  }
}

/** Callers that wait for the same event: all of them continue, or fail, together. */
export class WaitList {
  #waiting: { readonly resolve: () => void; readonly reject: (error: unknown) => void }[] = []

  get size(): number {
    return this.#waiting.length
  }

  wait(): Promise<void> {
    return new Promise((resolve, reject) => this.#waiting.push({ resolve, reject }))
  }

  resolveAll(): void {
    if (this.#waiting.length === 0) return
    for (const { resolve } of this.#waiting.splice(0)) resolve()
  }

  rejectAll(error: unknown): void {
    for (const { reject } of this.#waiting.splice(0)) reject(error)
  }
}
