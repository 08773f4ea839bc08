/**
 * Pauses between the steps that load the HTTP routes. Node evaluates a library without a break, so a step can take many
 * times the budget of a turn. A request of a Kafka client needs several turns and a write, and would wait for as many
 * steps if each turn had one. The pause lets it complete before the next step.
 */
import { nextTurn } from '../io/waiting.ts'
import type { Clock } from '../io/world.ts'

const shareOfStep = 0.5
const pauseMsMax = 15

/** Returns the function to await after each step. In virtual time a step takes no time, and neither does its pause. */
export function loadingPauses(clock: Pick<Clock, 'monotonic' | 'setTimer' | 'soon'>): () => Promise<void> {
  let stepStartMs = clock.monotonic()
  return async () => {
    const pauseMs = Math.min(pauseMsMax, (clock.monotonic() - stepStartMs) * shareOfStep)
    await nextTurn(clock)
    if (pauseMs >= 1) await new Promise<void>((resolve) => clock.setTimer(pauseMs, resolve))
    stepStartMs = clock.monotonic()
  }
}
