/**
 * A timer for a deadline that is usually postponed before it arrives, as sessions are by every heartbeat. A
 * later deadline does not move the timer: it fires at the old time, and its owner sets it again. One early
 * firing costs less than a new timer for every postponement.
 *
 * After a stall of the process, timers may run before or after the requests that have arrived meanwhile are read.
 * So a deadline that has passed in a stall is put off once, by as long as the stall has lasted and at most by
 * `putOffMsMax`: members that are still there can send a heartbeat. Heartbeats that arrived in the stall count from
 * when the timer was due, because their senders may have given up since and joined again as new members, for whom the
 * group would wait until the old sessions end.
 */
import type { Clock, Timer } from '../io/world.ts'
import type { Now } from '../machines/machine.ts'

/** A timer that fires so late was held up by a stall. */
const stallMsMin = 100
/** Requests that are read within this time after a stall have probably arrived during it. */
const backlogMs = 250
/** Members that are still there send a heartbeat within this time: by default they do every 3 s. */
const putOffMsMax = 3500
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
  /** When the timer was due that the last stall has held up, and when all is read that has arrived in the stall. */
  #stall = { dueMs: -Infinity, readMs: -Infinity }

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
    const nowMs = clock.monotonic()
    const monotonicMs = this.arrivedMs(nowMs)
    return { wallMs: clock.now(), monotonicMs, stalledMs: nowMs - monotonicMs, isAdvanced: clock.isAdvanced }
  }

  /** The monotonic time from which deadlines count for a request that is read now. */
  arrivedMs(nowMs = this.#clock.monotonic()): number {
    if (nowMs - this.#expectedMs >= stallMsMin) return this.#expectedMs
    return nowMs < this.#stall.readMs ? this.#stall.dueMs : nowMs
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
      this.#notBeforeMs = nowMs + Math.min(stallMs, putOffMsMax)
      this.#stall = { dueMs: expectedMs, readMs: nowMs + backlogMs }
      this.set(dueMs)
    } else this.#fire()
  }

  cancel(): void {
    this.#timer?.cancel()
    this.#dueMs = Infinity
    this.#expectedMs = Infinity
  }
}
