/**
 * A replica is one member of a Raft group (a *quorum*). It consists of the consensus core (src/raft), its log
 * (src/log), and its stored epoch and vote. A group with one replica takes exactly the same code path.
 * replica-host.ts schedules the replicas of a broker, and raft-driver.ts describes the steps of a write.
 */
import type { Faulted, Refused } from '../base/errors.ts'
import type { StoredFile } from '../log/files/stored-file.ts'
import type { LogMaintenance, LogView } from '../log/log.ts'
import type { ManifestChange } from '../log/state/manifest.ts'
import type { FollowerSync } from '../raft/follower.ts'
import type { Membership } from '../raft/membership.ts'
import type { HandOver } from './hand-over.ts'
import type { ReplicaSpace } from './replica-space.ts'

/** Ids are those of brokers, except where they are said to be members (base/member.ts). */
export interface Replica {
  /** '<topic id>-<partition>', for logs and metrics. */
  readonly name: string
  readonly log: LogView
  readonly maintenance: LogMaintenance
  readonly voteFile: StoredFile
  readonly member: number
  readonly role: 'follower' | 'candidate' | 'leader'
  readonly epoch: number
  /** The epoch in which it would campaign. After a restart, that also exceeds the epochs which a restore has made it forget. */
  nextEpoch(): number
  /** -1 when unknown. */
  readonly leaderId: number
  /** The leader of `epoch`, or -1. Unlike `leaderId`, it stays after the replica has failed, because clients may know it. */
  readonly lastLeaderId: number
  /** See `Raft.hasLeader`. */
  readonly hasLeader: boolean
  /** The brokers that vote. During a change these are the new voters, although the old ones must agree too. */
  readonly voters: readonly number[]
  /** The newest membership in the log, committed or not. Its ids are members. */
  readonly membership: Membership
  readonly isMembershipCommitted: boolean
  /** See `Raft.mayBeVoter`. */
  readonly mayBeVoter: boolean
  /** Whether this voter is barred from becoming leader. A voter that has lost its log is barred until it catches up. */
  readonly isNonElectable: boolean
  /** See `RaftOptions.isInDoubt`. */
  readonly isInDoubt: boolean
  /** Whether this replica is the leader and the only voter. Always false during Raft's joint consensus. */
  readonly isSingleVoter: boolean
  /** Whether `voters` is committed and no longer joint with the former voters. */
  readonly areVotersFinal: boolean
  /**
   * The in-sync voters, including the leader. The list is empty unless this replica is a leader that serves clients.
   */
  readonly inSync: readonly number[]
  /** On the leader, the brokers that receive the log without being voters; [] otherwise. */
  readonly observers: readonly number[]
  /**
   * Whether this replica leads and has committed the first entry of its epoch. Only then may it accept records.
   */
  readonly isReady: boolean
  /** For how long this leader has been ready, if a different broker may have led before it; otherwise Infinity. */
  readonly sinceFailoverMs: number
  /**
   * Whether this replica leads but cannot accept records, because too few voters have disk space to commit the first
   * entry of its epoch.
   */
  readonly isReadOnly: boolean
  /** Whether this replica is a leader that serves committed records and may delete them: `isReady` or `isReadOnly`. */
  readonly isServing: boolean
  /**
   * How well this follower keeps up with its leader. In every state except 'out-of-sync', consumers may fetch committed
   * records from this follower.
   */
  readonly followerSync: FollowerSync
  /** The end offset of what is committed. It goes back only after a loss that flush.messages above 1 allows. */
  readonly highWatermark: number
  /**
   * On the leader, the records below this offset are durable on as many replicas as `requireReplicas` has set. During a
   * repair it can lag the high watermark, which counts only the remaining voters.
   */
  readonly replicatedEnd: number
  /** Whether this leader has fewer in-sync replicas than are required, so that `onCommitted` refuses instead of waiting. */
  readonly lacksReplicas: boolean
  /** Set when the disk has failed: the partition is offline until a restart, or until a full disk has space. */
  readonly fault: Faulted | null
  readonly space: Pick<
    ReplicaSpace,
    'state' | 'isShort' | 'lacksMajority' | 'refusal' | 'deletionFor' | 'unlessDiskHangs' | 'accept'
  >
  readonly handOver: Pick<
    HandOver,
    'review' | 'hurryForStop' | 'leaveFor' | 'pin' | 'unpin' | 'transferredEpoch'
  >

  /**
   * Appends one batch on the leader: writes its base offset and epoch into `batch` (both outside its CRC).
   * The order is fixed when this returns. The replica owns the buffer from now on.
   * @throws Refused NOT_LEADER_OR_FOLLOWER, KAFKA_STORAGE_ERROR, NOT_ENOUGH_REPLICAS
   * (too many uncommitted bytes)
   */
  propose(batch: Buffer): Proposed
  /** Calls back at the end of this event-loop turn, in time for a proposal to be written and sent in the same turn. */
  atEndOfTurn(callback: () => void): void
  /**
   * Whether this replica leads, but would briefly refuse a batch of this size: it is not ready yet, is transferring its
   * leadership, or has too many uncommitted bytes. `onChange` fires when such a wait ends. A leader that is waiting for
   * disk space does not count as busy, because that wait may never end.
   */
  isBusy(bytes: number): boolean
  /**
   * Calls back once: with null when everything below `endOffset` is committed and was proposed in `epoch`,
   * else with the refusal. After a loss of leadership the refusal is REQUEST_TIMED_OUT, because the next
   * leader may still commit the batch. When it is committed already, the callback comes before this returns.
   */
  onCommitted(endOffset: number, epoch: number, callback: (refused: Refused | null) => void): void
  /**
   * As `onCommitted`, when everything is written on this member. Only a power failure can
   * still remove it (acks=1).
   */
  onWritten(endOffset: number, epoch: number, callback: (refused: Refused | null) => void): void
  /**
   * Advances the log start by a replicated decision, for DeleteRecords, retention and images; files are
   * removed after its commit. Resolves with the new start.
   * @throws Refused OFFSET_OUT_OF_RANGE above the high watermark, POLICY_VIOLATION above the offset
   * of `retainFrom`, NOT_LEADER_OR_FOLLOWER, KAFKA_STORAGE_ERROR, REQUEST_TIMED_OUT (leadership lost, or no
   * majority has disk space: the start may yet advance)
   */
  advanceLogStart(offset: number): Promise<number>
  /**
   * Writes the high watermark to its file, before a change that relies on it and that a truncation would not undo. A
   * replica that is later asked to truncate below it then knows that it has diverged.
   * @throws Faulted
   */
  storeHighWatermark(): void
  /**
   * Proposes a change of `log.manifest`, which lists the partition's records in the object store. Resolves when the
   * change is committed and applied. The change has no effect if it does not fit the manifest by then, or if another
   * change was proposed first.
   * @throws Refused NOT_LEADER_OR_FOLLOWER, KAFKA_STORAGE_ERROR, REQUEST_TIMED_OUT (leadership lost: the manifest may
   * yet change)
   */
  changeManifest(change: ManifestChange): Promise<void>
  /** Makes a leader whose epoch is at most `above` step down, and campaign in an epoch above it. */
  raiseEpoch(above: number): void
  /**
   * Keeps this member's log from `offset` on, whatever log start is decided, because its machine's newest image ends
   * there. Until the first call, a member with a machine keeps its whole log, and any other holds nothing back.
   */
  retainFrom(offset: number): void
  /** Deletes this member's log below `offset`, where its machine's image ends, without a decision of the leader. */
  trimEarly(offset: number): void
  /**
   * Changes the voters, on the leader. New voters first receive the log. Then the old and the new voters must
   * agree, and when this resolves the new ones decide alone. A leader that is not among them hands over.
   * @param voters members
   * @param revision at least that of `membership`
   * @throws Refused NOT_LEADER_OR_FOLLOWER, REASSIGNMENT_IN_PROGRESS, INVALID_REPLICA_ASSIGNMENT,
   * KAFKA_STORAGE_ERROR, REQUEST_TIMED_OUT (leadership lost: the voters may yet change),
   * NO_REASSIGNMENT_IN_PROGRESS (`cancelVoterChange`)
   */
  changeVoters(voters: readonly number[], revision: number): Promise<void>
  /**
   * Resolves when this member is known to have led after the call, so that its high watermark is not
   * older than the call (a read barrier, R-35): a majority has replied to a heartbeat that was sent since.
   * A single voter knows it at once.
   * @param state with 'serving', a read-only leader is confirmed too, although its high watermark may miss commits of
   *   earlier leaders
   * @throws Refused NOT_LEADER_OR_FOLLOWER, within an election timeout; KAFKA_STORAGE_ERROR
   */
  confirmLeadership(state?: 'ready' | 'serving'): Promise<void>
  /** Cancels a change of voters, unless the new voters have received the log already: then it completes. */
  cancelVoterChange(): void
  /** Sets the members that receive the log without being voters, for as long as this member leads. */
  observe(observers: readonly number[]): void
  /** Starts an election now. Does nothing on a leader, and on a member that may not lead. */
  campaign(): void
  /** Makes a leader step down without a successor, so that the voters hold an election. */
  stepDown(): void
  /**
   * Hands leadership over as soon as `to` has the whole log. Does nothing during a change of
   * voters, and on other members. It lets tests place a leader; the broker always asks `handOver`.
   */
  transferLeadership(to: number): void
  /** On the leader, the status of every member that receives the log, itself first; [] otherwise. */
  replicationStatus(): readonly ReplicaStatus[]
  /** Resolves when `isReady`. @throws Refused when the replica is closed or has failed */
  whenReady(): Promise<void>
  /**
   * Resolves when the committed entries have been compared with a leader's. Until then they may be of a lost history.
   * Rejects with the replica's fault, and with Refused when it is closed.
   */
  whenVerified(): Promise<void>
  /**
   * Calls the listener, at most once per event-loop turn, after any of these events. Returns a function to unsubscribe.
   * - The high watermark, log start, role, epoch, leader, membership, `isReadOnly`, `lacksReplicas` or `followerSync` has
   *   changed.
   * - All voters of a new leader are in sync.
   * - A transfer of leadership has begun or was abandoned.
   * - The replica has closed or failed.
   */
  onChange(listener: (replica: Replica) => void): () => void
  configure(settings: ReplicaSettings): void
  /** Sets how many replicas must hold a batch durably before `onCommitted` confirms it, however few of them vote. */
  requireReplicas(count: number): void
  /** Writes, syncs and acknowledges what was accepted, then closes. */
  close(): Promise<void>
  /** Closes a replica whose directory is to be removed: refuses what was accepted, and syncs nothing. */
  discard(): Promise<void>
}

/**
 * One member, as the leader knows it. Offsets are exclusive ends. Times are of the leader's monotonic
 * clock, -Infinity for never.
 */
export interface ReplicaStatus {
  readonly id: number
  readonly isVoter: boolean
  /** The end of the entries that the member is known to hold. */
  readonly endOffset: number
  /** The end of those that it holds durably. Only they count for a commit. */
  readonly durableOffset: number
  /** The send time of the newest heartbeat that the member has replied to. */
  readonly contactMs: number
  /** The latest time at which the leader's log held no more than the member now holds durably. */
  readonly caughtUpMs: number
}

export interface Proposed {
  readonly baseOffset: number
  /** The offset after the last record of the batch. */
  readonly endOffset: number
  readonly epoch: number
}

export interface ReplicaSettings {
  /**
   * 1 (our default): only synced records count as durable. Above 1 written records count, and a sync follows
   * after so many of them (Infinity: never by count). @source Kafka's flush.messages
   */
  readonly flushMessages: number
  /**
   * With flushMessages above 1, the longest time until a sync; Infinity: no limit.
   * @source Kafka's flush.ms
   */
  readonly flushMs: number
  /** The limit for accepted bytes that are not committed. */
  readonly uncommittedBytesMax: number
  /**
   * The voters that must hold a batch durably before `onCommitted` calls back, if that is more
   * than a majority. Default: 1.
   */
  readonly minInsyncReplicas?: number
}

/** `Replica.onCommitted` as a promise, which rejects with the refusal. */
export function whenCommitted(
  replica: Pick<Replica, 'onCommitted'>,
  { endOffset, epoch }: Pick<Proposed, 'endOffset' | 'epoch'>,
): Promise<void> {
  return new Promise((resolve, reject) => {
    replica.onCommitted(endOffset, epoch, (refused) => (refused === null ? resolve() : reject(refused)))
  })
}
