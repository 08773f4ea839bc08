/**
 * Reads everything that was on the disk when this process started, a little at a time, so that damage in
 * records that no client reads is found while other replicas can still repair it.
 */
import { Faulted, Refused } from '../../base/errors.ts'
import type { Settings } from '../../config/settings.ts'
import { BackgroundLoop } from '../../io/background-loop.ts'
import type { LoopBudget } from '../../io/loop-budget.ts'
import type { Clock } from '../../io/world.ts'
import type { HostedPartitions } from './hosted-partitions.ts'
import type { Partition } from './partition.ts'

export interface ScrubberOptions {
  readonly clock: Clock
  readonly loopBudget: LoopBudget
  readonly settings: Settings
  readonly partitions: Pick<HostedPartitions, 'all'>
}

const stepBytes = 256 * 1024
/** The pause between two passes over all partitions. */
const passMs = 60_000

export class Scrubber extends BackgroundLoop {
  readonly #options: ScrubberOptions

  constructor(options: ScrubberOptions) {
    super(options.clock)
    this.#options = options
  }

  protected async runRound(): Promise<void> {
    for (const partition of this.#options.partitions.all()) {
      await this.#options.loopBudget.yieldIfSpent()
      await this.#scrub(partition)
    }
    await this.scope.sleep(passMs)
  }

  async #scrub(partition: Partition): Promise<void> {
    const { settings } = this.#options
    while (!this.scope.isCancelled && partition.replica.fault === null) {
      const bytesPerSecond = settings.get('lograft.scrub.bytes.per.second')
      if (bytesPerSecond === 0) return
      try {
        const bytes = await partition.scrub(stepBytes)
        if (bytes === 0) return
        await this.scope.sleep((bytes * 1000) / bytesPerSecond)
      } catch (error) {
        // After a fault the partition has reported it and begun its repair. `Refused` means that it was closed.
        if (error instanceof Refused || error instanceof Faulted) return
        throw error
      }
    }
  }
}
