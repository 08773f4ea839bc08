/** Runs long work of a machine between the turns of the event loop. */

import type { Steps } from '../base/steps.ts'
import { nextTurn } from '../io/waiting.ts'
import type { Clock } from '../io/world.ts'

/** Runs the first step at once, and each further one in a turn of its own. Resolves with null when cancelled. */
export async function runInTurns<T>(
  steps: Steps<T>,
  clock: Pick<Clock, 'soon'>,
  isCancelled: () => boolean,
): Promise<T | null> {
  for (;;) {
    const step = steps.next()
    if (step.done === true) return step.value
    await nextTurn(clock)
    if (isCancelled()) return null
  }
}
