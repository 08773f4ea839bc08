/** The configs of a share group that affect its consumers. They are read only when needed, usually after a failure. */
import { describeConfigs } from '../admin/admin-configs.ts'
import { asKafkaError } from '../base/errors.ts'
import type { Cluster } from '../connection/cluster.ts'

export const limitConfig = 'share.delivery.count.limit'
export const topicConfig = 'errors.deadletterqueue.topic.name'
const backoffConfig = 'lograft.share.backoff.ms'
export const limitDefault = 5
/** The lowest delivery limit that Apache Kafka accepts. */
export const limitMin = 2
/** How old the configs may be, and how long a caller waits for newer ones. */
const refreshMs = 1000

export interface GroupConfigs {
  /** null when the broker has no such group config. */
  readonly deliveryLimit: number | null
  /** Whether the broker writes a dead letter for each rejected record (KIP-1191). */
  readonly hasDeadLetterTopic: boolean
  readonly hasBackoff: boolean
}

export class GroupConfigCache {
  readonly groupId: string
  readonly #cluster: Cluster
  #configs: GroupConfigs | null = null
  /** The client does not ask again after a denial, because each one is audited. */
  #isDenied = false
  #refreshed: Promise<unknown> = Promise.resolve()
  /** In monotonic ms; Infinity while a request is in flight. */
  #refreshAt = 0

  constructor(cluster: Cluster, groupId: string) {
    this.#cluster = cluster
    this.groupId = groupId
  }

  /** The group's configs as they were last read, or null if they are unknown. */
  get cached(): GroupConfigs | null {
    return this.#configs
  }

  /** Returns null if they are unknown. Never rejects: after a failure or a timeout, the previous configs apply. */
  async recent(): Promise<GroupConfigs | null> {
    const { clock, scope } = this.#cluster
    if (!this.#isDenied && clock.monotonic() >= this.#refreshAt) {
      this.#refreshAt = Infinity
      const allowNext = (): void => {
        this.#refreshAt = clock.monotonic() + refreshMs
      }
      const read = this.read().then(allowNext, allowNext)
      this.#refreshed = scope.withTimeout(read, refreshMs, `configs of group ${this.groupId}`).catch(() => {})
    }
    await this.#refreshed
    return this.#configs
  }

  /** Asks a broker. Returns null when the client may not read them. @throws KafkaError */
  async read(): Promise<GroupConfigs | null> {
    try {
      const names = [limitConfig, topicConfig, backoffConfig]
      const entries = await describeConfigs(this.#cluster, { type: 'group', name: this.groupId }, names)
      const value = (config: string) => entries.find(({ name }) => name === config)?.value ?? ''
      this.#configs = {
        deliveryLimit: Number(value(limitConfig)) || null,
        hasDeadLetterTopic: value(topicConfig) !== '',
        hasBackoff: Number(value(backoffConfig)) > 0,
      }
    } catch (cause) {
      if (asKafkaError(cause).code !== 'GROUP_AUTHORIZATION_FAILED') throw cause
      this.#isDenied = true
      this.#configs = null
    }
    return this.#configs
  }
}
