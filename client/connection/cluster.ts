/**
 * Access to the cluster for producers, consumers and admin calls: requests to any broker, the controller, a
 * leader or a coordinator, with retries.
 */

import { FindCoordinator } from '../../src/protocol/apis/find-coordinator.ts'
import type { AnyApi, ResponseOf } from '../../src/protocol/notation.ts'
import { onAbort } from '../base/abort.ts'
import { retryBackoff } from '../base/backoff.ts'
import { CancellationScope } from '../base/cancellation-scope.ts'
import { type DelayWarnings, responseMs } from '../base/delay-warnings.ts'
import { describeValue } from '../base/describe-value.ts'
import { channels } from '../base/diagnostics.ts'
import {
  Aborted,
  asKafkaError,
  BrokerRefused,
  ClientClosed,
  InvalidArgument,
  type KafkaError,
  refused,
  TimedOut,
} from '../base/errors.ts'
import { kitClusterAt } from '../base/kit-clusters.ts'
import type { TopicPartition } from '../base/partition.ts'
import type { ClientSettings } from '../base/settings.ts'
import type { Clock } from '../base/transport.ts'
import { Telemetry } from '../telemetry/telemetry.ts'
import { BrokerPool, type ConnectionPurpose, connectMs } from './broker-pool.ts'
import { Closeables } from './closeables.ts'
import { Compressor } from './compressor.ts'
import type { Connection, RequestForVersion } from './connection.ts'
import { type BrokerMetadata, Metadata, type TopicMetadata } from './metadata.ts'

export type RequestTarget = number | 'any' | 'controller'

/** What a coordinator is responsible for, with the key types of FindCoordinator. */
const coordinatorTypes = { group: 0, transaction: 1 } as const
export type CoordinatorType = keyof typeof coordinatorTypes

/** Bounds the cache of coordinators. A full cache is cleared. */
const coordinatorsMax = 1_000

export interface RequestOptions {
  readonly purpose?: ConnectionPurpose
  readonly timeoutMs?: number
  /** Caps the version of the request below what both sides support. */
  readonly maxVersion?: number
}

export class Cluster {
  readonly settings: ClientSettings
  readonly scope: CancellationScope
  readonly brokers: BrokerPool
  readonly metadata: Metadata
  readonly compressor: Compressor
  readonly telemetry: Telemetry
  readonly closeables: Closeables
  #lastId = 0
  /**
   * The brokers that coordinate groups and transactional ids: node ids, by the type of the coordinator and the group
   * or transactional id. At most `coordinatorsMax` are remembered.
   */
  readonly #coordinators: Map<string, number>
  readonly #parent: Cluster | null
  readonly #isSingleCall: boolean

  /**
   * @param parent set for a single call or a consumer, which shares the parent's connections and caches
   * @param scope that of the consumer
   */
  constructor(settings: ClientSettings, parent: Cluster | null = null, scope?: CancellationScope) {
    this.settings = settings
    this.scope = scope ?? new CancellationScope(settings.transport.clock)
    this.#isSingleCall = parent !== null && scope === undefined
    this.brokers = parent?.brokers ?? new BrokerPool(settings, this.scope)
    this.metadata = parent?.metadata ?? new Metadata(settings, this.brokers)
    const { compressionThreadsMax, transport, logger } = settings
    this.compressor =
      parent?.compressor ?? new Compressor(compressionThreadsMax, transport.threads, this.scope, logger)
    this.telemetry = parent?.telemetry ?? new Telemetry(settings)
    this.closeables = parent?.closeables ?? new Closeables()
    this.#coordinators = parent === null ? new Map() : parent.#coordinators
    this.#parent = parent
  }

  /** Returns access that ends with the scope: nothing is sent or retried after that. */
  within(scope: CancellationScope): Cluster {
    return new Cluster(this.settings, this, scope)
  }

  /** Runs a call whose result the caller can do without. Resolves with null if it is refused, or does not succeed soon. */
  bestEffort<T>(call: (cluster: Cluster) => Promise<T>): Promise<T | null> {
    const timeoutMs = Math.min(5_000, this.settings.callTimeoutMs / 4)
    return this.runInScope('call', { timeoutMs }, call).catch((cause: unknown) => {
      this.settings.logger.debug({}, `continuing after an error: ${asKafkaError(cause).message}`)
      return null
    })
  }

  /** Runs a call that `signal` can abort and whose retries end after `timeoutMs`. */
  async runInScope<T>(
    what: string,
    options: { readonly signal?: AbortSignal | undefined; readonly timeoutMs?: number | undefined },
    call: (cluster: Cluster) => Promise<T>,
  ): Promise<T> {
    const { signal, timeoutMs: callTimeoutMs = this.settings.callTimeoutMs } = options
    if (signal?.aborted === true) throw new Aborted(what, signal.reason)
    const cluster = new Cluster({ ...this.settings, callTimeoutMs }, this)
    const abort = (): void => cluster.scope.cancel(new Aborted(what, signal?.reason))
    const removeCallback = this.scope.onCancel((reason) => cluster.scope.cancel(reason))
    const removeAbort = signal === undefined ? undefined : onAbort(signal, abort)
    try {
      return await call(cluster)
    } finally {
      removeCallback()
      removeAbort?.()
    }
  }

  /** Returns a number that is unique in this client. */
  nextId(): number {
    return this.#parent?.nextId() ?? this.#lastId++
  }

  get delays(): DelayWarnings {
    return this.brokers.delays
  }

  get clock(): Clock {
    return this.settings.transport.clock
  }

  close(): void {
    this.scope.cancel(new ClientClosed('client'))
  }

  /** Makes one attempt to send a request. */
  async request<A extends AnyApi>(
    target: RequestTarget,
    api: A,
    request: RequestForVersion<A>,
    options: RequestOptions = {},
  ): Promise<ResponseOf<A>> {
    const { purpose = 'main', timeoutMs = this.settings.requestTimeoutMs, maxVersion } = options
    this.scope.throwIfCancelled()
    const connection = await this.#connection(target, purpose)
    this.scope.throwIfCancelled()
    const response = connection.request(api, request, timeoutMs, maxVersion)
    // Warn of slow responses only on these connections: on the others, the broker waits for records or members.
    if (purpose !== 'main' && purpose !== 'updates') return response
    const slow = this.scope.setTimer(responseMs, () => {
      const { address, isThrottled } = connection
      const why = isThrottled
        ? 'this client has exceeded its quota'
        : 'it may be overloaded, or waiting for other brokers'
      this.delays.warn(
        { address, api: api.name },
        `broker ${address} has not responded to ${api.name} for ${responseMs / 1000} s: ${why}`,
      )
    })
    return response.finally(() => slow.cancel())
  }

  /** Makes one attempt to find out whether a broker has the API in `minVersion` or a later one. */
  async supports(target: RequestTarget, api: AnyApi, minVersion = api.min): Promise<boolean> {
    const served = (await this.#connection(target, 'main')).versions.get(api.key)
    return served !== undefined && served.max >= minVersion && served.min <= api.clientMax
  }

  /** Asks without topics, because a response with topics still lists a broker that has just failed. */
  async liveBrokers(): Promise<readonly BrokerMetadata[]> {
    return (await this.retry('brokers', () => this.metadata.fetch([], false))).brokers
  }

  /** Runs `attempt` for every live broker, with retries. Each retry lists the brokers again, in case one has died. */
  retryAtAllBrokers<T>(what: string, attempt: (nodeId: number) => Promise<readonly T[]>): Promise<T[]> {
    return this.retry(what, async () => {
      const { brokers } = await this.metadata.fetch([], false)
      return (await Promise.all(brokers.map(({ nodeId }) => attempt(nodeId)))).flat()
    })
  }

  async #connection(target: RequestTarget, purpose: ConnectionPurpose) {
    if (typeof target === 'number') return this.connection(target, purpose)
    if (target === 'any') return this.brokers.anyConnection()
    if (this.metadata.controllerId < 0) await this.metadata.refresh()
    const { controllerId } = this.metadata
    return controllerId < 0 ? this.brokers.anyConnection() : this.connection(controllerId, purpose)
  }

  /** Makes one attempt to connect to a broker. After a failure its address is looked up first, because it may have moved. */
  async connection(nodeId: number, purpose: ConnectionPurpose): Promise<Connection> {
    const { brokers, metadata } = this
    if (brokers.address(nodeId) === undefined) await metadata.refresh()
    else if (metadata.isDoubted(nodeId) && brokers.usableConnection(nodeId, purpose) === null) {
      await this.scope.withTimeout(metadata.refresh(), connectMs, 'metadata').catch((cause: unknown) => {
        // The known address is better than none.
        if (!asKafkaError(cause).retriable) throw cause
      })
    }
    return brokers.connection(nodeId, purpose)
  }

  /**
   * Runs `attempt` until it succeeds, fails with an error that is not retriable, or `timeoutMs` is over.
   * Waits with exponential back-off between attempts.
   * @throws the last error when it is not retriable, else TimedOut with the last error as its cause
   */
  async retry<T>(
    what: string,
    attempt: (remainingMs: number) => Promise<T>,
    options: { timeoutMs?: number; isFinal?: (error: KafkaError) => boolean } = {},
  ): Promise<T> {
    const timeoutMs = options.timeoutMs ?? this.settings.callTimeoutMs
    const start = this.clock.monotonic()
    let lastError: KafkaError | undefined
    for (let failures = 0; ; failures++) {
      this.scope.throwIfCancelled()
      const remaining = Math.max(start + timeoutMs - this.clock.monotonic(), 1)
      try {
        const outcome = attempt(remaining)
        // One response may take longer than the whole call has.
        if (this.#isSingleCall) return await this.scope.withTimeout(outcome, remaining, what)
        return await (this.#parent !== null ? this.scope.race(outcome) : outcome)
      } catch (thrown) {
        this.scope.throwIfCancelled()
        const error = asKafkaError(thrown)
        if (!error.retriable || options.isFinal?.(error) === true) throw error
        this.dropStaleMetadata(error)
        const elapsed = this.clock.monotonic() - start
        // No broker has ever responded, so the address is more likely wrong than the broker restarting.
        if (!this.brokers.hasConnected && elapsed >= this.settings.bootstrapTimeoutMs) throw error
        const delayMs = this.retryDelayMs(error, failures)
        if (elapsed + delayMs >= timeoutMs) {
          // The last attempt was ended by the timeout, so the error of the attempt before it names the cause.
          const cause = elapsed >= timeoutMs ? (lastError ?? error) : error
          throw failures === 0 ? error : new TimedOut(what, timeoutMs, { cause })
        }
        lastError = error
        if (channels.retried.hasSubscribers) {
          const { clientId } = this.settings
          channels.retried.publish({ clientId, what, failures: failures + 1, pauseMs: delayMs, error })
        }
        this.delays.retrying(what, error, start, this.brokers.hasConnected)
        await this.scope.sleep(delayMs)
      }
    }
  }

  /** Returns how long to wait after this many failures before the next attempt. */
  retryDelayMs(error: KafkaError, failures: number): number {
    return retryBackoff(error, failures, this.settings, this.settings.transport.random)
  }

  /**
   * Marks the cached leaders or coordinators that an error shows to be stale.
   * @param failed limits that to the route of one partition
   */
  dropStaleMetadata(error: KafkaError, failed?: TopicPartition): void {
    const dropLeaders = (): void =>
      failed === undefined ? this.metadata.markStale() : this.metadata.doubt(failed.topic, failed.partition)
    switch (error.code) {
      case 'NOT_COORDINATOR':
      case 'COORDINATOR_NOT_AVAILABLE':
        this.#coordinators.clear()
        break
      case 'NETWORK_EXCEPTION':
      case 'REQUEST_TIMED_OUT':
      case 'BROKER_NOT_AVAILABLE':
        this.#coordinators.clear()
        dropLeaders()
        break
      case 'NOT_LEADER_OR_FOLLOWER':
      case 'LEADER_NOT_AVAILABLE':
      case 'REPLICA_NOT_AVAILABLE':
      case 'UNKNOWN_TOPIC_OR_PARTITION':
      case 'UNKNOWN_TOPIC_ID':
      case 'INCONSISTENT_TOPIC_ID':
      case 'FENCED_LEADER_EPOCH':
      case 'UNKNOWN_LEADER_EPOCH':
      case 'KAFKA_STORAGE_ERROR':
      case 'LISTENER_NOT_FOUND':
      case 'NOT_CONTROLLER':
        dropLeaders()
        break
    }
  }

  /** Makes the next requests look their leaders and coordinators up again. */
  forgetRoutes(): void {
    this.#coordinators.clear()
    this.metadata.markStale()
  }

  /**
   * Looks a topic up. Waits up to `topicTimeoutMs` for one that does not exist, because it may have just been
   * created.
   */
  topic(name: string, options: { create?: boolean } = {}): Promise<TopicMetadata> {
    const known = this.metadata.cachedTopic(name)
    if (known !== undefined) return Promise.resolve(known)
    return this.retryUntilTopicExists(`topic ${name}`, () => this.metadata.topic(name, options))
  }

  /** Like `topic`, but asks a broker even if the topic is cached. */
  async currentTopic(name: string, options: { create?: boolean } = {}): Promise<TopicMetadata> {
    await this.retry(`topic ${name}`, () => this.metadata.refresh([name]))
    return await this.topic(name, options)
  }

  /** Like `retry`, but a missing topic counts as final after `topicTimeoutMs`. */
  retryUntilTopicExists<T>(
    what: string,
    attempt: (remainingMs: number) => Promise<T>,
    timeoutMs?: number,
  ): Promise<T> {
    const until = this.clock.monotonic() + this.settings.topicTimeoutMs
    return this.retry(what, attempt, {
      ...(timeoutMs !== undefined && { timeoutMs }),
      isFinal: (error) => isMissingTopic(error) && this.clock.monotonic() >= until,
    })
  }

  /** Makes one attempt to find the coordinator of a group, or of a transactional id. */
  async coordinator(id: string, type: CoordinatorType = 'group'): Promise<number> {
    if (typeof id !== 'string')
      throw new InvalidArgument(`the id of a ${type} must be a string, not ${describeValue(id)}`)
    const name = `${type} ${id}`
    const known = this.#coordinators.get(name)
    if (known !== undefined) return known
    const keyType = coordinatorTypes[type]
    const response = await this.request('any', FindCoordinator, (version) =>
      version >= 4 ? { keyType, coordinatorKeys: [id] } : { key: id, ...(version >= 1 && { keyType }) },
    )
    const found = response.coordinators[0] ?? response
    if (found.errorCode !== 0) throw refused(found.errorCode, name, found.errorMessage)
    this.brokers.add(found)
    if (this.#coordinators.size >= coordinatorsMax) this.#coordinators.clear()
    this.#coordinators.set(name, found.nodeId)
    return found.nodeId
  }

  /** Makes one attempt to send a request to the coordinator of a group, or of a transactional id. */
  async requestCoordinator<A extends AnyApi>(
    id: string,
    api: A,
    request: RequestForVersion<A>,
    { coordinator = 'group', ...options }: RequestOptions & { readonly coordinator?: CoordinatorType } = {},
  ): Promise<ResponseOf<A>> {
    return this.request(await this.coordinator(id, coordinator), api, request, options)
  }

  /**
   * Makes one attempt to find out which protocol of transactions the cluster uses: the level of its feature
   * transaction.version (KIP-890), 0 when it has none.
   */
  async transactionVersion(transactionalId: string): Promise<number> {
    const nodeId = await this.coordinator(transactionalId, 'transaction')
    return (await this.#connection(nodeId, 'main')).features.get('transaction.version') ?? 0
  }

  /** @internal The wall clock, or that of a test kit's cluster. It is not cached, because an old time would shorten a delay. */
  brokerTimeMs(): number {
    return (kitClusterAt(this.settings.bootstrap)?.clock ?? this.clock).now()
  }

  /** @internal Makes one attempt to find out `Connection.levelMax` of a broker. */
  async levelMax(nodeId: number): Promise<number> {
    return (await this.#connection(nodeId, 'main')).levelMax
  }
}

export function isMissingTopic(error: KafkaError): boolean {
  return error instanceof BrokerRefused && error.code === 'UNKNOWN_TOPIC_OR_PARTITION'
}
