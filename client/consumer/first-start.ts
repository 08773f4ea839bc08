/**
 * Applies a `from` other than 'beginning' to the first start of a group, and to nothing else.
 *
 * A member looks up the offsets for which `from` stands before it joins, and keeps them if the group has no offset at all
 * afterwards. Every member commits the start of a partition before it delivers from it. So offsets that a member has kept
 * precede all that the group has delivered, however late it uses them. Without one, a partition starts at its beginning.
 */
import { asKafkaError, type ErrorCode } from '../base/errors.ts'
import type { Position } from '../base/offsets.ts'
import { partitionName, type TopicPartition } from '../base/partition.ts'
import type { Cluster } from '../connection/cluster.ts'
import { partitionsOf, type TopicMetadata } from '../connection/metadata.ts'
import { listOffsets } from '../partitions/list-offsets.ts'
import { type ConsumerSettings, fromOf } from './consumer-settings.ts'
import type { KnownStart, KnownStarts } from './extension.ts'
import { fetchOffsets } from './group-offsets.ts'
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

  /** Returns null for a consumer without a group, or if all its topics start at the beginning. */
  static of(cluster: Cluster, settings: ConsumerSettings, committer: OffsetCommitter): FirstStart | null {
    const { groupId, from, topics, assignments } = settings
    if (groupId === null || assignments?.every((one) => one.from !== undefined) === true) return null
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
   * Returns a filter for the partitions to which `from` applies, or null if it applies to none.
   *
   * It applies to all partitions if the group has never committed an offset. A commit in any topic counts, even in one
   * that has been deleted, because `from` would otherwise skip the records of a topic that was created after the group
   * started. After a commit, it applies only where the offset is -1, which kafkajs' `resetOffsets` stores to request that.
   */
  async #findUnstarted(): Promise<PartitionFilter | null> {
    const { offsets: stored, hasForgottenCommits } = await fetchOffsets(
      this.#cluster,
      this.#groupId,
      null,
      false,
    )
    if (!hasForgottenCommits && stored.every(({ offset }) => offset === -1)) return () => true
    const cleared = new Set(stored.filter(({ offset }) => offset === -1).map(partitionName))
    return cleared.size === 0 ? null : (partition) => cleared.has(partitionName(partition))
  }

  async #listStarts(isUnstarted: PartitionFilter | null): Promise<KnownStart[]> {
    if (isUnstarted === null) return []
    const settings = this.#settings
    const topics = await this.#cluster.retry('topics', () => this.#existingTopics())
    const assigned = settings.assignments && new Set(settings.assignments.map(partitionName))
    const wanted = partitionsOf(topics)
      .filter((one) => isUnstarted(one) && (assigned?.has(partitionName(one)) ?? true))
      .map(({ topic, partition }) => ({ topic, partition, at: fromOf(settings, topic) }))
      .filter(({ at }) => at !== 'beginning')
    const topicIds = new Map(topics.map(({ name, topicId }) => [name, topicId]))
    const found = await listOffsets(this.#cluster, wanted, { isolation: settings.isolation })
    return found.map((one) => ({ ...one, topicId: topicIds.get(one.topic) }))
  }

  async #existingTopics(): Promise<TopicMetadata[]> {
    const { metadata } = this.#cluster
    const { topics, assignments, topicPattern } = this.#settings
    const names = new Set([...topics, ...(assignments ?? []).map(({ topic }) => topic)])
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
