/** Lets a mock do real I/O outside the simulation when a test turns out to need it, such as loading a database. */
import { processStorage } from './runtime/processes.ts'

/**
 * Abandons the current run, awaits `prepare` outside the simulation, and runs the seed again from its start. The caller
 * keeps what it has prepared, so that the next run does not call this again. The returned promise never settles.
 * @throws Error outside a scenario
 */
export function rerunAfter(prepare: () => unknown): Promise<never> {
  const process = processStorage.getStore()
  if (process === undefined) throw new Error('rerunAfter can only be called inside a scenario of simulate')
  if (typeof prepare !== 'function') throw new TypeError('rerunAfter: the argument must be a function')
  if (process.isAlive) process.world.rerunAfter(prepare)
  return new Promise(() => {})
}
