/**
 * Fetches records for the assigned partitions. Each broker has at most one Fetch request in flight, for those
 * partitions that it serves, as their leader or as a follower in the consumer's rack, and that have space for more
 * data. Fetched data are bounded, for each partition and in total.
 */

import { messageOf } from '../../src/base/errors.ts'
import { OffsetForLeaderEpoch } from '../../src/protocol/apis/offset-for-leader-epoch.ts'
import type { CancellationScope } from '../base/cancellation-scope.ts'
import { channels } from '../base/diagnostics.ts'
import { asKafkaError, KafkaError, NoOffset, readError, refused } from '../base/errors.ts'
import { mapConcurrently } from '../base/map-concurrently.ts'
import type { Isolation } from '../base/offsets.ts'
import { ScheduledTask } from '../base/scheduled-task.ts'
import type { ConnectionPurpose } from '../connection/broker-pool.ts'
import type { Cluster } from '../connection/cluster.ts'
import type { ConsumerSettings } from './consumer-settings.ts'
import { decompressCustom } from './custom-decompression.ts'
import type { ConsumerExtension } from './extension.ts'
import { FetchBudget, type FetchLimits } from './fetch-budget.ts'
import { leaderEpochOf, type PartitionFetchResponse } from './fetch-request.ts'
import { type FetchResult, FetchSession } from './fetch-session.ts'
import type { FirstStart } from './first-start.ts'
import { isOfDeletedTopic, type PartitionReader } from './partition-reader.ts'
import { PositionResets } from './position-resets.ts'
import { ReadReplicas } from './read-replicas.ts'
import { findStartPositions, type StartPosition } from './start-positions.ts'
import { checkTransactionWait } from './transaction-wait.ts'
import { findTruncations } from './truncation.ts'

export interface FetcherListener {
  /** A partition has new records or has reached its end. */
  recordsFetched(): void
  /** Whether the application has taken records of the partition and not finished them. */
  hasUnfinished(reader: PartitionReader): boolean
  /** Fetching has stopped until `resume`. */
  failed(error: KafkaError): void
}

/** How often a deleted topic is looked up, in case it is created again. */
const deletedRetryMs = 1_000
/** How often a pending reset checks whether the application has finished its records. */
const resetCheckMs = 100

const wantsFetch = (reader: PartitionReader): boolean =>
  reader.hasPosition && reader.wantsData && reader.position < reader.stopAt

export class Fetcher {
  /** With 'read_committed', `stopAtEnd` stops at the first open transaction. */
  endIsolation: Isolation = 'read_uncommitted'
  readonly #cluster: Cluster
  readonly #settings: ConsumerSettings
  readonly #purpose: ConnectionPurpose
  readonly #scope: CancellationScope
  readonly #listener: FetcherListener
  readonly #firstStart: FirstStart | null
  readonly #task: ScheduledTask
  readonly #resets: PositionResets
  readonly #readReplicas: ReadReplicas
  readonly #budget: FetchBudget
  /** By node id. */
  readonly #sessions = new Map<number, FetchSession>()
  #readers: readonly PartitionReader[] = []
  readonly #fetchingFrom = new Set<number>()
  /** The readers whose start position is being looked up. */
  readonly #finding = new Set<PartitionReader>()
  #isRefreshing = false
  /** A failure halts all requests. A suspended fetcher only looks positions up. Both last until `resume`. */
  #state: 'running' | 'suspended' | 'halted' = 'running'
  /**
   * Advances with every run, so that each partition is first in a full request at times: brokers only guarantee
   * data for the first one.
   */
  #firstReader = 0
  /** The monotonic times at which the last fetch began, and before which `pace` allows no other. */
  #lastFetchAt = -Infinity
  #pacedUntil = -Infinity

  constructor(
    cluster: Cluster,
    settings: ConsumerSettings,
    purpose: ConnectionPurpose,
    scope: CancellationScope,
    listener: FetcherListener,
    firstStart: FirstStart | null = null,
  ) {
    this.#firstStart = firstStart
    this.#purpose = purpose
    this.#cluster = cluster
    this.#settings = settings
    this.#scope = scope
    this.#listener = listener
    this.#resets = new PositionResets(cluster, settings, {
      hasUnfinished: (reader) => listener.hasUnfinished(reader),
      failed: (error) => this.#fail(error),
    })
    this.#budget = new FetchBudget(settings)
    this.#readReplicas = new ReadReplicas(cluster.clock, cluster.settings.metadataMaxAgeMs)
    scope.onCancel(() => this.#closeSessions())
    this.#task = new ScheduledTask(cluster.clock, scope, () => this.#run())
  }

  get readers(): readonly PartitionReader[] {
    return this.#readers
  }

  /** Replaces the assignment. Responses for partitions that are no longer assigned are dropped. */
  assign(readers: readonly PartitionReader[]): void {
    for (const reader of this.#readers) if (!readers.includes(reader)) reader.version++
    this.#readers = readers
    this.wake()
  }

  wake(): void {
    this.#task.runSoon()
  }

  /** Delays the next fetch until `intervalMs` after the start of the last one. 0 ends such a delay. */
  pace(intervalMs: number): void {
    const until = this.#lastFetchAt + intervalMs
    if (until < this.#pacedUntil) this.wake()
    this.#pacedUntil = until
  }

  /** Stops fetching, and closes the fetch sessions and their connections. */
  suspend(): void {
    if (this.#state === 'running') this.#state = 'suspended'
    this.#closeSessions()
    const reason = new KafkaError('NETWORK_EXCEPTION', "the consumer's loop has ended", { retriable: true })
    this.#cluster.brokers.closeConnections(this.#purpose, reason)
  }

  #closeSessions(): void {
    for (const session of this.#sessions.values()) session.close()
    this.#sessions.clear()
  }

  /** Continues after a failure or `suspend`. */
  resume(): void {
    this.#state = 'running'
    this.wake()
  }

  #fail(error: KafkaError): void {
    if (this.#scope.isCancelled) return
    this.#state = 'halted'
    this.#listener.failed(error)
  }

  #run(): void {
    if (this.#state === 'halted' || !this.#resets.checkTopicIds(this.#readers)) return
    const now = this.#cluster.clock.monotonic()
    const unplaced = this.#readers.filter((reader) => !reader.hasPosition && !this.#finding.has(reader))
    if (unplaced.length > 0) void this.#findPositions(unplaced)
    if (this.#state === 'suspended') return
    const fetchAt = Math.max(this.#budget.update(this.#readers, now), this.#pacedUntil)
    if (fetchAt > now) this.#task.runAt(fetchAt)
    else this.#startFetches(now)
  }

  #startFetches(now: number): void {
    const byBroker = new Map<number, PartitionReader[]>()
    const fullAt = new Map<number, number>()
    const followed = new Set<PartitionReader>()
    const hurried = new Set<number>()
    let retryAt = Infinity
    for (const reader of this.#readersInTurn()) {
      if (!wantsFetch(reader)) continue
      if (reader.isResetPending && this.#resets.defers(reader)) reader.retryAt = now + resetCheckMs
      if (reader.retryAt > now) {
        retryAt = Math.min(retryAt, reader.retryAt)
        continue
      }
      const known = this.#cluster.metadata.route(reader.topic, reader.partition, now)
      if (known === undefined) {
        void this.#findRoutes()
        continue
      }
      const nodeId = this.#readReplicas.choose(reader, known.leaderEpoch, now) ?? known.leader
      const hasMoved = reader.sourceId >= 0 && reader.sourceId !== nodeId
      reader.sourceId = nodeId
      if (this.#fetchingFrom.has(nodeId)) {
        if (hasMoved) hurried.add(nodeId)
        continue
      }
      if (!this.#budget.hasSpaceFor(reader)) {
        fullAt.set(nodeId, Math.max(fullAt.get(nodeId) ?? -Infinity, reader.fetchedAt))
        continue
      }
      byBroker.getOrInsert(nodeId, []).push(reader)
      if (nodeId !== known.leader) followed.add(reader)
    }
    for (const [nodeId, readers] of byBroker) {
      const limits = this.#budget.limits(this.#readers.length, fullAt.get(nodeId) ?? -Infinity, now)
      this.#lastFetchAt = now
      void this.#fetch(nodeId, readers, followed, limits)
    }
    // The fetch that is under way reports a failure of the connection.
    for (const nodeId of hurried) this.#hurry(nodeId).catch(() => {})
    this.#task.runAt(retryAt)
  }

  /**
   * Ends the wait of the fetch that is under way, so that the next one can include a partition that has moved to its
   * broker. lograft does that when this request arrives on the same connection. Kafka only responds to it afterwards.
   */
  async #hurry(nodeId: number): Promise<void> {
    const { brokers, settings } = this.#cluster
    const connection = await brokers.connection(nodeId, this.#purpose)
    const timeoutMs = this.#settings.fetchWaitMs + settings.requestTimeoutMs
    await connection.request(OffsetForLeaderEpoch, { topics: [] }, timeoutMs)
  }

  #readersInTurn(): readonly PartitionReader[] {
    const at = this.#readers.length === 0 ? 0 : this.#firstReader++ % this.#readers.length
    return [...this.#readers.slice(at), ...this.#readers.slice(0, at)]
  }

  async #fetch(
    nodeId: number,
    readers: readonly PartitionReader[],
    followed: ReadonlySet<PartitionReader>,
    limits: FetchLimits,
  ): Promise<void> {
    this.#fetchingFrom.add(nodeId)
    const versions = readers.map((reader) => reader.version)
    try {
      const result = await this.#request(nodeId, readers, followed, limits)
      if (result === null) return
      const { extension, restored } = this.#settings
      let partitions: Iterable<readonly [PartitionReader, PartitionFetchResponse]> = result.partitions
      if (extension !== undefined) partitions = await this.#extend(extension, nodeId, result)
      else if (restored !== undefined) partitions = await this.#confirm(result)
      for (const [reader, partition] of partitions) {
        const hint = { ...partition.currentLeader, endpoints: result.nodeEndpoints }
        const isLeaderKnown =
          partition.errorCode !== 0 &&
          this.#cluster.metadata.applyLeaderHint(reader.topic, reader.partition, nodeId, hint)
        if (followed.has(reader)) this.#handleFollowerResponse(reader, partition)
        // Otherwise the next run fetches from the new leader.
        else if (!isLeaderKnown) this.#handleResponse(reader, partition)
      }
      if (this.#settings.stopAtEnd && this.#state === 'running') {
        // A fetch session omits the partitions in which nothing has changed.
        const refusedFor = new Set(
          [...partitions].filter(([, { errorCode }]) => errorCode !== 0).map(([reader]) => reader),
        )
        const fetched = readers.filter(
          (reader, i) => reader.version === versions[i] && reader.failures === 0 && !refusedFor.has(reader),
        )
        const overdue = checkTransactionWait(this.#cluster, this.#readers, fetched)
        if (overdue !== null) this.#fail(overdue)
      }
    } catch (cause) {
      const error = asKafkaError(cause)
      readers.forEach((reader, i) => {
        if (followed.has(reader)) this.#followerFailed(reader, error)
        else if (reader.version === versions[i]) this.#retryOrFail(reader, error)
      })
    } finally {
      this.#fetchingFrom.delete(nodeId)
      this.wake()
    }
  }

  /** Reports a response to the extension and applies its codecs. Leaves out partitions that have moved on meanwhile. */
  async #extend(extension: ConsumerExtension, nodeId: number, { partitions }: FetchResult) {
    const received = [...partitions].map(([reader, response]) => ({
      reader,
      response,
      version: reader.version,
    }))
    const withRecords = received.filter(({ response }) => (response.records[0]?.length ?? 0) > 0)
    extension.fetchEnded?.(nodeId, withRecords.length)
    for (const one of withRecords) {
      const records = await Promise.all(
        one.response.records.map((bytes) => decompressCustom(bytes, extension)),
      )
      one.response = { ...one.response, records }
    }
    return received
      .filter(({ reader, version }) => reader.version === version)
      .map(({ reader, response }) => [reader, response] as const)
  }

  /** Waits for the guards of the fetched records. Leaves out partitions that have moved on meanwhile. */
  async #confirm({ partitions }: FetchResult) {
    const received = [...partitions]
    const versions = received.map(([reader]) => reader.version)
    const guards = received.map(([reader, { records }]) =>
      records[0]?.length ? reader.restored?.guard : null,
    )
    await mapConcurrently([...new Set(guards)], async (guard) => await guard?.confirm?.(this.#cluster))
    return received.filter(([reader], i) => reader.version === versions[i])
  }

  /** Returns null when no partition can be fetched at present. */
  async #request(
    nodeId: number,
    readers: readonly PartitionReader[],
    followed: ReadonlySet<PartitionReader>,
    limits: FetchLimits,
  ): Promise<FetchResult | null> {
    const { metadata, brokers, settings } = this.#cluster
    const { rack } = this.#settings
    const versions = readers.map((reader) => reader.version)
    const connection = await brokers.connection(nodeId, this.#purpose)
    const hasFollowed = followed.size > 0 && readers.some((reader) => followed.has(reader))
    const led = hasFollowed ? readers.filter((reader) => !followed.has(reader)) : readers
    const unchecked = await this.#checkTruncation(nodeId, led)
    const wanted = readers.filter((reader, i) => reader.version === versions[i] && !unchecked.has(reader))
    if (wanted.length === 0) return null
    const session = this.#sessions.get(nodeId) ?? new FetchSession(nodeId, this.#settings)
    this.#sessions.set(nodeId, session)
    const rackId = rack === '' || hasFollowed || !this.#readReplicas.needLeader(led) ? rack : ''
    this.#settings.extension?.fetchStarted?.(nodeId)
    return await session.fetch(
      connection,
      { ...limits, readers: wanted, rackId, leaderEpochOf: (reader) => leaderEpochOf(metadata, reader) },
      limits.maxWaitMs + settings.requestTimeoutMs,
    )
  }

  /**
   * Checks once for each leader epoch whether the log was truncated. Returns the partitions that cannot be fetched.
   */
  async #checkTruncation(
    leader: number,
    readers: readonly PartitionReader[],
  ): Promise<Pick<ReadonlySet<PartitionReader>, 'has'>> {
    const epochs = readers.map((reader) => leaderEpochOf(this.#cluster.metadata, reader))
    const versions = readers.map((reader) => reader.version)
    // Skip readers whose last record is from the current leader epoch: a leader has all records of its own epoch.
    const doubtful = readers.filter(
      ({ checkedEpoch, lastEpoch }, i) => epochs[i] !== checkedEpoch && epochs[i] !== lastEpoch,
    )
    const found = await findTruncations(this.#cluster, leader, doubtful)
    readers.forEach((reader, i) => {
      if (reader.version !== versions[i]) return
      const truncation = found.get(reader)
      if (truncation === undefined) reader.checkedEpoch = epochs[i] ?? -1
      else if (truncation instanceof KafkaError) this.#retryOrFail(reader, truncation)
      else this.#resets.truncated(reader, truncation)
    })
    return found
  }

  /** After an error the consumer returns to the leader: a follower's OFFSET_OUT_OF_RANGE may only mean that it lags. */
  #handleFollowerResponse(reader: PartitionReader, response: PartitionFetchResponse): void {
    if (response.errorCode !== 0) {
      this.#followerFailed(reader, refused(response.errorCode, `partition ${reader.name}`))
      return
    }
    if (response.preferredReadReplica >= 0) {
      // A follower of lograft names the leader when it cannot serve.
      this.#readReplicas.failed(reader)
      return
    }
    this.#readReplicas.served(reader)
    // A follower learns of a commit later than the leader, which may have reported it already.
    const highWatermark = Math.max(response.highWatermark, reader.highWatermark)
    const lastStableOffset = Math.max(response.lastStableOffset, reader.readableEnd)
    this.#handleResponse(reader, { ...response, highWatermark, lastStableOffset })
  }

  #followerFailed(reader: PartitionReader, error: KafkaError): void {
    if (this.#scope.isCancelled) return
    if (error.code === 'FENCED_LEADER_EPOCH') this.#readReplicas.forget(reader)
    else this.#readReplicas.failed(reader)
    this.#cluster.dropStaleMetadata(error, reader)
    this.#cluster.settings.logger.debug(
      { code: error.code },
      `consumer: ${error.message}; it returns to the leader`,
    )
  }

  #handleResponse(reader: PartitionReader, response: PartitionFetchResponse): void {
    if (response.errorCode !== 0) {
      // Retry while earlier records are waiting, so that the application gets all that precede a damaged one.
      const errorOf = reader.hasData ? refused : readError
      const error = errorOf(response.errorCode, `partition ${reader.name}`)
      if (error.code === 'OFFSET_OUT_OF_RANGE') void this.#handleOutOfRange(reader, error)
      else this.#retryOrFail(reader, error)
      return
    }
    reader.failures = 0
    reader.missingSince = null
    if (response.preferredReadReplica >= 0) this.#readReplicas.prefer(reader, response.preferredReadReplica)
    const [bytes] = response.records
    const { position: before } = reader
    try {
      reader.addFetched({
        bytes: bytes ?? Buffer.alloc(0),
        highWatermark: response.highWatermark,
        lastStableOffset: response.lastStableOffset,
        aborted: response.abortedTransactions ?? [],
      })
    } catch (cause) {
      const why = `partition ${reader.name}: ${messageOf(cause)}`
      this.#fail(cause instanceof NoOffset ? cause : new KafkaError('CORRUPT_MESSAGE', why, { cause }))
      return
    }
    if (reader.position > before) reader.fetchedAt = this.#cluster.clock.monotonic()
    if (channels.fetched.hasSubscribers && bytes !== undefined && bytes.length > 0) {
      const { topic, partition, highWatermark, readableEnd, position } = reader
      const lag = Math.max(0, readableEnd - position)
      channels.fetched.publish({ topic, partition, bytes: bytes.length, highWatermark, lag })
    }
    if (reader.hasData || reader.position > before || reader.position >= reader.stopAt)
      this.#listener.recordsFetched()
  }

  /**
   * The offset may have been deleted by retention, may never have been written, or was truncated after it had
   * been read.
   */
  async #handleOutOfRange(reader: PartitionReader, error: KafkaError): Promise<void> {
    const { version } = reader
    // Pauses fetching until the leader has responded.
    reader.retryAt = Infinity
    try {
      const { metadata } = this.#cluster
      // Shows whether the topic was deleted and created again.
      await metadata.refresh([reader.topic])
      const { leader } = await metadata.leader(reader.topic, reader.partition)
      const found = isOfDeletedTopic(reader, metadata)
        ? null
        : await findTruncations(this.#cluster, leader, [reader])
      reader.retryAt = 0
      if (reader.version !== version || this.#scope.isCancelled) return
      const truncation = found?.get(reader)
      if (truncation instanceof KafkaError) this.#retryOrFail(reader, truncation)
      else if (truncation !== undefined) this.#resets.truncated(reader, truncation)
      else if (found !== null) {
        reader.retryAt = Infinity
        await this.#resets.restoreOrReset(reader, error.code)
        reader.retryAt = 0
        // A snapshot may reach the end of a consumer with `stopAtEnd`.
        if (reader.isAtEnd) this.#listener.recordsFetched()
      }
      this.wake()
    } catch (cause) {
      reader.retryAt = 0
      if (reader.version === version) this.#retryOrFail(reader, asKafkaError(cause))
      this.wake()
    }
  }

  #retryOrFail(reader: PartitionReader, error: KafkaError): void {
    if (this.#scope.isCancelled) return
    const { settings, clock } = this.#cluster
    const isDeleted = this.#isDeleted(reader, error)
    if (isDeleted && this.#continuesWithout(reader)) {
      this.#warnOfDeleted(reader)
      reader.retryAt = clock.monotonic() + deletedRetryMs
      return
    }
    if (!error.retriable || isDeleted) {
      this.#fail(error)
      return
    }
    this.#cluster.dropStaleMetadata(error, reader)
    settings.logger.debug({ code: error.code }, `consumer: ${error.message}`)
    const now = clock.monotonic()
    if (reader.failures === 0) reader.failingSince = now
    this.#cluster.delays.retrying(`consumer of ${reader.name}`, error, reader.failingSince)
    reader.retryAt = now + this.#cluster.retryDelayMs(error, reader.failures++)
  }

  /** A broker may temporarily lack a topic. One that stays missing for `topicTimeoutMs` was deleted. */
  #isDeleted(reader: PartitionReader, error: KafkaError): boolean {
    if (!error.code.startsWith('UNKNOWN_TOPIC')) return false
    const now = this.#cluster.clock.monotonic()
    reader.missingSince ??= now
    return now - reader.missingSince >= this.#cluster.settings.topicTimeoutMs
  }

  /** Whether the consumer has other topics to read, and has not promised a complete result. */
  #continuesWithout(reader: PartitionReader): boolean {
    const { topic, startedAt } = reader
    const { stopAtEnd, restored, assignments, groupId, topics, topicPattern } = this.#settings
    if (stopAtEnd || restored !== undefined) return false
    // A fixed partition that has never existed is the application's mistake.
    if (assignments !== null && startedAt === null) return false
    if (topicPattern !== null || this.#isSurplus(reader)) return true
    if (assignments === null && groupId !== null) return topics.length > 1
    return this.#readers.some((other) => other.topic !== topic && other.missingSince === null)
  }

  /** A topic that was created again may lack a partition, which the subscription loses with its next assignment. */
  #isSurplus({ topic, partition }: PartitionReader): boolean {
    const count = this.#cluster.metadata.lastKnownTopic(topic)?.partitions.length ?? Infinity
    return this.#settings.assignments === null && partition >= count
  }

  #warnOfDeleted(reader: PartitionReader): void {
    if (this.#isSurplus(reader)) return
    const { topic } = reader
    this.#cluster.delays.warn(
      { topic },
      `consumer: topic ${topic} was deleted; it continues with its other topics, and reads this one if it is created again`,
    )
  }

  /** One look-up serves all partitions. Those that it leaves without a route back off together. */
  async #findRoutes(): Promise<void> {
    if (this.#isRefreshing) return
    this.#isRefreshing = true
    const { metadata } = this.#cluster
    const topics = new Set(this.#readers.map(({ topic }) => topic))
    const errorOf = await metadata.findRoutes(topics)
    for (const reader of this.#readers) {
      // A reader whose `retryAt` is infinite waits for a look-up of its own.
      if (!topics.has(reader.topic) || reader.retryAt === Infinity) continue
      const error =
        wantsFetch(reader) || !metadata.hasSeen(reader.topic) ? errorOf(reader.topic, reader.partition) : null
      if (error !== null) this.#retryOrFail(reader, error)
    }
    this.#isRefreshing = false
    this.wake()
  }

  /** Partitions without a leader are looked up apart, so that the others need not wait for them. */
  async #findPositions(readers: readonly PartitionReader[]): Promise<void> {
    const { metadata } = this.#cluster
    for (const reader of readers) this.#finding.add(reader)
    const unknown = readers
      .map(({ topic }) => topic)
      .filter((topic) => metadata.cachedTopic(topic) === undefined)
    const failure =
      unknown.length === 0 ? null : await metadata.refresh(unknown).then(() => null, asKafkaError)
    // The lookups retry and report any other error. A second login could count towards a lockout.
    if (failure?.code === 'SASL_AUTHENTICATION_FAILED') {
      for (const reader of readers) this.#finding.delete(reader)
      this.#fail(failure)
      return
    }
    const groups = new Map<string | null, PartitionReader[]>()
    for (const reader of readers) {
      // The offset that is found belongs to this topic, or to a later one.
      reader.topicId ??= metadata.cachedTopic(reader.topic)?.topicId ?? null
      groups
        .getOrInsert(metadata.cachedLeader(reader.topic, reader.partition) < 0 ? reader.topic : null, [])
        .push(reader)
    }
    await Promise.all([...groups.values()].map((group) => this.#lookUpPositions(group)))
  }

  async #lookUpPositions(wanted: readonly PartitionReader[]): Promise<void> {
    const readers = wanted.filter((reader) => !reader.hasPosition)
    const versions = new Map(readers.map((reader) => [reader, reader.version]))
    try {
      if (this.#settings.restored !== undefined)
        await mapConcurrently(readers, async (reader) => {
          if (reader.managed !== undefined) reader.start = await reader.managed.restore()
        })
      const first = this.#firstStart
      const defaultOf = (reader: PartitionReader) =>
        first?.positionOf(reader) ?? this.#settings.extension?.fromOf?.(reader.topic) ?? 'beginning'
      const isCurrent = ({ reader }: StartPosition): boolean => reader.version === versions.get(reader)
      const found = (
        await findStartPositions(this.#cluster, this.#settings, readers, defaultOf, this.endIsolation)
      ).filter(isCurrent)
      const toCommit = new Set(found.filter((start) => first?.needsCommit(start)))
      this.#place(found.filter((start) => !toCommit.has(start)))
      if (toCommit.size > 0 && (await first?.commit([...toCommit])))
        this.#place([...toCommit].filter(isCurrent))
    } catch (cause) {
      const error = asKafkaError(cause)
      const isMissing = error.code.startsWith('UNKNOWN_TOPIC')
      const missing = readers.filter(
        (reader) => isMissing && (!this.#cluster.metadata.hasSeen(reader.topic) || this.#isSurplus(reader)),
      )
      for (const reader of missing) reader.missingSince ??= this.#cluster.clock.monotonic()
      if (missing.length === 0 || !missing.every((reader) => this.#continuesWithout(reader)))
        this.#fail(error)
      else {
        for (const reader of missing) this.#warnOfDeleted(reader)
        await this.#scope.sleep(deletedRetryMs).catch(() => {})
      }
    } finally {
      for (const reader of wanted) this.#finding.delete(reader)
      this.wake()
    }
  }

  #place(starts: readonly StartPosition[]): void {
    for (const { reader, offset, leaderEpoch, isCommitted, isBeyondEnd } of starts) {
      if (isCommitted) reader.markCommitted(offset)
      if (reader.committed >= 0) this.#firstStart?.forget(reader)
      if (isBeyondEnd) this.#resets.outOfRange(reader, offset, 'OFFSET_OUT_OF_RANGE')
      else reader.startAt(offset, leaderEpoch)
    }
    this.#listener.recordsFetched()
    this.wake()
  }
}
