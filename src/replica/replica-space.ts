/**
 * What a lack of disk space means for one replica. docs/internals/full-disks.md has the reasons.
 *
 *     state       when                                     as a leader               as a follower
 *     available
 *     low         its broker is out of space               hands over                is sent only marks
 *     blocked     a write of its log has found no space    hands over, or resigns    accepts no more entries
 *
 * A replica that is not available also lets the others campaign first. The state follows from the disk and is not
 * stored, so it ends by itself.
 *
 * A mark that advances the log start cannot overtake the records before it. A replica that cannot write those learns of
 * the deletion directly instead (`deletionFor`, `accept`).
 */
import { Refused } from '../base/errors.ts'
import { brokerOf } from '../base/member.ts'
import type { Log } from '../log/log.ts'
import { localStartOf, type ManifestState } from '../log/state/manifest.ts'
import { members } from '../raft/membership.ts'
import type { AppendRequest } from '../raft/message.ts'
import { reachedByMajority } from '../raft/quorum.ts'
import type { Raft } from '../raft/raft.ts'
import type { LogEntries } from './log-entries.ts'
import type { HostedMember, MemberHost } from './member-host.ts'

export type SpaceState = 'available' | 'low' | 'blocked'

/** The leader of `epoch` permits a follower to delete its records below `start`. */
export interface EarlyDeletion {
  readonly epoch: number
  readonly start: number
  /** The leader's manifest, which lists those of the records that are in the object store; null if it is not tiered. */
  readonly manifest: ManifestState | null
}

interface Member extends HostedMember {
  readonly log: Log
  readonly hasMachine: boolean
}

export class ReplicaSpace {
  readonly #member: Member
  readonly #raft: Raft<LogEntries>
  readonly #host: MemberHost
  /** The start of the deletion that was accepted in this turn; 0 for none. */
  #acceptedStart = 0

  constructor(member: Member, raft: Raft<LogEntries>, host: MemberHost) {
    this.#member = member
    this.#raft = raft
    this.#host = host
  }

  get state(): SpaceState {
    if (this.#member.log.writeStall !== null) return 'blocked'
    return this.hasSpace(this.#raft.id) ? 'available' : 'low'
  }

  /** Whether the broker of `member` has disk space, as far as this one knows. */
  hasSpace(member: number): boolean {
    const { outOfSpace } = this.#host
    return outOfSpace.size === 0 || !outOfSpace.has(brokerOf(member))
  }

  // On the leader

  /** Whether a record can be committed only with the help of a voter that is out of space. */
  get lacksMajority(): boolean {
    const raft = this.#raft
    const isBlocked = this.#member.log.writeStall !== null
    if (raft.role !== 'leader' || (!isBlocked && this.#host.outOfSpace.size === 0)) return false
    const { membership, id } = raft
    const hasSpace = (voter: number): boolean => (voter === id ? !isBlocked : this.hasSpace(voter))
    if (members(membership).every(hasSpace)) return false
    const inSync = raft.inSyncVoters(this.#host.nowMs())
    // The core does not say whether the outgoing voters of a joint membership are in sync.
    const keepsUp = (voter: number): boolean => inSync.includes(voter) || !membership.voters.includes(voter)
    return reachedByMajority(membership, (voter) => Number(hasSpace(voter) && keepsUp(voter))) === 0
  }

  /** The refusal for new records while they could not be committed; else null. */
  refusal(partition: string): Refused | null {
    const { writeStall } = this.#member.log
    if (writeStall !== null)
      return new Refused('KAFKA_STORAGE_ERROR', `${partition} cannot be written now: ${writeStall.message}`)
    if (!this.lacksMajority) return null
    const full = members(this.#raft.membership).filter((voter) => !this.hasSpace(voter))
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
    if (this.hasSpace(follower) || this.#member.hasMachine) return false
    return !(this.lacksMajority && members(this.#raft.membership).includes(follower))
  }

  /** What the follower on `broker` may delete, if its log begins at `start`; null for nothing. */
  deletionFor(broker: number, start: number): EarlyDeletion | null {
    const raft = this.#raft
    const { log, hasMachine } = this.#member
    if (raft.role !== 'leader' || hasMachine) return null
    const follower = raft.followerStatuses(this.#host.nowMs()).findLast(({ id }) => brokerOf(id) === broker)
    // Stay within what the follower has matched, because the rest of its log may be a different history.
    const end = Math.min(this.#decidedStart(), log.offsetAt(follower?.durable ?? 0))
    if (end <= start) return null
    return { epoch: raft.epoch, start: end, manifest: log.manifest.revision > 0 ? log.manifest : null }
  }

  /**
   * The newest log start that is committed. Without a majority that has space, one that is only proposed counts too,
   * because its commit may need the space that it frees. A tiered log always waits for the commit, which changes its
   * manifest.
   */
  #decidedStart(): number {
    const { log } = this.#member
    let start = localStartOf(log.manifest)
    if (log.manifest.revision > 0 || !this.lacksMajority) return start
    for (const { mark } of log.marksBetween(this.#raft.highWatermark, log.endPosition))
      if (mark.kind === 'logStart') start = Math.max(start, mark.offset)
    return start
  }

  // On a follower

  /**
   * Whether to let a voter with disk space campaign first. This member is not barred, because it may have the only
   * complete log.
   */
  get yieldsElection(): boolean {
    const { membership, id } = this.#raft
    const isBetter = (voter: number): boolean =>
      voter !== id && this.hasSpace(voter) && this.#host.isConnected(brokerOf(voter))
    return this.state !== 'available' && membership.voters.some(isBetter)
  }

  /**
   * Whether to drop an append, so that a blocked log does not grow in memory. One that overlaps the log is accepted,
   * because it may truncate what could not be written.
   */
  drops({ from, entries }: AppendRequest<LogEntries>): boolean {
    return entries !== null && this.#member.log.writeStall !== null && from >= this.#raft.endPosition
  }

  /** Carries out a deletion at the end of this turn, if `broker` still leads in its epoch. */
  accept(broker: number, { epoch, start, manifest }: EarlyDeletion): void {
    const raft = this.#raft
    if (epoch !== raft.epoch || brokerOf(raft.leaderId) !== broker || raft.isInstalling) return
    if (manifest !== null) this.#member.log.adoptManifest(manifest)
    this.#acceptedStart = start
    this.#host.markDirty(this.#member)
  }

  /** The log start to which this replica may advance ahead of its marks; 0 for none. Called at the end of a turn. */
  takeEarlyStart(): number {
    const accepted = this.#acceptedStart
    this.#acceptedStart = 0
    const isStalled = this.#member.log.writeStall !== null && !this.#member.hasMachine && this.lacksMajority
    if (isStalled) return this.#decidedStart()
    return this.#raft.isInstalling ? 0 : accepted
  }
}
