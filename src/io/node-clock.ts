import { performance } from 'node:perf_hooks'
import timers from 'node:timers'
import { timerDelayMsMax } from '../base/timer-delay.ts'
import type { Clock, Timer } from './world.ts'

/**
 * Captures the real timers, so that fake ones do not stop an embedded broker. jest replaces the globals, possibly
 * before this file is loaded, and node:test also replaces the exports of node:timers.
 */
const { clearTimeout, setImmediate, setTimeout } = timers
const now = Date.now.bind(Date)
const monotonic = performance.now.bind(performance)

/**
 * Node has a list of timers for each delay. When the last timer is cleared, it frees the list only if that timer is
 * referenced, and otherwise keeps it until it is due. Up to this delay, reusing the list is cheaper.
 * @source `unenroll` in Node's lib/timers.js
 */
const keptListMsMax = 1_000

export class NodeClock implements Clock {
  now(): number {
    return now()
  }

  monotonic(): number {
    return monotonic()
  }

  setTimer(delayMs: number, callback: () => void): Timer {
    let timer: NodeJS.Timeout | null = null
    const arm = (leftMs: number): void => {
      if (leftMs === Infinity) return
      timer =
        leftMs > timerDelayMsMax
          ? setTimeout(arm, timerDelayMsMax, leftMs - timerDelayMsMax)
          : setTimeout(callback, Math.max(0, leftMs))
      timer.unref()
    }
    arm(delayMs)
    return {
      cancel: () => {
        if (timer !== null) clearTimeout(delayMs > keptListMsMax ? timer.ref() : timer)
      },
    }
  }

  soon(callback: () => void): void {
    setImmediate(callback)
  }
}
