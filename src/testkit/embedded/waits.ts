/** The bounded waits of the kit. They poll, because their conditions span several brokers that come and go. */

import { Faulted, Refused } from '../../base/errors.ts'
import { TaskScope } from '../../io/task-scope.ts'
import { withTimeout } from '../../io/waiting.ts'
import { is } from './check-options.ts'
import type { Platform } from './platform.ts'

/** Accepted by `records`, `settled`, `leader`, `clock.advance`, `restart`, `checkpoint`, `restore` and `whenFired`. */
export interface TimeoutOptions {
  /**
   * How long to wait; 15,000 by default. Then the call rejects with a ClusterTimeout, whose message and `pending` say
   * what was missing.
   */
  readonly timeoutMs?: number | undefined
}

export const timeoutChecks = { timeoutMs: is.integer(0, Infinity) }

const timeoutMsDefault = 15_000
const pollMsMax = 10
/** The time that the first check has, however short the timeout is. */
const checkMsMin = 1000

/** A condition of the cluster did not come true in time. */
export class ClusterTimeout extends Error {
  override name = 'ClusterTimeout'
  readonly pending: readonly string[]

  /** @param pending what was still awaited, one sentence each */
  constructor(method: string, timeoutMs: number, pending: readonly string[]) {
    const shown = pending.length > 20 ? [...pending.slice(0, 20), `and ${pending.length - 20} more`] : pending
    super(`${method} timed out after ${timeoutMs} ms: ${shown.join('; ')}`)
    this.pending = pending
  }
}

/** Returns what is still awaited; nothing when the condition holds. It may throw Refused, and is repeated then. */
export type Condition = () => readonly string[] | Promise<readonly string[]>

export class Waits {
  readonly #platform: Platform
  readonly #scope: TaskScope

  constructor(platform: Platform) {
    this.#platform = platform
    this.#scope = new TaskScope(platform.clock)
  }

  /** Keeps the process alive during `work`, because the timers and sockets of a cluster do not. */
  async keepingAlive<T>(work: () => Promise<T>): Promise<T> {
    const release = this.#platform.keepAlive()
    try {
      return await work()
    } finally {
      release()
    }
  }

  /** @throws ClusterTimeout; Error when the cluster stops */
  until(
    method: string,
    condition: Condition,
    { timeoutMs = timeoutMsDefault }: TimeoutOptions = {},
  ): Promise<void> {
    const { clock } = this.#platform
    const endMs = clock.monotonic() + timeoutMs
    return this.keepingAlive(async () => {
      let pending: readonly string[] = ['the brokers have not responded']
      for (let pollMs = 1; ; pollMs = Math.min(pollMsMax, 2 * pollMs)) {
        this.checkOpen(method)
        const leftMs = Math.max(checkMsMin, endMs - clock.monotonic())
        const before = pending
        pending = await withTimeout(clock, check(condition), leftMs, () => before)
        if (pending.length === 0) return
        if (clock.monotonic() >= endMs) throw new ClusterTimeout(method, timeoutMs, pending)
        await this.#scope.sleep(pollMs)
      }
    })
  }

  checkOpen(method: string): void {
    if (this.#scope.isCancelled) throw new Error(`${method}: the cluster has been stopped`)
  }

  close(): void {
    this.#scope.cancel()
  }
}

async function check(condition: Condition): Promise<readonly string[]> {
  try {
    return await condition()
  } catch (error) {
    if (error instanceof Refused || error instanceof Faulted) return [error.message]
    throw error
  }
}
