/**
 * A share partition at work on the leader of its partition: connects the pure `SharePartition` with the log, the
 * clock and the stored state. It lives within one leader epoch and one state epoch.
 *
 * One fetch at a time may read and acquire: it *claims* the partition first. Waiting fetches are offered the claim in
 * their order of arrival, so new records wake one of them and not all.
 */
import { Refused } from '../../base/errors.ts'
import type { ShareCounters } from '../../base/share-metrics.ts'
import type { ShareConfig } from '../../config/group-settings.ts'
import type { Clock, Timer } from '../../io/world.ts'
import type { WriteShareState } from '../../machines/share-state/commands.ts'
import type { SharePartitionId } from '../../machines/share-state/state.ts'
import type { Partition, PartitionWatcher } from '../partitions/partition.ts'
import type { Acknowledgement } from './acknowledgements.ts'
import type { Acquisition } from './acquisition.ts'
import { type AcquiredRecords, BatchReader, type ReadBudget } from './batch-reader.ts'
import { type Released, SharePartition } from './share-partition.ts'
import { StateLoader } from './state-loader.ts'
import type { StateStore } from './state-store.ts'
import { StateWriter, type WrittenState } from './state-writer.ts'

export interface DeliveryHost {
  readonly clock: Clock
  readonly store: Pick<StateStore, 'open' | 'write' | 'catchUp'>
  readonly counters: ShareCounters
  configOf(groupId: string): ShareConfig
  deliveryClosed(delivery: Delivery): void
}

/** An idle share session checks this often whether its group's offsets were reset, because it writes no state. */
const ownershipCheckMs = 30_000

export class Delivery implements PartitionWatcher, WrittenState {
  readonly groupId: string
  readonly partition: Partition
  isClosed = false
  readonly #host: DeliveryHost
  readonly #leaderEpoch: number
  readonly #loader: StateLoader
  readonly #writer: StateWriter
  readonly #reader: BatchReader
  readonly #watchers = new Set<PartitionWatcher>()
  /** null until the state is loaded. */
  #share: SharePartition | null = null
  #stored = { stateEpoch: 0, version: 0 }
  /** When the coordinator was last asked in a way that reveals a reset, in monotonic ms. */
  #checkedAtMs: number
  #sessions = 0
  #claimant: object | null = null
  #expiry: { readonly timer: Timer; readonly atMs: number } | null = null

  constructor(host: DeliveryHost, groupId: string, partition: Partition) {
    this.#host = host
    this.groupId = groupId
    this.partition = partition
    this.#leaderEpoch = partition.replica.epoch
    this.#checkedAtMs = host.clock.monotonic()
    this.#loader = new StateLoader(host.clock, host.store)
    this.#writer = new StateWriter(host.clock, this)
    this.#reader = new BatchReader(partition)
    partition.watch(this)
    void this.#load()
  }

  get config(): ShareConfig {
    return this.#host.configOf(this.groupId)
  }

  /** Why the state cannot be loaded, if that is more than a delay. */
  get failure(): Refused | null {
    return this.#share === null ? this.#loader.failure : null
  }

  get inFlight(): number {
    return this.#share?.inFlight ?? 0
  }

  /**
   * A session begins to fetch here. The group's offsets may have been reset or deleted since the state was loaded,
   * which only a write reveals. Returns the change that must be committed before the session can `claim`.
   */
  attach(): number {
    this.#sessions++
    return this.#share === null ? 0 : this.#writer.markDirty()
  }

  detach(): void {
    this.#sessions--
    this.#closeIfUnused()
  }

  /**
   * A session can outlast the membership of its consumer, and so a reset or deletion of the group. Without new records
   * it causes no write that would reveal that.
   */
  async checkOwnership(): Promise<void> {
    if (this.#share === null || this.#host.clock.monotonic() < this.#checkedAtMs + ownershipCheckMs) return
    try {
      // The coordinator checks the state epoch of an outdated version, and stores nothing.
      await this.#store({ ...this.#stored, version: 0, endOffset: 0, unfinished: [] })
    } catch (error) {
      if (!(error instanceof Refused)) throw error
      if (error.code === 'FENCED_STATE_EPOCH') this.fenced()
    }
  }

  /** Whether `claimant` may `acquire` now. If so, it has to `unclaim` soon. */
  claim(claimant: object, attachedAt: number): boolean {
    if (this.#claimant === null && this.#writer.isCommitted(attachedAt) && this.#hasAvailable())
      this.#claimant = claimant
    return this.#claimant === claimant
  }

  unclaim(claimant: object): void {
    if (this.#claimant !== claimant) return
    this.#claimant = null
    this.#offer()
  }

  /** About how many bytes follow the first available record. */
  availableBytes(): number {
    const { maxRecordLocks, isolationLevel } = this.config
    const offset = this.#share?.nextOffset(this.partition.start, maxRecordLocks) ?? Infinity
    return this.partition.bytesFrom(offset, isolationLevel)
  }

  /** The caller holds the claim, and releases the buffers of the result. @throws Refused, Faulted */
  async acquire(acquisition: Acquisition, budget: ReadBudget): Promise<AcquiredRecords> {
    const share = this.#loaded()
    const acquired = await this.#reader.acquire(share, acquisition, this.config.isolationLevel, budget)
    if (this.isClosed) return acquired
    this.#host.counters.acquiredRecords += acquisition.count
    if (acquisition.count > 0) this.#expireAt(acquisition.options.deadlineMs)
    if (acquired.hasSkipped) this.#writer.markDirty()
    return acquired
  }

  /**
   * Takes effect at once, and resolves when the result is durable: with true if that took a write, which renewals do not.
   * @throws Refused
   */
  async acknowledge(memberId: string, acknowledgements: readonly Acknowledgement[]): Promise<boolean> {
    const { isRenewEnabled, recordLockDurationMs, deliveryCountLimit } = this.config
    const { clock, counters } = this.#host
    const renewals = acknowledgements.filter(({ type }) => type === 'renew').length
    if (renewals > 0 && !isRenewEnabled)
      throw new Refused(
        'INVALID_RECORD_STATE',
        'this group may not renew locks (share.renew.acknowledge.enable)',
      )
    const renewedUntilMs = clock.monotonic() + recordLockDurationMs
    const { archived } = this.#loaded().acknowledge(
      memberId,
      acknowledgements,
      renewedUntilMs,
      deliveryCountLimit,
    )
    counters.archivedRecords += archived
    for (const { type, firstOffset, lastOffset } of acknowledgements)
      counters.acknowledgedRecords[type] += lastOffset - firstOffset + 1
    if (renewals > 0) this.#expireAt(renewedUntilMs)
    if (renewals === acknowledgements.length) return false
    // Also without a change: the offsets may be finished in memory only, or this leader may be fenced.
    const committed = this.#writer.commit()
    this.#offer()
    await committed
    return true
  }

  /** Makes the records of a member available again. */
  release(memberId: string): void {
    if (this.#share !== null) this.#released(this.#share.release(memberId, this.config.deliveryCountLimit))
  }

  watch(watcher: PartitionWatcher): void {
    this.#watchers.add(watcher)
  }

  unwatch(watcher: PartitionWatcher): void {
    this.#watchers.delete(watcher)
  }

  partitionChanged(): void {
    const { partition } = this
    if (partition.refusal(this.#leaderEpoch) !== null) this.close()
    else if (this.#share?.advanceTo(partition.start) === true) this.#writer.markDirty()
    this.#offer()
  }

  async write(): Promise<void> {
    const { counters } = this.#host
    // Each attempt has a new version, so that its success proves that the state was ours after it began.
    this.#stored.version++
    counters.stateWrites++
    try {
      await this.#store({ ...this.#stored, ...this.#loaded().progress() })
    } catch (error) {
      counters.failedStateWrites++
      throw error
    }
  }

  written(): void {
    this.#offer()
    this.#closeIfUnused()
  }

  fenced(): void {
    this.close()
  }

  /** Locks are dropped. Waiting fetches wake, and find the partition anew. */
  close(): void {
    if (this.isClosed) return
    this.isClosed = true
    this.partition.unwatch(this)
    this.#loader.close()
    this.#writer.close()
    this.#expiry?.timer.cancel()
    this.#host.deliveryClosed(this)
    for (const watcher of this.#watchers) watcher.partitionChanged()
  }

  async #load(): Promise<void> {
    const opened = await this.#loader.load(this)
    if (opened === null || this.isClosed) return
    const { stateEpoch, version } = opened
    this.#stored = { stateEpoch, version }
    this.#share = new SharePartition(opened)
    this.partitionChanged()
  }

  #store(state: Omit<WriteShareState, keyof SharePartitionId>): Promise<void> {
    const { groupId, partition } = this
    this.#checkedAtMs = this.#host.clock.monotonic()
    return this.#host.store.write({ groupId, topicId: partition.topic.id, index: partition.index, ...state })
  }

  #loaded(): SharePartition {
    if (this.#share !== null) return this.#share
    throw noLocks()
  }

  #hasAvailable(): boolean {
    const { partition } = this
    if (this.#share === null || this.isClosed || !partition.isReady) return false
    const { maxRecordLocks, isolationLevel } = this.config
    return this.#reader.canRead(this.#share.nextOffset(partition.start, maxRecordLocks), isolationLevel)
  }

  #offer(): void {
    if (this.#watchers.size === 0 || this.#claimant !== null || !this.#hasAvailable()) return
    for (const watcher of this.#watchers) {
      watcher.partitionChanged()
      if (this.#claimant !== null) return
    }
  }

  #released({ released, archived }: Released): void {
    if (released + archived === 0) return
    this.#host.counters.archivedRecords += archived
    this.#writer.markDirty()
    this.#offer()
  }

  /** One timer serves all locks. It is not moved when locks end early, so it may fire for nothing. */
  #expireAt(atMs: number): void {
    if (atMs >= (this.#expiry?.atMs ?? Infinity)) return
    const { clock, counters } = this.#host
    this.#expiry?.timer.cancel()
    const timer = clock.setTimer(Math.max(1, Math.ceil(atMs - clock.monotonic())), () => {
      const share = this.#loaded()
      const expired = share.expire(clock.monotonic(), this.config.deliveryCountLimit)
      counters.expiredLocks += expired.released + expired.archived
      this.#expiry = null
      this.#expireAt(share.deadlineMs)
      this.#released(expired)
    })
    this.#expiry = { timer, atMs }
  }

  #closeIfUnused(): void {
    if (this.#sessions === 0 && this.#writer.isIdle && (this.#share?.deadlineMs ?? Infinity) === Infinity)
      this.close()
  }
}

export function noLocks(): Refused {
  return new Refused(
    'INVALID_RECORD_STATE',
    'this member holds no locks in the partition: they have expired, or the leader has changed',
  )
}
