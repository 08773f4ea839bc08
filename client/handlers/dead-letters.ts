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
import { prepareDeadLetterTopic } from './dead-letter-topic.ts'
import type { Delivery } from './handler.ts'

/** The producer's size limit is high, so that only the dead-letter topic's own limit applies. */
const recordBytesMax = 128 * 1024 * 1024
const tooLargeCodes = new Set<string>(['MESSAGE_TOO_LARGE', 'RECORD_LIST_TOO_LARGE'])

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
  /**
   * The id that the dead-letter topic had when it was last checked or configured to keep its records.
   * A different id means that the topic was created again, and must be prepared again.
   */
  #preparedId = ''
  #preparing: Promise<string> | null = null

  /** @throws KafkaError when the topic may lose dead letters, or is missing and cannot be created */
  static async open(
    cluster: Cluster,
    createProducer: CreateProducer,
    groupId: string | null,
    topic: string,
    deliveriesMax: number,
  ): Promise<DeadLetters> {
    const preparedId = await prepareDeadLetterTopic(cluster, topic)
    const letters = new DeadLetters(cluster, createProducer, groupId, topic, deliveriesMax)
    letters.#preparedId = preparedId
    return letters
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
   * A copy that is too large for the topic loses the error's details, but never a part of the record.
   */
  async write(delivery: Delivery, failure: FailureDescription, isWanted: () => boolean): Promise<boolean> {
    const { record, offset } = delivery
    const { topic, partition } = record
    const { scope, settings, delays } = this.#cluster
    const what = `consumer: offset ${offset} of ${partitionName(record)}`
    let hasDetails = true
    let isUnprotected = false
    while (!scope.isCancelled && isWanted()) {
      try {
        const send = () => this.#producer.send(this.#copyOf(delivery, failure, hasDetails))
        // An earlier copy may expire while its topic is unprotected, so the record is copied again once that has ended.
        if (isUnprotected) await this.#prepareAgain()
        // The copy stays in the trace of its original.
        await (this.#cluster.telemetry.instruments?.detached(send) ?? send())
        isUnprotected = true
        await this.#prepareAgain()
        return true
      } catch (thrown) {
        if (scope.isCancelled) break
        const { code, message } = asKafkaError(thrown)
        const fields = { code, topic, partition, offset }
        const isTooLarge = tooLargeCodes.has(code)
        if (isTooLarge && hasDetails) {
          hasDetails = false
          continue
        }
        const advice = isTooLarge ? '; raise max.message.bytes of that topic' : ''
        delays.warn(
          fields,
          `${what} stays unfinished until it can be written to the dead-letter topic ${this.#topic}: ${message}${advice}`,
        )
        await scope.sleep(settings.retryBackoffMaxMs).catch(() => {})
      }
    }
    return false
  }

  /** A topic that was deleted and created again, as a send does by itself, has lost its configs. */
  async #prepareAgain(): Promise<void> {
    const cluster = this.#cluster
    // A send that names its topic succeeds in the new one too, so the cached id proves nothing.
    const { topics } = await cluster.retry(`topic ${this.#topic}`, () =>
      cluster.metadata.refresh([this.#topic]),
    )
    if (topics.get(this.#topic)?.topicId === this.#preparedId) return
    this.#preparing ??= prepareDeadLetterTopic(cluster, this.#topic).finally(() => {
      this.#preparing = null
    })
    this.#preparedId = await this.#preparing
  }

  #copyOf(delivery: Delivery, failure: FailureDescription, hasDetails: boolean) {
    const { topic, partition, offset, key, value, headers, deliveryCount } = delivery.original()
    const { reason, className, code, stack } = failure
    const origin = deadLetterHeaders({
      ...{ topic, partition, offset, group: this.#groupId ?? '', 'delivery.count': deliveryCount },
      message: reason,
      ...(hasDetails && { class: className, code, stack }),
    })
    const own = headers.filter((header) => !header.key.startsWith(deadLetterHeaderPrefix))
    return { topic: this.#topic, key, value, headers: [...own, ...origin] }
  }
}
