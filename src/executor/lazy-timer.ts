/**
 * A timer for a deadline that is usually postponed before it arrives, as sessions are by every heartbeat. A
 * later deadline does not move the timer: it fires at the old time, and its owner sets it again. One early
 * firing costs less than a new timer for every postponement.
 *
 * After a stall of the process, timers may run before or after the requests that have arrived meanwhile are read.
 * So a deadline that has passed in a stall is put off once, by as long as the stall has lasted and at most by
 * `stallGraceMs`: members that are still there can send a heartbeat.
 */
import type { Clock, Timer } from '../io/world.ts'
import { type Now, stallGraceMs } from '../machines/machine.ts'

/** A timer that fires so late was held up by a stall. */
const stallMsMin = 100
/** Requests that are read within this time after a stall have probably arrived during it. */
const backlogMs = 250
const pauseMs = {
  /** No descriptor is left. */
  shortage: 500,
  /**
   * The replica has refused a proposal, and may do so for a while. What a machine starts when it serves would be
   * refused again at once, without an end.
   */
  refusal: 20,
}

export class LazyTimer {
  readonly #clock: Clock
  readonly #fire: () => void
  #timer: Timer | null = null
  #dueMs = Infinity
  /** When the timer is to fire. */
  #expectedMs = Infinity
  /** The end of the time by which a stall has put deadlines off. */
  #notBeforeMs = -Infinity
  /** When everything is read that has arrived in the last stall. */
  #backlogEndMs = -Infinity

  /** `fire` checks whether the deadline has really passed, and sets the next one. */
  constructor(clock: Clock, fire: () => void) {
    this.#clock = clock
    this.#fire = fire
  }

  /**
   * Fires at `deadlineMs` (monotonic) or earlier, but at least 1 ms from now. Infinity asks for no firing.
   */
  set(deadlineMs: number): void {
    const dueMs = Math.max(deadlineMs, this.#notBeforeMs)
    if (this.#dueMs <= dueMs) return
    this.#timer?.cancel()
    this.#dueMs = dueMs
    const nowMs = this.#clock.monotonic()
    const delayMs = Math.max(1, dueMs - nowMs)
    this.#expectedMs = nowMs + delayMs
    this.#timer = this.#clock.setTimer(delayMs, () => this.#fired(dueMs, nowMs + delayMs))
  }

  /** The time of a command that is decided now. */
  now(): Now {
    const clock = this.#clock
    const monotonicMs = clock.monotonic()
    const isBacklog = monotonicMs - this.#expectedMs >= stallMsMin || monotonicMs < this.#backlogEndMs
    return { wallMs: clock.now(), monotonicMs, isBacklog, isAdvanced: clock.isAdvanced }
  }

  /** Fires after a pause. */
  retry(after: keyof typeof pauseMs): void {
    this.set(this.#clock.monotonic() + pauseMs[after])
  }

  #fired(dueMs: number, expectedMs: number): void {
    this.#dueMs = Infinity
    this.#expectedMs = Infinity
    const nowMs = this.#clock.monotonic()
    const stallMs = nowMs - expectedMs
    if (stallMs >= stallMsMin && dueMs !== this.#notBeforeMs) {
      this.#notBeforeMs = nowMs + Math.min(stallMs, stallGraceMs)
      this.#backlogEndMs = nowMs + backlogMs
      this.set(dueMs)
    } else this.#fire()
  }

  cancel(): void {
    this.#timer?.cancel()
    this.#dueMs = Infinity
    this.#expectedMs = Infinity
  }
}
