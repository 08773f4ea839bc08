import type { Clock, Timer } from '../../io/world.ts'

/**
 * The clock of one simulated process. Its wall clock may be wrong. While the process is paused its callbacks
 * wait, and when it has ended they are never called.
 */
export class ProcessClock implements Clock {
  readonly #shared: Clock
  readonly #wall: { offsetMs: number }
  readonly #timers = new Set<Timer>()
  #isAlive = true
  #isPaused = false
  /** Timers that fell due during the pause. */
  #late: { readonly timer: Timer; readonly callback: () => void }[] = []
  #lateSoon: (() => void)[] = []

  /** @param wall the clock's error. It outlives the process, because a wrong clock stays wrong after a restart */
  constructor(shared: Clock, wall: { offsetMs: number } = { offsetMs: 0 }) {
    this.#shared = shared
    this.#wall = wall
  }

  now(): number {
    return Math.round(this.#shared.now() + this.#wall.offsetMs)
  }

  expiryTime(): number {
    return this.#shared.expiryTime?.() ?? 0
  }

  monotonic(): number {
    return this.#shared.monotonic()
  }

  setTimer(delayMs: number, callback: () => void): Timer {
    if (!this.#isAlive) return { cancel: () => {} }
    const shared = this.#shared.setTimer(delayMs, () => {
      if (this.#isPaused) this.#late.push({ timer, callback })
      else this.#fire(timer, callback)
    })
    const timer = {
      cancel: () => {
        this.#timers.delete(timer)
        shared.cancel()
      },
    }
    this.#timers.add(timer)
    return timer
  }

  soon(callback: () => void): void {
    this.#shared.soon(() => {
      if (this.#isPaused) this.#lateSoon.push(callback)
      else if (this.#isAlive) callback()
    })
  }

  /** How many timers are set: none after a clean stop. */
  get pendingTimers(): number {
    return this.#timers.size
  }

  get isPaused(): boolean {
    return this.#isPaused
  }

  /** Holds back all callbacks until `resume`. */
  pause(): void {
    this.#isPaused = true
  }

  /** Continues like an event loop after a stall: the timers that are late run first. */
  resume(): void {
    this.#isPaused = false
    for (const { timer, callback } of this.#late.splice(0)) this.#fire(timer, callback)
    for (const callback of this.#lateSoon.splice(0)) this.soon(callback)
  }

  end(): void {
    this.#isAlive = false
    for (const timer of this.#timers) timer.cancel()
  }

  /** Calls the timer unless it was cancelled meanwhile. */
  #fire(timer: Timer, callback: () => void): void {
    if (this.#timers.delete(timer) && this.#isAlive) callback()
  }
}
