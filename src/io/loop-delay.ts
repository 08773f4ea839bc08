/**
 * Measures how late the event loop is. A timer that fires late was delayed by work of the loop, by a system
 * call that blocked, or by a lack of CPU; every response and heartbeat that was due then was as late. A stall
 * is underestimated by at most the time between two samples, and shorter ones are missed. Each sample wakes
 * the process, so an idle broker takes fewer.
 */
import { createHistogram, type RecordableHistogram } from 'node:perf_hooks'
import type { CpuTime } from './node-cpu.ts'
import type { Clock, Timer } from './world.ts'

export interface Delay {
  readonly p50Ms: number
  readonly p99Ms: number
  readonly maxMs: number
  /**
   * The longest delay without the time in which the process waited for a CPU: what the broker itself is
   * responsible for.
   */
  readonly ownMaxMs: number
}

export interface LoopWindow extends Delay {
  /** The CPU time that was used and waited for in the sampling interval with the longest delay. */
  readonly cpu: CpuTime
}

export interface LoopDelayOptions {
  readonly clock: Pick<Clock, 'monotonic' | 'setTimer'>
  /** The time between two samples while the broker has work. */
  readonly everyMs: number
  /** The time between two samples while the broker is idle. */
  readonly idleEveryMs: number
  readonly windowMs: number
  readonly cpu: () => CpuTime
  readonly onWindow: (window: LoopWindow) => void
}

/** Below this CPU utilization the loop counts as idle and is sampled less often, because waking it costs CPU time. */
const idleShare = 0.4

export class LoopDelay {
  readonly #options: LoopDelayOptions
  readonly #all = new Delays()
  #window = new Delays()
  #last: Delay | null = null
  #endsMs: number
  #cpu: CpuTime
  #sampledMs: number
  #timer: Timer

  constructor(options: LoopDelayOptions) {
    this.#options = options
    this.#sampledMs = options.clock.monotonic()
    this.#endsMs = this.#sampledMs + options.windowMs
    this.#cpu = options.cpu()
    this.#timer = this.#arm(options.everyMs)
  }

  /** The delays of the last complete window; of the current one until there is one. */
  get recent(): Delay {
    return this.#last ?? this.#window.delay
  }

  get sinceStart(): Delay {
    return this.#all.delay
  }

  stop(): void {
    this.#timer.cancel()
  }

  #arm(afterMs: number): Timer {
    const { clock, everyMs, idleEveryMs } = this.#options
    const dueMs = clock.monotonic() + afterMs
    return clock.setTimer(afterMs, () => {
      const nowMs = clock.monotonic()
      const lateMs = nowMs - dueMs
      const usedMs = this.#record(lateMs)
      // Idle also requires a punctual timer, because a process that is blocked on a disk uses little CPU too.
      const isIdle = lateMs < everyMs && usedMs < idleShare * (nowMs - this.#sampledMs)
      this.#sampledMs = nowMs
      if (nowMs >= this.#endsMs) this.#end(nowMs)
      this.#timer = this.#arm(isIdle ? idleEveryMs : everyMs)
    })
  }

  /** Returns the CPU time used since the last sample. */
  #record(lateMs: number): number {
    const now = this.#options.cpu()
    const usedMs = now.usedMs - this.#cpu.usedMs
    const waitedMs = now.waitedMs - this.#cpu.waitedMs
    this.#cpu = now
    this.#window.record(lateMs, { usedMs, waitedMs })
    this.#all.record(lateMs, { usedMs, waitedMs })
    return usedMs
  }

  #end(nowMs: number): void {
    const { delay, cpuOfLongest: cpu } = this.#window
    this.#last = delay
    this.#window = new Delays()
    this.#endsMs = nowMs + this.#options.windowMs
    this.#options.onWindow({ ...delay, cpu })
  }
}

class Delays {
  readonly #histogram: RecordableHistogram = createHistogram()
  #maxMs = 0
  #ownMaxMs = 0
  cpuOfLongest: CpuTime = { usedMs: 0, waitedMs: 0 }

  record(lateMs: number, cpu: CpuTime): void {
    this.#histogram.record(Math.max(1, Math.round(lateMs * 1e6)))
    this.#ownMaxMs = Math.max(this.#ownMaxMs, lateMs - cpu.waitedMs)
    if (lateMs < this.#maxMs) return
    this.#maxMs = lateMs
    this.cpuOfLongest = cpu
  }

  get delay(): Delay {
    const at = (percentile: number): number =>
      this.#histogram.count === 0 ? 0 : rounded(this.#histogram.percentile(percentile) / 1e6)
    return { p50Ms: at(50), p99Ms: at(99), maxMs: rounded(this.#maxMs), ownMaxMs: rounded(this.#ownMaxMs) }
  }
}

function rounded(ms: number): number {
  return Math.round(ms * 10) / 10
}
