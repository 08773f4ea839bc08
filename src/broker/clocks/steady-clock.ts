/**
 * This broker's wall clock, checked against its monotonic one. After a jump, the time that the clock would have shown
 * remains possible until the jump is undone, or has lasted for `lograft.clock.jump.wait.ms`.
 */
import type { Clock } from '../../io/world.ts'
import type { TimeRange } from './time-range.ts'

/** What a broker last knew of the time. */
export interface SavedTime {
  /** The time without a jump that was not accepted yet. */
  readonly steadyMs: number
  readonly wallMs: number
  /** That jump, and for how long it has waited. */
  readonly jump?: { readonly byMs: number; readonly waitedMs: number }
}

export interface Jump {
  /** Negative if the clock went back. */
  readonly byMs: number
  /** The monotonic time at which it was noticed. */
  readonly sinceMs: number
  /** The broker was not running, so a forward jump may be a long outage. */
  readonly isAcrossRestart: boolean
}

/** A smaller difference between two clocks is neither a jump nor skew. */
export const clockToleranceMs = 2000
/** A longer time between two runs of the broker counts as a jump, because nothing tells it from one. */
const downtimeMsMax = 3_600_000

export class SteadyClock {
  readonly #clock: Pick<Clock, 'now' | 'monotonic' | 'expiryTime'>
  readonly #waitMs: () => number
  /** The steady time minus the monotonic time. */
  #offsetMs: number
  #jump: Jump | null = null

  constructor(
    clock: Pick<Clock, 'now' | 'monotonic' | 'expiryTime'>,
    waitMs: () => number,
    saved: SavedTime | null,
  ) {
    const [wallMs, sinceMs] = [clock.now(), clock.monotonic()]
    const steadyMs = saved === null ? wallMs : steadyTimeAtStart(saved, wallMs)
    this.#clock = clock
    this.#waitMs = waitMs
    this.#offsetMs = steadyMs - sinceMs
    if (saved === null || steadyMs === wallMs) return
    // Downtime counts toward the wait after a saved jump. Otherwise a broker that rarely runs would never end that wait.
    const { jump } = saved
    this.#jump =
      jump !== undefined && includes(wallMs - steadyMs, jump.byMs)
        ? {
            byMs: jump.byMs,
            sinceMs: sinceMs - jump.waitedMs - Math.max(0, wallMs - saved.wallMs),
            isAcrossRestart: true,
          }
        : { byMs: wallMs - steadyMs, sinceMs, isAcrossRestart: true }
  }

  /** The jump that the last reading has found, and that is not accepted yet. */
  get jump(): Jump | null {
    return this.#jump
  }

  read(): SavedTime {
    const wallMs = this.#clock.now()
    const monotonicMs = this.#clock.monotonic()
    const waitMs = this.#waitMs()
    // Accept only the jump that has waited. A later one on top of it waits in turn.
    let isAcrossRestart = false
    if (this.#jump !== null && monotonicMs - this.#jump.sinceMs >= waitMs) {
      this.#offsetMs += this.#jump.byMs
      isAcrossRestart = this.#jump.isAcrossRestart
      this.#jump = null
    }
    const steadyMs = Math.round(monotonicMs + this.#offsetMs)
    const byMs = wallMs - steadyMs
    const isCertain = waitMs === 0 || (this.#clock.expiryTime?.() ?? 0) > 0
    if (isCertain || Math.abs(byMs) <= clockToleranceMs) {
      this.#offsetMs = wallMs - monotonicMs
      this.#jump = null
      return { steadyMs: wallMs, wallMs }
    }
    if (this.#jump === null || !includes(byMs, this.#jump.byMs))
      this.#jump = { byMs, sinceMs: monotonicMs, isAcrossRestart }
    return { steadyMs, wallMs, jump: { byMs: this.#jump.byMs, waitedMs: monotonicMs - this.#jump.sinceMs } }
  }

  range(): TimeRange {
    const { steadyMs, wallMs } = this.read()
    return { earliestMs: Math.min(steadyMs, wallMs), latestMs: Math.max(steadyMs, wallMs) }
  }
}

/** Whether a clock that is off by `byMs` still has the jump by `earlierMs`. */
function includes(byMs: number, earlierMs: number): boolean {
  return byMs * Math.sign(earlierMs) >= Math.abs(earlierMs) - clockToleranceMs
}

function steadyTimeAtStart(saved: SavedTime, wallMs: number): number {
  const follows = (earlierMs: number): boolean =>
    wallMs >= earlierMs - clockToleranceMs && wallMs <= earlierMs + downtimeMsMax
  if (follows(saved.steadyMs)) return wallMs
  return follows(saved.wallMs) ? saved.steadyMs + wallMs - saved.wallMs : saved.steadyMs
}
