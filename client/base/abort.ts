/** Support for the AbortSignals that callers pass in. */
import { Aborted } from './errors.ts'

export interface CallOptions {
  /** Aborting rejects the call with `Aborted`. The brokers may still carry out what was requested. */
  readonly signal?: AbortSignal | undefined
}

interface AbortCallbacks {
  readonly callbacks: Set<() => void>
  readonly listener: () => void
}

const bySignal = new WeakMap<AbortSignal, AbortCallbacks>()

/**
 * Calls back when the signal is aborted later. All callbacks share one listener: Node warns of more than ten, and
 * walks through all of them to add or remove one.
 * @returns a function that removes the callback
 */
export function onAbort(signal: AbortSignal, callback: () => void): () => void {
  const { callbacks, listener } = bySignal.get(signal) ?? createCallbacks(signal)
  if (callbacks.size === 0) signal.addEventListener('abort', listener, { once: true })
  callbacks.add(callback)
  return () => {
    if (callbacks.delete(callback) && callbacks.size === 0) signal.removeEventListener('abort', listener)
  }
}

function createCallbacks(signal: AbortSignal): AbortCallbacks {
  const callbacks = new Set<() => void>()
  const listener = (): void => {
    for (const callback of callbacks) callback()
  }
  bySignal.set(signal, { callbacks, listener })
  return { callbacks, listener }
}

/**
 * Settles like `promise`, but rejects as soon as the signal is aborted. The listener on the signal is always
 * removed.
 * @param what names the call in the error message
 */
export function abortable<T>(promise: Promise<T>, what: string, signal: AbortSignal | undefined): Promise<T> {
  if (signal === undefined) return promise
  return new Promise<T>((resolve, reject) => {
    const abort = (): void => reject(new Aborted(what, signal.reason))
    promise.finally(onAbort(signal, abort)).then(resolve, reject)
    if (signal.aborted) abort()
  })
}
