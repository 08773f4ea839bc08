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
const tooLargeCodes = new Set<string>(['MESSAGE_TOO_LARGE', 'RECORD_LIST_TOO_LARGE'])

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
      // The original may fit its topic only because it is compressed.
      compression: 'gzip',
      requestBytesMax: recordBytesMax,
      bufferBytesMax: 2 * recordBytesMax,
    })
  }

  /**
   * Tries until the copy is stored. Resolves with false when the consumer is closed, or the record will come again.
   * A record that is too large for the topic is truncated: it would otherwise block one member after the other.
   */
  async write(lock: RecordLock, cause: unknown): Promise<boolean> {
    const { topic, partition, deliveryCount } = lock.record
    const { scope, settings, delays } = this.#cluster
    const what = `share consumer: offset ${lock.offset} of ${partitionName(lock.record)}`
    let isTruncated = false
    while (!scope.isCancelled && (lock.loss === null || deliveryCount > this.deliveriesMax)) {
      try {
        await this.#producer.send(this.#copyOf(lock, cause, isTruncated))
        return true
      } catch (thrown) {
        if (scope.isCancelled) break
        const { code, message } = asKafkaError(thrown)
        const fields = { code, topic, partition, offset: lock.offset }
        if (!isTruncated && tooLargeCodes.has(code)) {
          isTruncated = true
          settings.logger.warn(
            fields,
            `${what} is too large for the dead-letter topic ${this.#topic} and is copied without its value and ` +
              `headers; raise max.message.bytes of that topic: ${message}`,
          )
          continue
        }
        delays.warn(
          fields,
          `${what} stays locked and occupies a handler until it can be written to the dead-letter topic ` +
            `${this.#topic}: ${message}`,
        )
        await scope.sleep(settings.retryBackoffMaxMs).catch(() => {})
      }
    }
    return false
  }

  #copyOf({ record, offset }: RecordLock, cause: unknown, isTruncated: boolean) {
    const { topic, partition, key, value, headers, deliveryCount } = record
    const origin = Object.entries({
      ...{ topic, partition, offset, group: this.#groupId, 'delivery.count': deliveryCount },
      message: describeCause(cause).slice(0, messageLengthMax),
      ...(isTruncated && { truncated: true }),
    }).map(([name, text]) => ({ key: `${headerPrefix}${name}`, value: String(text) }))
    // A null value would be a tombstone in a compacted topic.
    if (isTruncated) return { topic: this.#topic, key, value: '', headers: origin }
    const own = headers.filter((header) => !header.key.startsWith(headerPrefix))
    return { topic: this.#topic, key, value, headers: [...own, ...origin] }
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
