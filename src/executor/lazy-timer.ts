/**
 * A timer for a deadline that is usually postponed before it arrives, as sessions are by every heartbeat. A
 * later deadline does not move the timer: it fires at the old time, and its owner sets it again. One early
 * firing costs less than a new timer for every postponement.
 *
 * After a stall of the process, timers may run before or after the requests that have arrived meanwhile are read.
 * So a deadline that has passed in a stall is put off once, by as long as the stall has lasted and at most by
 * `stallGraceMs`: members that are still there can send a heartbeat.
 */
import { Alarm } from '../io/alarm.ts'
import type { Clock } from '../io/world.ts'
import { type Now, stallGraceMs } from '../machines/machine.ts'

/** A timer that fires this late was delayed by a stall of the process. */
const stallMsMin = 100
/** Requests that are read within this time after a stall have probably arrived during it. */
const backlogMs = 250
const pauseMs = {
  /** The pause when no file descriptor is free. */
  shortage: 500,
  /**
   * The pause after the replica has refused a proposal, which it may do for a while. Without it the machine would serve
   * again, be refused again, and spin.
   */
  refusal: 20,
}

export class LazyTimer {
  readonly #clock: Clock
  readonly #fire: () => void
  readonly #alarm: Alarm
  /** No deadline fires before this time, because a stall has postponed them. */
  #notBeforeMs = -Infinity
  /** By this time the requests that arrived during the last stall have been read. */
  #backlogEndMs = -Infinity

  /** `fire` checks whether the deadline has really passed, and sets the next one. */
  constructor(clock: Clock, fire: () => void) {
    this.#clock = clock
    this.#fire = fire
    this.#alarm = new Alarm(clock, clock, (dueMs) => this.#fired(dueMs))
  }

  /** Fires at `deadlineMs` (monotonic) or earlier, but at least 1 ms from now. Infinity asks for no firing. */
  set(deadlineMs: number): void {
    this.#alarm.setBy(Math.max(deadlineMs, this.#notBeforeMs, this.#clock.monotonic() + 1))
  }

  /** The current time for a decision, and whether the command may have been delayed by a stall (`isBacklog`). */
  now(): Now {
    const clock = this.#clock
    const monotonicMs = clock.monotonic()
    const isBacklog = monotonicMs - this.#alarm.atMs >= stallMsMin || monotonicMs < this.#backlogEndMs
    return { wallMs: clock.now(), monotonicMs, isBacklog, expiryMs: clock.expiryTime?.() }
  }

  /** Fires after a pause. */
  retry(after: keyof typeof pauseMs): void {
    this.set(this.#clock.monotonic() + pauseMs[after])
  }

  #fired(dueMs: number): void {
    const nowMs = this.#clock.monotonic()
    const stallMs = nowMs - dueMs
    if (stallMs >= stallMsMin && dueMs !== this.#notBeforeMs) {
      this.#notBeforeMs = nowMs + Math.min(stallMs, stallGraceMs)
      this.#backlogEndMs = nowMs + backlogMs
      this.set(dueMs)
    } else this.#fire()
  }

  cancel(): void {
    this.#alarm.cancel()
  }
}
