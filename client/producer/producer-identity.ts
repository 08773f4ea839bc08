/**
 * The producer id of an idempotent producer (KIP-98). Requested before the first batch, and again when its
 * epochs are used up.
 */

import { errorName } from '../../src/base/error-codes.ts'
import { InitProducerId } from '../../src/protocol/apis/init-producer-id.ts'
import { asKafkaError, BrokerRefused, type ErrorCode, type KafkaError, refused } from '../base/errors.ts'
import type { Cluster } from '../connection/cluster.ts'
import type { ProducerTuning } from './producer-settings.ts'
import { epochMax, type ProducerIdAndEpoch } from './sequencer.ts'

/**
 * Returns the errors of InitProducerId after which the producer continues without idempotence.
 * @param isRequired the application has asked for idempotence, which otherwise is only the default
 */
export function waiversOf(isRequired: boolean, { isIdempotenceOptional }: ProducerTuning): ErrorCode[] {
  if (isRequired) return []
  // Before Kafka 2.8, a producer id needs the operation IdempotentWrite on the cluster (KIP-679).
  return isIdempotenceOptional
    ? ['UNSUPPORTED_VERSION', 'CLUSTER_AUTHORIZATION_FAILED']
    : ['UNSUPPORTED_VERSION']
}

export class ProducerIdentity {
  /** The cluster gives it no producer id, and the producer continues without idempotence. */
  isWaived = false
  readonly #cluster: Cluster
  readonly #timeoutMs: number
  readonly #waivers: readonly ErrorCode[]
  #current: ProducerIdAndEpoch | null = null
  #isRequesting = false

  /** @param waivers the errors after which the producer does without an id */
  constructor(cluster: Cluster, timeoutMs: number, waivers: readonly ErrorCode[]) {
    this.#cluster = cluster
    this.#timeoutMs = timeoutMs
    this.#waivers = waivers
  }

  /** What a new partition starts with; null while it must be requested. */
  get current(): ProducerIdAndEpoch | null {
    return this.#current
  }

  /**
   * Lets a partition forget the sequence numbers that it has used in an epoch. New partitions then start in a later
   * epoch, because a broker would drop a batch with a used number as a duplicate.
   */
  retire({ producerId, epoch }: ProducerIdAndEpoch): true {
    if (this.#current?.producerId === producerId && this.#current.epoch <= epoch)
      this.#current = epoch < epochMax ? { producerId, epoch: epoch + 1 } : null
    return true
  }

  /** Makes one attempt to get a new producer id, unless one is in progress. */
  request(done: (error: KafkaError | null) => void): void {
    if (this.#isRequesting) return
    this.#isRequesting = true
    const complete = (error: KafkaError | null): void => {
      this.#isRequesting = false
      done(error)
    }
    this.#send().then(
      () => complete(null),
      (cause: unknown) => complete(this.#waiveOrKeep(asKafkaError(cause))),
    )
  }

  async #send(): Promise<void> {
    const request = { transactionalId: null, transactionTimeoutMs: this.#timeoutMs }
    const response = await this.#cluster.request('any', InitProducerId, request)
    const code = errorName(response.errorCode)
    if (code === 'CLUSTER_AUTHORIZATION_FAILED')
      throw new BrokerRefused(
        code,
        'producer id',
        null,
        'producing needs an ACL that allows Write on some topic',
      )
    if (response.errorCode !== 0) throw refused(response.errorCode, 'producer id')
    this.#current = { producerId: response.producerId, epoch: response.producerEpoch }
  }

  /** Returns the error unless the producer can do without an id. */
  #waiveOrKeep(error: KafkaError): KafkaError | null {
    if (!this.#waivers.includes(error.code) || this.#current !== null) return error
    this.isWaived = true
    this.#cluster.settings.logger.warn(
      { code: error.code },
      `producer: continuing without idempotence, so a retry may store a record twice: ${error.message}`,
    )
    return null
  }
}
