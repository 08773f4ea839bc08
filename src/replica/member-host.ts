/** The contract between the quorum members of a broker and the host that schedules them. */
import type { PendingReads } from '../io/pending-reads.ts'
import type { Clock } from '../io/world.ts'
import type { Message } from '../raft/message.ts'
import type { RoleName } from '../raft/role.ts'
import type { BacklogWindow } from './backlog-window.ts'
import type { DiskHealth } from './disk-health.ts'
import type { BrokerCondition } from './leader-choice.ts'
import type { LogEntries } from './log-entries.ts'
import type { ReplicaEvent } from './replica-event.ts'
import type { SyncQueue } from './sync-queue.ts'
import type { TransferQueue } from './transfer-queue.ts'
import type { WatermarkWriter } from './watermark-writer.ts'

/**
 * Slows down replication to followers that are not in sync, so that a reassignment leaves the network to clients.
 * Followers that commits wait for are never slowed down: those in sync, and all voters while no majority is in sync.
 */
export interface FollowerThrottle {
  appliesTo(replica: string, follower: number): boolean
  /** How long a leader waits before it reads more of `replica` for this follower, in ms; 0: not at all. */
  delayMs(replica: string, follower: number): number
  /** The size of one read, so that a low rate does not turn into bursts. */
  readBytesMax(replica: string, follower: number): number
  /**
   * Counts bytes of `replica` that are sent to a follower that is not in sync. A negative number corrects an estimate.
   */
  sent(replica: string, follower: number, bytes: number): void
}

/** What a member asks of its host. `ReplicaHost` implements it. */
export interface MemberHost {
  readonly clock: Clock
  readonly clientReads: PendingReads
  readonly syncs: SyncQueue
  readonly transfers: TransferQueue
  readonly watermarks: WatermarkWriter
  readonly throttle: FollowerThrottle | null
  /** The brokers that are out of disk space, which may include this one. */
  readonly outOfSpace: ReadonlySet<number>
  readonly diskHealth: DiskHealth
  conditionOf(broker: number): BrokerCondition
  nowMs(): number
  isConnected(broker: number): boolean
  backlogWindowOf(broker: number): BacklogWindow
  /** Something has happened to the member: `processReady` is called at the end of this turn. */
  markDirty(member: HostedMember): void
  /**
   * Called when a leader has appended a batch in memory. The host then calls `member.stageProposals` at the end of this
   * event-loop turn.
   */
  markProposed(member: HostedMember): void
  /** See `Replica.atEndOfTurn`. */
  atEndOfTurn(callback: () => void): void
  /** Like `markDirty`, but after `delayMs` or a little later. Of several calls, the earliest time counts. */
  scheduleReady(member: HostedMember, delayMs: number): void
  /** Schedules a call of the member's `syncDue` after `delayMs`, or a little later. */
  scheduleSync(member: HostedMember, delayMs: number): void
  /** The message is sent at the end of this turn, to the broker of member `to`. */
  post(from: HostedMember, to: number, message: Message<LogEntries>): void
  /** Tells the host that the member's `deadlineMs` may have changed. */
  deadlineChanged(member: HostedMember): void
  /** Tells the host that a member's leader, followers or voters may have changed. */
  peersChanged(): void
  /** Ends the broker's session, because the member cannot keep a quiesce promise; see broker-heartbeats.ts. */
  endSession(): void
  /** Unregisters a member that is closing. */
  remove(member: HostedMember): void
  report(event: ReplicaEvent): void
}

/**
 * The method that the host must call on a replica at the end of this event-loop turn. `processReady` includes the work
 * of `stageProposals`.
 */
export type DueWork = 'nothing' | 'stageProposals' | 'processReady'

/** What a host needs of a member. `QuorumMember` implements it. */
export interface HostedMember {
  readonly name: string
  readonly member: number
  readonly role: RoleName
  /** Only the host changes this. */
  due: DueWork
  /** When the member needs its next tick, in monotonic ms; Infinity for never. */
  readonly deadlineMs: number
  tick(nowMs: number): void
  /** See `RaftDriver.stageProposals`. */
  stageProposals(): void
  /** Whether a caller waits until its batch is written (`acks=1`). */
  readonly awaitsWrite: boolean
  /** See `Log.flush`. */
  flushLog(): void
  /** Writes, syncs and sends what the consensus core asks for, and notifies the callers that wait for the result. */
  processReady(nowMs: number): void
  /**
   * The host calls this when a scheduled sync is due: after `flush.ms`, or to retry a write that found the disk full.
   */
  syncDue(): void
}
