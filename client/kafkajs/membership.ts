/**
 * One run of a consumer in its group, from `run` or a restart until `stop` or a crash. It configures a consumer of the
 * client, applies what the application has paused and sought, and reports the group's events.
 */

import { zeroUuid } from '../../src/protocol/notation.ts'
import { type Codec, codecId } from '../../src/records/codecs.ts'
import type { CancellationScope } from '../base/cancellation-scope.ts'
import type { OffsetToCommit, Position } from '../base/offsets.ts'
import { partitionName, type TopicPartition } from '../base/partition.ts'
import { withoutUndefined } from '../base/settings.ts'
import { Consumer } from '../consumer/consumer.ts'
import { type ConsumerOptions, consumerSettingsOf } from '../consumer/consumer-settings.ts'
import type { ConsumerExtension, CustomAssignor, Generation, KnownStarts } from '../consumer/extension.ts'
import type { GroupMembership, TopicIds } from '../consumer/group-offsets.ts'
import type { PartitionReader } from '../consumer/partition-reader.ts'
import type { RecordDelivery } from '../consumer/record-delivery.ts'
import { partitionsByTopic } from '../consumer/subscription.ts'
import { Producer } from '../producer/producer.ts'
import { AssignerProtocol, unreadPartitions } from './assigners.ts'
import { customCodec, expandedBytesMax } from './codecs.ts'
import { fieldsOf, rethrow, toKafkaJSError } from './error-mapping.ts'
import type { GroupPosition } from './offsets.ts'
import { int32Or } from './options.ts'
import { PausedPartitions } from './paused-partitions.ts'
import { nonRetriable } from './retry.ts'
import { type Ending, Runner, type RunnerOwner } from './runner.ts'
import type { Session } from './session.ts'
import type { Start, Subscriptions } from './subscriptions.ts'
import type { Assigner, ConsumerConfig, ConsumerRunConfig, Logger, TopicPartitions } from './types.ts'

export interface MembershipOptions {
  readonly config: ConsumerConfig
  readonly runConfig: ConsumerRunConfig
  readonly session: Session
  readonly logger: Logger
  /** Empty when the client's own assignors or the brokers assign. */
  readonly assigners: readonly Assigner[]
  readonly subscriptions: Subscriptions
  /** The names of the partitions that the consumer has had in any of its runs. */
  readonly everAssigned: Set<string>
  /**
   * The seeks to carry out only if they skip nothing, by partition name. Most were interrupted by a crash, a rebalance or
   * a stop before the first join. kafkajs, whose timing differs, may or may not have completed them by then.
   */
  readonly rewinds: Map<string, GroupPosition>
  readonly knownStarts: KnownStarts
  readonly onCrash: (error: unknown) => void
}

/** How long `run` waits for the start offsets after the member has joined. A partition may have no leader. */
const positionsMs = 2_000

/** Limits `maxWaitTimeInMs`, because a resume or seek takes effect only when the pending fetch has returned. */
const fetchWaitMsMax = 500

function rebalanceMsOf({ rebalanceTimeout }: ConsumerConfig): number {
  return int32Or(rebalanceTimeout, 60_000)
}

/** @throws KafkaJSNonRetriableError naming an invalid option */
export function toConsumerOptions(config: ConsumerConfig): ConsumerOptions {
  const { groupId, groupInstanceId, groupProtocol, remoteAssignor, assignors } = config
  const minBytes = int32Or(config.minBytes, 1)
  const maxWaitMs = int32Or(config.maxWaitTimeInMs, 5_000)
  const classic = groupProtocol !== 'consumer' && {
    sessionTimeoutMs: int32Or(config.sessionTimeout, 30_000, 1),
    heartbeatIntervalMs: Math.max(1, int32Or(config.heartbeatInterval, 3_000)),
  }
  const options = {
    groupId: String(groupId),
    ...withoutUndefined({ groupInstanceId, groupProtocol, remoteAssignor, assignors }),
    ...classic,
    rebalanceTimeoutMs: rebalanceMsOf(config),
    maxPollIntervalMs: Number(
      config.maxPollInterval ?? Math.max(300_000, classic ? classic.sessionTimeoutMs : 0),
    ),
    autoCommit: false,
    isolation: config.readUncommitted ? 'read_uncommitted' : 'read_committed',
    rack: String(config.rackId ?? ''),
    fetchBytesMin: minBytes,
    fetchWaitMs: minBytes > 1 ? maxWaitMs : Math.min(maxWaitMs, fetchWaitMsMax),
    fetchBytesMax: Math.max(1, int32Or(config.maxBytes, 10 * 1024 * 1024)),
    partitionBytesMax: Math.max(1, int32Or(config.maxBytesPerPartition, 1024 * 1024)),
    expandedBytesMax,
  } as ConsumerOptions
  try {
    consumerSettingsOf(options, {})
  } catch (error) {
    rethrow(error)
  }
  return options
}

interface Started {
  readonly consumer: Consumer
  readonly delivery: RecordDelivery
  readonly membership: Readonly<GroupMembership>
  readonly runner: Runner
  readonly scope: CancellationScope
}

export class Membership implements ConsumerExtension, RunnerOwner {
  readonly session: Session
  readonly logger: Logger
  readonly assignors: readonly CustomAssignor[]
  readonly knownStarts: KnownStarts
  readonly commitsStarts: boolean
  /** Resolves when the member has joined and knows where it starts, or has ended before. */
  readonly ready: Promise<void>
  readonly #options: MembershipOptions
  readonly #paused = new PausedPartitions()
  /** The seeks that wait for their partition to be assigned, by partition name. */
  readonly #seeks = new Map<string, GroupPosition>()
  /** The target of the last rewind that this run has carried out, by partition name. */
  readonly #rewound = new Map<string, GroupPosition>()
  /** The start time of the last fetch, by node id. */
  readonly #fetches = new Map<number, number>()
  #started: Started | null = null
  #topics: ReadonlyMap<string, Start> = new Map()
  /** What this member, as the leader, has assigned to members that do not subscribe to the topic. */
  #unread: TopicPartition[] = []
  #ending: Ending | null = null
  #hasJoined = false
  #joinBeganAt = 0
  #resolveReady: (() => void) | null = null

  constructor(options: MembershipOptions) {
    this.#options = options
    this.session = options.session
    this.knownStarts = options.knownStarts
    const { autoCommit = true } = options.runConfig
    this.commitsStarts = Boolean(autoCommit)
    this.logger = options.logger.namespace('Runner')
    this.assignors = options.assigners.map((assigner) => this.#toAssignor(assigner))
    this.ready = new Promise((resolve) => {
      this.#resolveReady = resolve
    })
  }

  get #readers(): readonly PartitionReader[] {
    return this.#started?.delivery.readers ?? []
  }

  /** The readers of the assigned partitions, and of the revoked ones that the current rebalance may return. */
  get #knownReaders(): PartitionReader[] {
    return [...this.#readers, ...(this.#started?.delivery.revoked.undecided ?? [])]
  }

  /** null until the run begins to end. */
  get ending(): Ending | null {
    return this.#ending
  }

  get isHandling(): boolean {
    return this.#started?.runner.isHandling === true
  }

  /** Takes part in the group until `leave`. Never rejects. */
  async run(): Promise<void> {
    const { session } = this
    const { config, subscriptions } = this.#options
    try {
      if (this.#ending === null) await session.connect()
      if (this.#ending !== null) return
      session.events.emit('CONNECT')
      this.#topics = await subscriptions.load()
      const { cluster } = session
      if (this.#ending !== null || cluster === null) return
      this.#joinBeganAt = session.now()
      session.onOutage = (error) => {
        // kafkajs uses up no retries while a handler runs.
        if ((this.#started?.runner.idleMs ?? Infinity) >= session.outagePolicy.totalMs)
          this.crash(nonRetriable(session.finalError(error)))
      }
      const rebalance = {
        assigned: (added: readonly TopicPartition[]) => this.#prepare(added),
        revoked: (removed: readonly TopicPartition[]) => this.#keepReplays(removed),
      }
      const options = { ...toConsumerOptions(config), topics: [...this.#topics.keys()], rebalance }
      await this.#dispatch(
        new Consumer(cluster, (...args) => new Producer(...args), options, undefined, this),
      )
    } catch (thrown) {
      const error = session.finalError(thrown)
      this.crash(
        this.#hasJoined && fieldsOf(error).name === 'KafkaJSProtocolError' ? nonRetriable(error) : error,
      )
    }
  }

  /**
   * Delivers messages until the run ends. Errors of the application's codecs and assigners are retried like those of a
   * handler; the client has already retried its own.
   */
  async #dispatch(consumer: Consumer): Promise<void> {
    const { policy, transport } = this.session
    while (this.#ending === null) {
      try {
        return await consumer.dispatchTo((scoped, delivery, membership) => {
          const runner =
            this.#started?.runner ?? new Runner(this.#options.runConfig, this, scoped, delivery, membership)
          this.#started = { consumer, delivery, membership, runner, scope: scoped.scope }
          return runner
        })
      } catch (thrown) {
        const error = toKafkaJSError(thrown)
        const isOfApplication = error === fieldsOf(thrown).cause
        if (!isOfApplication || this.#started === null) throw thrown
        const { runner, scope } = this.#started
        const retryCount = runner.retryCount++
        const final = policy.finalError(error, retryCount)
        if (final !== null) throw final
        const retryTime = policy.delayMs(retryCount, transport.random.float())
        this.logger.warn(`Retrying after an error: ${fieldsOf(error).message}`, { retryCount, retryTime })
        await scope.sleep(retryTime)
      }
    }
  }

  /** Stops calling handlers. It is called a second time if the application stops a run that has crashed. */
  end(ending: Ending): void {
    this.#ending = ending
    this.session.onOutage = null
    this.#started?.runner.end()
  }

  /** After `end`: waits for the handlers, which commit their progress, and leaves the group. Never rejects. */
  async leave(): Promise<void> {
    const keepsSeeks = this.#ending === 'crashed' || !this.#hasJoined
    if (this.#started !== null) {
      const { runner, consumer } = this.#started
      await runner.drain(runner.busyReaders, rebalanceMsOf(this.#options.config))
      await consumer.close({ timeoutMs: 5_000 })
    }
    if (keepsSeeks) this.#keepSeeks()
    this.#becomeReady()
  }

  #keepSeeks(): void {
    const { rewinds } = this.#options
    for (const { name, soughtTo, committed } of this.#knownReaders)
      if (soughtTo === 'beginning' || (typeof soughtTo === 'number' && soughtTo !== committed))
        rewinds.set(name, soughtTo)
    for (const [name, position] of this.#seeks) rewinds.set(name, position)
  }

  /** Runs when partitions are given up. Returning to the committed offset would skip the rest of a replay. */
  #keepReplays(removed: readonly TopicPartition[]): void {
    if (this.#started === null || this.#ending === 'stopped') return
    const names = new Set(removed.map(partitionName))
    for (const reader of this.#readers.filter(({ name }) => names.has(name))) {
      const { isReplaying, position } = this.#started.runner.progressOf(reader)
      // A message that crashes the consumer every time must not block the later ones, which kafkajs would reach.
      const isStuck = this.#ending === 'crashed' && this.#rewound.get(reader.name) === position
      if (isReplaying && !isStuck) this.#options.rewinds.set(reader.name, position)
    }
  }

  #applyRewind(reader: PartitionReader): void {
    const target = this.#options.rewinds.get(reader.name)
    if (target === undefined || this.#started === null || reader.isRevoked || !reader.hasPosition) return
    this.#options.rewinds.delete(reader.name)
    const from = this.#started.runner.progressOf(reader).position
    const to = this.#positionOf(reader, target)
    const skipsNothing = to === 'beginning' || (typeof to === 'number' && to <= from)
    if (!skipsNothing || reader.soughtTo !== null) return
    this.#rewound.set(reader.name, target)
    this.seek(reader, target)
  }

  /** A rewind of a partition that returns much later would undo the progress of its other owners. */
  #dropMovedRewinds(): void {
    const { rewinds } = this.#options
    for (const name of rewinds.keys()) if (this.hasMoved(name)) rewinds.delete(name)
  }

  /** Like `seek`, but does nothing if it would skip messages. */
  rewind(partition: TopicPartition, position: GroupPosition): void {
    this.#options.rewinds.set(partitionName(partition), position)
    this.readersChanged(this.#readers)
  }

  hasMoved(name: string): boolean {
    if (!this.#options.everAssigned.has(name) || this.#readers.some((reader) => reader.name === name))
      return false
    return this.#started?.delivery.revoked.find(name) === undefined
  }

  crash(error: unknown): void {
    if (this.#ending === null) this.#options.onCrash(error)
  }

  async commit(offsets: readonly OffsetToCommit[]): Promise<void> {
    if (!this.#hasJoined) await this.ready
    try {
      await this.#started?.runner.commit(offsets)
    } catch (error) {
      if (this.#ending !== 'stopped')
        throw fieldsOf(error).retriable === true ? this.session.finalError(error) : nonRetriable(error)
    }
  }

  /** The ids of the topics from which the application has received these partitions' messages. */
  topicIdsOf(partitions: readonly TopicPartition[]): TopicIds {
    const topicIds = new Map<string, string>()
    for (const partition of partitions) {
      const reader = this.#findReader(partition)
      const topicId = reader && this.#started?.delivery.topicIdOf(reader)
      if (topicId && topicId !== zeroUuid) topicIds.set(partition.topic, topicId)
    }
    return topicIds
  }

  /** A transaction has committed these offsets. */
  markCommitted(offsets: readonly OffsetToCommit[]): void {
    for (const offset of offsets) {
      const reader = this.#findReader(offset)
      if (reader === undefined) continue
      reader.markCommitted(offset.offset)
      this.#started?.runner.progressOf(reader).endReplay()
    }
  }

  seek(partition: TopicPartition, position: GroupPosition): void {
    const reader = this.#findReader(partition)
    if (reader === undefined || reader.isRevoked) this.#seeks.set(partitionName(partition), position)
    reader?.seekForApplication(this.#positionOf(reader, position))
    this.#started?.delivery.fetcher.wake()
  }

  #positionOf(reader: PartitionReader, position: GroupPosition): Position {
    if (position !== 'none') return position
    const { autoCommit = true } = this.#options.runConfig
    // Without autoCommit, kafkajs fetches from offset 0, and `fromBeginning` decides only if that is out of range.
    return autoCommit ? (this.#topics.get(reader.topic) ?? 'end') : 0
  }

  setPaused(topics: readonly { topic: string; partitions?: readonly number[] }[], isPaused: boolean): void {
    for (const { topic, partitions } of topics) this.#paused.set(topic, partitions, isPaused)
    this.#started?.delivery.setPaused(this.#readers, (reader) => this.#paused.has(reader))
  }

  pausePartition({ topic, partition }: PartitionReader): () => void {
    this.setPaused([{ topic, partitions: [partition] }], true)
    return () => this.setPaused([{ topic, partitions: [partition] }], false)
  }

  get paused(): TopicPartitions[] {
    return partitionsByTopic(this.#knownReaders.filter((reader) => this.#paused.has(reader)))
  }

  readersChanged(readers: readonly PartitionReader[]): void {
    if (this.#ending === null && this.#options.rewinds.size > 0)
      for (const reader of readers) this.#applyRewind(reader)
    if (this.#resolveReady !== null && this.#hasJoined && readers.every(({ hasPosition }) => hasPosition))
      this.#becomeReady()
  }

  decompressorOf(codec: Codec): ((bytes: Buffer) => Promise<Buffer>) | undefined {
    const factory = customCodec(codecId(codec))
    return factory && ((bytes) => factory().decompress(bytes))
  }

  fromOf(topic: string): Start | undefined {
    return this.#topics.get(topic)
  }

  isMatched(topic: string): boolean {
    return !this.#options.subscriptions.isNamed(topic)
  }

  accepts({ topic }: TopicPartition): boolean {
    return this.#topics.has(topic)
  }

  joined(generation: Generation | null): void {
    if (this.#started === null) return
    const { membership, runner, delivery } = this.#started
    const { groupId, memberId, generationId } = membership
    // A rebalance fences the commit, and the next leader makes its own.
    if (generation?.leaderId === memberId)
      delivery.firstStart?.commitUnread({ ...membership }, this.#unread).catch((error: unknown) => {
        this.logger.warn(`The start of unread partitions was not committed: ${fieldsOf(error).message}`)
      })
    const assigned = Object.entries(
      generation === null
        ? Object.fromEntries(
            partitionsByTopic(this.#readers).map(({ topic, partitions }) => [topic, partitions]),
          )
        : (AssignerProtocol.MemberAssignment.decode(generation.assignment)?.assignment ?? {}),
    )
    const assignedTopics = assigned.map(([topic]) => topic)
    const topicsNotSubscribed = assignedTopics.filter((topic) => !this.#topics.has(topic))
    if (topicsNotSubscribed.length > 0) {
      const topicsSubscribed = [...this.#topics.keys()]
      const payload = {
        groupId,
        generationId,
        memberId,
        assignedTopics,
        topicsSubscribed,
        topicsNotSubscribed,
      }
      this.session.events.emit('RECEIVED_UNSUBSCRIBED_TOPICS', payload)
      this.logger.warn(
        'This member does not read the assigned topics to which it has not subscribed',
        payload,
      )
    }
    const payload = {
      groupId,
      memberId,
      leaderId: generation?.leaderId ?? '',
      isLeader: generation?.leaderId === memberId,
      memberAssignment: Object.fromEntries(assigned.filter(([topic]) => this.#topics.has(topic))),
      groupProtocol: generation?.protocolName ?? 'consumer',
      duration: this.session.now() - this.#joinBeganAt,
    }
    if (!this.#hasJoined) this.#started.scope.setTimer(positionsMs, () => this.#becomeReady())
    this.#hasJoined = true
    // With the consumer protocol, an empty assignment often precedes the return of the partitions.
    if (generation !== null || this.#readers.length > 0) this.#dropMovedRewinds()
    runner.retryCount = 0
    this.session.events.emit('GROUP_JOIN', payload)
    this.#options.logger.namespace('ConsumerGroup').info('Consumer has joined the group', payload)
    delivery.wake()
  }

  rebalancing(): void {
    this.#joinBeganAt = this.session.now()
    if (this.#started === null || !this.#hasJoined) return
    const { groupId, memberId } = this.#started.membership
    this.session.events.emit('REBALANCING', { groupId, memberId })
  }

  heartbeatSucceeded(): void {
    if (this.#started === null) return
    const { groupId, memberId, generationId: groupGenerationId } = this.#started.membership
    this.session.events.emit('HEARTBEAT', { groupId, memberId, groupGenerationId })
  }

  fetchStarted(nodeId: number): void {
    this.#fetches.set(nodeId, this.session.now())
    this.session.events.emit('FETCH_START', { nodeId })
  }

  fetchEnded(nodeId: number, numberOfBatches: number): void {
    const duration = this.session.now() - (this.#fetches.get(nodeId) ?? 0)
    this.session.events.emit('FETCH', { numberOfBatches, duration, nodeId })
  }

  #becomeReady(): void {
    this.#resolveReady?.()
    this.#resolveReady = null
  }

  #findReader({ topic, partition }: TopicPartition): PartitionReader | undefined {
    return this.#readers.find((reader) => reader.topic === topic && reader.partition === partition)
  }

  /** Applies pauses and pending seeks to newly assigned partitions, before their first request. */
  #prepare(added: readonly TopicPartition[]): void {
    const names = new Set(added.map(partitionName))
    this.#started?.delivery.setPaused(this.#readers, (reader) => this.#paused.has(reader))
    for (const reader of this.#readers.filter(({ name }) => names.has(name))) {
      this.#options.everAssigned.add(reader.name)
      const position = this.#seeks.get(reader.name)
      this.#seeks.delete(reader.name)
      if (position !== undefined) reader.seekForApplication(this.#positionOf(reader, position))
    }
  }

  #toAssignor(assigner: Assigner): CustomAssignor {
    return {
      name: assigner.name,
      subscribe: (topics) => assigner.protocol({ topics: [...topics] }),
      assign: async (joined, topics) => {
        const members = joined.map(({ metadata, ...member }) => ({ ...member, memberMetadata: metadata }))
        const assignments = await assigner.assign({ members, topics: [...topics] })
        this.#unread = unreadPartitions(members, assignments)
        return assignments.map(({ memberId, memberAssignment }) => ({
          memberId,
          assignment: memberAssignment,
        }))
      },
    }
  }
}
