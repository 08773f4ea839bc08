/**
 * Applies retention by time and size: regularly advances the log start of every partition that this broker
 * leads. The logs of machines are trimmed below their images instead (executor/image-writer.ts).
 */
import { Faulted, Refused } from '../../base/errors.ts'
import type { BrokerEvent } from '../../base/event.ts'
import type { Settings } from '../../config/settings.ts'
import { BackgroundLoop } from '../../io/background-loop.ts'
import type { EventLimiter } from '../../io/event-limiter.ts'
import type { LoopBudget } from '../../io/loop-budget.ts'
import type { Clock } from '../../io/world.ts'
import {
  decideRetention,
  type RetentionLimits,
  retentionStart,
  type SegmentRetention,
  segmentsOfBothTiers,
} from '../../log/retention.ts'
import { schemasTopicName } from '../../protocol/schemas-topic.ts'
import type { HostedPartitions } from './hosted-partitions.ts'
import { isInternalTopic } from './internal-topics.ts'
import { limitEvents } from './limit-events.ts'
import type { Partition } from './partition.ts'

export interface RetentionOptions {
  readonly clock: Clock
  readonly loopBudget: LoopBudget
  readonly settings: Settings
  readonly partitions: Pick<HostedPartitions, 'all'>
  readonly onEvent: (event: BrokerEvent) => void
}

const unlimited: RetentionLimits = {
  retentionMs: Number.POSITIVE_INFINITY,
  retentionBytes: Number.POSITIVE_INFINITY,
}

/**
 * Decides for each segment or object of a partition whether retention removes it. The schema registry's topic is exempt from
 * `limits`, even from those that it inherits from the brokers.
 */
export function decideFor(partition: Partition, limits: RetentionLimits, nowMs: number): SegmentRetention[] {
  const effective = partition.topic.name === schemasTopicName ? unlimited : limits
  return decideRetention(segmentsOfBothTiers(partition.replica.log), effective, nowMs, partition)
}

export class Retention extends BackgroundLoop {
  readonly #options: RetentionOptions
  readonly #limitEvents: EventLimiter<BrokerEvent>

  constructor(options: RetentionOptions) {
    super(options.clock)
    this.#options = options
    this.#limitEvents = limitEvents(options)
  }

  protected async runRound(): Promise<void> {
    await this.scope.sleep(this.#options.settings.get('log.retention.check.interval.ms'))
    await this.sweep()
  }

  /** Applies retention to one partition at a time, so that it takes little disk bandwidth from clients. */
  async sweep(): Promise<void> {
    for (const partition of this.#options.partitions.all()) {
      await this.#options.loopBudget.yieldIfSpent()
      if (this.scope.isCancelled) return
      const { replica } = partition
      const isHealthy = replica.isReady && replica.fault === null && replica.log.fault === null
      if (!isHealthy || partition.isBeingRestored || isInternalTopic(partition.topic.name)) continue
      this.#checkProducers(partition)
      try {
        await this.#apply(partition)
      } catch (error) {
        // The partition was deleted, or another broker leads it now.
        if (error instanceof Refused) continue
        if (!(error instanceof Faulted)) throw error
        this.#options.onEvent({
          level: 'error',
          event: 'retention.failed',
          message: `old records of ${partition.name} use disk space, because they could not be removed: ${error.message}`,
          partition: partition.name,
        })
      }
    }
  }

  /** Warns when a partition is at its limit of producer states. The log itself does the eviction. */
  #checkProducers({ name, replica }: Partition): void {
    const producersMax = this.#options.settings.get('lograft.partition.producers.max')
    if (replica.log.producers.size < producersMax) return
    this.#limitEvents.reportLimited('', {
      level: 'warn',
      event: 'producers.limit',
      message:
        `${name} holds the state of ${producersMax} producers, which is lograft.partition.producers.max. The least ` +
        'recently used ones expire early, and a retry by one of them would not be recognized as a duplicate. Raise ' +
        'the limit, or lower producer.id.expiration.ms',
      partition: name,
    })
  }

  async #apply(partition: Partition): Promise<void> {
    const { clock, onEvent } = this.#options
    const { replica, settings, name } = partition
    replica.log.maybeRoll()
    const from = partition.start
    const to = retentionStart(decideFor(partition, settings, clock.now()), from)
    if (to <= from) return
    await replica.advanceLogStart(to)
    onEvent({
      level: 'info',
      event: 'retention.start.raised',
      message: `records [${from}, ${to}) of ${name} were deleted by retention`,
      partition: name,
      from,
      to,
    })
  }
}
