/**
 * Writes the dead letters of one share partition, and then archives their records. It never gives up: a record stays
 * in the stored state until its dead letter is committed. A failover in between can cause a second dead letter.
 * @source KIP-1191
 */
import { Refused } from '../../base/errors.ts'
import type { DeadLetterConfig } from '../../config/group-settings.ts'
import { exponentialBackoff, type TaskScope } from '../../io/task-scope.ts'
import type { ArchivingRange } from './failed-records.ts'
import type { SharePartition } from './share-partition.ts'
import type { LoadedPartition } from './state-loader.ts'
import type { StateStore } from './state-store.ts'
import type { StateWriter } from './state-writer.ts'

export interface DeadLetterSink {
  /** Resolves with the offset before which all these records have a committed dead letter. @throws Refused */
  write(source: LoadedPartition, config: DeadLetterConfig, failed: readonly ArchivingRange[]): Promise<number>
}

export interface ArchiverOptions {
  readonly source: LoadedPartition
  readonly scope: TaskScope
  readonly writer: StateWriter
  readonly store: Pick<StateStore, 'catchUp'>
  readonly deadLetters: DeadLetterSink
}

const backoff = exponentialBackoff(50, 5000)

export class Archiver {
  readonly #options: ArchiverOptions
  #isRunning = false

  constructor(options: ArchiverOptions) {
    this.#options = options
  }

  /** Works in the background until no record of `share` awaits its dead letter. */
  start(share: SharePartition): void {
    if (!this.#isRunning && share.archiving.length > 0) void this.#run(share)
  }

  async #run(share: SharePartition): Promise<void> {
    const { scope } = this.#options
    this.#isRunning = true
    while (share.archiving.length > 0 && !scope.isCancelled)
      await scope.retry(backoff, () => this.#attempt(share))
    this.#isRunning = false
  }

  async #attempt(share: SharePartition): Promise<boolean> {
    const { source, scope, writer, store, deadLetters } = this.#options
    const failed = share.archiving
    try {
      // Store the failures first. Otherwise a new leader could deliver a record again that has a dead letter.
      await writer.commit()
      // Discarding is final, so make sure that the dead-letter topic was removed, and is not just unknown here yet.
      if (source.config.deadLetter === null) await store.catchUp()
      if (scope.isCancelled) return false
      const { deadLetter } = source.config
      if (deadLetter === null) share.discard(failed)
      else share.archive(failed, await deadLetters.write(source, deadLetter, failed))
    } catch (error) {
      if (!(error instanceof Refused)) throw error
      return false
    }
    writer.markDirty()
    return true
  }
}
