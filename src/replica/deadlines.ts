/**
 * One timer for the deadlines of many items. Deadlines that are close together are served by one
 * firing, up to `grainMs` late.
 */
import { Alarm } from '../io/alarm.ts'
import type { Clock } from '../io/world.ts'

export class Deadlines<Item> {
  readonly #clock: Clock
  readonly #grainMs: number
  readonly #onDue: (item: Item) => void
  readonly #deadlines = new Map<Item, number>()
  readonly #alarm: Alarm

  constructor(clock: Clock, grainMs: number, onDue: (item: Item) => void) {
    this.#clock = clock
    this.#grainMs = grainMs
    this.#onDue = onDue
    this.#alarm = new Alarm(clock, clock, () => this.#fire())
  }

  /** Sets the deadline of an item, or replaces it. */
  set(item: Item, delayMs: number): void {
    const nowMs = this.#clock.monotonic()
    this.#deadlines.set(item, nowMs + delayMs)
    this.#fireNear(nowMs + delayMs, nowMs)
  }

  /** As `set`, but keeps an earlier deadline. */
  setBy(item: Item, delayMs: number): void {
    if (this.#clock.monotonic() + delayMs < (this.#deadlines.get(item) ?? Infinity)) this.set(item, delayMs)
  }

  delete(item: Item): void {
    this.#deadlines.delete(item)
  }

  close(): void {
    this.#deadlines.clear()
    this.#alarm.cancel()
  }

  #fireNear(deadlineMs: number, nowMs: number): void {
    if (deadlineMs < this.#alarm.atMs - this.#grainMs)
      this.#alarm.setBy(Math.max(deadlineMs, nowMs + this.#grainMs))
  }

  #fire(): void {
    const nowMs = this.#clock.monotonic()
    let nextMs = Infinity
    for (const [item, deadlineMs] of this.#deadlines) {
      if (deadlineMs > nowMs) {
        nextMs = Math.min(nextMs, deadlineMs)
        continue
      }
      this.#deadlines.delete(item)
      this.#onDue(item)
    }
    this.#fireNear(nextMs, nowMs)
  }
}
