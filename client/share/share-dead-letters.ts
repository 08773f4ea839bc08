/** Fits the `deadLetter` option of a share consumer to its group's delivery limit and dead-letter topic. */
import type { ErrorName } from '../../src/base/error-codes.ts'
import { describeConfigs } from '../admin/admin-configs.ts'
import { isLograft } from '../admin/admin-features.ts'
import { asKafkaError, BrokerRefused, InvalidArgument } from '../base/errors.ts'
import type { FailureDescription } from '../base/failure.ts'
import type { Cluster } from '../connection/cluster.ts'
import { type CreateProducer, DeadLetters } from '../handlers/dead-letters.ts'
import type { DeadLetterOptions } from '../handlers/handler-settings.ts'
import { type GroupConfigCache, limitConfig, limitMin, topicConfig } from './group-configs.ts'
import type { RecordLock } from './record-lock.ts'

export class ShareDeadLetters {
  readonly #cluster: Cluster
  readonly #copies: DeadLetters
  readonly #configs: GroupConfigCache
  readonly #options: DeadLetterOptions
  #hasWarned = false

  /** @throws KafkaError, also if the group's delivery limit is needed and cannot be read; InvalidArgument if it is too low */
  static async open(
    cluster: Cluster,
    createProducer: CreateProducer,
    configs: GroupConfigCache,
    options: DeadLetterOptions,
  ): Promise<ShareDeadLetters> {
    const deliveriesMax = await deliveriesMaxOf(cluster, configs, options)
    const copies = await DeadLetters.open(
      cluster,
      createProducer,
      configs.groupId,
      options.topic,
      deliveriesMax,
    )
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
    if (lease !== null) return Math.min(this.#options.deliveriesMax ?? Infinity, lease.deliveryLimit)
    // The group's limit may have been lowered since the start.
    return Math.min(this.#copies.deliveriesMax, (this.#configs.cached?.deliveryLimit ?? Infinity) - 1)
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
async function deliveriesMaxOf(
  cluster: Cluster,
  configs: GroupConfigCache,
  options: DeadLetterOptions,
): Promise<number> {
  const { groupId } = configs
  const group = await configs.read()
  const hasLeases = await isLograft(cluster)
  // A lease names its limit, and a single delivery is below every limit.
  if (options.deliveriesMax === limitMin - 1 || (group === null && hasLeases)) return limitMin - 1
  if (group === null) throw unknownLimit(groupId, 'GROUP_AUTHORIZATION_FAILED', 'group')
  const limit = group.deliveryLimit ?? (await brokerLimitOf(cluster, groupId))
  const { deliveriesMax = limit - 1 } = options
  if (deliveriesMax > limit - (hasLeases ? 0 : 1)) {
    throw new InvalidArgument(
      `deadLetter.deliveriesMax (${deliveriesMax}) must ${hasLeases ? 'not exceed' : 'be below'} ${limitConfig} of group ${groupId} (${limit}), ` +
        'or the group could discard a record before it is copied: lower the one or raise the other',
    )
  }
  return deliveriesMax
}

/** Before Kafka 4.3, the delivery limit is only a setting of the brokers. */
async function brokerLimitOf(cluster: Cluster, groupId: string): Promise<number> {
  const { brokers } = await cluster.retry('brokers', () => cluster.metadata.fetch([], false))
  const broker = { type: 'broker', name: String(brokers[0]?.nodeId) } as const
  const [entry] = await describeConfigs(cluster, broker, [`group.${limitConfig}`]).catch((error: unknown) => {
    if (asKafkaError(error).code === 'CLUSTER_AUTHORIZATION_FAILED') return []
    throw error
  })
  if (!entry?.value) throw unknownLimit(groupId, 'CLUSTER_AUTHORIZATION_FAILED', 'cluster')
  return Number(entry.value)
}

function unknownLimit(groupId: string, code: ErrorName, resource: 'group' | 'cluster'): BrokerRefused {
  return new BrokerRefused(
    code,
    `group ${groupId}`,
    `without DescribeConfigs on the ${resource} its delivery limit is unknown, so it could discard a record before deadLetter copies it`,
    `allow this user DescribeConfigs on the ${resource}, or set deadLetter.deliveriesMax to 1, which never retries`,
  )
}
