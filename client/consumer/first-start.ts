/**
 * Applies a `from` other than 'beginning' to a group's first start in each topic, and to nothing else.
 *
 * A member looks up the offsets for which `from` stands before it joins, and keeps them if the group has no offset in the
 * topic afterwards. Every member commits the start of a partition before it delivers from it. So offsets that a member has
 * kept precede all that the group has delivered, however late it uses them. Without one, a partition starts at its beginning.
 */
import { asKafkaError, type ErrorCode } from '../base/errors.ts'
import type { Position } from '../base/offsets.ts'
import { partitionName, type TopicPartition } from '../base/partition.ts'
import type { Cluster } from '../connection/cluster.ts'
import { partitionsOf, type TopicMetadata } from '../connection/metadata.ts'
import { listStartOffsets } from '../partitions/list-offsets.ts'
import { type ConsumerSettings, fromOf } from './consumer-settings.ts'
import type { KnownStart, KnownStarts } from './extension.ts'
import {
  commitOffsets,
  committedOffsets,
  fetchOffsets,
  type GroupMembership,
  topicIdsOf,
} from './group-offsets.ts'
import type { OffsetCommitter } from './offset-committer.ts'
import type { PartitionReader } from './partition-reader.ts'
import type { StartPosition } from './start-positions.ts'
import { toRegExp } from './topic-pattern.ts'

type PartitionFilter = (partition: TopicPartition) => boolean

/** After these errors a member either loses the partition or can commit it in its next generation. */
const rebalanceErrors = new Set<ErrorCode>([
  'REBALANCE_IN_PROGRESS',
  'ILLEGAL_GENERATION',
  'UNKNOWN_MEMBER_ID',
  'STALE_MEMBER_EPOCH',
  'GROUP_ID_NOT_FOUND',
])

export class FirstStart {
  readonly #cluster: Cluster
  readonly #settings: ConsumerSettings
  readonly #groupId: string
  readonly #committer: OffsetCommitter
  readonly #known: KnownStarts
  #failures = 0
  /** Monotonic milliseconds of the first of these failures. */
  #failingSince = 0

  /** Returns null if the consumer has no group, must not commit by itself, or starts all its topics at the beginning. */
  static of(cluster: Cluster, settings: ConsumerSettings, committer: OffsetCommitter): FirstStart | null {
    const { groupId, from, topics, assignments } = settings
    if (groupId === null || assignments?.every((one) => one.from !== undefined) === true) return null
    if (settings.extension?.commitsStarts === false) return null
    const starts = [from, ...topics.map((topic) => fromOf(settings, topic))]
    return starts.every((start) => start === 'beginning')
      ? null
      : new FirstStart(cluster, settings, groupId, committer)
  }

  private constructor(
    cluster: Cluster,
    settings: ConsumerSettings,
    groupId: string,
    committer: OffsetCommitter,
  ) {
    this.#cluster = cluster
    this.#settings = settings
    this.#groupId = groupId
    this.#committer = committer
    this.#known = settings.extension?.knownStarts ?? { offsets: null }
  }

  /**
   * Must succeed before the consumer takes partitions. Further calls do nothing.
   * @throws KafkaError
   */
  async lookUp(): Promise<void> {
    if (this.#known.offsets !== null) return
    const found = await this.#listStarts(await this.#findUnstarted())
    // Another member may have begun to deliver meanwhile, and the records since then must not be skipped.
    const isUnstarted = found.length === 0 ? null : await this.#findUnstarted()
    this.#known.offsets = new Map(
      found.filter((one) => isUnstarted?.(one)).map((one) => [partitionName(one), one]),
    )
  }

  /**
   * Returns a filter for the partitions to which `from` applies, which are those of the named topics in which the group
   * has never had an offset. A match of a pattern counts only until the group's first commit in any topic, because a later
   * match is probably a new topic. `from` also applies where the offset is -1, which kafkajs' `resetOffsets` stores.
   */
  async #findUnstarted(): Promise<PartitionFilter> {
    const { offsets, hasForgottenCommits, forgottenTopics } = await fetchOffsets(
      this.#cluster,
      this.#groupId,
      null,
      false,
    )
    const cleared = new Set(offsets.filter(({ offset }) => offset === -1).map(partitionName))
    const started = new Set(forgottenTopics)
    for (const { topic, offset } of offsets) if (offset !== -1) started.add(topic)
    // Below feature level 11, a cluster records that a topic was deleted, but not which.
    const mayAllBeStarted = hasForgottenCommits && forgottenTopics.length === 0
    const named = new Set(
      this.#names.filter((topic) => this.#settings.extension?.isMatched?.(topic) !== true),
    )
    const isNew = (topic: string): boolean =>
      !mayAllBeStarted && (named.has(topic) ? !started.has(topic) : started.size === 0)
    return (partition) => isNew(partition.topic) || cleared.has(partitionName(partition))
  }

  get #names(): string[] {
    const { topics, assignments } = this.#settings
    return [...topics, ...(assignments ?? []).map(({ topic }) => topic)]
  }

  async #listStarts(isUnstarted: PartitionFilter): Promise<KnownStart[]> {
    const settings = this.#settings
    const topics = await this.#cluster.retry('topics', () => this.#existingTopics())
    const assigned = settings.assignments && new Set(settings.assignments.map(partitionName))
    const wanted = partitionsOf(topics)
      .filter((one) => isUnstarted(one) && (assigned?.has(partitionName(one)) ?? true))
      .map(({ topic, partition }) => ({ topic, partition, at: fromOf(settings, topic) }))
      .filter(({ at }) => at !== 'beginning')
    const topicIds = new Map(topics.map(({ name, topicId }) => [name, topicId]))
    const found = await listStartOffsets(this.#cluster, wanted, settings.isolation)
    return found.map((one) => ({ ...one, topicId: topicIds.get(one.topic) }))
  }

  async #existingTopics(): Promise<TopicMetadata[]> {
    const { metadata } = this.#cluster
    const { topicPattern } = this.#settings
    const names = new Set(this.#names)
    if (topicPattern !== null) {
      // Any topic may match a pattern that only brokers can evaluate.
      const pattern = toRegExp(topicPattern)
      for (const { name, isInternal } of (await metadata.fetch(null, false)).topics.values())
        if (!isInternal && (pattern?.test(name) ?? true)) names.add(name)
    }
    const known = await metadata.refresh(names)
    return [...names].flatMap((name) => known.topics.get(name) ?? [])
  }

  /** Where a partition without a committed offset starts. */
  positionOf({ name, topic }: PartitionReader): Position {
    const start = this.#known.offsets?.get(name)
    const isSameTopic = start?.topicId === this.#cluster.metadata.lastKnownTopic(topic)?.topicId
    return start !== undefined && isSameTopic ? start.offset : 'beginning'
  }

  /** Whether this member knows a start that the partition's next owner may not know. */
  isPending(reader: PartitionReader): boolean {
    return reader.start === 'committed' && !reader.isLost && this.#known.offsets?.has(reader.name) === true
  }

  /** Whether the start must be committed before the reader uses it. The target of a seek or a reset need not be. */
  needsCommit({ reader, isCommitted }: StartPosition): boolean {
    const isDefault = reader.start === 'committed' || reader.uncommittedStart !== null
    if (isCommitted || !isDefault || reader.firstStart !== 'committed') return false
    return fromOf(this.#settings, reader.topic) !== 'beginning'
  }

  /**
   * Commits the starts of partitions that nobody reads in this generation, because their owners do not subscribe to the
   * topic. Their next owners would find offsets in the topic, and take these partitions for added ones.
   * @throws KafkaError
   */
  async commitUnread(
    membership: Readonly<GroupMembership>,
    partitions: readonly TopicPartition[],
  ): Promise<void> {
    const cluster = this.#cluster
    const known = () =>
      partitions.flatMap((partition) => this.#known.offsets?.get(partitionName(partition)) ?? [])
    if (known().length === 0) return
    for (const partition of await committedOffsets(cluster, this.#groupId, known())) this.forget(partition)
    const starts = known()
    if (starts.length === 0) return
    const topicIds = topicIdsOf(starts.map(({ topic, topicId = null }) => ({ topic, topicId })))
    await cluster.retry(`starts of group ${this.#groupId}`, () =>
      commitOffsets(cluster, membership, starts, topicIds),
    )
  }

  /** The group has an offset in the partition. */
  forget(partition: TopicPartition): void {
    this.#known.offsets?.delete(partitionName(partition))
  }

  /**
   * Returns false, after a pause, when the starts are to be looked up again.
   * @throws KafkaError
   */
  async commit(starts: readonly StartPosition[]): Promise<boolean> {
    const cluster = this.#cluster
    try {
      await this.#committer.commitStarts(starts)
      this.#failures = 0
      return true
    } catch (cause) {
      const error = asKafkaError(cause)
      const isRebalancing = rebalanceErrors.has(error.code) && this.#settings.assignments === null
      if (!isRebalancing && !error.code.startsWith('UNKNOWN_TOPIC')) throw error
      if (this.#failures === 0) this.#failingSince = cluster.clock.monotonic()
      cluster.delays.retrying(`consumer of group ${this.#groupId}`, error, this.#failingSince)
      cluster.dropStaleMetadata(error)
      await cluster.scope.sleep(cluster.retryDelayMs(error, this.#failures++))
      return false
    }
  }
}
