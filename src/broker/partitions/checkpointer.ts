/**
 * Keeps recovery after a crash short, by visiting each log periodically. For a log that grows slowly or is never
 * synced, it saves the producer states. It marks an idle log as clean, so that the log needs no recovery.
 * @see docs/internals/storage.md#what-a-start-reads
 */

import { BackgroundLoop } from '../../io/background-loop.ts'
import type { LoopBudget } from '../../io/loop-budget.ts'
import type { Clock } from '../../io/world.ts'
import type { LogView } from '../../log/log.ts'
import type { HostedPartitions } from './hosted-partitions.ts'

export interface CheckpointerOptions {
  readonly clock: Clock
  readonly loopBudget: LoopBudget
  readonly intervalMs: number
  readonly partitions: Pick<HostedPartitions, 'all'>
  readonly checkpointIdleWal: () => Promise<void>
}

interface Activity {
  endPosition: number
  /** The number of passes in a row that have found the log unchanged. */
  idlePasses: number
  /** How many make the log idle. It doubles each time, so that a log with occasional writes does not pay a marker for each. */
  idlePassesMin: number
}

const idlePassesMax = 16

export class Checkpointer extends BackgroundLoop {
  readonly #options: CheckpointerOptions
  readonly #activities = new WeakMap<LogView, Activity>()

  constructor(options: CheckpointerOptions) {
    super(options.clock)
    this.#options = options
  }

  protected async runRound(): Promise<void> {
    const { loopBudget, intervalMs, partitions, checkpointIdleWal } = this.#options
    await this.scope.sleep(intervalMs)
    for (const { replica } of partitions.all()) {
      if (!replica.maintenance.needsRecovery || replica.fault !== null) continue
      await loopBudget.yieldIfSpent()
      if (this.scope.isCancelled) return
      await replica.maintenance.shortenRecovery(this.#visit(replica.log))
    }
    if (!this.scope.isCancelled) await checkpointIdleWal()
  }

  /** Counts a pass for the log, and returns whether it is idle. */
  #visit(log: LogView): boolean {
    const activity = this.#activities.get(log) ?? { endPosition: -1, idlePasses: 0, idlePassesMin: 1 }
    this.#activities.set(log, activity)
    activity.idlePasses = activity.endPosition === log.endPosition ? activity.idlePasses + 1 : 0
    activity.endPosition = log.endPosition
    if (activity.idlePasses < activity.idlePassesMin) return false
    activity.idlePassesMin = Math.min(2 * activity.idlePassesMin, idlePassesMax)
    return true
  }
}
