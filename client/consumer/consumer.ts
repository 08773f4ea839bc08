/**
 * Reads records of given partitions, or of the partitions that a group assigns.
 *
 *     const consumer = client.consumer({ topics: ['orders'], groupId: 'billing' })
 *     for await (const record of consumer) await bill(record)
 *
 * This loop processes each record at least once. A record counts as processed when the loop asks for the next
 * one. Only processed records are committed: every `autoCommitIntervalMs`, before partitions are revoked, and
 * on close. A rebalance and `close` wait until the loop has processed its current record. A consumer supports one
 * loop at a time, or instead `run` with a handler, which adds concurrency, retries and dead letters.
 */

import { abortable, type CallOptions } from '../base/abort.ts'
import type { CancellationScope } from '../base/cancellation-scope.ts'
import { asKafkaError, ClientClosed, InvalidArgument } from '../base/errors.ts'
import { checkPosition, type OffsetToCommit, type Position } from '../base/offsets.ts'
import { partitionName, type TopicPartition, toTopicPartition } from '../base/partition.ts'
import type { ConsumerRecord } from '../base/record.ts'
import { TimeSlice } from '../base/time-slice.ts'
import type { Timer } from '../base/transport.ts'
import type { Cluster } from '../connection/cluster.ts'
import { type CreateProducer, DeadLetters } from '../handlers/dead-letters.ts'
import {
  alreadyRunning,
  type Decoder,
  type Handler,
  type Invoker,
  invokerOf,
  refuseOptions,
} from '../handlers/handler.ts'
import { type DeadLetterOptions, drainTimeOf } from '../handlers/handler-settings.ts'
import type { Traceable } from '../telemetry/instruments.ts'
import { tracedIterator } from '../telemetry/traced-calls.ts'
import { ConsumerGroupMember } from './consumer-group-member.ts'
import { ConsumerLifetime } from './consumer-lifetime.ts'
import {
  type ConsumerOptions,
  type ConsumerSettings,
  consumerSettingsOf,
  runOptions,
} from './consumer-settings.ts'
import { Dispatcher } from './dispatcher.ts'
import type { ConsumerExtension, Dispatch } from './extension.ts'
import { GroupMember } from './group-member.ts'
import type { GroupMembership } from './group-offsets.ts'
import type { Member } from './member.ts'
import type { OffsetCommitter, UncommittedOffsets } from './offset-committer.ts'
import type { PartitionReader } from './partition-reader.ts'
import { type ItemSource, RecordDelivery, type StepIterator } from './record-delivery.ts'
import type { RestoredStates } from './restored-state.ts'
import { followPartitions } from './topic-watch.ts'

/** Records of one partition, in order. */
export interface ConsumerBatch extends TopicPartition {
  readonly records: readonly ConsumerRecord[]
  readonly highWatermark: number
}

/** How far a consumer is in a partition. */
export interface ConsumerPosition extends TopicPartition {
  /**
   * The offset below which the loop or the handler has received every record, after any markers and aborted records;
   * -1 while it is being looked up. It stays before a record that waits for its schema, a free handler or a retry.
   */
  readonly position: number
  /** The offset that was committed last; -1 when this consumer knows of none. */
  readonly committed: number
  /** As of the last fetch; -1 before the first. */
  readonly highWatermark: number
  /**
   * The number of offsets from `position` to `highWatermark`, or to the last stable offset with read_committed; -1
   * while either is unknown.
   */
  readonly lag: number
}

/** How many records of one partition a loop gets in a row. Fewer would cost time with many idle partitions. */
const recordsPerTurn = 64
/**
 * How long `close` waits for the loop by default. A loop that awaits `close` waits for itself, so this is short, and
 * below the 5 s that jest and vitest allow a test.
 */
const loopDrainMs = 4_000
/** A consumer whose loop has ended counts as abandoned after this long without another loop or `close`. */
const abandonedMs = 3_000
const deliveriesMaxDefault = 5

/**
 * Reads records in a `for await` loop, in batches, or with `run`. Partitions take turns of 64 records (up to 100 ms in
 * a faster loop) or one batch, so that a busy one does not hold up the others.
 */
export class Consumer implements AsyncIterable<ConsumerRecord> {
  /** @internal Its loop, handlers and hooks may use the client's producers, which must therefore stay open for them. */
  readonly closesFirst = true
  readonly #cluster: Cluster
  readonly #createProducer: CreateProducer
  readonly #settings: ConsumerSettings
  readonly #lifetime: ConsumerLifetime
  /** Set from the end of a loop to the start of the next. */
  #idle: { readonly timer: Timer | null } | null = null
  #hasWarnedOfIdling = false
  readonly #scope: CancellationScope
  readonly #delivery: RecordDelivery
  readonly #committer: OffsetCommitter
  /** null without a group. */
  readonly #identity: Readonly<GroupMembership> | null
  /** null when the consumer reads fixed partitions. */
  readonly #member: Member | null
  /** Settles when the member has left its group or failed. */
  #membership: Promise<void> | null = null
  #hasStarted = false
  /** How the application reads; null until it has begun. */
  #mode: 'loop' | 'run' | null = null
  /** The first option that was given and only applies to `run`. */
  readonly #runOption: string | undefined
  #closing: Promise<void> | null = null

  /** Use `client.consumer()`. */
  constructor(
    cluster: Cluster,
    createProducer: CreateProducer,
    options: ConsumerOptions,
    restored?: RestoredStates,
    extension?: ConsumerExtension,
  ) {
    this.#cluster = cluster
    this.#createProducer = createProducer
    this.#settings = { ...consumerSettingsOf(options, extension), ...(restored && { restored }) }
    this.#runOption = runOptions.find((name) => options[name] !== undefined)
    const lifetime = new ConsumerLifetime(cluster)
    const { scope, fetchPurpose, groupPurpose } = lifetime
    this.#lifetime = lifetime
    this.#scope = scope
    const { groupId, groupInstanceId, assignments, signal } = this.#settings
    const isMember = groupId !== null && assignments === null
    const membership: GroupMembership | null =
      groupId === null
        ? null
        : { groupId, memberId: '', generationId: -1, groupInstanceId: isMember ? groupInstanceId : null }
    this.#delivery = new RecordDelivery(cluster, this.#settings, scope, fetchPurpose, membership)
    this.#committer = this.#delivery.committer
    this.#identity = membership
    if (membership === null || !isMember) this.#member = null
    else if (this.#settings.groupProtocol === 'consumer')
      this.#member = new ConsumerGroupMember(
        cluster.within(scope),
        this.#settings,
        membership,
        groupPurpose,
        this.#delivery,
      )
    else
      this.#member = new GroupMember(cluster, this.#settings, membership, groupPurpose, scope, this.#delivery)
    lifetime.begin(this, signal)
    scope.onCancel(() => this.#delivery.wake())
  }

  /** The partitions that the consumer reads at present. */
  get assignment(): readonly TopicPartition[] {
    return this.#delivery.readers.map(({ topic, partition }) => ({ topic, partition }))
  }

  /** The `ConsumerPosition` of each assigned partition. */
  get positions(): readonly ConsumerPosition[] {
    return this.#delivery.readers.map((reader) => {
      const { topic, partition, committed, highWatermark, readableEnd } = reader
      const position = this.#delivery.positionOf(reader)
      const lag = position < 0 || readableEnd < 0 ? -1 : Math.max(0, readableEnd - position)
      return { topic, partition, position, committed, highWatermark, lag }
    })
  }

  /** The paused partitions, including those that a rebalance in progress may return. */
  get paused(): readonly TopicPartition[] {
    const { readers, revoked } = this.#delivery
    return [...readers, ...revoked.undecided].filter(({ isPaused }) => isPaused).map(toTopicPartition)
  }

  /**
   * Iterates over records. Leaving the loop early, by `break` or an exception, does not close the consumer. The current
   * record stays unprocessed unless it was committed, and the next loop gets it again.
   */
  [Symbol.asyncIterator](): AsyncIterator<ConsumerRecord> {
    return this.recordIterator()
  }

  /** @internal */
  recordIterator(): StepIterator<ConsumerRecord> {
    return this.#iterator({
      itemsPerTurn: Math.min(recordsPerTurn, this.#settings.batchRecordsMax),
      // Deliver all decoded records in this turn. Otherwise they outlive garbage collections, which costs a fast loop a
      // fifth of its rate.
      extendsTurn: (reader) => reader.hasDecoded,
      take: (reader) => (reader.hasData ? reader.take() : null),
    })
  }

  /** Iterates over batches of records, which costs less for each record. */
  batches(): AsyncIterableIterator<ConsumerBatch> {
    return this.#iterator({ itemsPerTurn: 1, take: (reader) => this.#takeBatch(reader) })
  }

  /**
   * @internal Like `batches`, with an empty batch for a partition that has only passed markers or aborted records since
   * its last commit. They would otherwise count as lag until the next record arrives. An offset that needs a renewal
   * also causes one. The caller calls `loopEnded` after its last loop.
   */
  batchesToCommit(recordsMax: (partition: TopicPartition) => number): AsyncIterableIterator<ConsumerBatch> {
    const offered = new WeakMap<PartitionReader, string>()
    this.#committer.useTransactions()
    const take = (reader: PartitionReader): ConsumerBatch | null => {
      const batch = reader.hasData ? this.#takeBatch(reader, recordsMax(reader)) : null
      const { topic, partition, highWatermark, delivered, committed, startedAt, seeks } = reader
      if (batch !== null || startedAt === null) return batch
      const empty = { topic, partition, records: [], highWatermark }
      if (this.#committer.needsRenewal(reader)) return empty
      if (delivered <= Math.max(committed, startedAt)) return null
      // Each position is offered once, because that of a deleted topic is never committed.
      if (offered.get(reader) === `${seeks} ${delivered}`) return null
      offered.set(reader, `${seeks} ${delivered}`)
      return empty
    }
    return this.#iterator({ itemsPerTurn: 1, take }, () => {})
  }

  #takeBatch(reader: PartitionReader, recordsMax = Infinity): ConsumerBatch | null {
    if (!reader.hasData) return null
    const records = reader.takeMany(Math.min(recordsMax, this.#settings.batchRecordsMax))
    const { topic, partition, highWatermark } = reader
    return records.length === 0 ? null : { topic, partition, records, highWatermark }
  }

  /**
   * Calls the handler for each record, up to `concurrency` at a time and in the order that `order` names. A record
   * whose handler throws is logged and retried, or goes to `deadLetter`; meanwhile it holds up only its key or
   * partition. Resolves when the consumer is closed, which with `stopAtEnd` happens by itself. An outage of brokers
   * only delays it.
   *
   * A rebalance and `close` wait for the running handlers. For up to 5 s they also start the records that precede
   * finished ones, so that the next owner repeats nothing, and wait for dead letters. A handler may call `close`, but
   * must not await it.
   * @throws KafkaError when the consumer cannot continue, for example without authorization or after an error of a
   *   `rebalance` hook. It is closed then.
   */
  async run(handler: Handler, ...extra: never[]): Promise<void> {
    refuseOptions(extra)
    return this.runDecoded(handler, (record) => record)
  }

  /** @internal */
  async runDecoded<R>(handler: Handler<R>, decode: Decoder<R>): Promise<void> {
    const invoke = invokerOf(handler, decode, this.#cluster.telemetry, this.#settings.groupId)
    if (this.#mode === 'run') throw alreadyRunning()
    if (this.#mode === 'loop') throw mixedModes()
    this.#mode = 'run'
    const failures: unknown[] = []
    const fail = (error: unknown): void => {
      if (this.#closing === null) failures.push(error)
      void this.close()
    }
    await this.#dispatch(invoke, fail).catch(fail)
    await this.close()
    if (failures.length > 0) throw failures[0]
  }

  /**
   * @internal Passes the records to a dispatcher of the caller's, until the consumer is closed.
   * @throws KafkaError any error that stops the delivery, also a retriable one
   */
  async dispatchTo(
    create: (cluster: Cluster, delivery: RecordDelivery, identity: Readonly<GroupMembership>) => Dispatch,
  ): Promise<void> {
    if (this.#identity === null) throw new InvalidArgument('a dispatcher needs a groupId')
    this.#mode = 'run'
    const dispatcher = create(this.#cluster.within(this.#scope), this.#delivery, this.#identity)
    this.#delivery.attach(dispatcher)
    this.#start()
    await this.#delivery.dispatch(dispatcher, () => false)
  }

  async #dispatch(invoke: Invoker, failed: (error: unknown) => void): Promise<void> {
    const [cluster, delivery] = [this.#cluster.within(this.#scope), this.#delivery]
    const { groupId, deadLetter } = this.#settings
    const open = ({ topic, deliveriesMax = deliveriesMaxDefault }: DeadLetterOptions) =>
      this.outlastOutages(
        () => DeadLetters.open(cluster, this.#createProducer, groupId, topic, deliveriesMax),
        false,
      )
    const deadLetters = deadLetter === undefined ? null : await open(deadLetter)
    if (this.#closing !== null) return
    const dispatcher = new Dispatcher(cluster, this.#settings, invoke, deadLetters, {
      spaceFreed: () => delivery.fetcher.wake(),
      becameIdle: () => delivery.wake(),
      failed,
    })
    delivery.attach(dispatcher)
    await this.outlastOutages(() => {
      this.#start()
      return delivery.dispatch(dispatcher, () => this.#isFinished())
    })
  }

  /**
   * @internal Repeats `work` until the consumer closes, as long as it fails because brokers that were reached before are
   * unavailable.
   * @throws any other error
   */
  async outlastOutages<T>(work: () => Promise<T>, waitsForTopics = this.#member !== null): Promise<T> {
    const cluster = this.#cluster
    for (let failures = 0; ; failures++) {
      try {
        return await work()
      } catch (cause) {
        const error = asKafkaError(cause)
        const isMissingTopic = error.code.startsWith('UNKNOWN_TOPIC') && !waitsForTopics
        if (!error.retriable || !cluster.brokers.hasConnected || isMissingTopic) throw cause
        cluster.delays.warn({ code: error.code }, `consumer: retrying after an error: ${error.message}`)
        await this.#scope.sleep(cluster.retryDelayMs(error, failures))
        if (this.#closing !== null) throw error
      }
    }
  }

  /**
   * Calls `work` within the OpenTelemetry span of a record or a batch, and returns what it returns. `run` and
   * `transform` do so by themselves, while the body of a loop is beyond the consumer's reach.
   */
  trace<R>(item: Traceable, work: () => R): R {
    const { instruments } = this.#cluster.telemetry
    return instruments === null ? work() : instruments.process(this.#settings.groupId, item, work)
  }

  /**
   * Continues to read the partition at an offset, 'beginning', 'end' or `{ timestamp }`. Like `pause` and `resume`, it
   * may be called during a rebalance.
   *
   * A partition that is still assigned after a rebalance stays paused, and keeps an unused seek and the end that
   * `stopAtEnd` found. One that was revoked in between otherwise continues at its committed offset, or else at its
   * beginning.
   * @throws InvalidArgument when the partition is not assigned to this consumer
   */
  seek(partition: TopicPartition, position: Position): void {
    checkPosition('position', position)
    this.#reader(partition).seekForApplication(position)
    this.#delivery.fetcher.wake()
  }

  /**
   * Delivers no records of these partitions until `resume`, or until they move to another member. Fetched records are
   * kept, unless other partitions need the memory.
   * @throws InvalidArgument when a partition is not assigned to this consumer
   */
  pause(partitions: readonly TopicPartition[]): void {
    const readers = partitions.map((partition) => this.#reader(partition))
    this.#delivery.setPaused(readers, () => true)
  }

  /**
   * Ignores partitions that have moved to another member.
   * @throws InvalidArgument when a partition was never assigned to this consumer
   */
  resume(partitions: readonly TopicPartition[]): void {
    const readers = partitions.flatMap((partition) =>
      this.#delivery.revoked.wasRevoked(partitionName(partition))
        ? (this.#findReader(partition) ?? [])
        : this.#reader(partition),
    )
    this.#delivery.setPaused(readers, () => false)
  }

  /**
   * Commits the given offsets, or those of all delivered records, including the loop's current record. With `run`
   * it commits the records up to the first unfinished one. In a loop without a group, `commit()` only counts the
   * records as processed.
   *
   * Commits take effect in the order of their calls, awaited or not. The committed offset moves back only to an offset
   * that is given here, or after `seek` or `offsetReset`. A member leaves out the partitions of its topics that it does
   * not own, with a warning.
   * @throws KafkaError; REBALANCE_IN_PROGRESS means that a rebalance has begun, or that none of the partitions is this member's
   */
  async commit(offsets?: readonly OffsetToCommit[], options: CallOptions = {}): Promise<void> {
    const committed =
      offsets === undefined ? this.#committer.commitDelivered() : this.#committer.commit(offsets)
    await abortable(committed, 'commit', options.signal)
  }

  /** @internal Before the first loop: `stopAtEnd` ends at a partition's first open transaction, and does not wait. */
  stopAtOpenTransactions(): void {
    this.#delivery.fetcher.endIsolation = this.#settings.isolation
  }

  /** @internal False when the consumer is closed, or has read to the end with `stopAtEnd`. */
  get isReading(): boolean {
    return !this.#scope.isCancelled && !this.#isFinished()
  }

  /** @internal */
  get isClosing(): boolean {
    return this.#closing !== null
  }

  /** @internal How long a loop may take for an item before the member loses its partitions. */
  get itemMsMax(): number {
    const { maxPollIntervalMs, rebalanceTimeoutMs } = this.#settings
    return this.#member === null ? Infinity : Math.min(maxPollIntervalMs, rebalanceTimeoutMs)
  }

  /** @internal For `Transaction.commitOffsets`. */
  uncommitted(begunAt: number): UncommittedOffsets {
    return this.#committer.uncommitted(begunAt)
  }

  /** @internal Whether the loop is processing this batch, and its partition is neither revoked nor missing. */
  isProcessing({ topic, partition }: ConsumerBatch): boolean {
    const { current, isClosing } = this.#delivery
    if (isClosing || current?.topic !== topic || current.partition !== partition) return false
    return !current.isRevoked && current.missingSince === null
  }

  /**
   * @internal Returns to what the group has committed in the partition of a batch whose transaction may not be
   * committed, or to the first record of the batch if the group has committed nothing there.
   */
  rewind({ topic, partition, records }: ConsumerBatch): void {
    // Another member may own the partition now.
    const reader = this.#findReader({ topic, partition })
    const first = records[0]?.offset ?? reader?.startedAt ?? null
    // In a topic that was created again meanwhile, the consumer has started over already.
    if (reader === undefined || first === null || this.#delivery.topicIdOf(reader) !== reader.topicId) return
    reader.rewind(first)
    this.#delivery.fetcher.wake()
  }

  /** @internal For a loop that decodes its items: the application receives the current one when `result` settles. */
  handOver<T>(result: Promise<T>): Promise<T> {
    return this.#delivery.handOver(result)
  }

  /** @internal Shortens the loop's current item: the records from this offset on are delivered again. */
  redeliverFrom(offset: number): void {
    this.#delivery.redeliverFrom(offset)
  }

  /**
   * Waits for the records in progress, commits processed records, leaves the group and ends the loop or `run`, all
   * within `timeoutMs`. Without that option, a loop has only 4 s for its current record, because a loop that awaits
   * `close` would wait for itself. Never rejects.
   */
  close(options: { timeoutMs?: number } = {}): Promise<void> {
    const { timeoutMs = this.#cluster.settings.requestTimeoutMs } = options
    const drainMsMax = options.timeoutMs === undefined && this.#mode === 'loop' ? loopDrainMs : Infinity
    this.#closing ??= this.#close(timeoutMs, Math.min(drainTimeOf(timeoutMs), drainMsMax))
    if (options.timeoutMs === undefined) return this.#closing
    // A second call may have a shorter timeout than the first.
    const timer = this.#scope.setTimer(timeoutMs, () => this.#scope.cancel(new ClientClosed('consumer')))
    return this.#closing.finally(() => timer.cancel())
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  async #close(timeoutMs: number, drainMs: number): Promise<void> {
    this.#delivery.isClosing = true
    this.#committer.stop()
    const mayBeBusy = this.#delivery.current !== null || this.#delivery.hasHandlers
    if (!this.#scope.isCancelled && (this.#settings.groupId !== null || mayBeBusy)) {
      // After a timeout the group notices the missing heartbeats, and the uncommitted records are delivered again.
      await this.#scope.withTimeout(this.#leave(timeoutMs, drainMs), timeoutMs, 'close').catch(() => {})
    }
    this.#scope.cancel(new ClientClosed('consumer'))
    await this.#membership
  }

  async #leave(timeoutMs: number, drainMs: number): Promise<void> {
    await this.#delivery.drain(drainMs)
    if (this.#settings.restored !== undefined)
      await this.#delivery.releaseStates(this.#delivery.readers, timeoutMs / 2)
    if (this.#member !== null) await this.#delivery.reportRevoked(this.assignment, false)
    await this.#committer.flush()
    await this.#member?.leave(timeoutMs)
  }

  #iterator<T extends Traceable>(source: ItemSource<T>, onEnd = () => this.loopEnded()): StepIterator<T> {
    if (this.#mode === 'run') throw mixedModes()
    if (this.#runOption !== undefined)
      throw new InvalidArgument(`${this.#runOption} applies to run(handler), not to a loop or transform`)
    this.#mode = 'loop'
    const delivery = this.#delivery
    const slice = new TimeSlice(this.#cluster.clock, source.itemsPerTurn)
    let returns = 0
    const waitForNext = (returnsBefore: number): Promise<IteratorResult<T>> => {
      // Nobody would process an item for a `next` that is still pending when the loop is left.
      const isLeft = (): boolean => returns !== returnsBefore
      const take = (reader: PartitionReader): T | null => (isLeft() ? null : source.take(reader))
      if (this.#closing === null) this.#start()
      const next = delivery.next({ ...source, take }, () => isLeft() || this.#isFinished())
      next.then(({ done }) => {
        if (done === true && !isLeft()) onEnd()
      }, onEnd)
      return next
    }
    const step: StepIterator<T>['step'] = () => {
      if (this.#idle !== null) this.#loopResumed()
      delivery.completeCurrent()
      const returnsBefore = returns
      if (slice.shouldYield()) {
        delivery.limitTurn()
        return slice.yieldToEventLoop().then(() => waitForNext(returnsBefore))
      }
      try {
        const item = delivery.poll(source)
        return item === null ? waitForNext(returnsBefore) : { value: item, done: false }
      } catch (error) {
        onEnd()
        throw error
      }
    }
    const { telemetry } = this.#cluster
    const items = tracedIterator<T>(telemetry, this.#settings.groupId, {
      next: () => Promise.resolve(step()),
      return: () => {
        returns++
        delivery.returnCurrent()
        delivery.wake()
        onEnd()
        return Promise.resolve({ value: undefined, done: true })
      },
      [Symbol.asyncIterator]() {
        return this
      },
    })
    return {
      ...items,
      next: () => delivery.handOver(items.next()),
      step: telemetry.instruments === null ? step : () => items.next(),
    }
  }

  /**
   * @internal Applications often drop a consumer after its loop, but may also commit, seek or loop again. So it stays
   * open, and releases what a later loop can get back. A consumer that must keep more than that warns.
   */
  loopEnded(): void {
    if (this.#idle !== null || this.#closing !== null || this.#mode !== 'loop') return
    const { stopAtEnd, groupId } = this.#settings
    const canRelease = stopAtEnd && groupId === null
    if (canRelease && this.#isFinished()) {
      this.#release()
      return
    }
    const timer = this.#scope.setTimer(abandonedMs, () =>
      canRelease ? this.#release() : this.#warnOfIdling(),
    )
    timer.setAwaited?.(false)
    this.#idle = { timer }
  }

  #release(): void {
    this.#idle = { timer: null }
    this.#delivery.fetcher.suspend()
    this.#lifetime.unregister()
  }

  #warnOfIdling(): void {
    if (this.#hasWarnedOfIdling || this.#closing !== null) return
    this.#hasWarnedOfIdling = true
    const { groupId } = this.#settings
    const partitions =
      this.#member === null ? '' : `, and partitions that other members of group ${groupId} cannot read`
    this.#cluster.delays.warn(
      { groupId },
      `consumer: its loop has ended, but it still holds connections${partitions}: close() consumers that you no longer need`,
    )
  }

  /**
   * An idle member may keep the partitions that this consumer is meant to read. With `stopAtEnd`, this consumer would
   * then finish without records before `abandonedMs` has passed.
   */
  #warnOfIdleMembers(): void {
    for (const other of this.#cluster.closeables.first) {
      if (!(other instanceof Consumer) || other.#settings.groupId !== this.#settings.groupId) continue
      if (other.#idle !== null && other.#member !== null) other.#warnOfIdling()
    }
  }

  #loopResumed(): void {
    this.#idle?.timer?.cancel()
    this.#idle = null
    this.#lifetime.resume(this, this.#settings.signal)
    for (const { managed } of this.#delivery.readers) managed?.resume()
  }

  #isFinished(): boolean {
    return this.#settings.stopAtEnd && this.#delivery.isAtEnd && this.#member?.isStable !== false
  }

  /** Starts to read, or continues after a failure: a member whose membership failed joins its group again. */
  #start(): void {
    if (this.#hasStarted) this.#delivery.fetcher.resume()
    else this.#committer.start()
    if (this.#member !== null) {
      if (!this.#hasStarted) this.#warnOfIdleMembers()
      this.#membership ??= this.#join(this.#member).finally(() => {
        this.#membership = null
      })
    } else if (!this.#hasStarted) {
      void this.#assignFixedPartitions()
    }
    this.#hasStarted = true
  }

  /** Never rejects. */
  #join(member: Member): Promise<void> {
    const joined = this.#delivery.firstStart?.lookUp().then(
      () => member.run(),
      (cause: unknown) => this.#delivery.failed(asKafkaError(cause)),
    )
    return joined ?? member.run()
  }

  async #assignFixedPartitions(): Promise<void> {
    const { assignments } = this.#settings
    const assign = (partitions: readonly TopicPartition[]) => this.#delivery.partitionsAssigned(partitions)
    try {
      if (this.#delivery.firstStart !== null) await this.#delivery.firstStart.lookUp()
      if (assignments !== null && assignments !== undefined) await assign(assignments)
      else await followPartitions(this.#cluster.within(this.#scope), this.#settings, assign)
    } catch (cause) {
      this.#hasStarted = false
      this.#delivery.failed(asKafkaError(cause))
    }
  }

  #reader(partition: TopicPartition): PartitionReader {
    const reader = this.#findReader(partition)
    if (reader !== undefined) return reader
    throw new InvalidArgument(`partition ${partitionName(partition)} is not assigned to this consumer`)
  }

  #findReader(partition: TopicPartition): PartitionReader | undefined {
    const name = partitionName(partition)
    return this.#delivery.readers.find((reader) => reader.name === name) ?? this.#delivery.revoked.find(name)
  }
}

function mixedModes(): InvalidArgument {
  return new InvalidArgument('a consumer is read either by a loop or by run(handler), not by both')
}
