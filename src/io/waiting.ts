/**
 * Ways to wait that several parts share: with a time-out, until the owner closes, for a permit, for an event.
 */
import type { Clock } from './world.ts'

type Timers = Pick<Clock, 'setTimer'>

/**
 * The outcome of `promise`, or that of `onTimeout` when `timeoutMs` pass first; `onTimeout` may throw. The
 * outcome of `promise` is ignored then, even a rejection.
 */
export function withTimeout<Value, Late>(
  clock: Timers,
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

/**
 * Pauses of one owner. They end at once when it closes, so that no timer is left and their callers can see
 * that it is closed.
 */
export class Pauses {
  readonly #clock: Timers
  readonly #endings = new Set<() => void>()
  #isClosed = false

  constructor(clock: Timers) {
    this.#clock = clock
  }

  wait(ms: number): Promise<void> {
    if (this.#isClosed) return Promise.resolve()
    return new Promise((resolve) => {
      const end = (): void => {
        timer.cancel()
        this.#endings.delete(end)
        resolve()
      }
      const timer = this.#clock.setTimer(ms, end)
      this.#endings.add(end)
    })
  }

  close(): void {
    this.#isClosed = true
    for (const end of this.#endings) end()
  }
}

const settingCheckMs = 5000

/** Work that its owner repeats in the background until it stops. */
export class BackgroundLoop {
  readonly #pauses: Pauses
  #isStopped = false
  #running: Promise<void> = Promise.resolve()

  constructor(clock: Timers) {
    this.#pauses = new Pauses(clock)
  }

  /** The work in progress has to end soon, and no more begins. */
  get isStopped(): boolean {
    return this.#isStopped
  }

  /** Repeats `work`, which has to pause itself. */
  start(work: () => Promise<void>): void {
    this.#running = this.#run(work)
  }

  /** Ends early when the loop is stopped. */
  pause(ms: number): Promise<void> {
    return this.#pauses.wait(ms)
  }

  /** Pauses for `ms`, or until `setting` returns a different value, so that a change of it takes effect soon. */
  async pauseUntilChanged(ms: number, setting: () => number): Promise<void> {
    const before = setting()
    for (let left = ms; left > 0 && !this.#isStopped && setting() === before; left -= settingCheckMs) {
      await this.pause(Math.min(left, settingCheckMs))
    }
  }

  /** Resolves when the work in progress has ended. */
  async stop(): Promise<void> {
    this.#isStopped = true
    this.#pauses.close()
    await this.#running
  }

  async #run(work: () => Promise<void>): Promise<void> {
    while (!this.#isStopped) await work()
  }
}

/** At most `permits` holders at a time; the others wait in the order in which they asked. */
export class Semaphore {
  #free: number
  readonly #queue: (() => void)[] = []

  constructor(permits: number) {
    this.#free = permits
  }

  /** `if (!semaphore.tryAcquire()) await semaphore.acquire()` costs no promise while permits are free. */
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

  /** The permit goes straight to the first in the queue, so that a newcomer cannot take it in between. */
  release(): void {
    const next = this.#queue.shift()
    if (next === undefined) this.#free++
    else next()
  }
}

/** Callers that wait for the same event: all of them go on, or fail, together. */
export class WaitList {
  #waiting: { readonly resolve: () => void; readonly reject: (error: unknown) => void }[] = []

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
