/**
 * Commits offsets: those of processed records periodically, any others when the application asks for it. Commits take
 * effect in the order of their calls, and a member of a group commits a partition only while it owns it.
 */

import type { CancellationScope } from '../base/cancellation-scope.ts'
import { describeValue } from '../base/describe-value.ts'
import { channels } from '../base/diagnostics.ts'
import { asKafkaError, BrokerRefused, InvalidArgument, KafkaError } from '../base/errors.ts'
import type { OffsetToCommit } from '../base/offsets.ts'
import { checkPartition, partitionName } from '../base/partition.ts'
import type { Timer } from '../base/transport.ts'
import type { Cluster } from '../connection/cluster.ts'
import { tracedCommit } from '../telemetry/traced-calls.ts'
import { type Checkpoint, type Commit, CommitHistory, markProcessed, type Verdict } from './commit-history.ts'
import { type ConsumerSettings, isSubscribed } from './consumer-settings.ts'
import {
  type CommitClaim,
  commitOffsets,
  committedOffsets,
  commitWithClaim,
  confirmTopicIds,
  type GroupMembership,
  isOfMissingTopic,
  type TopicIds,
  topicIdsOf,
} from './group-offsets.ts'
import { renewOffsets } from './offset-renewal.ts'
import { isOfDeletedTopic, type PartitionReader } from './partition-reader.ts'
import type { RevokedReaders } from './revoked-readers.ts'
import type { StartPosition } from './start-positions.ts'

export interface UncommittedOffsets {
  readonly claim: CommitClaim
  readonly offsets: readonly OffsetToCommit[]
  /**
   * TxnOffsetCommit accepts only names. If the topics still have their ids after it, the offsets were not applied to a
   * re-created topic.
   * @throws KafkaError
   */
  readonly checkTopics: () => Promise<void>
  readonly committed: () => void
}

/** How far the application is in its partitions. */
export interface Progress {
  readonly readers: readonly PartitionReader[]
  readonly revoked: RevokedReaders
  /** The partition of the loop's current item. */
  readonly current: PartitionReader | null
  /** With `run`, records that were delivered may be unfinished in any number. */
  readonly hasHandlers: boolean
  /** The id of the topic from which the application's unfinished records come, or else of the position. */
  topicIdOf(reader: PartitionReader): string | null
  /** The end of the records that the loop has received. An item that is still being decoded is not among them. */
  receivedEnd(reader: PartitionReader): { readonly offset: number; readonly leaderEpoch: number }
  /** Makes a waiting loop look for an item. */
  wake(): void
}

/** Such an error is not retried, because a deleted topic will not return. */
const noGroup = () => new InvalidArgument('groupId is needed to commit offsets')

function revokedEarly(name: string): KafkaError {
  const what = `partition ${name} was revoked before the offsets of its records were committed, so they are delivered again`
  return new KafkaError('REBALANCE_IN_PROGRESS', what, {
    retriable: true,
    advice: 'use producer.transform, or commit the transaction in the hook rebalance.revoked',
  })
}

function notOwned({ reader, target }: Checkpoint): KafkaError {
  const code = reader?.isLost === true ? 'UNKNOWN_MEMBER_ID' : 'REBALANCE_IN_PROGRESS'
  const why = 'this member does not own the partition, whose uncommitted records go to its present owner'
  return new BrokerRefused(code, `commit of ${partitionName(target)}`, why)
}

const offsetsOf = (checkpoints: readonly Checkpoint[]): OffsetToCommit[] =>
  checkpoints.map(({ target }) => target)

const topicsOf = (checkpoints: readonly Checkpoint[]): TopicIds =>
  topicIdsOf(checkpoints.map(({ target, topicId }) => ({ topic: target.topic, topicId })))

/** The offsets of a member expire only when its group is empty, so they need to be just recent enough for a restart. */
const memberRenewalMs = 600_000

export class OffsetCommitter {
  readonly #cluster: Cluster
  readonly #settings: ConsumerSettings
  readonly #scope: CancellationScope
  readonly #progress: Progress
  /** null without a group. */
  readonly #membership: Readonly<GroupMembership> | null
  readonly #history = new CommitHistory()
  /** Resolves when all commits that were begun so far have succeeded or failed. */
  #settled: Promise<void> = Promise.resolve()
  #timer: Timer | null = null
  #renewalTimer: Timer | null = null
  /** The partitions that the next transaction renews; null unless the offsets are part of transactions. */
  #toRenew: Set<PartitionReader> | null = null
  #isStopped = false
  /** The last partition that was revoked with records that were delivered and not committed, at a monotonic time. */
  #abandoned: { readonly name: string; readonly at: number } | null = null

  constructor(
    cluster: Cluster,
    settings: ConsumerSettings,
    scope: CancellationScope,
    progress: Progress,
    membership: Readonly<GroupMembership> | null,
  ) {
    this.#cluster = cluster
    this.#settings = settings
    this.#scope = scope
    this.#progress = progress
    this.#membership = membership
  }

  /** Starts to commit every `autoCommitIntervalMs`, and to renew offsets. */
  start(): void {
    this.#scheduleCommit()
    this.#scheduleRenewal()
  }

  stop(): void {
    this.#isStopped = true
    this.#timer?.cancel()
    this.#renewalTimer?.cancel()
  }

  #scheduleCommit(): void {
    if (!this.#settings.autoCommit || this.#isStopped) return
    this.#timer = this.#scope.setTimer(this.#settings.autoCommitIntervalMs, () => {
      void this.#commitProcessed().then(() => this.#scheduleCommit())
    })
  }

  #scheduleRenewal(): void {
    const { assignments, autoCommitIntervalMs, extension } = this.#settings
    const membership = this.#membership
    // kafkajs renews nothing, and its adapter keeps track of commits itself.
    if (membership === null || extension !== undefined || this.#isStopped) return
    const since = this.#history.now
    this.#renewalTimer?.cancel()
    this.#renewalTimer = this.#scope.setTimer(
      assignments === null ? memberRenewalMs : autoCommitIntervalMs,
      () => {
        void this.#renew(membership, since).then(() => this.#scheduleRenewal())
      },
    )
    this.#renewalTimer.setAwaited?.(false)
  }

  /**
   * Renews the partitions without a commit since that point of the history. A plain commit would override the offset
   * of an open transaction, so a consumer without `autoCommit` renews in the way in which it has committed.
   */
  async #renew(membership: Readonly<GroupMembership>, since: number): Promise<void> {
    const isQuiet = (reader: PartitionReader): boolean =>
      reader.committed >= 0 &&
      !reader.isRevoked &&
      !reader.isLost &&
      this.#history.isQuietSince(reader, since)
    const isTransactional = this.#toRenew !== null
    const readers = this.#presentReaders().filter(
      (one) =>
        isQuiet(one) && (isTransactional || this.#settings.autoCommit || this.#history.hasCommitted(one)),
    )
    if (readers.length === 0) return
    const defer = (unchanged: PartitionReader[]): void => {
      this.#toRenew = new Set(unchanged)
      this.#progress.wake()
    }
    const cluster = this.#cluster.within(this.#scope)
    await renewOffsets(cluster, { ...membership }, readers, isQuiet, isTransactional ? defer : undefined)
  }

  /** From now on, only transactions renew the offsets. */
  useTransactions(): void {
    this.#toRenew ??= new Set()
  }

  /** Whether the next transaction commits the partition although its offset has not changed. */
  needsRenewal(reader: PartitionReader | null): boolean {
    return reader !== null && this.#toRenew?.has(reader) === true
  }

  /** Completes the commits before partitions are given up, also those that nobody awaits. Never rejects. */
  async flush(): Promise<void> {
    await this.#commitProcessed()
    await this.#settled
  }

  /**
   * Commits the offsets of processed records if `autoCommit` is on. Never rejects: the next commit includes
   * what failed.
   */
  async #commitProcessed(): Promise<void> {
    if (!this.#settings.autoCommit) return
    try {
      await this.#detached(() => this.#commitProgress(this.#processed()))
    } catch (cause) {
      if (this.#scope.isCancelled) return
      const { code, message } = asKafkaError(cause)
      this.#cluster.settings.logger.warn(
        { code },
        `consumer: could not commit offsets, and will try again with the next commit: ${message}`,
      )
    }
  }

  /**
   * Commits where partitions without a committed offset start, unless the application has committed there meanwhile.
   * @throws KafkaError
   */
  commitStarts(starts: readonly StartPosition[]): Promise<void> {
    const checkpoints = starts
      .filter(({ reader }) => (this.#history.floorOf(reader)?.state ?? 'inDoubt') === 'inDoubt')
      .map(({ reader, offset, leaderEpoch }) => this.#checkpoint(reader, offset, leaderEpoch))
    return this.#detached(() => this.#commit(checkpoints))
  }

  /** Commits outside the active span, which belongs to whichever call started the consumer. */
  #detached(commit: () => Promise<void>): Promise<void> {
    return this.#track(this.#cluster.telemetry.instruments?.detached(commit) ?? commit())
  }

  /**
   * Commits the offsets of all delivered records, including the loop's current one; with `run`, of the finished ones.
   * A loop without a group only counts them as processed.
   * @throws KafkaError
   */
  async commitDelivered(): Promise<void> {
    if (this.#progress.hasHandlers) return this.#track(this.#commitProgress(this.#processed()))
    const checkpoints = this.#delivered()
    if (this.#membership !== null && !checkpoints.every((one) => this.#history.verdictOn(one) === 'covered'))
      await this.#track(this.#commitProgress(checkpoints))
    for (const checkpoint of checkpoints) markProcessed(checkpoint)
  }

  /**
   * Commits offsets that the application has chosen, which may be lower than the committed ones.
   * @throws KafkaError
   */
  async commit(offsets: readonly OffsetToCommit[]): Promise<void> {
    const { readers, current } = this.#progress
    const byName = new Map(readers.map((reader) => [reader.name, reader]))
    // The loop's record may date from before a rebalance, and its partition may have had another owner since.
    if (current !== null) byName.set(current.name, current)
    const checkpoints = offsets.map((target): Checkpoint => {
      checkPartition(target.partition)
      if (!Number.isSafeInteger(target.offset) || target.offset < 0)
        throw new InvalidArgument(`offset must be a whole number from 0, not ${describeValue(target.offset)}`)
      const reader = byName.get(partitionName(target)) ?? null
      const topicId = reader === null ? null : this.#progress.topicIdOf(reader)
      return this.#history.checkpoint({ ...target }, reader, topicId)
    })
    await this.#track(this.#commit(checkpoints))
  }

  /** The offset of the partition's commit in progress; -1 without one. */
  pendingOffset(reader: PartitionReader): number {
    const floor = this.#history.floorOf(reader)
    return floor?.state === 'pending' ? floor.target.offset : -1
  }

  partitionAssigned(reader: PartitionReader): void {
    this.#history.adopt(reader)
  }

  partitionsRevoked(readers: readonly PartitionReader[]): void {
    const reader = readers.find(({ lastTaken, committed }) => lastTaken >= Math.max(0, committed))
    if (reader !== undefined) this.#abandoned = { name: reader.name, at: this.#cluster.clock.monotonic() }
  }

  /**
   * What `commitDelivered` would commit, for a transaction that does so instead. It calls `committed` afterwards.
   * @param begunAt when the transaction began, monotonic milliseconds
   * @throws InvalidArgument; KafkaError when the offsets lack records whose results the transaction may have
   */
  uncommitted(begunAt: number): UncommittedOffsets {
    if (this.#membership === null) throw noGroup()
    if (this.#settings.autoCommit)
      throw new InvalidArgument('a consumer whose offsets are part of transactions needs autoCommit: false')
    if (this.#progress.hasHandlers)
      throw new InvalidArgument(
        'the offsets of run(handler) cannot be part of a transaction: use producer.transform',
      )
    this.useTransactions()
    this.#checkIsComplete(begunAt)
    const delivered = this.#delivered()
    const checkpoints = delivered.filter(
      (one) => this.#history.isNeededInTransaction(one) || this.#renews(one),
    )
    this.#toRenew?.clear()
    const topicIds = topicsOf(checkpoints)
    return {
      claim: this.#claim(this.#membership, checkpoints, checkpoints.length),
      offsets: offsetsOf(checkpoints),
      checkTopics: () => confirmTopicIds(this.#cluster, topicIds),
      committed: () => {
        for (const checkpoint of checkpoints) this.#history.stored(this.#history.begin(checkpoint))
        for (const checkpoint of delivered) markProcessed(checkpoint)
      },
    }
  }

  #renews({ reader, target }: Checkpoint): boolean {
    return this.needsRenewal(reader) && target.offset === reader?.committed
  }

  /** Rejects offsets that omit delivered records: committing their results alone would apply them twice. */
  #checkIsComplete(begunAt: number): void {
    const { current, readers } = this.#progress
    if (current !== null && !readers.includes(current)) throw revokedEarly(current.name)
    if (this.#abandoned !== null && this.#abandoned.at > begunAt) throw revokedEarly(this.#abandoned.name)
    if (current !== null && current.missingSince !== null)
      throw new BrokerRefused('UNKNOWN_TOPIC_OR_PARTITION', `commit of ${current.name}`)
  }

  #checkpoint(reader: PartitionReader, offset: number, leaderEpoch: number): Checkpoint {
    const { topic, partition, topicId, restored } = reader
    const metadata = restored?.commitMetadata
    const target = { topic, partition, offset, leaderEpoch, ...(metadata !== undefined && { metadata }) }
    return this.#history.checkpoint(target, reader, topicId)
  }

  #processed(): Checkpoint[] {
    return this.#presentReaders()
      .filter(({ processed, isLost }) => !isLost && processed >= 0)
      .map((reader) => this.#checkpoint(reader, reader.processed, reader.processedEpoch))
  }

  #delivered(): Checkpoint[] {
    return this.#presentReaders()
      .filter(({ delivered }) => delivered >= 0)
      .map((reader) => {
        const { offset, leaderEpoch } = this.#progress.receivedEnd(reader)
        return this.#checkpoint(reader, offset, leaderEpoch)
      })
  }

  /**
   * Leaves out partitions whose topic was deleted: under the same name there may soon be another topic, in which
   * the offset means other records.
   */
  #presentReaders(): readonly PartitionReader[] {
    const { metadata } = this.#cluster
    return this.#progress.readers.filter(
      (reader) => reader.missingSince === null && !isOfDeletedTopic(reader, metadata),
    )
  }

  #track(commit: Promise<void>): Promise<void> {
    this.#settled = Promise.allSettled([this.#settled, commit]).then(() => {})
    return commit
  }

  /**
   * Commits the checkpoints that would not undo an earlier commit. Those that depend on its outcome wait for it, and the
   * others go at once, so that they keep their place in the order of the calls.
   */
  async #commitProgress(checkpoints: readonly Checkpoint[]): Promise<void> {
    const undecided = this.#having('undecided', checkpoints)
    await Promise.all([
      this.#commit(this.#having('needed', checkpoints)),
      undecided.length === 0 ? null : this.#settled.then(() => this.#commitUndecided(undecided)),
    ])
  }

  /** Asks the coordinator what has become of failed commits. */
  async #commitUndecided(checkpoints: readonly Checkpoint[]): Promise<void> {
    if (this.#membership === null) throw noGroup()
    const inDoubt = this.#having('undecided', checkpoints)
      .flatMap(({ reader }) => (reader && this.#history.floorOf(reader)) ?? [])
      .filter(({ state }) => state === 'inDoubt')
    if (inDoubt.length > 0) {
      const rows = await committedOffsets(this.#cluster, this.#membership.groupId, offsetsOf(inDoubt), false)
      const stored = new Map(rows.map((row) => [partitionName(row), row.offset]))
      for (const commit of inDoubt)
        this.#history.resolve(commit, stored.get(partitionName(commit.target)) ?? -1)
    }
    await this.#commit(checkpoints.flatMap((one) => this.#history.remainderOf(one) ?? []))
  }

  #having(verdict: Verdict, checkpoints: readonly Checkpoint[]): Checkpoint[] {
    return checkpoints.filter((checkpoint) => this.#history.verdictOn(checkpoint) === verdict)
  }

  async #commit(checkpoints: readonly Checkpoint[]): Promise<void> {
    if (checkpoints.length === 0) return
    if (this.#membership === null) throw noGroup()
    const claim = this.#claim(this.#membership, checkpoints, 1)
    const { groupId, memberId } = claim.membership
    const commits = this.#ownedOrThrow(checkpoints, claim.membership).map((one) => this.#history.begin(one))
    const [offsets, topicIds] = [offsetsOf(commits), topicsOf(commits)]
    let sent: readonly Commit[] = []
    const offsetsToSend = (): OffsetToCommit[] => {
      sent = this.#ownedOrThrow(commits, claim.membership).map((one) => this.#history.send(one))
      return offsetsOf(sent)
    }
    const commit = (membership: Readonly<GroupMembership>) =>
      this.#cluster.retry(
        `commit for group ${groupId}`,
        () => commitOffsets(this.#cluster, membership, offsets, topicIds, offsetsToSend),
        { isFinal: isOfMissingTopic },
      )
    try {
      await tracedCommit(this.#cluster.telemetry, groupId, offsets, () => commitWithClaim(claim, commit))
      if (channels.committed.hasSubscribers)
        channels.committed.publish({ groupId, memberId, offsets: offsetsOf(sent) })
      for (const one of sent) this.#history.stored(one)
    } finally {
      // An earlier attempt may have stored what the last one has left out.
      for (const one of commits) this.#history.failed(one)
    }
  }

  /**
   * Leaves out the partitions that may belong to another member, with a warning.
   * @throws KafkaError when none is left
   */
  #ownedOrThrow<T extends Checkpoint>(checkpoints: readonly T[], membership: Readonly<GroupMembership>): T[] {
    const isOwned = this.#ownership(membership)
    const owned = checkpoints.filter(isOwned)
    const foreign = checkpoints.find((one) => !isOwned(one))
    if (foreign === undefined) return owned
    if (owned.length === 0) throw notOwned(foreign)
    this.#cluster.delays.warn(
      { groupId: membership.groupId },
      `consumer: the commit leaves out partitions that this member does not own, such as ${partitionName(foreign.target)}`,
    )
    return owned
  }

  /**
   * Tells which partitions cannot belong to another member. A coordinator checks only the generation, so it would accept
   * any commit. A consumer that has not joined yet commits from outside the group, which succeeds only while that is empty.
   */
  #ownership({ memberId }: Readonly<GroupMembership>): (checkpoint: Checkpoint) => boolean {
    const { readers, revoked } = this.#progress
    const present = new Set(readers)
    return ({ reader, target }) => {
      if (reader !== null) return !reader.isLost && present.has(reader)
      if (revoked.wasRevoked(partitionName(target))) return false
      // kafkajs lets a member set the offsets of partitions that it has never read.
      return (
        memberId === '' ||
        this.#settings.extension !== undefined ||
        !isSubscribed(this.#settings, target.topic)
      )
    }
  }

  /** @param ownedMin how many of the partitions the member must still own for another attempt */
  #claim(live: Readonly<GroupMembership>, checkpoints: readonly Checkpoint[], ownedMin: number): CommitClaim {
    const { refreshEpoch } = live
    if (refreshEpoch === undefined) return { membership: { ...live } }
    const isOwner = (): boolean => {
      const owned = checkpoints.filter(this.#ownership(live))
      return owned.length >= ownedMin && owned.every(({ reader }) => reader !== null)
    }
    const renew = async () => {
      if (isOwner()) await refreshEpoch()
      return isOwner() ? { ...live } : null
    }
    return { membership: { ...live }, renew }
  }
}
