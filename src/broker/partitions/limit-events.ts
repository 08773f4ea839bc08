import type { BrokerEvent } from '../../base/event.ts'
import { EventLimiter } from '../../io/event-limiter.ts'
import type { Clock } from '../../io/world.ts'

/** A limit that has been reached usually stays reached, so it is reported once an hour. */
export function limitEvents(options: {
  readonly clock: Pick<Clock, 'monotonic'>
  readonly onEvent: (event: BrokerEvent) => void
}): EventLimiter<BrokerEvent> {
  return new EventLimiter({
    clock: options.clock,
    onEvent: options.onEvent,
    countMax: 1,
    intervalMs: 3_600_000,
  })
}
