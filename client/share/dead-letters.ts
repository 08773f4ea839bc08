/**
 * Writes records that cannot be handled to a dead-letter topic. A record is rejected only after its copy is stored, and
 * stays locked until then. If the consumer dies in between, the record has a delivery left in which to be copied.
 */
import { describeConfigs } from '../admin/admin-configs.ts'
import { asKafkaError, InvalidArgument } from '../base/errors.ts'
import { partitionName } from '../base/partition.ts'
import type { Cluster } from '../connection/cluster.ts'
import { Producer } from '../producer/producer.ts'
import { describeCause, type RecordLock } from './record-lock.ts'
import type { DeadLetterOptions } from './share-settings.ts'

const limitConfig = 'share.delivery.count.limit'
const limitDefault = 5
const headerPrefix = '__dlq.errors.'
const messageLengthMax = 1000
/** The topic's own limit decides, so the producer's must not be lower. */
const recordBytesMax = 128 * 1024 * 1024

export class DeadLetters {
  /** A record with a higher delivery count is copied without another attempt. */
  readonly deliveriesMax: number
  readonly #cluster: Cluster
  readonly #groupId: string
  readonly #topic: string
  readonly #producer: Producer

  /** @throws KafkaError when the topic is missing, InvalidArgument when the group's delivery limit is too low */
  static async open(cluster: Cluster, groupId: string, options: DeadLetterOptions): Promise<DeadLetters> {
    await cluster.topic(options.topic, { create: true })
    const limit = await deliveryLimit(cluster, groupId)
    const { deliveriesMax = (limit ?? limitDefault) - 1 } = options
    if (limit !== null && deliveriesMax >= limit) {
      throw new InvalidArgument(
        `deadLetter.deliveriesMax (${deliveriesMax}) must be below ${limitConfig} of group ${groupId} (${limit}), ` +
          'or the group could discard a record before it is copied: lower the one or raise the other',
      )
    }
    if (limit === null && options.deliveriesMax === undefined) {
      cluster.settings.logger.warn(
        { groupId },
        `share consumer: ${limitConfig} of group ${groupId} cannot be read and is assumed to be ${limitDefault}; with a ` +
          'lower limit, records miss the dead-letter topic: set deadLetter.deliveriesMax, or allow DescribeConfigs',
      )
    }
    return new DeadLetters(cluster, groupId, options.topic, deliveriesMax)
  }

  private constructor(cluster: Cluster, groupId: string, topic: string, deliveriesMax: number) {
    this.#cluster = cluster
    this.#groupId = groupId
    this.#topic = topic
    this.deliveriesMax = deliveriesMax
    // It ends with the scope of the cluster, which is the consumer's.
    this.#producer = new Producer(cluster, {
      requestBytesMax: recordBytesMax,
      bufferBytesMax: 2 * recordBytesMax,
    })
  }

  /** Tries until the copy is stored. Resolves with false when the consumer is closed, or the record will come again. */
  async write(lock: RecordLock, cause: unknown): Promise<boolean> {
    const { topic, partition, key, value, headers, deliveryCount } = lock.record
    const { scope, settings, delays } = this.#cluster
    const origin = {
      ...{ topic, partition, offset: lock.offset, group: this.#groupId, 'delivery.count': deliveryCount },
      message: describeCause(cause).slice(0, messageLengthMax),
    }
    const copy = {
      ...{ topic: this.#topic, key, value },
      headers: [
        ...headers.filter((header) => !header.key.startsWith(headerPrefix)),
        ...Object.entries(origin).map(([name, text]) => ({
          key: `${headerPrefix}${name}`,
          value: String(text),
        })),
      ],
    }
    while (!scope.isCancelled && (lock.loss === null || deliveryCount > this.deliveriesMax)) {
      try {
        await this.#producer.send(copy)
        return true
      } catch (thrown) {
        if (scope.isCancelled) break
        const { code, message } = asKafkaError(thrown)
        delays.warn(
          { code, topic, partition, offset: lock.offset },
          `share consumer: offset ${lock.offset} of ${partitionName(lock.record)} stays locked and occupies a handler ` +
            `until it can be written to the dead-letter topic ${this.#topic}: ${message}`,
        )
        await scope.sleep(settings.retryBackoffMaxMs).catch(() => {})
      }
    }
    return false
  }
}

/** null when the client may not read it, or the broker has no such group config. */
async function deliveryLimit(cluster: Cluster, groupId: string): Promise<number | null> {
  try {
    const entries = await describeConfigs(cluster, { type: 'group', name: groupId }, [limitConfig])
    return Number(entries.find(({ name }) => name === limitConfig)?.value) || null
  } catch (cause) {
    if (asKafkaError(cause).code === 'GROUP_AUTHORIZATION_FAILED') return null
    throw cause
  }
}
