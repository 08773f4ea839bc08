/**
 * Sends the batches that the accumulator has gathered. At the end of each turn of the event loop every broker
 * gets one Produce request with the oldest batch of each partition that is ready, at most `inFlightMax`
 * requests at a time. Batches keep growing while those are in flight, so a slow broker causes larger batches
 * instead of more requests.
 */
import { Produce } from '../../src/protocol/apis/produce.ts'
import { lograftLevelMin } from '../../src/protocol/apis/update-features.ts'
import type { ResponseOf } from '../../src/protocol/notation.ts'
import { formatAddress } from '../base/address.ts'
import type { CancellationScope } from '../base/cancellation-scope.ts'
import { delaysUnsupported } from '../base/delay.ts'
import { asKafkaError, type KafkaError, UnsupportedVersion } from '../base/errors.ts'
import { ScheduledTask } from '../base/scheduled-task.ts'
import { type Cluster, isMissingTopic } from '../connection/cluster.ts'
import type { Connection } from '../connection/connection.ts'
import type { TransactionProtocol } from '../transactions/transaction-protocol.ts'
import { BatchCompletion, type BatchListener } from './batch-completion.ts'
import type { PartitionQueue, ProducerBatch } from './partition-queue.ts'
import { batchOverheadBytes, produceRequest } from './produce-request.ts'
import { ProducerIdentity } from './producer-identity.ts'
import type { ProducerSettings } from './producer-settings.ts'

/** An earlier version of Produce gets UNKNOWN_SERVER_ERROR for zstd (KIP-110). */
const zstdSince = 7

export interface SenderListener extends BatchListener {
  /** Whether the producer's buffer accepts more records. When it is full, waiting for `lingerMs` would gain nothing. */
  readonly hasSpace: boolean
  /** Called whenever the sender runs. Returns the monotonic time at which it must run again. */
  checkWaiting(now: number): number
  /** Called after each run that leaves the sender without batches and without a timer. */
  senderIdle(): void
}

const hasDelays = (batch: ProducerBatch | undefined): batch is ProducerBatch =>
  batch !== undefined && batch.delayed.length > 0

const isZstd = ({ format }: ProducerBatch): boolean => format.codec === 'zstd'

/** A request has one value of acks, and an old broker refuses all of it if it has zstd. */
const mayShareRequest = (first: ProducerBatch | undefined, batch: ProducerBatch): boolean =>
  first?.format.acks === batch.format.acks && isZstd(first) === isZstd(batch)

/** The batches of a request that is being filled. */
interface RequestDraft {
  readonly batches: ProducerBatch[]
  bytes: number
}

export class Sender {
  readonly #cluster: Cluster
  readonly #settings: ProducerSettings
  readonly #scope: CancellationScope
  readonly #listener: SenderListener
  readonly #task: ScheduledTask
  /** Partitions with batches. Sending moves a partition to the end, so all get their turn. */
  readonly #partitions = new Set<PartitionQueue>()
  readonly #identity: ProducerIdentity | TransactionProtocol
  /** null without a transactional id. */
  readonly #transactions: TransactionProtocol | null
  /** The number of Produce requests that have not completed, by node id. */
  readonly #inFlight = new Map<number, number>()
  /** The routes, as 'NODE HOST:PORT', to which a connection is being opened. */
  readonly #connecting = new Set<string>()
  readonly #completion: BatchCompletion
  #isRefreshing = false
  readonly #requests = new Set<Promise<void>>()
  /** Batches that were opened before this monotonic time do not linger. */
  #flushedAt = -Infinity
  /** The reason why nothing can be sent at present. It becomes the cause of timeouts. */
  #lastError: KafkaError | undefined

  constructor(
    cluster: Cluster,
    settings: ProducerSettings,
    scope: CancellationScope,
    listener: SenderListener,
    identity: ProducerIdentity | TransactionProtocol,
  ) {
    this.#cluster = cluster
    this.#settings = settings
    this.#scope = scope
    this.#listener = listener
    this.#task = new ScheduledTask(cluster.clock, scope, () => this.#run())
    this.#transactions = identity instanceof ProducerIdentity ? null : identity
    this.#identity = identity
    this.#completion = new BatchCompletion(cluster, settings, listener)
  }

  get incompleteBatches(): readonly ProducerBatch[] {
    return [...this.#partitions].flatMap(({ sequencer }) => sequencer.batches)
  }

  /** Adds a partition that has a batch to send. */
  add(partition: PartitionQueue): void {
    this.#partitions.add(partition)
    this.wake()
  }

  /** Schedules a run for the end of this turn of the event loop. */
  wake(): void {
    this.#task.runSoon()
  }

  /**
   * Sends a large batch before the turn ends if its broker is idle: the broker stores it while the next batch
   * fills. A busy broker gets a larger batch later instead.
   */
  sendEarly(partition: PartitionQueue): void {
    if (partition.sequencer.next?.format.acks === 0 || this.#scope.isCancelled) return
    // Delayed records may fail before they are sent, and their callbacks would re-enter the accumulator.
    if (hasDelays(partition.sequencer.next)) return
    const ready = new Map<number, PartitionQueue[]>()
    this.#addIfReady(partition, this.#cluster.clock.monotonic(), ready)
    for (const [nodeId, partitions] of ready) {
      if (this.#inFlightTo(nodeId) === 0) this.#sendTo(nodeId, partitions)
    }
  }

  /** Ends the linger of all batches that are open now. */
  flush(): void {
    this.#flushedAt = this.#cluster.clock.monotonic()
    this.wake()
  }

  /** Fails all batches. */
  failAll(reason: KafkaError): void {
    for (const batch of this.incompleteBatches) this.#completion.fail(batch, () => reason)
    this.#partitions.clear()
  }

  /** Fails the batches that are not sent yet, and resolves when no request is in flight. */
  async discard(reason: KafkaError): Promise<void> {
    do {
      for (const partition of this.#partitions) this.#failQueued(partition, reason)
      await Promise.all(this.#requests)
    } while (this.incompleteBatches.length > 0 && !this.#scope.isCancelled)
  }

  #inFlightTo(nodeId: number): number {
    return this.#inFlight.get(nodeId) ?? 0
  }

  /**
   * Opens a connection in the background. The sender does not wait for it: it must write a batch in the turn
   * in which it takes it from the queue, or batches would lose their order.
   */
  async #connect(nodeId: number): Promise<void> {
    const { brokers, metadata } = this.#cluster
    const address = brokers.address(nodeId)
    const route = `${nodeId} ${address && formatAddress(address)}`
    if (this.#connecting.has(route)) return
    this.#connecting.add(route)
    try {
      await brokers.connection(nodeId, 'main')
    } catch (cause) {
      const error = asKafkaError(cause)
      if (error.retriable) this.#recordError(error)
      for (const partition of [...this.#partitions]) {
        if (metadata.lastKnownTopic(partition.topic)?.partitions[partition.index]?.leader !== nodeId) continue
        if (error.retriable) this.#completion.postpone(partition, error)
        else this.#failQueued(partition, error)
      }
    }
    this.#connecting.delete(route)
    this.wake()
  }

  #failQueued({ queued }: PartitionQueue, error: KafkaError): void {
    for (const batch of queued) this.#completion.fail(batch, () => error)
  }

  #run(): void {
    const now = this.#cluster.clock.monotonic()
    let nextAt = this.#listener.checkWaiting(now)
    const ready = new Map<number, PartitionQueue[]>()
    for (const partition of this.#partitions) {
      nextAt = Math.min(nextAt, this.#completion.expire(partition, now, this.#lastError))
      if (partition.isIdle) {
        this.#partitions.delete(partition)
        continue
      }
      nextAt = Math.min(nextAt, this.#addIfReady(partition, now, ready))
    }
    for (const [nodeId, partitions] of ready) this.#sendTo(nodeId, partitions)
    this.#task.runAt(nextAt)
    if (nextAt < Infinity || this.#partitions.size > 0) return
    this.#task.clearTimer()
    this.#listener.senderIdle()
  }

  /**
   * Adds the partition to those of its leader if its oldest batch can be sent. Returns when to check again.
   */
  #addIfReady(partition: PartitionQueue, now: number, ready: Map<number, PartitionQueue[]>): number {
    const oldest = partition.sequencer.batches.find(({ phase }) => phase === 'queued')
    if (oldest === undefined) return Infinity
    if (partition.retryAt > now) return partition.retryAt
    const lingersUntil = this.#lingersUntil(oldest)
    if (lingersUntil > now) return lingersUntil
    const { topic, index } = partition
    const leader = this.#cluster.metadata.route(topic, index, now)?.leader
    if (leader === undefined) {
      void this.#findRoutes()
      return Infinity
    }
    partition.setTopicId(this.#cluster.metadata.lastKnownTopic(topic)?.topicId)
    if (this.#isIdempotent(oldest) && partition.sequencer.needsProducerId(this.#identity.current)) {
      this.#requestProducerId()
      return Infinity
    }
    if (this.#transactions?.includes(topic, index) === false) {
      this.#transactions.add(topic, index, (error) => this.#producerChanged(error))
      return Infinity
    }
    // Without sequence numbers, only one batch at a time keeps the order that the default settings promise.
    const isSerial = this.#isWaived || this.#settings.isIdempotenceOptional
    const maySend = partition.maySend(leader, isSerial ? 1 : this.#settings.inFlightMax)
    if (oldest.format.codec !== 'none') this.#compress(partition, maySend)
    if (oldest.isCompressing || !maySend) return Infinity
    ready.getOrInsert(leader, []).push(partition)
    return Infinity
  }

  get #isWaived(): boolean {
    return this.#identity instanceof ProducerIdentity && this.#identity.isWaived
  }

  /** A batch that not all replicas acknowledge may be lost unnoticed, which would leave a gap in the sequence numbers. */
  #isIdempotent({ format }: ProducerBatch): boolean {
    return this.#settings.idempotent && format.acks === -1 && !this.#isWaived
  }

  /** Has large batches compressed on threads; full ones before it is their turn. */
  #compress(partition: PartitionQueue, maySend: boolean): void {
    partition.queued.slice(0, this.#settings.inFlightMax).forEach((batch, i) => {
      if (!batch.isClosed && !(i === 0 && maySend)) return
      batch.compress(this.#cluster.compressor, (error) => {
        if (error !== null) this.#completion.fail(batch, () => error)
        this.wake()
      })
    })
  }

  #lingersUntil(oldest: ProducerBatch): number {
    const { lingerMs } = this.#settings
    if (oldest.isClosed || lingerMs === 0 || !this.#listener.hasSpace) return 0
    return oldest.openedAt <= this.#flushedAt ? 0 : oldest.openedAt + lingerMs
  }

  #sendTo(nodeId: number, partitions: readonly PartitionQueue[]): void {
    const connection = this.#cluster.brokers.usableConnection(nodeId, 'main')
    if (connection === null) {
      void this.#connect(nodeId)
      return
    }
    if (connection.levelMax < lograftLevelMin && this.#failDelayed(partitions)) {
      this.wake()
      return
    }
    const free = this.#settings.inFlightMax - this.#inFlightTo(nodeId)
    const drafts = this.#takeRequests(nodeId, partitions, free)
    for (const { batches } of drafts) this.#track(this.#send(nodeId, connection, batches))
    // A partition may have more batches that are ready. Each turn sends one more until `inFlightMax` is
    // reached.
    if (drafts.length < free && partitions.some(({ sequencer }) => sequencer.next !== undefined)) this.wake()
  }

  /** Takes the next batch of each partition for which one of `requestsMax` requests has space. */
  #takeRequests(nodeId: number, partitions: readonly PartitionQueue[], requestsMax: number): RequestDraft[] {
    const drafts: RequestDraft[] = []
    for (const partition of requestsMax > 0 ? partitions : []) {
      const batch = partition.sequencer.next
      if (batch === undefined) continue
      const bytes = batch.sizeBytes + batchOverheadBytes(partition.topic, batch.sizeBytes)
      let draft = drafts.find(
        (one) =>
          one.bytes + bytes <= this.#settings.payloadBytesMax && mayShareRequest(one.batches[0], batch),
      )
      if (draft === undefined) {
        if (drafts.length === requestsMax) continue
        draft = { batches: [], bytes: 0 }
        drafts.push(draft)
      }
      partition.take(nodeId, this.#isIdempotent(batch) ? this.#identity.current : null)
      draft.batches.push(batch)
      draft.bytes += bytes
      // Moves the partition to the end of the set.
      this.#partitions.delete(partition)
      this.#partitions.add(partition)
    }
    return drafts
  }

  /** Fails the delayed records that would go next to a broker that ignores delays. Returns whether there were any. */
  #failDelayed(partitions: readonly PartitionQueue[]): boolean {
    let hasFailed = false
    for (const { sequencer, name } of partitions) {
      const batch = sequencer.next
      if (!hasDelays(batch)) continue
      const error = delaysUnsupported(name)
      this.#completion.failRecords(batch, batch.delayed, () => error)
      hasFailed = true
    }
    return hasFailed
  }

  #track(request: Promise<void>): void {
    this.#requests.add(request)
    void request.finally(() => this.#requests.delete(request))
  }

  async #send(nodeId: number, connection: Connection, batches: readonly ProducerBatch[]): Promise<void> {
    this.#inFlight.set(nodeId, this.#inFlightTo(nodeId) + 1)
    try {
      const response = await this.#request(connection, batches)
      if (response === undefined) for (const batch of batches) this.#completion.succeed(batch)
      else this.#completion.handleResponse(batches, response)
    } catch (cause) {
      this.#completion.retryOrFail(batches, asKafkaError(cause))
    } finally {
      this.#inFlight.set(nodeId, this.#inFlightTo(nodeId) - 1)
      this.wake()
    }
  }

  /**
   * Resolves with undefined for acks 0. It rejects instead of throwing: after `sendEarly` the accumulator is still adding
   * a record, and a completion would re-enter it.
   */
  #request(
    connection: Connection,
    batches: readonly ProducerBatch[],
  ): Promise<ResponseOf<typeof Produce> | undefined> {
    const { requestTimeoutMs, transactionalId } = this.#settings
    const acks = batches[0]?.format.acks ?? -1
    const leaderTimeoutMs = batches.reduce((max, { format }) => Math.max(max, format.timeoutMs), 0)
    // The broker may use all of `leaderTimeoutMs`, and its response needs some time as well.
    const timeoutMs = requestTimeoutMs + 1_000
    try {
      if (batches.some(isZstd) && connection.versionOf(Produce) < zstdSince)
        throw new UnsupportedVersion(connection.address, Produce.name, 'zstd needs Kafka 2.1')
      const request = produceRequest(batches, { acks, timeoutMs: leaderTimeoutMs, transactionalId })
      return acks === 0
        ? connection.sendWithoutResponse(Produce, request, timeoutMs)
        : connection.request(Produce, request, timeoutMs, this.#transactions?.produceVersionMax)
    } catch (cause) {
      return Promise.reject(asKafkaError(cause))
    }
  }

  /**
   * One look-up serves all partitions. Those that it leaves without a route back off together.
   *
   * A broker may lag, and an operator may be creating the topic again, so a partition only counts as deleted after
   * `topicTimeoutMs`. Then a missing topic is created if that is allowed, and otherwise awaited. A topic that exists
   * without the partition will not get it back.
   */
  async #findRoutes(): Promise<void> {
    if (this.#isRefreshing) return
    this.#isRefreshing = true
    const { metadata, clock, settings } = this.#cluster
    const deletedBy = clock.monotonic() - settings.topicTimeoutMs
    const isDeleted = ({ missingSince }: PartitionQueue): boolean =>
      missingSince !== null && missingSince <= deletedBy
    const topics = new Set([...this.#partitions].map(({ topic }) => topic))
    const deleted = [...this.#partitions].filter(isDeleted).map(({ topic }) => topic)
    const errorOf = await metadata.findRoutes(topics, this.#settings.createTopics ? deleted : [])
    let lastError: KafkaError | undefined
    for (const partition of [...this.#partitions]) {
      const error =
        topics.has(partition.topic) && !partition.isIdle ? errorOf(partition.topic, partition.index) : null
      if (error === null) continue
      const isBeyondTopic = isMissingTopic(error) && isDeleted(partition) && metadata.hasSeen(partition.topic)
      if (isMissingTopic(error)) partition.missingSince ??= clock.monotonic()
      if (!error.retriable || isBeyondTopic) this.#failQueued(partition, error)
      else {
        lastError = error
        this.#backOff(partition, error)
      }
    }
    if (lastError !== undefined) this.#recordError(lastError)
    this.#isRefreshing = false
    this.wake()
  }

  #backOff(partition: PartitionQueue, error: KafkaError): void {
    const delayMs = this.#cluster.retryDelayMs(error, partition.failures++)
    partition.retryAt = this.#cluster.clock.monotonic() + delayMs
    this.#completion.postpone(partition, error)
  }

  #recordError(error: KafkaError): void {
    this.#lastError = error
    if (!this.#scope.isCancelled) {
      this.#cluster.settings.logger.debug({ code: error.code }, `producer: ${error.message}`)
      const [oldest] = this.incompleteBatches
      if (oldest !== undefined) this.#cluster.delays.retrying('producer', error, oldest.openedAt)
    }
  }

  /** Outside transactions, only the delivery timeouts of the batches end the attempts. */
  #requestProducerId(): void {
    this.#identity.request((error) => {
      const mayRetry = error?.retriable === true && this.#transactions === null
      if (mayRetry) {
        this.#recordError(error)
        for (const partition of this.#partitions) this.#backOff(partition, error)
      }
      this.#producerChanged(mayRetry ? null : error)
    })
  }

  /**
   * There is a producer id now, or another partition in the transaction. Nothing can be sent without them, so
   * an error fails all batches.
   */
  #producerChanged(error: KafkaError | null): void {
    if (error !== null) for (const batch of this.incompleteBatches) this.#completion.fail(batch, () => error)
    this.wake()
  }
}
