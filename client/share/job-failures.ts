/** The work that follows the failure of a job: the call of `onFailure`, and then a retry delay or a dead letter. */
import type { FailureDescription } from '../base/failure.ts'
import type { Cluster } from '../connection/cluster.ts'
import { type FailedDelivery, reportFailure } from '../handlers/failure-hook.ts'
import { handlerDefaults, retryDelayOf } from '../handlers/handler-settings.ts'
import type { GroupConfigCache } from './group-configs.ts'
import type { RecordLock } from './record-lock.ts'
import type { ShareDeadLetters } from './share-dead-letters.ts'
import type { ShareSettings } from './share-settings.ts'

/** What decides, besides the settings, what becomes of a failed record. */
export interface FailureRules {
  readonly configs: GroupConfigCache
  readonly deadLetters: ShareDeadLetters | null
}

/** How long a failed job waits while its group has no dead-letter topic. */
const keptMs = 10_000

export class JobFailures {
  readonly #cluster: Cluster
  readonly #settings: ShareSettings
  readonly #rules: FailureRules
  readonly #onInvalidDelay: (error: unknown) => void

  constructor(
    cluster: Cluster,
    settings: ShareSettings,
    rules: FailureRules,
    onInvalidDelay: (error: unknown) => void,
  ) {
    this.#cluster = cluster
    this.#settings = settings
    this.#rules = rules
    this.#onInvalidDelay = onInvalidDelay
  }

  /** Reports a failed attempt, and resolves with its retry delay. A closing consumer asks no broker for that. */
  async fail(lock: RecordLock, cause: unknown, isClosing: boolean): Promise<number> {
    const { retryDelayMs } = this.#settings
    this.#report(lock, cause, lock.isLastAttempt ? 'discard' : 'retry')
    if (retryDelayMs === 0 || (isClosing && lock.lease === null)) return 0
    const terms = lock.lease ?? (await this.#rules.configs.recent())
    if (lock.attempt >= (terms?.deliveryLimit ?? Infinity)) return 0
    if (terms?.hasBackoff === true && retryDelayMs === handlerDefaults.retryDelayMs) return 0
    try {
      return retryDelayOf(this.#settings, lock.attempt)
    } catch (error) {
      this.#onInvalidDelay(error)
      return 0
    }
  }

  /** Reports a final failure. Resolves with false if the job needs a dead letter, and that was not stored. */
  async reject(lock: RecordLock, cause: unknown): Promise<boolean> {
    const { deadLetters } = this.#rules
    const failure = this.#report(lock, cause, deadLetters === null ? 'discard' : 'deadLetter')
    return deadLetters === null || (await deadLetters.write(lock, failure))
  }

  /** Reports a final failure that has nowhere to go, and returns the time until the job is tried again. */
  keep(lock: RecordLock, cause: unknown): number {
    const { groupId } = this.#settings
    this.#report(lock, cause, 'retry')
    this.#cluster.delays.warn(
      { groupId },
      `share consumer: group ${groupId} has no dead-letter topic, so its failed jobs are tried again until it gets one; ` +
        'declare the queue with createQueue',
    )
    return keptMs
  }

  #report(lock: RecordLock, error: unknown, action: FailedDelivery['action']): FailureDescription {
    lock.failure = reportFailure(this.#settings.onFailure, this.#cluster.settings.logger, lock, {
      error,
      action,
    })
    return lock.failure
  }
}
