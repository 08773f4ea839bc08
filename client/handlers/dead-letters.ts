/**
 * Copies records that cannot be handled to a dead-letter topic. A record counts as done only after its copy is stored.
 */

import { deadLetterHeaderPrefix, deadLetterHeaders } from '../../src/protocol/dead-letter-headers.ts'
import { asKafkaError } from '../base/errors.ts'
import type { FailureDescription } from '../base/failure.ts'
import { partitionName } from '../base/partition.ts'
import type { ProducerRecord } from '../base/record.ts'
import type { Cluster } from '../connection/cluster.ts'
import type { ProducerOptions } from '../producer/producer-settings.ts'
import type { Delivery } from './handler.ts'

/** The producer's size limit is high, so that only the dead-letter topic's own limit applies. */
const recordBytesMax = 128 * 1024 * 1024
const tooLargeCodes = new Set<string>(['MESSAGE_TOO_LARGE', 'RECORD_LIST_TOO_LARGE'])

/** What a copy contains, and the form to try if it is too large. The stack never displaces the record's value. */
interface Form {
  readonly isTruncated: boolean
  readonly hasDetails: boolean
  readonly smaller: Form | null
}

const minimal: Form = { isTruncated: true, hasDetails: false, smaller: null }
const truncated: Form = { isTruncated: true, hasDetails: true, smaller: minimal }
const withoutDetails: Form = { isTruncated: false, hasDetails: false, smaller: truncated }
const complete: Form = { isTruncated: false, hasDetails: true, smaller: withoutDetails }

interface RecordSender {
  send(record: ProducerRecord): Promise<unknown>
}

/** Consumers receive this from their creator, because the producer already depends on them for its transactions. */
export type CreateProducer = (cluster: Cluster, options: ProducerOptions) => RecordSender

export class DeadLetters {
  /** A record is copied when it fails in this delivery. */
  readonly deliveriesMax: number
  readonly #cluster: Cluster
  readonly #groupId: string | null
  readonly #topic: string
  readonly #producer: RecordSender

  /** @throws KafkaError when the topic is missing */
  static async open(
    cluster: Cluster,
    createProducer: CreateProducer,
    groupId: string | null,
    topic: string,
    deliveriesMax: number,
  ): Promise<DeadLetters> {
    await cluster.topic(topic, { create: true })
    return new DeadLetters(cluster, createProducer, groupId, topic, deliveriesMax)
  }

  private constructor(
    cluster: Cluster,
    createProducer: CreateProducer,
    groupId: string | null,
    topic: string,
    deliveriesMax: number,
  ) {
    this.#cluster = cluster
    this.#groupId = groupId
    this.#topic = topic
    this.deliveriesMax = deliveriesMax
    // It ends with the scope of the cluster, which is the consumer's.
    this.#producer = createProducer(cluster, {
      // The original may fit its topic only because it is compressed.
      compression: 'gzip',
      requestBytesMax: recordBytesMax,
      bufferBytesMax: 2 * recordBytesMax,
    })
  }

  /**
   * Tries until the copy is stored. Resolves with false when the consumer is closed, or the copy is no longer wanted.
   * A record that is too large for the topic is truncated: it would otherwise block one member after the other.
   */
  async write(delivery: Delivery, failure: FailureDescription, isWanted: () => boolean): Promise<boolean> {
    const { record, offset } = delivery
    const { topic, partition } = record
    const { scope, settings, delays } = this.#cluster
    const what = `consumer: offset ${offset} of ${partitionName(record)}`
    let form = complete
    while (!scope.isCancelled && isWanted()) {
      try {
        const send = () => this.#producer.send(this.#copyOf(delivery, failure, form))
        // The copy stays in the trace of its original.
        await (this.#cluster.telemetry.instruments?.detached(send) ?? send())
        return true
      } catch (thrown) {
        if (scope.isCancelled) break
        const { code, message } = asKafkaError(thrown)
        const fields = { code, topic, partition, offset }
        if (form.smaller !== null && tooLargeCodes.has(code)) {
          form = form.smaller
          if (form !== truncated) continue
          settings.logger.warn(
            fields,
            `${what} is too large for the dead-letter topic ${this.#topic} and is copied without its value and ` +
              `headers; raise max.message.bytes of that topic: ${message}`,
          )
          continue
        }
        delays.warn(
          fields,
          `${what} stays unfinished until it can be written to the dead-letter topic ${this.#topic}: ${message}`,
        )
        await scope.sleep(settings.retryBackoffMaxMs).catch(() => {})
      }
    }
    return false
  }

  #copyOf(delivery: Delivery, failure: FailureDescription, { isTruncated, hasDetails }: Form) {
    const { topic, partition, offset, key, value, headers, deliveryCount } = delivery.original()
    const { reason, className, code, stack } = failure
    const origin = deadLetterHeaders({
      ...{ topic, partition, offset, group: this.#groupId ?? '', 'delivery.count': deliveryCount },
      message: reason,
      ...(isTruncated && { truncated: true }),
      ...(hasDetails && { class: className, code, stack }),
    })
    // A null value would be a tombstone in a compacted topic.
    if (isTruncated) return { topic: this.#topic, key, value: '', headers: origin }
    const own = headers.filter((header) => !header.key.startsWith(deadLetterHeaderPrefix))
    return { topic: this.#topic, key, value, headers: [...own, ...origin] }
  }
}
