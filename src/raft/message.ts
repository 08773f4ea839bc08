/**
 * The messages between the members of one quorum. Each carries the sender's epoch, and a member that receives
 * a newer epoch enters it; raft.ts has the exceptions for votes.
 *
 * A position counts the entries of the log before it: an append `from` 7 adds entries after the first seven.
 * Ends are exclusive.
 */
import type { PlacedMembership } from './membership.ts'

export type Message<Entries> =
  | VoteRequest
  | VoteReply
  | AppendRequest<Entries>
  | AppendReply
  | Conflict
  | HeartbeatRequest
  | HeartbeatReply
  | CommitNotification
  | TimeoutNow
  | Fenced
  | InstallRequest
  | InstallReply
  | AheadOfLeader
  | RemovalPosition

/** Asks for a vote.  @source Raft 5.2, 5.4.1; thesis 9.6, 3.10 */
export interface VoteRequest {
  readonly type: 'voteRequest'
  /** The epoch of the election. In a pre-vote it is the epoch in which the sender would campaign. */
  readonly epoch: number
  /** Only asks whether the vote would be granted: no member changes its state. */
  readonly preVote: boolean
  /** The leader has asked the sender to take over, so contact with a leader is no reason to refuse. */
  readonly transfer: boolean
  /** The end of the sender's log. A member whose own log is newer refuses. */
  readonly lastEpoch: number
  readonly endPosition: number
}

export interface VoteReply {
  readonly type: 'voteReply'
  /** The epoch of the request when the vote is granted; else the voter's own. */
  readonly epoch: number
  readonly preVote: boolean
  readonly granted: boolean
  /** See `RaftOptions.isInDoubt`. */
  readonly isInDoubt?: boolean
  /** The voter's broker has replied in its place, because the voter's log is gone. No candidate waits for that voter. */
  readonly hasNoLog?: boolean
}

/**
 * Carries the entries from `from` to the end of the last epoch range. The receiver accepts them only when the
 * entry before `from` is of `fromEpoch` in its log, too. Without entries the request is a probe: it asks
 * whether the logs agree at `from`.
 * @source Raft 5.3
 */
export interface AppendRequest<Entries> {
  readonly type: 'appendRequest'
  readonly epoch: number
  readonly from: number
  readonly fromEpoch: number
  /** The leader epochs that the entries belong to, in log order. Each epoch begins with Raft's no-op entry. */
  readonly epochRanges: readonly EpochRange[]
  /** The entries, passed on by reference: the core never reads them. null for a probe. */
  readonly entries: Entries | null
  readonly highWatermark: number
  /** Counts from 1, and rises when the leader restarts probing this follower. `Conflict` returns it. */
  readonly attempt: number
}

/** The entries from the end of the previous range, exclusively up to `until`, are of `epoch`. */
export interface EpochRange {
  readonly epoch: number
  readonly until: number
}

/** The sender's log equals the leader's below `matched`, and is durable below `durable`. */
export interface AppendReply {
  readonly type: 'appendReply'
  readonly epoch: number
  /** The end of the matching entries, durable or not. It does not count towards a commit. */
  readonly matched: number
  /** The end of the matching entries that are durable. Only this counts towards the high watermark. */
  readonly durable: number
}

/** Refuses an append: the sender's log differs from the leader's before `from`, or is shorter. */
export interface Conflict {
  readonly type: 'conflict'
  readonly epoch: number
  readonly from: number
  /**
   * The last position at which the logs may agree, so that the leader skips a whole epoch at a time.
   * @source Raft 5.3
   */
  readonly position: number
  readonly positionEpoch: number
  /**
   * The `attempt` of the refused `AppendRequest`. The first conflict ends the attempt, and the leader ignores the
   * others. If it reacted to each of them, reordered appends and repeated conflicts would cause ever more
   * appends.
   */
  readonly attempt: number
}

/**
 * A leader's heartbeat. It is separate from appends, so that large ones and slow disks cannot delay it.
 */
export interface HeartbeatRequest {
  readonly type: 'heartbeatRequest'
  readonly epoch: number
  /**
   * The send time by the leader's clock. The reply echoes it, because the time of contact is when the heartbeat was
   * sent, not when the reply arrived.
   */
  readonly sentMs: number
  readonly highWatermark: number
  /** The session in which the leader gives its quiesce promise, see heartbeats.ts; 0: it gives none. */
  readonly session: number
}

/** Repeats the positions of the last `AppendReply`, which may have been lost. */
export interface HeartbeatReply {
  readonly type: 'heartbeatReply'
  readonly epoch: number
  readonly sentMs: number
  readonly matched: number
  readonly durable: number
  /** The session in which the follower gives its quiesce promise; 0: it gives none. */
  readonly session: number
}

/** Announces a new high watermark when there is no append to carry it. It has no reply. */
export interface CommitNotification {
  readonly type: 'commitNotification'
  readonly epoch: number
  readonly highWatermark: number
}

/** Tells a voter that has the leader's whole log to campaign at once. @source thesis 3.10 */
export interface TimeoutNow {
  readonly type: 'timeoutNow'
  readonly epoch: number
}

/** The reply to a leader of an older epoch, which would otherwise never learn that it has been replaced. */
export interface Fenced {
  readonly type: 'fenced'
  readonly epoch: number
}

/**
 * Raft's InstallSnapshot. It replaces the log of a follower that needs entries which the leader has deleted. The new
 * log begins at `position`, and a snapshot (the *image*) holds the state before that. The leader sends the image in
 * chunks, and waits for a reply to each chunk. An empty image (`size` 0) takes one request.
 * @source Raft 7; R-27
 */
export interface InstallRequest {
  readonly type: 'installRequest'
  readonly epoch: number
  /**
   * Where the new log begins, and the epoch of the entry before it. They identify the image, together with
   * `size` and `crc`.
   */
  readonly position: number
  readonly positionEpoch: number
  /** The offset at `position`. The core reads neither it nor `start`. */
  readonly offset: number
  /** The first offset that users see: `offset`, or one inside the batch that begins there. */
  readonly start: number
  /** The membership in force at `position`. */
  readonly membership: PlacedMembership
  /** What a tiered partition has in the object store. The core does not read it. */
  readonly manifest?: Buffer
  /** Bytes of the whole image, and their crc32c. */
  readonly size: number
  readonly crc: number
  /** The byte offset of `chunk` within the whole snapshot. */
  readonly at: number
  readonly chunk: Buffer
}

/**
 * Acknowledges the first `received` bytes of an image. Once the whole image is installed and durable, the follower
 * sends `AppendReply` instead.
 */
export interface InstallReply {
  readonly type: 'installReply'
  readonly epoch: number
  readonly position: number
  readonly received: number
}

/** Tells a follower that it has claimed to match more than the leader's log holds. Only a restore leads here. */
export interface AheadOfLeader {
  readonly type: 'aheadOfLeader'
  readonly epoch: number
  readonly matched: number
}

/** Precedes a probe below `position`, up to which the leader may have removed tombstones (restores.ts). */
export interface RemovalPosition {
  readonly type: 'removalPosition'
  readonly epoch: number
  readonly position: number
}

export interface Envelope<Entries> {
  readonly to: number
  readonly message: Message<Entries>
}
