/**
 * Delivers the records of the assigned partitions to the application's loop, or to the dispatcher of its handlers, and
 * takes part in rebalances: a partition is revoked only after the records in progress have been processed.
 */

import type { CancellationScope } from '../base/cancellation-scope.ts'
import { channels } from '../base/diagnostics.ts'
import { asKafkaError, type KafkaError } from '../base/errors.ts'
import type { Position } from '../base/offsets.ts'
import { partitionName, type TopicPartition, toTopicPartition } from '../base/partition.ts'
import type { Timer } from '../base/transport.ts'
import type { ConnectionPurpose } from '../connection/broker-pool.ts'
import type { Cluster } from '../connection/cluster.ts'
import { drainTimeOf } from '../handlers/handler-settings.ts'
import type { ConsumerSettings, RebalanceHooks } from './consumer-settings.ts'
import type { Dispatch } from './extension.ts'
import { Fetcher, type FetcherListener } from './fetcher.ts'
import { FirstStart } from './first-start.ts'
import type { GroupMembership } from './group-offsets.ts'
import { releaseStates, type StateHost } from './managed-state.ts'
import type { MemberListener } from './member.ts'
import { OffsetCommitter, type Progress } from './offset-committer.ts'
import { PartitionReader } from './partition-reader.ts'
import { RepeatWatch } from './repeat-watch.ts'
import { RevokedReaders } from './revoked-readers.ts'

/** How a loop gets its items, which are records or batches. */
export interface ItemSource<T> {
  /** This many items of one partition are delivered in a row, before the next partition has its turn. */
  readonly itemsPerTurn: number
  /** Whether the partition keeps its turn beyond these, for at most `turnMsMax`. */
  extendsTurn?(reader: PartitionReader): boolean
  /** Returns null when the partition has nothing to deliver. */
  take(reader: PartitionReader): T | null
}

export interface StepIterator<T> extends AsyncIterableIterator<T> {
  /** Like `next`, without a promise for an item that is at hand. The caller passes its own result to `handOver`. */
  step(): IteratorResult<T> | Promise<IteratorResult<T>>
}

const turnMsMax = 100
/** How long a rebalance or a close waits for the commit of a first start. */
const startsMsMax = 5_000

export class RecordDelivery implements FetcherListener, MemberListener, Progress {
  readonly fetcher: Fetcher
  readonly committer: OffsetCommitter
  readonly revoked: RevokedReaders
  readonly firstStart: FirstStart | null
  isClosing = false
  /** Shared with the readers. */
  readonly #session = { isExpired: false }
  #sessionEnd: Timer | null = null
  #polls = 0
  #isWaiting = false
  readonly #cluster: Cluster
  readonly #settings: ConsumerSettings
  readonly #scope: CancellationScope
  readonly #repeats: RepeatWatch
  readonly #stateHost: StateHost
  /** The partition of the record or batch that the loop is processing, even if that has been revoked since. */
  #current: PartitionReader | null = null
  /** The state of that partition before the item was taken. */
  readonly #before = { delivered: -1, epoch: -1, seeks: 0, topicId: null as string | null }
  /** How many results of `next` are on their way to the loop. Meanwhile it has not received the current item. */
  #handOvers = 0
  readonly #handedOver = (): void => void this.#handOvers--
  /** null unless the consumer runs a handler. */
  #dispatcher: Dispatch | null = null
  #hasAssignment = false
  /** The application's `assigned` hook is running. No records are delivered until it has completed. */
  #isAssigning = false
  #failure: KafkaError | null = null
  /** Resolved when the waiting loop should look for records again. */
  #wakeCallbacks: (() => void)[] = []
  /** Resolved when the loop has processed its current record. */
  #completeCallbacks: (() => void)[] = []
  /** Resolved when the loop asks for the next item. */
  readonly #pollCallbacks: (() => void)[] = []
  /** The reader whose turn it is, and the number of items that it has delivered in this turn. */
  #readerIndex = 0
  #itemsInTurn = 0
  #turnEndsAt = -Infinity

  constructor(
    cluster: Cluster,
    settings: ConsumerSettings,
    scope: CancellationScope,
    purpose: ConnectionPurpose,
    membership: GroupMembership | null,
  ) {
    this.#cluster = cluster
    this.#settings = settings
    this.#scope = scope
    this.#repeats = new RepeatWatch(cluster.settings.logger)
    this.committer = new OffsetCommitter(cluster, settings, scope, this, membership)
    this.firstStart = FirstStart.of(cluster.within(scope), settings, this.committer)
    this.fetcher = new Fetcher(cluster.within(scope), settings, purpose, scope, this, this.firstStart)
    this.revoked = new RevokedReaders(cluster.metadata, settings)
    this.#stateHost = {
      cluster: cluster.within(scope),
      hasUnfinished: (reader: PartitionReader) => this.hasUnfinished(reader),
      wake: () => {
        this.fetcher.wake()
        this.wake()
      },
      fail: (error) => this.#failFinally(error),
    }
  }

  get polls(): number {
    return this.#dispatcher?.steps ?? this.#polls
  }

  get isPolling(): boolean {
    return this.#dispatcher?.steps === undefined ? this.#isWaiting : this.#dispatcher.isIdle
  }

  get current(): PartitionReader | null {
    return this.#current
  }

  get readers(): readonly PartitionReader[] {
    return this.fetcher.readers
  }

  get hasHandlers(): boolean {
    return this.#dispatcher !== null
  }

  hasUnfinished(reader: PartitionReader): boolean {
    if (reader === this.#current) return reader.seeks === this.#before.seeks
    return this.#dispatcher?.hasUnfinished(reader) === true
  }

  receivedEnd(reader: PartitionReader): { readonly offset: number; readonly leaderEpoch: number } {
    const { delivered, epoch, seeks } = this.#before
    if (this.#handOvers > 0 && reader === this.#current && reader.seeks === seeks)
      return { offset: delivered, leaderEpoch: epoch }
    return { offset: reader.delivered, leaderEpoch: reader.deliveredEpoch }
  }

  /** The offset below which the loop or the handlers have received every record. */
  positionOf(reader: PartitionReader): number {
    return this.#dispatcher?.positionOf?.(reader) ?? this.receivedEnd(reader).offset
  }

  /**
   * Counts the current item as received only when `result` settles. The reaction that is added here runs right before
   * that of the loop which awaits `result`, so no other task runs between the two.
   */
  handOver<T>(result: Promise<T>): Promise<T> {
    this.#handOvers++
    result.then(this.#handedOver, this.#handedOver)
    return result
  }

  topicIdOf(reader: PartitionReader): string | null {
    return reader === this.#current
      ? this.#before.topicId
      : (this.#dispatcher?.topicIdOf(reader) ?? reader.topicId)
  }

  /** True when every assigned partition has been read to its end (`stopAtEnd`). */
  get isAtEnd(): boolean {
    return this.#hasAssignment && this.readers.every((reader) => reader.hasPosition && reader.isAtEnd)
  }

  wake(): void {
    const callbacks = this.#wakeCallbacks
    this.#wakeCallbacks = []
    for (const callback of callbacks) callback()
  }

  recordsFetched(): void {
    this.wake()
  }

  reconciled(): void {
    this.#settings.extension?.joined?.(null)
    this.wake()
  }

  sessionRenewed(timeoutMs: number): void {
    this.#sessionEnd?.cancel()
    this.#sessionEnd = this.#scope.setTimer(timeoutMs, () => this.#expireSession(timeoutMs))
    this.#sessionEnd.setAwaited?.(false)
    if (!this.#session.isExpired) return
    this.#session.isExpired = false
    this.fetcher.wake()
    this.wake()
  }

  /** An isolated member cannot learn that its partitions have a new owner, and both would process the same records. */
  #expireSession(timeoutMs: number): void {
    this.#session.isExpired = true
    if (this.readers.every(({ isRevoked }) => isRevoked)) return
    this.#cluster.delays.warn(
      { groupId: this.#settings.groupId },
      `consumer: no heartbeat has succeeded for ${timeoutMs} ms, so it delivers no records until its coordinator responds`,
    )
  }

  setPaused(readers: readonly PartitionReader[], isPaused: (reader: PartitionReader) => boolean): void {
    for (const reader of readers) reader.isPaused = isPaused(reader)
    this.fetcher.wake()
    this.wake()
  }

  partitionsLost(): void {
    for (const reader of this.readers) {
      reader.isRevoked = true
      reader.isLost = true
    }
    this.#dispatcher?.abortLost()
  }

  /** The loop throws the error once. The next loop tries again. */
  failed(error: KafkaError): void {
    if (this.#scope.isCancelled) return
    this.#failure ??= error
    this.wake()
  }

  /** Returns the next item that has been fetched already, if any. */
  poll<T>(source: ItemSource<T>): T | null {
    const isHeld = this.#isAssigning || this.isClosing || this.#failure !== null || this.#scope.isCancelled
    return isHeld ? null : this.#take(source)
  }

  /** Waits for the next item. */
  async next<T>(source: ItemSource<T>, isFinished: () => boolean): Promise<IteratorResult<T>> {
    while (!this.#hasEnded()) {
      const item = this.poll(source)
      if (item !== null) return { value: item, done: false }
      if (!this.isClosing && isFinished()) break
      await this.#waitForChange()
    }
    return { value: undefined, done: true }
  }

  /** From now on records go to handlers, and not to a loop. */
  attach(dispatcher: Dispatch): void {
    this.#dispatcher = dispatcher
  }

  /** Passes the fetched records to the dispatcher, until the consumer is closed or has handled them all. */
  async dispatch(dispatcher: Dispatch, isFinished: () => boolean): Promise<void> {
    while (!this.#hasEnded()) {
      for (const callback of this.#pollCallbacks.splice(0)) callback()
      if (!this.#isAssigning && !this.isClosing) dispatcher.offer(this.readers)
      if (isFinished() && dispatcher.isIdle) return
      await this.#waitForChange()
    }
  }

  /**
   * A closing consumer ends its loop only after the last commit, because the process may exit next.
   * @throws KafkaError
   */
  #hasEnded(): boolean {
    this.#throwFailure()
    if (!this.isClosing) this.#scope.throwIfCancelled()
    return this.#scope.isCancelled
  }

  async #waitForChange(): Promise<void> {
    if (this.#scope.isCancelled || this.#failure !== null) return
    this.#isWaiting = true
    await new Promise<void>((resolve) => this.#wakeCallbacks.push(resolve))
    this.#isWaiting = false
  }

  /** The loop asks for the next item, so it has processed the current one. */
  completeCurrent(): void {
    this.#polls++
    if (this.#pollCallbacks.length > 0) for (const callback of this.#pollCallbacks.splice(0)) callback()
    if (this.#current === null) return
    this.#current.markProcessed()
    this.dropCurrent()
  }

  /** To be called after each time slice of the loop, which is cheaper than reading the clock for each turn. */
  limitTurn(): void {
    const now = this.#cluster.clock.monotonic()
    if (now < this.#turnEndsAt) return
    this.#turnEndsAt = now + turnMsMax
    if (this.#itemsInTurn > 0) this.#nextTurn()
  }

  async nextPoll(polls: number): Promise<void> {
    while (this.polls === polls && !this.isPolling)
      await this.#scope.race(new Promise<void>((resolve) => this.#pollCallbacks.push(resolve)))
  }

  /** The loop was left, perhaps by an exception, so the next loop gets the current item again unless it is committed. */
  returnCurrent(): void {
    const reader = this.#current
    if (reader === null) return
    const { delivered } = reader
    // The loop may have applied the item to the state, wholly or in part.
    reader.managed?.discard()
    this.redeliverFrom(Math.max(this.#before.delivered, this.committer.pendingOffset(reader)))
    if (reader.delivered < delivered) this.#repeats.returned(reader)
    // An item that keeps failing must not hold up the other partitions.
    this.#nextTurn()
    this.dropCurrent()
  }

  /** Takes back the records of the current item from this offset on. */
  redeliverFrom(offset: number): void {
    if (this.#current?.seeks !== this.#before.seeks) return
    // The leader epoch is known only for the start of the item. A wrong one would look like a truncation.
    this.#current.redeliver(offset, offset === this.#before.delivered ? this.#before.epoch : -1)
    this.fetcher.wake()
  }

  /** The loop no longer has the current item, which stays unprocessed until a later one is processed. */
  dropCurrent(): void {
    this.#current = null
    if (this.#completeCallbacks.length === 0) return
    const callbacks = this.#completeCallbacks
    this.#completeCallbacks = []
    for (const callback of callbacks) callback()
  }

  /** Replaces the assignment. Partitions that stay continue at their position. */
  async partitionsAssigned(
    partitions: readonly (TopicPartition & { readonly from?: Position })[],
  ): Promise<void> {
    // A closing consumer takes no new partitions, because it has already reported their revocation.
    if (this.isClosing) return
    const { isolation, expandedBytesMax, groupId, rebalance, restored } = this.#settings
    const start = groupId === null ? this.#settings.from : 'committed'
    const options = { isReadCommitted: isolation === 'read_committed', expandedBytesMax }
    const before = new Map(this.readers.map((reader) => [reader.name, reader]))
    const added = partitions.filter((partition) => !before.has(partitionName(partition)))
    this.#isAssigning = added.length > 0 && rebalance?.assigned !== undefined
    this.fetcher.assign(
      partitions.map(
        (partition) =>
          before.get(partitionName(partition)) ??
          new PartitionReader(partition, partition.from ?? start, {
            ...options,
            session: this.#session,
            restored: restored?.(partition),
          }),
      ),
    )
    this.revoked.carryOver(this.readers, before)
    for (const reader of this.readers) {
      if (before.has(reader.name)) continue
      reader.managed = reader.restored?.manage?.(reader, this.#stateHost)
      // All records of a partition that is added later are new. A group leaves this decision to `FirstStart`.
      if (groupId === null && this.#hasAssignment && typeof start !== 'object') reader.seek('beginning')
      this.committer.partitionAssigned(reader)
    }
    if (groupId !== null && channels.assigned.hasSubscribers) {
      channels.assigned.publish({ groupId, partitions: added })
    }
    if (added.length > 0) await this.#runHook(rebalance?.assigned, added.map(toTopicPartition))
    this.#hasAssignment = true
    this.#isAssigning = false
    this.wake()
  }

  async partitionsRevoked(partitions: readonly TopicPartition[], isLost: boolean): Promise<void> {
    const names = new Set(partitions.map(partitionName))
    const revoked = this.readers.filter((reader) => names.has(reader.name))
    for (const reader of revoked) {
      reader.isRevoked = true
      reader.isLost ||= isLost
    }
    const { rebalanceTimeoutMs } = this.#settings
    this.#dispatcher?.abortLost()
    if (this.firstStart !== null) await this.#waitForStarts(revoked, rebalanceTimeoutMs / 2)
    if (this.#dispatcher !== null) {
      await this.#dispatcher.drain(revoked, drainTimeOf(rebalanceTimeoutMs))
    } else if (this.#current !== null && revoked.includes(this.#current)) {
      await this.#waitForLoop(
        rebalanceTimeoutMs,
        'a partition was revoked before the loop had processed its current records, which took longer than ' +
          `rebalanceTimeoutMs (${rebalanceTimeoutMs} ms): they may be processed twice; process fewer at a time, or raise it`,
      )
    }
    if (this.#settings.restored !== undefined) await this.releaseStates(revoked, rebalanceTimeoutMs / 2)
    // `close` runs the hook, commits and leaves the group. Nothing may be released before that.
    if (this.isClosing) return new Promise((resolve) => this.#scope.onCancel(() => resolve()))
    // The membership may have ended meanwhile.
    const hasLost = isLost || revoked.some((reader) => reader.isLost)
    await this.reportRevoked(revoked.map(toTopicPartition), hasLost)
    if (!hasLost) await this.committer.flush()
    const kept = this.readers.filter((reader) => !names.has(reader.name))
    if (kept.length === 0) this.#hasAssignment = false
    this.fetcher.assign(kept)
    this.committer.partitionsRevoked(revoked)
    this.revoked.add(revoked)
  }

  /** Waits for the records in progress before the consumer closes. Never rejects. */
  async drain(timeoutMs: number): Promise<void> {
    if (this.firstStart !== null) await this.#waitForStarts(this.readers, timeoutMs / 2)
    if (this.#dispatcher !== null) return this.#dispatcher.drain(this.readers, timeoutMs)
    if (this.#current === null) return
    await this.#waitForLoop(
      timeoutMs,
      `close() has waited ${Math.round(timeoutMs)} ms for the loop's current records, which will be delivered again; ` +
        'pass a longer timeoutMs, and leave the loop before you await close() in it',
    )
  }

  /** Saves the managed states of partitions that leave the consumer. Never rejects. */
  releaseStates(readers: readonly PartitionReader[], timeoutMs: number): Promise<void> {
    return releaseStates(this.#stateHost.cluster, readers, timeoutMs)
  }

  /** Runs the application's hook for revoked or lost partitions. */
  async reportRevoked(partitions: readonly TopicPartition[], isLost: boolean): Promise<void> {
    const { groupId, rebalance } = this.#settings
    if (partitions.length === 0) return
    if (groupId !== null && channels.revoked.hasSubscribers) {
      channels.revoked.publish({ groupId, partitions, isLost })
    }
    await this.#runHook((isLost ? rebalance?.lost : undefined) ?? rebalance?.revoked, partitions)
  }

  /** A hook may close the consumer and wait for that, so a consumer that is closed does not wait for its hook. */
  async #runHook(hook: RebalanceHooks['assigned'], partitions: readonly TopicPartition[]): Promise<void> {
    if (hook === undefined || this.#scope.isCancelled) return
    try {
      await this.#scope.race(Promise.resolve(hook.call(this.#settings.rebalance, partitions)))
    } catch (cause) {
      this.#failFinally(asKafkaError(cause))
    }
  }

  /** Unlike `failed`, it also ends `run` if the error is retriable. */
  #failFinally(error: KafkaError): void {
    if (this.#dispatcher === null) this.failed(error)
    else this.#dispatcher.fail(error)
  }

  /** A member that has joined after the group's first commit in the topic would read these partitions from their beginning. */
  async #waitForStarts(readers: readonly PartitionReader[], timeoutMs: number): Promise<void> {
    const { clock } = this.#cluster
    const deadline = clock.monotonic() + Math.min(timeoutMs, startsMsMax)
    while (readers.some((reader) => this.firstStart?.isPending(reader))) {
      const leftMs = deadline - clock.monotonic()
      if (leftMs <= 0 || this.#scope.isCancelled) return
      const changed = new Promise<void>((resolve) => this.#wakeCallbacks.push(resolve))
      await this.#scope.withTimeout(changed, leftMs, 'first start').catch(() => {})
    }
  }

  async #waitForLoop(timeoutMs: number, warning: string): Promise<void> {
    const completed = new Promise<void>((resolve) => this.#completeCallbacks.push(resolve))
    await this.#scope.withTimeout(completed, timeoutMs, 'processing').catch(() => {
      if (!this.#scope.isCancelled) this.#cluster.settings.logger.warn({}, `consumer: ${warning}`)
    })
  }

  /** Takes an item from the partition whose turn it is, or from the next one that has any (KIP-41). */
  #take<T>(source: ItemSource<T>): T | null {
    const { readers } = this
    if (this.#itemsInTurn >= source.itemsPerTurn) {
      const reader = readers[this.#readerIndex % readers.length]
      if (reader === undefined || source.extendsTurn?.(reader) !== true) this.#nextTurn()
    }
    try {
      for (let i = 0; i < readers.length; i++) {
        const reader = readers[this.#readerIndex % readers.length]
        const item = reader?.wantsData === true ? this.#takeFrom(reader, source) : null
        if (item !== null) return item
        this.#nextTurn()
      }
    } catch (cause) {
      // The next loop begins with another partition, so that one unreadable batch does not hold up all of them.
      this.#nextTurn()
      this.failed(asKafkaError(cause))
      this.#throwFailure()
    }
    return null
  }

  #takeFrom<T>(reader: PartitionReader, source: ItemSource<T>): T | null {
    const { bufferedBytes, delivered, deliveredEpoch, hasData } = reader
    const item = source.take(reader)
    if (reader.bufferedBytes < bufferedBytes) this.fetcher.wake()
    if (item === null) {
      if (hasData) reader.markProcessed()
      return null
    }
    this.#current = reader
    this.#before.delivered = delivered
    this.#before.epoch = deliveredEpoch
    this.#before.seeks = reader.seeks
    this.#before.topicId = reader.topicId
    this.#itemsInTurn++
    reader.endSeek()
    return item
  }

  #nextTurn(): void {
    this.#readerIndex++
    this.#itemsInTurn = 0
  }

  #throwFailure(): void {
    const failure = this.#failure
    if (failure === null) return
    this.#failure = null
    throw failure
  }
}
