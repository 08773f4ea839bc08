/**
 * Works on the records of a share group as a queue of jobs: each record goes to one handler of one member at a time,
 * in any order, until it is accepted, rejected, or has reached the group's delivery limit.
 *
 *     const worker = client.shareConsumer({ groupId: 'mails', topics: ['mails'], concurrency: 10 })
 *     await worker.run(async (record, { signal }) => send(record.value, { signal }))
 *
 * @source KIP-932
 */

import { channels } from '../base/diagnostics.ts'
import { asKafkaError, BrokerRefused, ClientClosed, type KafkaError } from '../base/errors.ts'
import { describeFailure, oneLine } from '../base/failure.ts'
import { kitClusterAt } from '../base/kit-clusters.ts'
import { checkOptions } from '../base/options.ts'
import { partitionName, type TopicPartition, toTopicPartition } from '../base/partition.ts'
import { checkMinimum } from '../base/settings.ts'
import type { Cluster } from '../connection/cluster.ts'
import { ConsumerLifetime } from '../consumer/consumer-lifetime.ts'
import type { CreateProducer } from '../handlers/dead-letters.ts'
import { alreadyRunning, type Decoder, type Invoker, invokerOf, refuseOptions } from '../handlers/handler.ts'
import { drainTimeOf } from '../handlers/handler-settings.ts'
import type { Instruments } from '../telemetry/instruments.ts'
import { checkDeadLetters } from './dead-letter-check.ts'
import { GroupConfigCache } from './group-configs.ts'
import { isPostponement } from './postpone-record.ts'
import type { CallableJobHandler, JobContext, JobHandler, RecordLock, ShareRecord } from './record-lock.ts'
import { ShareDeadLetters } from './share-dead-letters.ts'
import { ShareFetcher } from './share-fetcher.ts'
import { ShareMember } from './share-member.ts'
import {
  needsDeadLetters,
  type ShareConsumerOptions,
  type ShareSettings,
  shareSettingsOf,
} from './share-settings.ts'
import { setOffsetReset } from './start-position.ts'
import { Workers } from './workers.ts'

const acknowledgementNames = { accepted: 'accept', released: 'release', rejected: 'reject' } as const

export class ShareConsumer {
  /** @internal Its handlers may use the client's producers, which must therefore stay open until they have finished. */
  readonly closesFirst = true
  readonly #cluster: Cluster
  readonly #createProducer: CreateProducer
  readonly #settings: ShareSettings
  readonly #member: ShareMember
  readonly #fetcher: ShareFetcher
  /** The subscribed topics that are queues of other share groups. The set ensures that each is reported only once. */
  readonly #otherQueues = new Set<string>()
  /** null until the consumer has started. */
  #workers: Workers | null = null
  #hasRun = false
  /** Whether a broker has said that the group is a declared queue's. */
  #isQueue = false
  /** As of the call of `run`. */
  #instruments: Instruments | null = null
  /** What `run` rejects with. */
  #failure: { readonly error: unknown } | null = null
  #closing: Promise<void> | null = null

  /** Use `client.shareConsumer()`. */
  constructor(parent: Cluster, createProducer: CreateProducer, options: ShareConsumerOptions) {
    const settings = shareSettingsOf(options)
    const lifetime = new ConsumerLifetime(parent)
    const cluster = parent.within(lifetime.scope)
    this.#cluster = cluster
    this.#createProducer = createProducer
    this.#settings = settings
    this.#member = new ShareMember(cluster, settings, lifetime.groupPurpose)
    this.#fetcher = new ShareFetcher(
      { cluster, settings, purpose: lifetime.fetchPurpose, member: this.#member },
      {
        demand: () => this.#workers?.demand ?? 0,
        acquired: (locks) => {
          this.#isQueue ||= locks[0]?.lease?.isQueue === true
          // After a failure, records may arrive before `close` has stopped the workers. Stop the workers now, so that
          // no handler starts for these records.
          if (this.#failure !== null) this.#workers?.stop()
          this.#workers?.add(locks)
        },
        queueFound: (topic) => this.#warnOfQueue(topic),
        decided: (lock) => this.#traceSettlement(lock),
        settled: (lock, error) => this.#report(lock, error),
        failed: (error) => this.#fail(error),
      },
    )
    lifetime.begin(this, settings.signal, {})
  }

  /** The partitions that the consumer fetches from at present. Other members may have them as well. */
  get assignment(): readonly TopicPartition[] {
    return [...this.#fetcher.assignment].map(toTopicPartition)
  }

  /**
   * Joins the group and calls the handler for each record. Resolves when the consumer is closed. Once it has joined, an
   * outage of brokers only delays it.
   * @throws KafkaError when the consumer cannot continue, for example without authorization, or with INVALID_CONFIG if
   * failed jobs would be lost (see `discardFailed`). It is closed then.
   */
  async run<Side extends never>(
    handler: CallableJobHandler<ShareRecord, Side>,
    ...extra: never[]
  ): Promise<void> {
    refuseOptions(extra)
    return this.runDecoded(handler, (record) => record)
  }

  /** @internal */
  async runDecoded<R>(handler: JobHandler<R>, decode: Decoder<R>): Promise<void> {
    const invoke = invokerOf(handler, decode, this.#cluster.telemetry, this.#settings.groupId)
    if (this.#hasRun) throw alreadyRunning()
    this.#hasRun = true
    this.#instruments = this.#cluster.telemetry.instruments
    if (this.#closing === null) {
      this.#start(invoke).catch((error: unknown) => {
        if (this.#closing === null) this.#fail(asKafkaError(error))
      })
    }
    const kit = kitClusterAt(this.#cluster.settings.bootstrap)
    kit?.workers.add(this.#settings)
    await new Promise((resolve) => this.#cluster.scope.onCancel(resolve))
    kit?.workers.delete(this.#settings)
    if (this.#failure !== null) throw this.#failure.error
  }

  /**
   * Stops acquiring records, aborts the `shutdownSignal` of the running handlers and waits for them, sends their
   * acknowledgements and leaves the group, all within
   * `timeoutMs`. Handlers that take too long get their signal aborted, and their records are delivered again.
   * `timeoutMs` defaults to `closeTimeoutMs`, and may be Infinity. A handler may call this, but must not await it.
   * @throws InvalidArgument for invalid options, and nothing else
   */
  async close(options: { timeoutMs?: number } = {}): Promise<void> {
    checkOptions('close', options, ['timeoutMs'])
    const defaultMs = this.#isQueue ? Infinity : this.#cluster.settings.requestTimeoutMs
    const { timeoutMs = this.#settings.closeTimeoutMs ?? defaultMs } = options
    checkMinimum('timeoutMs', timeoutMs, 0)
    this.#closing ??= this.#close(timeoutMs)
    // A second call may have a shorter timeout than the first.
    await this.#cluster.scope.withTimeout(this.#closing, timeoutMs, 'close').catch(() => this.#end())
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  async #start(invoke: Invoker<JobContext>): Promise<void> {
    const cluster = this.#cluster
    const { groupId, topics, deadLetter } = this.#settings
    await checkDeadLetters(cluster, this.#settings)
    await setOffsetReset(cluster, this.#settings)
    const { errors } = await cluster.retry(`topics of group ${groupId}`, () =>
      cluster.metadata.refresh(topics),
    )
    for (const topic of topics) {
      const code = errors.get(topic)
      if (code === 'INVALID_TOPIC_EXCEPTION') throw new BrokerRefused(code, `topic ${topic}`)
      if (code === 'UNKNOWN_TOPIC_OR_PARTITION')
        cluster.settings.logger.warn(
          { topic },
          `share consumer: topic ${topic} does not exist; waiting for it`,
        )
    }
    const configs = new GroupConfigCache(cluster, groupId)
    const deadLetters =
      deadLetter === undefined
        ? null
        : await ShareDeadLetters.open(cluster, this.#createProducer, configs, deadLetter)
    if (this.#closing !== null) return
    this.#workers = new Workers(
      cluster,
      this.#settings,
      invoke,
      { configs, deadLetters },
      {
        workerFreed: () => this.#fetcher.wake(),
        failed: (error) => this.#fail(error),
      },
    )
    await this.#member.run((partitions) => {
      if (this.#closing === null) this.#fetcher.assign(partitions)
    })
  }

  async #close(timeoutMs: number): Promise<void> {
    const { scope } = this.#cluster
    const stopped = this.#fetcher.stopFetching().then(() => this.#workers?.idle())
    // Let the caller assign `#closing` first, because the steps below run callbacks of the application.
    await Promise.resolve()
    this.#workers?.stop()
    // Either wait may be cut short: the records that are still locked then are delivered again.
    await scope.withTimeout(stopped, drainTimeOf(timeoutMs), 'close').catch(() => {})
    this.#workers?.interrupt()
    await scope.race(this.#fetcher.close()).catch(() => {})
    await this.#member.leave(Math.min(timeoutMs, this.#cluster.settings.requestTimeoutMs))
    this.#end()
  }

  /**
   * Called when this consumer reads a queue's topic, but is not in that queue's share group. Its acknowledgements then
   * do not finish the queue's jobs. That is no error, because the application may want a copy of each job.
   */
  #warnOfQueue(topic: string): void {
    const { groupId } = this.#settings
    if (this.#otherQueues.has(topic)) return
    this.#otherQueues.add(topic)
    const message =
      `share consumer: group ${groupId} cannot finish the jobs of queue ${topic}, which keeps them for its own workers ` +
      `and fills up without any; to be one, use a consumer with groupId '${topic}' and topics ['${topic}']`
    this.#cluster.settings.logger.warn({ groupId, topic }, message)
  }

  #end(): void {
    this.#cluster.scope.cancel(new ClientClosed('share consumer'))
  }

  #fail(error: unknown): void {
    this.#failure ??= { error }
    void this.close()
  }

  #traceSettlement(lock: RecordLock): void {
    if (this.#instruments === null || !lock.isDelivered || lock.outcome === null) return
    const name = acknowledgementNames[lock.outcome]
    lock.endSettlement = this.#instruments.acknowledge(this.#settings.groupId, name, lock.original())
  }

  #report(
    { record, offset, outcome, cause, failure, lease, isDelivered, isLastAttempt, endSettlement }: RecordLock,
    error: KafkaError | null,
  ): void {
    endSettlement?.(error)
    if (!isDelivered || outcome === null) return
    const { groupId, onAcknowledgement } = this.#settings
    const { topic, partition, deliveryCount } = record
    if (channels.acknowledged.hasSubscribers)
      channels.acknowledged.publish({ groupId, topic, partition, offset, deliveryCount, outcome, error })
    if (onAcknowledgement !== undefined) {
      try {
        onAcknowledgement({ record, outcome, cause, error })
      } catch (thrown) {
        this.#fail(thrown)
      }
    } else if (error !== null || (outcome !== 'accepted' && !isPostponement(cause))) {
      const what = `offset ${offset} of ${partitionName(record)} (delivery ${deliveryCount})`
      const isKept = lease?.discardsFailed === true && needsDeadLetters(this.#settings)
      const isExhausted =
        outcome === 'released' && failure !== null && lease !== null && isLastAttempt && !isKept
      const fate = isExhausted ? 'has failed its last attempt' : `was ${outcome}`
      const why =
        error === null
          ? `${fate}: ${oneLine((failure ?? describeFailure(cause)).reason)}`
          : `may be delivered again: ${error.message}`
      this.#cluster.settings.logger.warn(
        { groupId, topic, partition, offset, ...(failure && { failure }) },
        `share consumer: ${what} ${why}`,
      )
    }
  }
}
