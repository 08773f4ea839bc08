/** Tells the fakes of a scenario that a simulated process has ended. */
import { setMaxListeners } from 'node:events'
import { ProcessExited, processStorage, type SimulatedProcess } from './runtime/processes.ts'

const signals = new WeakMap<SimulatedProcess, AbortSignal>()

/**
 * Returns a signal that aborts when the calling instance crashes or exits, or else at the end of the run. Each life of
 * an instance has its own, and so has the scenario. A fake uses it to release what the instance held, such as a lock.
 * Listeners run on behalf of the scenario, so their timers outlive the instance.
 * @throws Error outside a scenario
 */
export function lifeSignal(): AbortSignal {
  const process = processStorage.getStore()
  if (process === undefined) throw new Error('lifeSignal can only be called inside a scenario of simulate')
  const known = signals.get(process)
  if (known !== undefined) return known
  const controller = new AbortController()
  setMaxListeners(0, controller.signal)
  signals.set(process, controller.signal)
  process.onEnd(() =>
    process.scenario.run(() => controller.abort(new ProcessExited('the simulated process has ended'))),
  )
  return controller.signal
}
