/**
 * Catches what the callbacks of `process.nextTick` and `queueMicrotask` throw during a seed; streams emit their events
 * from those. An uncaught exception would end the test process, or let the event loop turn.
 */
import { runInThisContext } from 'node:vm'
import { nodeProcess, processObjects } from './node-process.ts'
import type { Overrides } from './overrides.ts'
import { isHandledByProcess } from './processes.ts'

type Callback = (...args: unknown[]) => void

/** It is not part of the wrappers, because a module may save one of them and use it after the seed. */
let onUncaught: ((error: unknown) => void) | null = null

function guarded(schedule: (callback: Callback) => void) {
  return (callback: Callback, ...args: unknown[]): void =>
    schedule(() => {
      try {
        callback(...args)
      } catch (error) {
        if (onUncaught === null) throw error
        if (!isHandledByProcess(error, 'uncaughtException')) onUncaught(error)
      }
    })
}

const nextTick = guarded(nodeProcess.nextTick)
const queueMicrotask = guarded(runInThisContext('queueMicrotask') as (callback: Callback) => void)

/** This also suspends the fakes of both functions that jest installs. */
export function catchUncaughtErrors(overrides: Overrides, onError: (error: unknown) => void): void {
  onUncaught = onError
  overrides.onRestore(() => {
    onUncaught = null
  })
  for (const owner of processObjects) overrides.set(owner, 'nextTick', nextTick)
  overrides.set(globalThis, 'queueMicrotask', queueMicrotask)
}
