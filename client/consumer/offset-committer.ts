/** Commits offsets: those of processed records periodically, any others when the application asks for it. */

import type { CancellationScope } from '../base/cancellation-scope.ts'
import { describeValue } from '../base/describe-value.ts'
import { channels } from '../base/diagnostics.ts'
import { asKafkaError, InvalidArgument } from '../base/errors.ts'
import type { OffsetToCommit } from '../base/offsets.ts'
import { checkPartition, partitionName } from '../base/partition.ts'
import type { Timer } from '../base/transport.ts'
import type { Cluster } from '../connection/cluster.ts'
import type { ConsumerSettings } from './consumer-settings.ts'
import type { Fetcher } from './fetcher.ts'
import { type CommitClaim, commitOffsets, commitWithClaim, type GroupMembership } from './group-offsets.ts'
import { isOfDeletedTopic, type PartitionReader } from './partition-reader.ts'

export interface UncommittedOffsets {
  readonly claim: CommitClaim
  readonly offsets: readonly OffsetToCommit[]
  readonly committed: () => void
}

const noGroup = () => new InvalidArgument('groupId is needed to commit offsets')

export class OffsetCommitter {
  readonly #cluster: Cluster
  readonly #settings: ConsumerSettings
  readonly #scope: CancellationScope
  readonly #fetcher: Pick<Fetcher, 'readers'>
  /** null without a group. */
  readonly #membership: Readonly<GroupMembership> | null
  /** The latest offset to commit, by partition. */
  readonly #newest = new Map<string, OffsetToCommit>()
  #timer: Timer | null = null
  #isStopped = false

  constructor(
    cluster: Cluster,
    settings: ConsumerSettings,
    scope: CancellationScope,
    fetcher: Pick<Fetcher, 'readers'>,
    membership: Readonly<GroupMembership> | null,
  ) {
    this.#cluster = cluster
    this.#settings = settings
    this.#scope = scope
    this.#fetcher = fetcher
    this.#membership = membership
  }

  /** Starts to commit every `autoCommitIntervalMs`. */
  start(): void {
    if (!this.#settings.autoCommit) return
    this.#timer = this.#scope.setTimer(this.#settings.autoCommitIntervalMs, () => {
      void this.commitProcessed().then(() => {
        if (!this.#isStopped) this.start()
      })
    })
  }

  stop(): void {
    this.#isStopped = true
    this.#timer?.cancel()
  }

  /**
   * Commits the offsets of processed records if `autoCommit` is on. Never rejects: the next commit includes
   * what failed.
   */
  async commitProcessed(): Promise<void> {
    if (!this.#settings.autoCommit) return
    const offsets = this.#presentReaders()
      .filter(({ processed, committed, isLost }) => !isLost && processed >= 0 && processed !== committed)
      .map(({ topic, partition, processed: offset, processedEpoch: leaderEpoch }) => ({
        topic,
        partition,
        offset,
        leaderEpoch,
      }))
    try {
      await this.commit(offsets)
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
   * Commits the offsets of all delivered records, including the loop's current one.
   * @throws KafkaError
   */
  commitDelivered(): Promise<void> {
    return this.commit(this.#deliveredOffsets())
  }

  /**
   * What `commitDelivered` would commit, for a transaction that does so instead. It calls `committed` afterwards.
   * @throws InvalidArgument
   */
  uncommitted(): UncommittedOffsets {
    if (this.#membership === null) throw noGroup()
    if (this.#settings.autoCommit)
      throw new InvalidArgument('a consumer whose offsets are part of transactions needs autoCommit: false')
    const offsets = this.#deliveredOffsets()
    return {
      claim: this.#claim(this.#membership, offsets),
      offsets,
      committed: () => this.#markCommitted(offsets),
    }
  }

  #deliveredOffsets(): OffsetToCommit[] {
    return this.#presentReaders()
      .filter(({ delivered, committed }) => delivered >= 0 && delivered !== committed)
      .map(({ topic, partition, delivered: offset, deliveredEpoch: leaderEpoch }) => ({
        topic,
        partition,
        offset,
        leaderEpoch,
      }))
  }

  /**
   * Leaves out partitions whose topic was deleted: under the same name there may soon be another topic, in which
   * the offset means other records.
   */
  #presentReaders(): readonly PartitionReader[] {
    const { metadata } = this.#cluster
    return this.#fetcher.readers.filter(
      (reader) => reader.missingSince === null && !isOfDeletedTopic(reader, metadata),
    )
  }

  /** @throws KafkaError */
  async commit(offsets: readonly OffsetToCommit[]): Promise<void> {
    if (offsets.length === 0) return
    if (this.#membership === null) throw noGroup()
    for (const { partition, offset } of offsets) {
      checkPartition(partition)
      if (!Number.isSafeInteger(offset) || offset < 0)
        throw new InvalidArgument(`offset must be a whole number from 0, not ${describeValue(offset)}`)
    }
    const claim = this.#claim(this.#membership, offsets)
    const { groupId, memberId } = claim.membership
    for (const offset of offsets) this.#newest.set(partitionName(offset), offset)
    let sent = offsets
    await commitWithClaim(claim, (membership) =>
      this.#cluster.retry(
        `commit for group ${groupId}`,
        () => {
          // A retry must not undo a later commit.
          sent = offsets.map((offset) => this.#newest.get(partitionName(offset)) ?? offset)
          return commitOffsets(this.#cluster, membership, sent)
        },
        // A deleted topic will not return.
        { isFinal: ({ code }) => code === 'UNKNOWN_TOPIC_OR_PARTITION' },
      ),
    )
    if (channels.committed.hasSubscribers) channels.committed.publish({ groupId, memberId, offsets: sent })
    this.#markCommitted(sent)
  }

  #claim(live: Readonly<GroupMembership>, offsets: readonly OffsetToCommit[]): CommitClaim {
    const { refreshEpoch } = live
    if (refreshEpoch === undefined) return { membership: { ...live } }
    const names = new Set(offsets.map(partitionName))
    const readers = this.#fetcher.readers.filter(({ name }) => names.has(name))
    const isOwner = (): boolean => {
      const present = new Set(this.#fetcher.readers)
      return readers.length === names.size && readers.every((reader) => present.has(reader) && !reader.isLost)
    }
    const renew = async () => {
      if (isOwner()) await refreshEpoch()
      return isOwner() ? { ...live } : null
    }
    return { membership: { ...live }, renew }
  }

  #markCommitted(offsets: readonly OffsetToCommit[]): void {
    for (const offset of offsets) {
      const reader = this.#fetcher.readers.find((r) => r.name === partitionName(offset))
      if (reader === undefined) continue
      reader.committed = offset.offset
      // A commit by hand declares all earlier records processed.
      if (offset.offset <= reader.processed) continue
      reader.processed = offset.offset
      reader.processedEpoch = offset.leaderEpoch ?? -1
    }
  }
}
