/**
 * Delivers the records of the assigned partitions to the application's loop, and takes part in rebalances: a
 * partition is revoked only after the loop has processed its current record.
 */
import type { CancellationScope } from '../base/cancellation-scope.ts'
import { channels } from '../base/diagnostics.ts'
import { asKafkaError, type KafkaError } from '../base/errors.ts'
import type { Position } from '../base/offsets.ts'
import { partitionName, type TopicPartition, toTopicPartition } from '../base/partition.ts'
import type { ConnectionPurpose } from '../connection/broker-pool.ts'
import type { Cluster } from '../connection/cluster.ts'
import type { ConsumerSettings, RebalanceHooks } from './consumer-settings.ts'
import { Fetcher, type FetcherListener } from './fetcher.ts'
import type { GroupMembership } from './group-offsets.ts'
import type { MemberListener } from './member.ts'
import { OffsetCommitter } from './offset-committer.ts'
import { PartitionReader } from './partition-reader.ts'
import { RevokedReaders } from './revoked-readers.ts'

export class RecordDelivery implements FetcherListener, MemberListener {
  readonly fetcher: Fetcher
  readonly committer: OffsetCommitter
  readonly revoked: RevokedReaders
  isClosing = false
  /** The number of times that the loop has asked for the next item. */
  polls = 0
  /** The loop is waiting for the next item. */
  isPolling = false
  readonly #cluster: Cluster
  readonly #settings: ConsumerSettings
  readonly #scope: CancellationScope
  /** The partition of the record or batch that the loop is processing. */
  #current: PartitionReader | null = null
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
  /** The reader that delivered last: it goes on until it has no more records. */
  #readerIndex = 0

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
    this.fetcher = new Fetcher(cluster.within(scope), settings, purpose, scope, this)
    this.committer = new OffsetCommitter(cluster, settings, scope, this.fetcher, membership)
    this.revoked = new RevokedReaders(cluster.metadata, settings)
  }

  get current(): PartitionReader | null {
    return this.#current
  }

  get readers(): readonly PartitionReader[] {
    return this.fetcher.readers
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
    this.wake()
  }

  partitionsLost(): void {
    for (const reader of this.readers) {
      reader.isRevoked = true
      reader.isLost = true
    }
  }

  /** The loop throws the error once. The next loop tries again. */
  failed(error: KafkaError): void {
    if (this.#scope.isCancelled) return
    this.#failure ??= error
    this.wake()
  }

  /** Returns the next item that has been fetched already, if any. */
  poll<T>(take: (reader: PartitionReader) => T | null): T | null {
    return this.#isAssigning || this.#failure !== null || this.#scope.isCancelled ? null : this.#take(take)
  }

  /** Waits for the next item. */
  async next<T>(
    take: (reader: PartitionReader) => T | null,
    isFinished: () => boolean,
  ): Promise<IteratorResult<T>> {
    for (;;) {
      this.#throwFailure()
      if (this.isClosing) return { value: undefined, done: true }
      this.#scope.throwIfCancelled()
      const item = this.#isAssigning ? null : this.#take(take)
      if (item !== null) return { value: item, done: false }
      if (isFinished()) return { value: undefined, done: true }
      this.isPolling = true
      await new Promise<void>((resolve) => this.#wakeCallbacks.push(resolve))
      this.isPolling = false
    }
  }

  /** The loop asks for the next item, so it has processed the current one. */
  completeCurrent(): void {
    this.polls++
    if (this.#pollCallbacks.length > 0) for (const callback of this.#pollCallbacks.splice(0)) callback()
    if (this.#current === null) return
    this.#current.markProcessed()
    this.dropCurrent()
  }

  async nextPoll(polls: number): Promise<void> {
    while (this.polls === polls && !this.isPolling)
      await this.#scope.race(new Promise<void>((resolve) => this.#pollCallbacks.push(resolve)))
  }

  /** The loop was left: the current item does not count as processed. */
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
    // The application has been told that its partitions are revoked.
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
            restored: restored?.get(partitionName(partition)),
          }),
      ),
    )
    this.revoked.carryOver(this.readers, before)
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
    const isInUse = (): boolean => this.#current !== null && names.has(this.#current.name)
    if (isInUse()) await this.#waitForLoop()
    // `close` runs the hook, commits and leaves the group. Nothing may be released before that.
    if (this.isClosing) return new Promise((resolve) => this.#scope.onCancel(() => resolve()))
    // The membership may have ended meanwhile.
    const hasLost = isLost || revoked.some((reader) => reader.isLost)
    await this.reportRevoked(revoked.map(toTopicPartition), hasLost)
    if (!hasLost) await this.committer.commitProcessed()
    if (isInUse()) this.#current = null
    const kept = this.readers.filter((reader) => !names.has(reader.name))
    if (kept.length === 0) this.#hasAssignment = false
    this.fetcher.assign(kept)
    this.revoked.add(revoked)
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
      this.failed(asKafkaError(cause))
    }
  }

  async #waitForLoop(): Promise<void> {
    const completed = new Promise<void>((resolve) => this.#completeCallbacks.push(resolve))
    const { rebalanceTimeoutMs } = this.#settings
    await this.#scope.withTimeout(completed, rebalanceTimeoutMs, 'processing').catch(() => {
      if (this.#scope.isCancelled) return
      this.#cluster.settings.logger.warn(
        {},
        `consumer: a partition was revoked before the loop had processed its current records, which took longer than ` +
          `rebalanceTimeoutMs (${rebalanceTimeoutMs} ms): they may be processed twice; process fewer at a time, or raise it`,
      )
    })
  }

  /** Takes an item from the partition that delivered last, or from the next one that has data. */
  #take<T>(take: (reader: PartitionReader) => T | null): T | null {
    const { readers } = this
    try {
      for (let i = 0; i < readers.length; i++) {
        const reader = readers[this.#readerIndex % readers.length]
        if (reader !== undefined && !reader.isPaused && !reader.isRevoked && reader.hasData) {
          const before = reader.bufferedBytes
          const item = take(reader)
          if (reader.bufferedBytes < before) this.fetcher.wake()
          if (item !== null) {
            this.#current = reader
            reader.soughtTo = null
            return item
          }
          reader.markProcessed()
        }
        this.#readerIndex++
      }
    } catch (cause) {
      // The next loop begins with another partition, so that one unreadable batch does not hold up all of them.
      this.#readerIndex++
      this.failed(asKafkaError(cause))
      this.#throwFailure()
    }
    return null
  }

  #throwFailure(): void {
    const failure = this.#failure
    if (failure === null) return
    this.#failure = null
    throw failure
  }
}
