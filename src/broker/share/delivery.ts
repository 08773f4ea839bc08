/**
 * Delivers one partition to one share group, on its leader: connects the pure `SharePartition` with the log, the
 * clock and the stored state. It lives within one leader epoch and one state epoch.
 *
 * One fetch at a time may read and acquire: it *claims* the partition first. Waiting fetches are offered the claim in
 * their order of arrival, so new records wake one of them and not all. That is unrelated to `claimLeases`.
 */

import { Refused } from '../../base/errors.ts'
import type { ShareConfig } from '../../config/group-settings.ts'
import { Alarm } from '../../io/alarm.ts'
import { TaskScope } from '../../io/task-scope.ts'
import { withTimeout } from '../../io/waiting.ts'
import type { Random } from '../../io/world.ts'
import type { InclusiveRange, SharePartitionId } from '../../machines/share-state/state.ts'
import type { IsolationLevel, Partition, PartitionWatcher } from '../partitions/partition.ts'
import { isQueueOf } from '../partitions/queue-limit.ts'
import type { Acknowledgement } from './acknowledgements.ts'
import type { Acquisition } from './acquisition.ts'
import { Archiver, type DeadLetterSink } from './archiver.ts'
import { type AcquiredRecords, BatchReader, type ReadBudget } from './batch-reader.ts'
import type { FailureLog } from './failure-log.ts'
import { type RetryPolicy, retryPolicyOf } from './retry-policy.ts'
import type { DeletedRecords, InFlightRange, ShareCounters } from './share-metrics.ts'
import { type Released, SharePartition } from './share-partition.ts'
import { type LoaderHost, StateLoader } from './state-loader.ts'
import type { StateStore, WriteResult } from './state-store.ts'
import { StateWriter, type WrittenState } from './state-writer.ts'

/** A member closes its session by a request, or loses it with its connection. */
export type SessionEnd = 'closed' | 'disconnected'

interface ClaimingSession {
  readonly memberId: string
  readonly isClosed: boolean
}

/** What the member that reads has asked for. */
export interface ReadPreference {
  readonly prefersCommitted: boolean
}

export interface DeliveryHost extends LoaderHost {
  readonly random: Random
  readonly deadLetters: DeadLetterSink
  readonly store: Pick<StateStore, 'open' | 'write' | 'checkOwnership' | 'catchUp' | 'startOf'>
  readonly counters: ShareCounters
  readonly failures: Pick<FailureLog, 'add'>
  configOf(groupId: string): ShareConfig
  waitingLimitReached(delivery: Delivery): void
  recordsDeleted(delivery: Delivery, deleted: DeletedRecords): void
  deliveryClosed(delivery: Delivery): void
}

/** How often an idle session checks for a reset of its group's offsets, which a state write would otherwise reveal. */
const ownershipCheckMs = 30_000
/** The longest timer for a due time. Timers are monotonic, so this is how late a jump of the wall clock is noticed. */
const dueCheckMs = 1000
/** How long a member has to claim its leases on a new connection. It is also how late a crashed worker's jobs continue. */
export const reconnectGraceMs = 5000
/** How long a claim of leases waits for the state to load. */
const loadWaitMs = 1000
/** How long leases may await a write in a partition with one replica. Most are acknowledged sooner. */
const lazyStoreMs = 20
/** How long a shutdown waits for that write. */
const stopWaitMs = 1000

export class Delivery implements PartitionWatcher, WrittenState {
  readonly groupId: string
  readonly partition: Partition
  readonly #host: DeliveryHost
  readonly #opener: ReadPreference | null
  readonly #scope: TaskScope
  readonly #leaderEpoch: number
  readonly #loader: StateLoader
  readonly #writer: StateWriter
  readonly #reader: BatchReader
  readonly #archiver: Archiver
  readonly #expiryAlarm: Alarm
  readonly #dueAlarm: Alarm
  readonly #storeAlarm: Alarm
  readonly #loading: Promise<void>
  readonly #watchers = new Set<PartitionWatcher>()
  /** null until the state is loaded. */
  #share: SharePartition | null = null
  #stored = { stateEpoch: 0, version: 0, baseVersion: 0 }
  /** The monotonic time of the last write or ownership check. Both reveal a reset of the group's offsets. */
  #checkedAtMs: number
  #sessions = 0
  #claimant: object | null = null

  constructor(host: DeliveryHost, groupId: string, partition: Partition, opener: ReadPreference | null) {
    this.#host = host
    this.#opener = opener && { prefersCommitted: opener.prefersCommitted }
    this.groupId = groupId
    this.partition = partition
    this.#leaderEpoch = partition.replica.epoch
    this.#checkedAtMs = host.clock.monotonic()
    this.#scope = new TaskScope(host.clock)
    this.#loader = new StateLoader(host, this.#scope)
    this.#writer = new StateWriter(host.clock, this.#scope, this)
    this.#reader = new BatchReader(partition, host.clock)
    const { store, deadLetters } = host
    this.#archiver = new Archiver({
      source: this,
      scope: this.#scope,
      writer: this.#writer,
      store,
      deadLetters,
    })
    this.#expiryAlarm = new Alarm(host.clock, this.#scope, () => this.#expire())
    this.#dueAlarm = new Alarm(host.clock, this.#scope, () => this.#checkWaiting())
    this.#storeAlarm = new Alarm(host.clock, this.#scope, () => void this.#writer.markDirty())
    partition.watch(this)
    this.#loading = this.#load()
  }

  get isClosed(): boolean {
    return this.#scope.isCancelled
  }

  get config(): ShareConfig {
    return this.#host.configOf(this.groupId)
  }

  get startIsolation(): IsolationLevel {
    return this.#isolationOf(this.#opener)
  }

  /** Why the state cannot be loaded, if that is more than a delay. */
  get failure(): Refused | null {
    return this.#share === null ? this.#loader.failure : null
  }

  get inFlight(): number {
    return this.#share?.inFlight ?? 0
  }

  get waiting(): number {
    return this.#share?.waiting.size ?? 0
  }

  /** Returns null until the state is loaded. */
  inFlightRanges(): InFlightRange[] | null {
    return this.#share?.inFlightRanges() ?? null
  }

  /**
   * Registers a session that begins to fetch here, and returns the change that must be committed before it can `claim`.
   * That write reveals whether the group's offsets were reset or deleted since the state was loaded.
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
   * Periodically asks the coordinator whether the group was reset or deleted, and closes this delivery if so. A session
   * can outlast its consumer's membership, and without new records no write would reveal the reset.
   * The response also tells when there is memory for waiting records again.
   */
  async checkOwnership(): Promise<void> {
    const intervalMs = this.#share?.isAtWaitingLimit === true ? dueCheckMs : ownershipCheckMs
    if (this.#share === null || this.#host.clock.monotonic() < this.#checkedAtMs + intervalMs) return
    try {
      await this.#store((id) => this.#host.store.checkOwnership({ ...id, ...this.#stored }))
    } catch (error) {
      if (!(error instanceof Refused)) throw error
      if (error.code === 'FENCED_STATE_EPOCH') this.fenced()
    }
  }

  /** Tries to take the exclusive right to `acquire`. After success, `claimant` has to `unclaim` soon. */
  claim(claimant: object, attachedAt: number, reader: ReadPreference): boolean {
    if (this.#claimant === null && this.#writer.isCommitted(attachedAt) && this.#hasAvailable(reader))
      this.#claimant = claimant
    return this.#claimant === claimant
  }

  unclaim(claimant: object): void {
    if (this.#claimant !== claimant) return
    this.#claimant = null
    this.#offer()
  }

  /** About how many bytes follow the first available record. */
  availableBytes(reader: ReadPreference): number {
    return this.partition.bytesFrom(this.#nextOffset(), this.#isolationOf(reader))
  }

  /** Reads and locks records. The caller holds the claim, and releases the buffers. @throws Refused, Faulted */
  async acquire(
    acquisition: Acquisition,
    budget: ReadBudget,
    reader: ReadPreference,
  ): Promise<AcquiredRecords> {
    const share = this.#loaded()
    const acquired = await this.#reader.acquire(share, acquisition, this.#isolationOf(reader), budget)
    if (this.isClosed) return acquired
    this.#host.counters.acquiredRecords += acquisition.count
    if (acquisition.count > 0) this.#expiryAlarm.setBy(acquisition.options.deadlineMs)
    if (acquired.hasSkipped) this.#changed()
    return acquired
  }

  /**
   * Resolves when the records of an acquisition may be delivered. Its leases are then stored, so that the next leader
   * honors them. That write also proves that no other leader has taken the state over.
   * @throws Refused, after which they may be stored nevertheless
   */
  async storeLeases(): Promise<void> {
    if (!this.storesLazily) return await this.commit()
    // Nobody can take over, so only a restart needs the leases. That is not worth delaying each job by a sync.
    this.#storeAlarm.setBy(this.#host.clock.monotonic() + lazyStoreMs)
    await this.partition.replica.confirmLeadership()
  }

  /** Whether records are sent to a consumer without waiting until the consumer's leases on them are stored. */
  get storesLazily(): boolean {
    return this.partition.replica.voters.length <= 1
  }

  /**
   * Renews the leases that a member says it holds, and takes back its others. Resolves with the offsets that it has lost.
   * @throws Refused
   */
  async claimLeases(session: ClaimingSession, offsets: readonly number[]): Promise<number[]> {
    const { clock } = this.#host
    if (this.#share === null) await withTimeout(clock, this.#loading, loadWaitMs, () => {})
    if (this.isClosed) throw new Refused('NOT_LEADER_OR_FOLLOWER', 'the leader of the partition has changed')
    // The member may hold more by now, in the session that has replaced this one.
    if (session.isClosed) throw new Refused('SHARE_SESSION_NOT_FOUND', 'the share session has ended')
    if (this.#share === null)
      throw (
        this.failure ??
        new Refused('REQUEST_TIMED_OUT', "the group's coordinator has not sent the delivery state yet")
      )
    const deadlineMs = clock.monotonic() + this.config.recordLockDurationMs
    const { lost, hasChanged } = this.#share.claim(session.memberId, offsets, deadlineMs)
    this.#expiryAlarm.setBy(this.#share.deadlineMs)
    if (hasChanged) this.#changed()
    return lost
  }

  /** Undoes an acquisition whose records have not reached their member. */
  takeBack(memberId: string, ranges: readonly InclusiveRange[]): void {
    this.#loaded().takeBack(memberId, ranges)
    if (!this.isClosed) this.#changed()
  }

  /**
   * Applies acknowledgements at once. Returns whether they need a `commit`, which renewals do not.
   * @throws Refused
   */
  acknowledge(memberId: string, acknowledgements: readonly Acknowledgement[]): boolean {
    const { isRenewEnabled, recordLockDurationMs } = this.config
    const { clock, counters } = this.#host
    const renewals = acknowledgements.filter(
      ({ type, outcome }) => type === 'renew' && outcome === undefined,
    ).length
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
      this.#retryPolicy(),
    )
    counters.archivedRecords += archived
    for (const { type, firstOffset, lastOffset } of acknowledgements)
      counters.acknowledgedRecords[type] += lastOffset - firstOffset + 1
    if (renewals > 0) this.#expiryAlarm.setBy(renewedUntilMs)
    if (renewals === acknowledgements.length) return false
    this.#continue()
    // Write even if nothing changed: the offsets may be finished in memory only, or this leader may be fenced.
    return true
  }

  /** Resolves when the current state is durable. @throws Refused, after which it may be durable nevertheless */
  commit(): Promise<void> {
    return this.#writer.commit()
  }

  /** Plain locks end with their session, and back off unless the member has asked for that. Leases outlive a connection. */
  endSession(memberId: string, end: SessionEnd): void {
    const share = this.#share
    if (share === null) return
    const policy = this.#retryPolicy()
    const graceEndMs = this.#host.clock.monotonic() + reconnectGraceMs
    this.#released(
      end === 'closed'
        ? share.close(memberId, { ...policy, backoffMsAfter: null })
        : share.disconnect(memberId, graceEndMs, policy),
    )
    this.#expiryAlarm.setBy(share.deadlineMs)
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
    else this.#dropDeleted()
    this.#offer()
  }

  async write(): Promise<void> {
    const { counters } = this.#host
    // Give each attempt a new version, so that its success proves that this leader still owned the state when it began.
    const version = ++this.#stored.version
    const share = this.#loaded()
    const waiting = share.waiting.capture()
    const offset = Math.min(share.startOffset, share.archiving[0]?.firstOffset ?? Infinity)
    const state = {
      ...this.#stored,
      ...share.progress(),
      leases: share.leaseState(),
      waiting: waiting.changes,
    }
    this.#storeAlarm.cancel()
    counters.stateWrites++
    try {
      await this.#store((id) => this.#host.store.write({ ...id, ...state }))
    } catch (error) {
      counters.failedStateWrites++
      throw error
    }
    waiting.confirm()
    this.#stored.baseVersion = version
    if (isQueueOf(this.partition.topic, this.groupId) && !this.isClosed)
      this.partition.queueStart = { leaderEpoch: this.#leaderEpoch, offset }
  }

  written(): void {
    this.#offer()
    this.#closeIfUnused()
  }

  fenced(): void {
    this.close()
  }

  /** Ends the delivery and drops its locks. Waiting fetches wake, and look the partition up again. */
  close(): void {
    if (this.isClosed) return
    this.#scope.cancel()
    this.partition.unwatch(this)
    this.#host.deliveryClosed(this)
    for (const watcher of this.#watchers) watcher.partitionChanged()
  }

  /** Closes the delivery at a shutdown, and stores the leases that may still await their write. */
  async stop(): Promise<void> {
    this.close()
    if (!this.storesLazily || (this.#share?.leaseState().ranges.length ?? 0) === 0) return
    // Ignore a failure: the jobs are then delivered again.
    await Promise.allSettled([withTimeout(this.#host.clock, this.commit(), stopWaitMs, () => {})])
  }

  async #load(): Promise<void> {
    const opened = await this.#loader.load(this)
    if (opened === false || this.isClosed) return
    const { stateEpoch, version } = opened
    this.#stored = { stateEpoch, version, baseVersion: version }
    const { clock, failures } = this.#host
    const leaseDeadlineMs = clock.monotonic() + this.config.recordLockDurationMs
    this.#share = new SharePartition(opened, leaseDeadlineMs, (failure) => {
      const { topic, index } = this.partition
      failures.add(this.groupId, { topicId: topic.id, index, timeMs: Math.round(clock.now()), ...failure })
    })
    this.#expiryAlarm.setBy(this.#share.deadlineMs)
    this.partitionChanged()
    this.#continue()
  }

  async #store(call: (id: SharePartitionId) => Promise<WriteResult>): Promise<void> {
    const { groupId, partition } = this
    this.#checkedAtMs = this.#host.clock.monotonic()
    const id = { groupId, topicId: partition.topic.id, index: partition.index }
    const { waitingMax } = await call(id)
    const share = this.#loaded()
    share.isAtWaitingLimit = share.waiting.size > waitingMax
    if (share.isAtWaitingLimit) this.#host.waitingLimitReached(this)
  }

  #loaded(): SharePartition {
    if (this.#share !== null) return this.#share
    throw noLocks()
  }

  /** Without a reader, it is the group's level, at which a member sees the most. */
  #isolationOf(reader: ReadPreference | null): IsolationLevel {
    const { isolationLevel, hasIsolationLevel } = this.config
    return reader?.prefersCommitted === true && !hasIsolationLevel ? 'read_committed' : isolationLevel
  }

  #hasAvailable(reader: ReadPreference | null): boolean {
    const { partition } = this
    if (this.#share === null || this.isClosed || !partition.isReady) return false
    const [{ maxRecordLocks }, isolation] = [this.config, this.#isolationOf(reader)]
    return this.#reader.nextReadable(this.#share, this.#nextOffset(), maxRecordLocks, isolation) !== null
  }

  /** The first offset that a fetch can acquire. Waiting records become available here, when a fetch asks for them. */
  #nextOffset(): number {
    const share = this.#share
    if (share === null) return Infinity
    const { maxRecordLocks } = this.config
    const nowMs = this.#host.clock.now()
    if (share.wake(nowMs, maxRecordLocks, this.partition.localStart)) {
      if (share.waiting.needsWrite) this.#writer.markDirty()
      this.#setDueAlarm(nowMs)
    }
    return share.nextOffset(this.partition.start, maxRecordLocks)
  }

  #retryPolicy(): RetryPolicy {
    return retryPolicyOf(this, this.#host.clock.now(), this.#host.random)
  }

  #offer(): void {
    if (this.#watchers.size === 0 || this.#claimant !== null || !this.#hasAvailable(null)) return
    for (const watcher of this.#watchers) {
      watcher.partitionChanged()
      if (this.#claimant !== null) return
    }
  }

  #released({ released, archived }: Released): void {
    if (released + archived === 0) return
    this.#host.counters.archivedRecords += archived
    this.#changed()
  }

  #changed(): void {
    this.#writer.markDirty()
    this.#continue()
  }

  /** Starts what the current state calls for. */
  #continue(): void {
    this.#archiver.start(this.#loaded())
    // Set the alarm first, so that a record which it finds overdue is also due for the offer.
    this.#setDueAlarm(this.#host.clock.now())
    this.#offer()
  }

  #dropDeleted(): void {
    const deleted = this.#share?.advanceTo(this.partition.start) ?? null
    if (deleted === null) return
    this.#host.recordsDeleted(this, deleted)
    this.#writer.markDirty()
  }

  #expire(): void {
    const { clock, counters } = this.#host
    const share = this.#loaded()
    const expired = share.expire(clock.monotonic(), this.#retryPolicy())
    counters.expiredLocks += expired.released + expired.archived
    this.#expiryAlarm.setBy(share.deadlineMs)
    this.#released(expired)
  }

  #checkWaiting(): void {
    void this.checkOwnership()
    this.#continue()
  }

  #setDueAlarm(nowMs: number): void {
    if (this.waiting === 0) return
    const leftMs = this.#loaded().waiting.records.earliestMs - nowMs
    // A record that is overdue waits for a fetch or a free lock, and both look for due records themselves.
    this.#dueAlarm.setBy(
      this.#host.clock.monotonic() + (leftMs > 0 ? Math.min(leftMs, dueCheckMs) : dueCheckMs),
    )
  }

  /** Waiting records keep the delivery open, so that their deletion is reported and a worker need not load them again. */
  #closeIfUnused(): void {
    if (this.#sessions > 0 || !this.#writer.isIdle) return
    const share = this.#share
    if (
      share === null ||
      (share.deadlineMs === Infinity && share.waiting.size + share.archiving.length === 0)
    )
      this.close()
  }
}

export function noLocks(): Refused {
  return new Refused(
    'INVALID_RECORD_STATE',
    'this member holds no locks in the partition: they have expired, or the leader has changed',
  )
}
