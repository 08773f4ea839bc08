import type { Test } from 'tap'
import { type Clock, nodeTransport, type Timer, type Transport } from '../../client/base/transport.ts'

/**
 * A clock that gains at most one millisecond in each turn of the event loop, until the test ends. It stops
 * while the process is not scheduled, so a peer in this process gets as many turns before a timeout on a busy
 * machine as on an idle one.
 */
export class LoopClock implements Clock {
  #nowMs = 0
  readonly #timers = new Set<{ readonly dueMs: number; readonly callback: () => void }>()

  constructor(t: Test) {
    const ticking = setInterval(() => this.#tick(), 1)
    t.teardown(() => clearInterval(ticking))
  }

  now(): number {
    return Date.now()
  }

  monotonic(): number {
    return this.#nowMs
  }

  soon(callback: () => void): void {
    setImmediate(callback)
  }

  setTimer(delayMs: number, callback: () => void): Timer {
    const timer = { dueMs: this.#nowMs + Math.max(1, delayMs), callback }
    this.#timers.add(timer)
    return { cancel: () => void this.#timers.delete(timer) }
  }

  /** Resolves after that many turns of the event loop, when the timers that were due in them have fired. */
  pass(ms: number): Promise<void> {
    return new Promise((resolve) => void this.setTimer(ms, resolve))
  }

  #tick(): void {
    this.#nowMs++
    for (const timer of this.#timers) {
      if (timer.dueMs > this.#nowMs) continue
      this.#timers.delete(timer)
      timer.callback()
    }
  }
}

/** Real sockets with a `LoopClock`, for a client that has short timeouts. */
export function loopTransport(t: Test): Transport & { readonly clock: LoopClock } {
  return {
    ...nodeTransport,
    clock: new LoopClock(t),
    // The timeout of a socket's connection attempt runs on the real clock.
    net: { connect: (options) => nodeTransport.net.connect({ ...options, timeoutMs: Infinity }) },
  }
}
