/**
 * Frees space when a broker's disk is full, without losing any record that is still needed. Two things are removed:
 * - In compacted topics, records whose key has a newer value.
 * - Deleted records that are still on disk because their segment also holds records that are not deleted.
 *
 * Every replica does this for its own files.
 */
import { Faulted, OutOfResources } from '../../base/errors.ts'
import type { BrokerEvent } from '../../base/event.ts'
import type { LoopBudget } from '../../io/loop-budget.ts'
import { TaskScope } from '../../io/task-scope.ts'
import type { Clock } from '../../io/world.ts'
import type { FilePool } from '../../log/files/file-pool.ts'
import type { HostedPartitions } from './hosted-partitions.ts'
import type { LogCleaner } from './log-cleaner.ts'
import type { Partition } from './partition.ts'

export interface ReclaimerOptions {
  readonly clock: Clock
  readonly loopBudget: LoopBudget
  readonly files: Pick<FilePool, 'trimAll'>
  readonly partitions: Pick<HostedPartitions, 'all'>
  readonly logCleaner: Pick<LogCleaner, 'cleanDue'>
  readonly onEvent: (event: BrokerEvent) => void
}

/**
 * After a pass over the partitions, the reclaimer pauses this many times as long as the pass took. This limits the cost
 * of passes that free nothing.
 */
const pauseFactor = 2

export class Reclaimer {
  readonly #options: ReclaimerOptions
  readonly #scope: TaskScope
  /**
   * For each partition, its log start offset at the last warning that there was too little disk space to rewrite its
   * files. The warning is not repeated while the log start stays the same.
   */
  readonly #reportedStarts = new WeakMap<Partition, number>()
  #isBusy = false

  constructor(options: ReclaimerOptions) {
    this.#options = options
    this.#scope = new TaskScope(options.clock)
  }

  /** Begins a pass over all partitions, unless one is in progress. */
  reclaim(): void {
    if (this.#isBusy || this.#scope.isCancelled) return
    this.#isBusy = true
    this.#scope.spawn(async () => {
      const freedBytes = await this.#pass().finally(() => (this.#isBusy = false))
      // A deletion in many partitions may have reached some of them only after their turn.
      if (freedBytes > 0) this.reclaim()
    })
  }

  /**
   * Cancels the background task that frees disk space, and resolves when the task has ended. The task may be unable to
   * end until the partitions' logs are closed.
   */
  stop(): Promise<void> {
    return this.#scope.close()
  }

  /** Resolves with the bytes of deleted records that it has freed. */
  async #pass(): Promise<number> {
    const { clock, loopBudget, files, partitions, logCleaner } = this.#options
    const startMs = clock.monotonic()
    files.trimAll()
    let freedBytes = 0
    for (const partition of partitions.all()) {
      await loopBudget.yieldIfSpent()
      if (this.#scope.isCancelled) return 0
      freedBytes += await this.#reclaimDeleted(partition)
    }
    await logCleaner.cleanDue()
    await this.#scope.sleep(Math.min(10_000, pauseFactor * (clock.monotonic() - startMs)))
    return freedBytes
  }

  async #reclaimDeleted(partition: Partition): Promise<number> {
    const { loopBudget, onEvent } = this.#options
    const { name, replica, isClosed, lastStableOffset } = partition
    if (isClosed || replica.fault !== null) return 0
    try {
      const bytes = await replica.maintenance.reclaimDeleted(lastStableOffset, loopBudget)
      if (bytes === 0) return 0
      const message = `${bytes} bytes of deleted records were removed from the first segment of ${name}`
      onEvent({ level: 'info', event: 'log.reclaimed', message, partition: name, bytes })
      return bytes
    } catch (error) {
      // An I/O fault does not end the pass: the next pass retries, and the log itself reports a failed disk.
      if (!(error instanceof Faulted)) throw error
      if (error.source === 'bytes') partition.damaged(error)
      else if (error instanceof OutOfResources) this.#reportShortage(partition, error)
      return 0
    }
  }

  #reportShortage(partition: Partition, fault: Faulted): void {
    const { name, replica } = partition
    if (this.#reportedStarts.get(partition) === replica.log.start) return
    this.#reportedStarts.set(partition, replica.log.start)
    const message =
      `the deleted records of ${name} still use disk space, because the other records of their segment ` +
      `could not be copied: ${fault.description}`
    this.#options.onEvent({ level: 'warn', event: 'log.reclaim.failed', message, partition: name })
  }
}
