/** Fits the `deadLetter` option of a share consumer to its group's delivery limit and dead-letter topic. */
import { isLograft } from '../admin/admin-features.ts'
import { InvalidArgument } from '../base/errors.ts'
import type { FailureDescription } from '../base/failure.ts'
import type { Cluster } from '../connection/cluster.ts'
import { type CreateProducer, DeadLetters } from '../handlers/dead-letters.ts'
import type { DeadLetterOptions } from '../handlers/handler-settings.ts'
import { type GroupConfigCache, limitConfig, limitDefault, topicConfig } from './group-configs.ts'
import type { RecordLock } from './record-lock.ts'

export class ShareDeadLetters {
  readonly #cluster: Cluster
  readonly #copies: DeadLetters
  readonly #configs: GroupConfigCache
  readonly #options: DeadLetterOptions
  #hasWarned = false

  /** @throws KafkaError; InvalidArgument when the group's delivery limit is too low */
  static async open(
    cluster: Cluster,
    createProducer: CreateProducer,
    configs: GroupConfigCache,
    options: DeadLetterOptions,
  ): Promise<ShareDeadLetters> {
    const { groupId } = configs
    const limit = (await configs.read())?.deliveryLimit ?? null
    const hasLeases = await isLograft(cluster)
    const deliveriesMax = deliveriesMaxOf(cluster, groupId, options, limit, hasLeases)
    const copies = await DeadLetters.open(cluster, createProducer, groupId, options.topic, deliveriesMax)
    return new ShareDeadLetters(cluster, copies, configs, options)
  }

  private constructor(
    cluster: Cluster,
    copies: DeadLetters,
    configs: GroupConfigCache,
    options: DeadLetterOptions,
  ) {
    this.#options = options
    this.#cluster = cluster
    this.#copies = copies
    this.#configs = configs
  }

  get topic(): string {
    return this.#options.topic
  }

  /** The attempt after which a record that still fails is copied. */
  attemptsMaxOf({ lease }: Pick<RecordLock, 'lease'>): number {
    if (lease === null) return this.#copies.deliveriesMax
    return Math.min(this.#options.deliveriesMax ?? Infinity, lease.deliveryLimit)
  }

  /**
   * Whether the application has set no attempt limit, and the record has exactly one attempt left. By default, current
   * lograft brokers allow one more attempt than other brokers, so the application may not expect this last retry.
   */
  isExtraRetry(lock: RecordLock): boolean {
    return (
      lock.lease !== null &&
      this.#options.deliveriesMax === undefined &&
      lock.attempt === this.attemptsMaxOf(lock) - 1
    )
  }

  /** As `DeadLetters.write`. For a plain lock it also keeps the broker from writing a second dead letter. */
  async write(lock: RecordLock, failure: FailureDescription): Promise<boolean> {
    // After a lost lock the record comes again, unless this was the last delivery of a plain one.
    const isLastDelivery = lock.lease === null && lock.attempt > this.attemptsMaxOf(lock)
    const isWanted = (): boolean => lock.outcome === null && (lock.loss === null || isLastDelivery)
    if (lock.lease !== null) return this.#copies.write(lock, failure, isWanted)
    const [configs, isStored] = await Promise.all([
      this.#configs.recent(),
      this.#copies.write(lock, failure, isWanted),
    ])
    if (configs === null) this.#warnOnce()
    lock.isSentAsAccepted = isStored && configs?.hasDeadLetterTopic === true
    return isStored
  }

  #warnOnce(): void {
    if (this.#hasWarned) return
    this.#hasWarned = true
    const { groupId } = this.#configs
    this.#cluster.settings.logger.warn(
      { groupId },
      `share consumer: ${topicConfig} of group ${groupId} cannot be read; if it is set, a failed record gets a second ` +
        'dead letter from the broker: allow DescribeConfigs on the group',
    )
  }
}

/**
 * The attempts of a plain lock. If its consumer dies before it has copied the record to the dead-letter topic, the record
 * needs a delivery left. A lease needs none, because a crash uses no attempt.
 */
function deliveriesMaxOf(
  cluster: Cluster,
  groupId: string,
  options: DeadLetterOptions,
  limit: number | null,
  hasLeases: boolean,
): number {
  const { deliveriesMax = (limit ?? limitDefault) - 1 } = options
  if (limit !== null && deliveriesMax > limit - (hasLeases ? 0 : 1)) {
    throw new InvalidArgument(
      `deadLetter.deliveriesMax (${deliveriesMax}) must ${hasLeases ? 'not exceed' : 'be below'} ${limitConfig} of group ${groupId} (${limit}), ` +
        'or the group could discard a record before it is copied: lower the one or raise the other',
    )
  }
  if (limit === null && !hasLeases && options.deliveriesMax === undefined) {
    cluster.settings.logger.warn(
      { groupId },
      `share consumer: ${limitConfig} of group ${groupId} cannot be read and is assumed to be ${limitDefault}; with a ` +
        'lower limit, records miss the dead-letter topic: set deadLetter.deliveriesMax, or allow DescribeConfigs',
    )
  }
  return deliveriesMax
}
