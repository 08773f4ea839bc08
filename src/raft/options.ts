import type { LogStateAtOpen } from './log-state.ts'
import type { PlacedMembership } from './membership.ts'
import type { HardState } from './ready.ts'

export interface RaftOptions<Entries> {
  readonly id: number
  /**
   * The sets of voters that the log defines, in log order. The first set is the one in force at the start of the log,
   * so the entry that defined it may already be deleted.
   */
  readonly memberships: readonly PlacedMembership[]
  /** Finds the memberships in entries that are appended: the core never reads entries. */
  readonly membershipsIn: (entries: Entries) => readonly PlacedMembership[]
  /** The stored epoch and vote; { epoch: 0, votedFor: -1 } if none was ever written. */
  readonly hardState: HardState
  readonly log: LogStateAtOpen
  /** The position below which the log was known to be committed before the restart. Default: its start. */
  readonly highWatermark?: number
  readonly settings: RaftSettings
  /**
   * Whether a crash may lose entries that count as durable, because writes are not synced (flush.messages above 1).
   * Committed entries may then be lost too, and followers truncate those that the leader lacks. The `configure` event
   * changes this option. Default: false.
   */
  readonly mayLoseCommitted?: boolean
  /**
   * This member votes under the id of one whose log is lost or has diverged. The memberships that it copies may be
   * outdated, so it does not campaign until it has caught up with a leader.
   */
  readonly isNonElectable?: boolean
  /**
   * A start has truncated entries that this member may have acknowledged. Until it has caught up with a leader, its vote
   * does not prove that a candidate has every committed entry. See `Candidate`.
   */
  readonly isInDoubt?: boolean
  /** This member votes and follows, but never campaigns, because it could not serve as a leader. Default: false. */
  readonly neverCampaigns?: boolean
  /** Whether followers act on each commit, so that they must hear of it at once. Default: false. */
  readonly announcesEachCommit?: boolean
  /**
   * Set if this voter has discarded its log because a leader's log conflicted with it. The value is that leader's
   * epoch. The voter votes only for candidates whose log has reached this epoch, because other candidates may lack
   * committed entries that it discarded.
   */
  readonly divergedEpoch?: number
  /**
   * Lets a voter that has lost its log start an election anyway, which overrides `isNonElectable`. Set this option only
   * if the operator has accepted the data loss.
   */
  readonly mayStartOver?: boolean
  /**
   * Returns whether this voter should postpone an election that is due. It should when many votes are waiting to be
   * written to disk, as when many partitions elect leaders at once, or when another voter would be a better leader. By
   * default, elections are never postponed.
   */
  readonly shouldPutOffElection?: () => boolean
  /** Returns a uniform random number in [0, 1). */
  readonly random: () => number
  /** The state of the broker heartbeats. Without it the quorum never quiesces. */
  readonly liveness?: PeerLiveness
  /** Without it, every election adds 1 to the epoch. */
  readonly restores?: RestoreGuardOptions
  readonly nowMs: number
}

/** See restores.ts. */
export interface RestoreGuardOptions {
  /** This member is opened by a broker that is starting, so its disk may be an older copy. */
  readonly isRestarted: boolean
  /** The wall clock, from which epochs are taken after a restart. */
  readonly wallMs: () => number
  /** All epochs of this quorum are above this one, which covers those of a deleted topic with its name. Default: 0. */
  readonly epochFloor?: number | undefined
  /** Identifies the latest process of a peer, which tells a network cut from a restart; undefined if unknown. */
  readonly runOf?: (peer: number) => string | undefined
  readonly isConnected: (peer: number) => boolean
  /** Whether the peer's broker has opened a connection to this one. After a restart, that can precede `isConnected`. */
  readonly hasDialed?: (peer: number) => boolean
  /**
   * The quorum's members on other brokers, according to the cluster's metadata. A log that has missed a reassignment
   * does not list the new ones, although they may have newer records.
   */
  readonly placedPeers?: (() => readonly number[]) | undefined
  /** The position below which compaction may have removed tombstones, because every voter had applied them. */
  readonly removalPosition?: () => number
}

export interface RaftSettings {
  /**
   * A follower without contact to a leader campaigns after one to two times this long. A leader without
   * contact to a majority steps down after this long.
   */
  readonly electionTimeoutMs: number
  /** The interval between heartbeats: a small part of the election timeout, so that several may be lost. */
  readonly heartbeatMs: number
  /** Lets this member vote at once after a start, without waiting an election timeout. Set if no leader can exist. */
  readonly votesAtStart?: boolean
  /**
   * Leaves it to the next append or heartbeat to tell followers of a commit. Use this option if consumers do not read
   * from followers. It is ignored if `announcesEachCommit` is set.
   */
  readonly limitsCommitNotifications?: boolean
  /** The approximate size of one append. */
  readonly appendBytesMax: number
  /**
   * The limit for bytes sent to one follower and not yet durable there. To saturate the link it must be at least
   * bandwidth * (round trip + sync time).
   */
  readonly inflightBytesMax: number
  readonly inflightAppendsMax: number
}

/** What broker heartbeats tell about other brokers; see heartbeats.ts. */
export interface PeerLiveness {
  /** The session in which a quiesce promise may be given to the peer; 0: none may. */
  sessionWith(peer: number): number
  /** Whether the peer's broker heartbeats confirm a quiesce promise that it gave in `session`. */
  keeps(peer: number, session: number): boolean
  /** The send time of the newest broker heartbeat that the peer has replied to. */
  contactMs(peer: number): number
  /**
   * Whether the peer's broker is disconnected, or was not heard for an election timeout. `peerSessionUp` tells when
   * it is back.
   */
  isUnreachable(peer: number, nowMs: number): boolean
}

/** The liveness of a member without broker heartbeats: its quorum never quiesces. */
export const noLiveness: PeerLiveness = {
  sessionWith: () => 0,
  keeps: () => false,
  contactMs: () => -Infinity,
  isUnreachable: () => false,
}
