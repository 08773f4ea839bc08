/** Runs a task for each key at its deadline, with one timer for all keys and a bounded number of tasks at a time. */
import { KeyedHeap } from '../../base/heap.ts'
import type { TaskScope } from '../../io/task-scope.ts'
import type { Clock, Timer } from '../../io/world.ts'

/** Deadlines are rounded up to multiples of this, so that thousands of keys wake the broker only a few times a second. */
const stepMs = 250
/** Enough that a few partitions without a majority do not delay the others. */
const runningMax = 32

export class DeadlineQueue<Key> {
  readonly #clock: Pick<Clock, 'monotonic'>
  readonly #scope: TaskScope
  readonly #run: (key: Key) => Promise<void>
  readonly #deadlines = new KeyedHeap<Key>()
  #timer: { readonly atMs: number; readonly timer: Timer } | null = null
  #running = 0

  constructor(clock: Pick<Clock, 'monotonic'>, scope: TaskScope, run: (key: Key) => Promise<void>) {
    this.#clock = clock
    this.#scope = scope
    this.#run = run
  }

  /** Replaces the key's deadline by one after `delayMs`. Infinity removes it. */
  set(key: Key, delayMs: number): void {
    if (delayMs === Infinity) this.#deadlines.delete(key)
    else this.#deadlines.set(key, (Math.floor((this.#clock.monotonic() + delayMs) / stepMs) + 1) * stepMs)
    this.#setTimer()
  }

  /** The end of a task starts the next one, so a full set of them needs no timer. */
  #setTimer(): void {
    const atMs = this.#deadlines.min?.priority ?? Infinity
    if (atMs >= (this.#timer?.atMs ?? Infinity) || this.#running === runningMax) return
    this.#timer?.timer.cancel()
    const timer = this.#scope.setTimer(Math.max(0, atMs - this.#clock.monotonic()), () => {
      this.#timer = null
      this.#startDue()
    })
    this.#timer = { atMs, timer }
  }

  #startDue(): void {
    for (const key of this.#deadlines.upTo(this.#clock.monotonic(), runningMax - this.#running)) {
      this.#deadlines.delete(key)
      this.#running++
      this.#scope.spawn(async () => {
        await this.#run(key)
        this.#running--
        this.#startDue()
      })
    }
    this.#setTimer()
  }
}
