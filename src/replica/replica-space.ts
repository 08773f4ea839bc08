/**
 * Decides how a replica behaves when disk space runs out. docs/internals/storage.md#full-disks has the reasons.
 *
 *     state       when                                 as a leader                        as a follower
 *     available
 *     low         its broker is out of space           transfers leadership               is sent no records
 *     stalled     a log write failed on a full disk    transfers leadership, or resigns   accepts no more entries
 *
 * A 'low' or 'stalled' replica also lets the others campaign first. The state is not stored, and ends when the disk has
 * space again.
 *
 * The log entry that advances the log start is replicated after the records before it. A follower that has no space for
 * those records would never get that entry, so the leader tells it directly what to delete (`deletionFor`, `accept`).
 */
import { DiskHung, type OutOfResources, Refused } from '../base/errors.ts'
import { brokerOf } from '../base/member.ts'
import type { Log } from '../log/log.ts'
import { localStartOf, type ManifestState, uploadedEnd } from '../log/state/manifest.ts'
import type { LeaderView } from '../raft/leader.ts'
import { members } from '../raft/membership.ts'
import type { AppendRequest } from '../raft/message.ts'
import { reachedByMajority } from '../raft/quorum.ts'
import type { LogEntries } from './log-entries.ts'
import type { MemberContext } from './member-context.ts'

export type SpaceState = 'available' | 'low' | 'stalled'

/** The leader of `epoch` permits a follower to delete its records below `start`. */
export interface EarlyDeletion {
  readonly epoch: number
  readonly start: number
  /** The leader's manifest, which lists those of the records that are in the object store; null if it is not tiered. */
  readonly manifest: ManifestState | null
}

/**
 * Why the log cannot be written, unless its disk has hung. A hang is left to disk-health.ts: meanwhile a leader holds
 * records in memory, up to its limit of uncommitted bytes, as it does during a slow sync.
 */
export function shortageOf({ writeStall }: Pick<Log, 'writeStall'>): OutOfResources | null {
  return writeStall instanceof DiskHung ? null : writeStall
}

export class ReplicaSpace {
  readonly #context: MemberContext

  constructor(context: MemberContext) {
    this.#context = context
  }

  get state(): SpaceState {
    if (shortageOf(this.#context.log) !== null) return 'stalled'
    return this.hasSpace(this.#context.raft.id) ? 'available' : 'low'
  }

  /** Whether the broker of `member` has disk space, as far as this one knows. */
  hasSpace(member: number): boolean {
    const { outOfSpace } = this.#context.host
    return outOfSpace.size === 0 || !outOfSpace.has(brokerOf(member))
  }

  /**
   * Whether this replica is out of disk space, or is the leader and cannot commit because too few voters have space.
   */
  get isShort(): boolean {
    return this.state !== 'available' || this.lacksMajority
  }

  /** Waits for a read on behalf of a client. @throws DiskHung */
  unlessDiskHangs<Value>(read: Promise<Value>): Promise<Value> {
    return this.#context.host.clientReads.waitFor(read)
  }

  // On the leader

  /** Whether a record can be committed only with the help of a voter that is out of space. */
  get lacksMajority(): boolean {
    const { raft, log, host } = this.#context
    const isAnyDiskFull = shortageOf(log) !== null || host.outOfSpace.size > 0
    return isAnyDiskFull && raft.leader !== null && this.#needsFullVoter(raft.leader)
  }

  #needsFullVoter(leader: LeaderView): boolean {
    const { membership, id } = this.#context.raft
    const isStalled = shortageOf(this.#context.log) !== null
    const hasSpace = (voter: number): boolean => (voter === id ? !isStalled : this.hasSpace(voter))
    if (members(membership).every(hasSpace)) return false
    const inSync = leader.inSyncVoters(this.#context.host.nowMs())
    // The core does not say whether the outgoing voters of a joint membership are in sync.
    const keepsUp = (voter: number): boolean => inSync.includes(voter) || !membership.voters.includes(voter)
    return reachedByMajority(membership, (voter) => Number(hasSpace(voter) && keepsUp(voter))) === 0
  }

  /**
   * Returns the error with which to reject new records when full disks prevent committing them; otherwise null.
   * @param mayUseReserve whether a voter with a full disk may store the records in the space kept for emergencies
   */
  refusal(partition: string, mayUseReserve = false): Refused | null {
    const shortage = shortageOf(this.#context.log)
    if (shortage !== null)
      return new Refused('KAFKA_STORAGE_ERROR', `${partition} cannot be written now: ${shortage.message}`)
    return mayUseReserve || !this.lacksMajority ? null : this.#tooFewWithSpace(partition)
  }

  #tooFewWithSpace(partition: string): Refused {
    const full = members(this.#context.raft.membership).filter((voter) => !this.hasSpace(voter))
    return new Refused(
      'KAFKA_STORAGE_ERROR',
      `too few replicas of ${partition} can store records, because the disk is full on ` +
        `broker ${full.map(brokerOf).join(' and ')}; records are accepted again when there is enough disk space`,
    )
  }

  /**
   * Whether `follower` is sent no records now. One that is out of space still gets those that cannot be committed
   * without it, and the changes of a machine. Its broker keeps a reserve for both.
   */
  isPaused(follower: number): boolean {
    if (this.hasSpace(follower) || this.#context.hasMachine) return false
    return !(this.lacksMajority && members(this.#context.raft.membership).includes(follower))
  }

  /** What the follower on `broker` may delete, if its log begins at `start`; null for nothing. */
  deletionFor(broker: number, start: number): EarlyDeletion | null {
    const { log, raft, hasMachine } = this.#context
    if (raft.leader === null || hasMachine) return null
    const follower = raft.leader
      .followerStatuses(this.#context.host.nowMs())
      .findLast(({ id }) => brokerOf(id) === broker)
    // Stay within what the follower has matched, because the rest of its log may be a different history.
    const end = Math.min(this.#decidedStart(), log.offsetAt(follower?.durable ?? 0))
    if (end <= start) return null
    return { epoch: raft.epoch, start: end, manifest: log.manifest.revision > 0 ? log.manifest : null }
  }

  /**
   * Returns the offset below which local records may be deleted: the newest committed log start. If no majority has
   * disk space, an uncommitted log start counts too, because its commit may need the space that the deletion frees.
   */
  #decidedStart(): number {
    const { log, raft } = this.#context
    let start = localStartOf(log.manifest)
    if (!this.lacksMajority) return start
    for (const { controlEntry } of log.controlEntriesBetween(raft.highWatermark, log.endPosition)) {
      if (controlEntry.kind === 'logStart') start = Math.max(start, controlEntry.offset)
      else if (controlEntry.kind === 'manifest' && controlEntry.change.type === 'localStart')
        start = Math.max(start, Math.min(controlEntry.change.offset, uploadedEnd(log.manifest)))
    }
    return start
  }

  /**
   * Normally the leader deletes records only after the deletion is committed. Full disks can prevent that commit. In
   * that case, this getter returns the offset below which the leader may delete at once; otherwise null.
   *
   * Such an early deletion also needs one of these reasons:
   * - The leader's own disk is full.
   * - A voter with a full disk would otherwise have to copy the deleted records.
   * - The leader is newly elected, and the previous leader may have acknowledged the deletion.
   */
  get leaderEarlyStart(): number | null {
    const { log, raft, hasMachine } = this.#context
    const { leader } = raft
    if (leader === null || hasMachine || !this.lacksMajority) return null
    const start = this.#decidedStart()
    if (start <= log.start) return null
    const isFullAndBehind = (voter: number): boolean =>
      !this.hasSpace(voter) && leader.durableOf(voter) < log.positionOf(start)
    const isDue = shortageOf(log) !== null || members(raft.membership).some(isFullAndBehind) || !raft.isReady
    return isDue ? start : null
  }

  // On a follower

  /**
   * Whether to let a voter with disk space campaign first. This member is not barred, because it may have the only
   * complete log.
   */
  get yieldsElection(): boolean {
    const { membership, id } = this.#context.raft
    const isBetter = (voter: number): boolean =>
      voter !== id && this.hasSpace(voter) && this.#context.host.isConnected(brokerOf(voter))
    return (
      (this.state !== 'available' || this.#context.host.diskHealth.hang !== null) &&
      membership.voters.some(isBetter)
    )
  }

  /**
   * Whether to drop an append request because the disk is full, so that unwritten entries do not pile up in memory. A
   * request that overlaps the log is accepted, because it may truncate the entries that could not be written.
   */
  drops({ from }: AppendRequest<LogEntries>): boolean {
    return this.#context.log.writeStall !== null && from >= this.#context.raft.endPosition
  }

  /** Carries out a deletion at the end of this turn, if `broker` still leads in its epoch. */
  accept(broker: number, { epoch, start, manifest }: EarlyDeletion): void {
    const { raft } = this.#context
    if (epoch !== raft.epoch || brokerOf(raft.leaderId) !== broker || raft.isInstalling) return
    if (manifest !== null) this.#context.log.adoptManifest(manifest)
    this.#context.notify({ type: 'deletionAccepted', start })
  }
}
