/**
 * Calls `eachMessage` or `eachBatch` with what the client's consumer has fetched, and commits the resolved offsets.
 *
 *     running --(a handler throws)--> failing --> backing off --> running
 *                                        '--(no retry is left)--> ended, and the consumer crashes
 */
import { BrokerRefused, type KafkaError } from '../base/errors.ts'
import type { OffsetToCommit } from '../base/offsets.ts'
import { partitionName } from '../base/partition.ts'
import { TimeSlice } from '../base/time-slice.ts'
import type { Cluster } from '../connection/cluster.ts'
import type { Dispatch } from '../consumer/extension.ts'
import type { GroupMembership } from '../consumer/group-offsets.ts'
import type { PartitionReader } from '../consumer/partition-reader.ts'
import type { RecordDelivery } from '../consumer/record-delivery.ts'
import { Batch, type Fetched, toMessage } from './batch.ts'
import { fieldsOf, isKafkaJSError, isRebalancing, rethrow, toKafkaJSError } from './error-mapping.ts'
import { byTopic, flattenOffsets, parseOffset, resolvedByTopic } from './offsets.ts'
import { Progress } from './progress.ts'
import type { Session } from './session.ts'
import type { ConsumerRunConfig, EachBatchHandler, EachMessageHandler, Logger } from './types.ts'

/** Why a run ends. Handlers are told only of a stop, which the application has asked for. */
export type Ending = 'stopped' | 'crashed'

export interface RunnerOwner {
  readonly ending: Ending | null
  readonly session: Session
  readonly logger: Logger
  /** Returns a function that resumes the partition. */
  pausePartition(reader: PartitionReader): () => void
  /** Called whenever the assignment or a position may have changed. */
  readersChanged(readers: readonly PartitionReader[]): void
  /** Whether a rebalance has given a partition of this consumer to another member. */
  hasMoved(name: string): boolean
  crash(error: unknown): void
}

/** How long a stop or rebalance waits for the offset of a pending seek, in order to commit it. */
const seekMs = 1_000

type State =
  | { readonly name: 'running' | 'backing off' | 'ended' }
  /** Handlers have outlasted the wait at the end of the run. Nothing waits for them again. */
  | { readonly name: 'abandoned' }
  /** The other partitions get one more turn, so that a message that always fails does not hold them up. */
  | { readonly name: 'failing'; readonly error: unknown; readonly turns: Set<PartitionReader> }

export class Runner implements Dispatch {
  /** The retries used since the last rebalance. As in kafkajs, a successful message does not reset the count. */
  retryCount = 0
  /** Counts each start, return and heartbeat of a handler. `maxPollInterval` expires while it stays the same. */
  steps = 0
  readonly #config: ConsumerRunConfig
  readonly #owner: RunnerOwner
  readonly #cluster: Cluster
  readonly #delivery: RecordDelivery
  readonly #membership: Readonly<GroupMembership>
  readonly #slice: TimeSlice
  readonly #autoCommit: boolean
  readonly #concurrency: number
  readonly #progress = new WeakMap<PartitionReader, Progress>()
  /** The batches in progress, by the name of their partition: a handler may outlast a rebalance. */
  readonly #jobs = new Map<string, { readonly progress: Progress; readonly done: Promise<void> }>()
  /** Called whenever a position may have been found. */
  readonly #positionListeners = new Set<() => void>()
  #state: State = { name: 'running' }
  #nextReader = 0
  /** True when a commit is needed without waiting for another batch: after a failed automatic commit, or a seek. */
  #isCommitOwed = false
  /** The time of the last commit, in monotonic milliseconds. */
  #committedAt: number
  /** The number of batches that handlers are working on, and the monotonic time at which the last one ended. */
  readonly #handling = { count: 0, endedAt: -Infinity }

  constructor(
    config: ConsumerRunConfig,
    owner: RunnerOwner,
    cluster: Cluster,
    delivery: RecordDelivery,
    membership: Readonly<GroupMembership>,
  ) {
    this.#config = config
    this.#owner = owner
    this.#cluster = cluster
    this.#delivery = delivery
    this.#membership = membership
    this.#slice = new TimeSlice(cluster.clock, 1)
    this.#autoCommit = config.autoCommit === undefined || Boolean(config.autoCommit)
    this.#concurrency = Math.max(1, Number(config.partitionsConsumedConcurrently) || 1)
    this.#committedAt = cluster.clock.monotonic()
  }

  get isIdle(): boolean {
    return this.#jobs.size === 0
  }

  get isHandling(): boolean {
    return this.#handling.count > 0
  }

  /** For how long no handler has run; -1 while one does. */
  get idleMs(): number {
    return this.isHandling ? -1 : this.#cluster.clock.monotonic() - this.#handling.endedAt
  }

  get #hasEnded(): boolean {
    return this.#state.name === 'ended' || this.#state.name === 'abandoned'
  }

  get busyReaders(): PartitionReader[] {
    return [...this.#jobs.values()].map(({ progress }) => progress.reader)
  }

  hasUnfinished(reader: PartitionReader): boolean {
    return this.#jobs.has(reader.name) || this.progressOf(reader).hasUnresolved
  }

  topicIdOf(reader: PartitionReader): string | null | undefined {
    return this.#jobs.get(reader.name)?.progress.topicId
  }

  /** There is nothing to abort: handlers learn of a lost partition from `isStale()` and `heartbeat()`. */
  abortLost(): void {}

  fail(error: KafkaError): void {
    this.#delivery.failed(error)
  }

  async drain(readers: readonly PartitionReader[], timeoutMs: number): Promise<void> {
    if (this.#state.name === 'abandoned') return
    const jobs = readers.flatMap(({ name }) => this.#jobs.get(name)?.done ?? [])
    const drained = Promise.all(jobs).then(async () => {
      if (this.#autoCommit) await this.#takeSeeks(readers)
      // Without this commit, the next owner processes the messages again.
      if (this.#isCommitOwed && !this.#cluster.brokers.isUnreachable) await this.commit().catch(() => {})
    })
    await this.#cluster.scope.withTimeout(drained, timeoutMs, 'handlers').catch(() => {
      if (this.#hasEnded) this.#state = { name: 'abandoned' }
      const { groupId } = this.#membership
      this.#owner.logger.warn(
        `A handler has not returned within ${timeoutMs} ms; its messages will be delivered again`,
        { groupId },
      )
    })
  }

  /** Waits for the offsets of pending seeks and schedules their commit, which is how the next owner learns of them. */
  async #takeSeeks(readers: readonly PartitionReader[]): Promise<void> {
    const isSeeking = ({ soughtTo, hasPosition }: PartitionReader): boolean =>
      soughtTo !== null && !hasPosition
    if (readers.some(isSeeking)) {
      await this.#cluster.scope.wait<void>((resolve) => {
        const timer = this.#cluster.clock.setTimer(seekMs, resolve)
        const listener = (): void => {
          if (!readers.some(isSeeking)) resolve()
        }
        this.#positionListeners.add(listener)
        return () => {
          timer.cancel()
          this.#positionListeners.delete(listener)
        }
      })
    }
    for (const reader of readers) if (this.progressOf(reader).takeSeek()) this.#isCommitOwed = true
  }

  /** Starts no further handler. */
  end(): void {
    if (!this.#hasEnded) this.#state = { name: 'ended' }
  }

  offer(readers: readonly PartitionReader[]): void {
    this.#owner.readersChanged(readers)
    for (const listener of this.#positionListeners) listener()
    const first = this.#nextReader
    for (let i = 0; i < readers.length && this.#jobs.size < this.#concurrency; i++) {
      const reader = readers[(first + i) % readers.length] as PartitionReader
      if (!this.#startJob(reader)) continue
      this.#nextReader = (first + i + 1) % readers.length
    }
    if (this.#state.name === 'failing' && this.isIdle) this.#retryOrCrash(this.#state.error)
  }

  /** Commits these offsets, or else the resolved ones of all partitions. */
  async commit(given?: readonly OffsetToCommit[]): Promise<void> {
    const offsets = given?.filter((offset) => this.#mayCommit(partitionName(offset))) ?? this.#uncommitted()
    if (offsets.length > 0) {
      const { groupId, memberId, generationId: groupGenerationId } = this.#membership
      const names = new Set(offsets.map(partitionName))
      const onCommitted = this.#delivery.readers
        .filter(({ name }) => names.has(name))
        .map((reader) => this.progressOf(reader).beginCommit())
      await this.#delivery.committer.commit(offsets).catch(rethrow)
      for (const callback of onCommitted) callback()
      this.#owner.session.events.emit('COMMIT_OFFSETS', {
        groupId,
        memberId,
        groupGenerationId,
        topics: given === undefined ? resolvedByTopic(offsets) : byTopic(offsets),
      })
    }
    this.#committedAt = this.#cluster.clock.monotonic()
  }

  /**
   * Decides whether a commit includes a partition. It throws for a handler that has outlasted a rebalance, whose commit
   * the coordinator refuses in kafkajs. Any other commit succeeds in kafkajs, so a partition that has moved is only left
   * out.
   * @throws KafkaJSProtocolError
   */
  #mayCommit(name: string): boolean {
    const reader = this.#jobs.get(name)?.progress.reader
    if (reader?.isRevoked === true && !this.#delivery.readers.includes(reader))
      rethrow(
        new BrokerRefused('UNKNOWN_MEMBER_ID', `commit of ${name}`, 'its handler has outlasted a rebalance'),
      )
    if (!this.#owner.hasMoved(name)) return true
    const { groupId } = this.#membership
    this.#cluster.delays.warn({ groupId }, `The commit leaves out ${name}, which has moved to another member`)
    return false
  }

  async #commitResolved(): Promise<void> {
    try {
      await this.commit()
    } catch (error) {
      this.#isCommitOwed = true
      throw error
    }
  }

  progressOf(reader: PartitionReader): Progress {
    const progress = this.#progress.get(reader) ?? new Progress(reader)
    this.#progress.set(reader, progress)
    return progress
  }

  #uncommitted(): OffsetToCommit[] {
    return this.#delivery.readers.flatMap((reader) => this.progressOf(reader).uncommitted() ?? [])
  }

  #isCommitDue(): boolean {
    const { autoCommitInterval: interval, autoCommitThreshold: threshold } = this.#config
    if (interval != null && this.#cluster.clock.monotonic() - this.#committedAt >= interval) return true
    if (threshold == null) return false
    return (
      this.#delivery.readers.reduce((sum, reader) => sum + this.progressOf(reader).uncommittedCount, 0) >=
      threshold
    )
  }

  /** Returns false when the partition has nothing to do now. */
  #startJob(reader: PartitionReader): boolean {
    const state = this.#state
    const hasTurn = state.name === 'failing' ? state.turns.delete(reader) : state.name === 'running'
    if (!hasTurn || reader.isRevoked || this.#jobs.has(reader.name)) return false
    const progress = this.progressOf(reader)
    if (progress.takeSeek() && this.#autoCommit) this.#isCommitOwed = true
    const commitsOnly = this.#isCommitOwed
    this.#isCommitOwed = false
    const { version } = reader
    const hasBatch = progress.hasBatch()
    if (reader.version !== version) this.#delivery.fetcher.wake()
    if (!commitsOnly && !hasBatch) return false
    // The handler starts after the job is registered, because it may call `stop`.
    const done = Promise.resolve()
      .then(() => (commitsOnly ? this.#commitResolved() : this.#processBatch(progress)))
      .catch((error: unknown) => this.#jobFailed(reader, toKafkaJSError(error)))
      .finally(() => {
        this.steps++
        this.#jobs.delete(reader.name)
        this.#delivery.fetcher.wake()
        this.#delivery.wake()
      })
    this.steps++
    this.#jobs.set(reader.name, { progress, done })
    return true
  }

  async #processBatch(progress: Progress): Promise<void> {
    if (this.#hasEnded || !progress.hasBatch()) return
    const { events } = this.#owner.session
    const fetched = progress.take()
    this.#delivery.fetcher.wake()
    const batch = new Batch(progress.reader, fetched)
    const startedAt = this.#cluster.clock.monotonic()
    const description = {
      topic: batch.topic,
      partition: batch.partition,
      highWatermark: batch.highWatermark,
      offsetLag: batch.offsetLag(),
      offsetLagLow: batch.offsetLagLow(),
      batchSize: fetched.recordCount,
      firstOffset: batch.firstOffset(),
      lastOffset: batch.lastOffset(),
    }
    events.emit('START_BATCH_PROCESS', description)
    try {
      if (description.batchSize === 0) progress.resolve(fetched.end)
      else await this.#callHandler(progress, fetched, batch)
    } catch (error) {
      progress.finish(false)
      // The handler's error is the one to report, and the next commit includes these offsets.
      if (this.#autoCommit) await this.#commitResolved().catch(() => {})
      throw error
    }
    progress.finish(!this.#config.eachMessage)
    const duration = Math.round(this.#cluster.clock.monotonic() - startedAt)
    events.emit('END_BATCH_PROCESS', { ...description, duration })
    if (this.#autoCommit) await this.#commitResolved()
  }

  async #callHandler(progress: Progress, fetched: Fetched, batch: Batch): Promise<void> {
    const { eachMessage, eachBatch } = this.#config
    this.#handling.count++
    try {
      if (eachMessage) await this.#callEachMessage(eachMessage, progress, fetched)
      else if (eachBatch) await this.#callEachBatch(eachBatch, progress, fetched, batch)
    } finally {
      this.#handling.count--
      this.#handling.endedAt = this.#cluster.clock.monotonic()
    }
  }

  async #callEachMessage(
    eachMessage: EachMessageHandler,
    progress: Progress,
    fetched: Fetched,
  ): Promise<void> {
    const { reader } = progress
    const { topic, partition } = reader
    const heartbeat = (): Promise<void> => this.#heartbeat(reader)
    const pause = (): (() => void) => this.#owner.pausePartition(reader)
    const slice = new TimeSlice(this.#cluster.clock, 8)
    for (const { records, context, isLast } of fetched.groups()) {
      const last = isLast ? records.at(-1) : undefined
      for (const record of records) {
        if (this.#hasEnded || progress.isStale || !reader.wantsData) return
        try {
          await eachMessage({ topic, partition, message: toMessage(record, context), heartbeat, pause })
        } catch (error) {
          this.#logHandlerError('eachMessage', reader, String(record.offset), error)
          throw error
        }
        this.steps++
        progress.resolve(record === last ? fetched.end : record.offset + 1)
        if (this.#autoCommit && this.#isCommitDue()) await this.#commitResolved()
        if (slice.shouldYield()) await slice.yieldToEventLoop()
      }
    }
  }

  async #callEachBatch(
    eachBatch: EachBatchHandler,
    progress: Progress,
    fetched: Fetched,
    batch: Batch,
  ): Promise<void> {
    const { reader } = progress
    const { seeks } = reader
    const { end } = fetched
    for (const { records, context } of fetched.groups())
      for (const record of records) batch.messages.push(toMessage(record, context))
    const lastOffset = Number(batch.messages.at(-1)?.offset)
    // A handler that was told to give up may return in the middle of its batch.
    let isInterrupted = false
    try {
      await eachBatch({
        batch,
        resolveOffset: (text) => {
          const offset = parseOffset(text)
          if (reader.seeks === seeks) progress.resolve(offset === lastOffset ? end : offset + 1)
        },
        heartbeat: () =>
          this.#heartbeat(reader).catch((error: unknown) => {
            isInterrupted ||= reader.isSuspended
            throw error
          }),
        pause: () => this.#owner.pausePartition(reader),
        commitOffsetsIfNecessary: async (offsets) => {
          if (offsets) await this.commit(offsets.topics && flattenOffsets(offsets.topics))
          else if (this.#isCommitDue()) await this.commit()
        },
        uncommittedOffsets: () => ({ topics: resolvedByTopic(this.#uncommitted()) }),
        isRunning: () => {
          const isStopped = this.#owner.ending === 'stopped'
          isInterrupted ||= isStopped
          return !isStopped
        },
        isStale: () => reader.seeks !== seeks || reader.isLost,
      })
    } catch (error) {
      this.#logHandlerError('eachBatch', reader, batch.firstOffset(), error)
      throw error
    }
    const { eachBatchAutoResolve = true } = this.#config
    if (eachBatchAutoResolve && !isInterrupted) progress.resolve(end)
  }

  /**
   * Yields to the event loop so that the background heartbeats can run, and rejects if the handler should give up its
   * partition. A function that was kept from before a rebalance speaks for the batches in progress.
   */
  async #heartbeat(reader: PartitionReader): Promise<void> {
    this.steps++
    if (this.#slice.shouldYield()) await this.#slice.yieldToEventLoop()
    const isCurrent =
      this.#jobs.get(reader.name)?.progress.reader === reader || this.#delivery.readers.includes(reader)
    const readers = isCurrent ? [reader] : this.busyReaders
    if (readers.some((one) => one.isRevoked || one.isSuspended) || this.#state.name === 'abandoned')
      rethrow(new BrokerRefused('REBALANCE_IN_PROGRESS', `group ${this.#membership.groupId}`))
  }

  #logHandlerError(
    handler: string,
    { topic, partition }: PartitionReader,
    offset: string,
    error: unknown,
  ): void {
    if (isKafkaJSError(error)) return
    this.#owner.logger.error(`Error when calling ${handler}`, {
      topic,
      partition,
      offset,
      stack: fieldsOf(error).stack,
      error,
    })
  }

  #jobFailed(reader: PartitionReader, error: unknown): void {
    if (this.#state.name !== 'running' || (reader.isRevoked && isOfRebalance(error))) return
    const turns = new Set(this.#delivery.readers.filter((other) => other !== reader))
    this.#state = { name: 'failing', error, turns }
  }

  #retryOrCrash(error: unknown): void {
    const { policy, transport } = this.#owner.session
    // The next heartbeat starts the rebalance, after which the messages are delivered again.
    const isCounted = !isOfRebalance(error)
    const final = isCounted ? policy.finalError(error, this.retryCount) : null
    if (final !== null) {
      this.#owner.crash(final)
      return
    }
    const backingOff: State = { name: 'backing off' }
    this.#state = backingOff
    this.#cluster.scope.setTimer(policy.delayMs(this.retryCount, transport.random.float()), () => {
      if (this.#state === backingOff) this.#state = { name: 'running' }
      this.#delivery.wake()
    })
    if (isCounted) this.retryCount++
  }
}

/** Also checks the cause, because `consumer.commitOffsets` wraps the coordinator's error. */
function isOfRebalance(error: unknown): boolean {
  return [error, fieldsOf(error).cause].some(
    (one) => isRebalancing(one) || fieldsOf(one).type === 'UNKNOWN_MEMBER_ID',
  )
}
