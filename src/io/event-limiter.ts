import type { BrokerEvent } from '../base/event.ts'
import { BoundedMap } from '../base/maps.ts'
import type { Clock } from './world.ts'

export interface EventLimiterOptions<E extends BrokerEvent> {
  readonly clock: Pick<Clock, 'monotonic'>
  readonly onEvent: (event: E) => void
  /** How many events of one kind (name and subject) are passed on within `intervalMs`. */
  readonly countMax: number
  readonly intervalMs: number
}

interface Interval {
  readonly sinceMs: number
  count: number
  suppressed: number
}

/** The most kinds that are tracked, which bounds the memory. Beyond it, the oldest interval is dropped. */
const kindsMax = 1000

/**
 * Limits how often events of one kind reach the log, so that a port scan or a broker that cannot join does not fill
 * it. What is held back is counted, and the next event of the kind carries the count as `suppressed`.
 */
export class EventLimiter<E extends BrokerEvent> {
  readonly #options: EventLimiterOptions<E>
  readonly #intervals = new BoundedMap<string, Interval>(kindsMax)

  constructor(options: EventLimiterOptions<E>) {
    this.#options = options
  }

  /** Passes the event on, unless too many with the same name and `subject` came in this interval. */
  reportLimited(subject: string, event: E): void {
    const { countMax, onEvent } = this.#options
    const interval = this.#intervalOf(`${event.event} ${subject}`)
    if (++interval.count > countMax) {
      interval.suppressed++
      return
    }
    const { suppressed } = interval
    interval.suppressed = 0
    onEvent(suppressed === 0 ? event : { ...event, suppressed })
  }

  /** Passes the event on without a limit. */
  report(event: E): void {
    this.#options.onEvent(event)
  }

  #intervalOf(kind: string): Interval {
    const { clock, intervalMs } = this.#options
    const nowMs = clock.monotonic()
    const known = this.#intervals.get(kind)
    if (known !== undefined && nowMs - known.sinceMs < intervalMs) return known
    const interval = { sinceMs: nowMs, count: 0, suppressed: known?.suppressed ?? 0 }
    this.#intervals.set(kind, interval)
    return interval
  }
}
