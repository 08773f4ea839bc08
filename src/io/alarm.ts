/** One timer for many deadlines. It is never postponed, so its callback may find nothing to do. */
import type { Clock, Timer } from './world.ts'

export class Alarm {
  readonly #clock: Pick<Clock, 'monotonic'>
  readonly #timers: Pick<Clock, 'setTimer'>
  readonly #callback: (atMs: number) => void
  #next: { readonly timer: Timer; readonly atMs: number } | null = null

  /** @param timers the clock, or a `TaskScope` that cancels the alarm */
  constructor(
    clock: Pick<Clock, 'monotonic'>,
    timers: Pick<Clock, 'setTimer'>,
    callback: (atMs: number) => void,
  ) {
    this.#clock = clock
    this.#timers = timers
    this.#callback = callback
  }

  /** The monotonic time for which it is set; Infinity if it is not set. */
  get atMs(): number {
    return this.#next?.atMs ?? Infinity
  }

  /** Makes the timer fire by the monotonic time `atMs`, but at least 1 ms from now. */
  setBy(atMs: number): void {
    if (atMs >= this.atMs) return
    this.#next?.timer.cancel()
    const timer = this.#timers.setTimer(Math.max(1, Math.ceil(atMs - this.#clock.monotonic())), () => {
      this.#next = null
      this.#callback(atMs)
    })
    this.#next = { timer, atMs }
  }

  cancel(): void {
    this.#next?.timer.cancel()
    this.#next = null
  }
}
