/**
 * `Ready` is the output of the Raft core: the work that its caller, the *driver* (replica/raft-driver.ts), must do.
 * `Raft.ready` returns only what has changed since the last call. To "step" is to pass an event to the core. The driver
 *
 *   1. applies `operations` to the log at once, in order; writing and syncing may follow later;
 *   2. makes `hardState` durable, if it is set, and then steps `hardStateDurable`;
 *   3. sends `messages` at any time, without waiting for the disk;
 *   4. sends `messagesAfterHardState` when the hard states of this and of every earlier Ready are durable;
 *   5. reads the log for each of `reads`, and steps `read`;
 *   6. acts on `highWatermark`, `status` and `notices`.
 *
 * While a leader replicates to followers that keep up, `hardState` and `status` are null and there are no notices.
 *
 * A follower acknowledges entries, and a leader counts its own log toward a commit, only after the driver has stepped
 * `logDurable`. etcd/raft holds such messages back in `msgsAfterAppend`.
 */
import type { PlacedMembership } from './membership.ts'
import type { Envelope, EpochRange, InstallRequest } from './message.ts'
import type { RoleName } from './role.ts'

export interface Ready<Entries> {
  readonly operations: readonly Operation<Entries>[]
  readonly hardState: HardState | null
  readonly messages: readonly Envelope<Entries>[]
  readonly messagesAfterHardState: readonly Envelope<Entries>[]
  readonly reads: readonly LogRead[]
  /** The log position at which the committed entries now end; -1 if it has not changed. */
  readonly highWatermark: number
  /** The new status; null if it has not changed. The first Ready always has one. */
  readonly status: Status | null
  readonly notices: readonly Notice[]
}

/** The part of a Raft node's in-memory state that rarely changes. etcd/raft calls this the soft state. */
export interface Status {
  readonly role: RoleName
  readonly epoch: number
  /** The id of the leader; -1 when unknown. */
  readonly leaderId: number
  /**
   * Whether this node is the leader and knows everything that earlier leaders committed, so that it may serve clients.
   */
  readonly isReady: boolean
  /** Whether this member leads, and is not transferring its leadership. */
  readonly acceptsProposals: boolean
  /** Whether this member is a follower that keeps up with its leader. */
  readonly isInSync: boolean
  /**
   * Whether this node's committed entries are known to match the current leader's. That is so on a ready leader, and on
   * a follower that knows its leader and has committed an entry of the current epoch.
   */
  readonly isVerified: boolean
  readonly membership: PlacedMembership
  readonly isMembershipCommitted: boolean
  /** Whether this voter may not campaign, because it has lost its log and has not caught up with a leader yet. */
  readonly isNonElectable: boolean
  /** See `RaftOptions.isInDoubt`. */
  readonly isInDoubt: boolean
  /**
   * Set when a leader's log conflicts with entries that this node has committed. The node then ignores all events, and
   * its replica must be rebuilt.
   */
  readonly divergence: Divergence | null
}

/** A rare event that the Raft core reports to its caller. Steady replication produces no notices. */
export type Notice =
  /** Asks the caller to send the next chunk of a Raft snapshot to a follower, as an InstallRequest. */
  | ({ readonly type: 'chunkDue' } & ChunkRequest)
  /**
   * A chunk of a Raft snapshot has arrived. The caller collects the chunks, and answers each but the last with an
   * InstallReply. After the last chunk, the caller passes the event `installing` to the core, durably resets the log to
   * the snapshot's position, and passes the event `reset`.
   */
  | { readonly type: 'chunkReceived'; readonly request: InstallRequest }
  /** A majority has confirmed the `confirmLeadership` request with this id, and all earlier requests. */
  | { readonly type: 'leadershipConfirmed'; readonly readIndexId: number }
  /**
   * An idle Raft group can skip heartbeats, because each node promises to keep its role (leader or follower). This
   * notice says that this node can no longer keep its promise. The caller must then end the broker's heartbeat session,
   * which cancels all promises that the broker's nodes have made.
   */
  | { readonly type: 'promiseBroken' }
  /**
   * A voter has lost entries that it had reported as durable. The leader leaves that voter out of majorities until it
   * has caught up, unless `RaftOptions.mayLoseCommitted` is set.
   */
  | { readonly type: 'voterLostEntries'; readonly peer: number }
  /**
   * A follower reports entries that the leader does not have. The leader does not count that follower towards a
   * majority until the follower's log has been emptied.
   */
  | { readonly type: 'followerAhead'; readonly peer: number }

/** The state that a member must never lose: the newest epoch that it has seen, and its vote in it (-1: none). */
export interface HardState {
  readonly epoch: number
  readonly votedFor: number
}

export type Operation<Entries> =
  /** Remove the entries at and above `position`. */
  | { readonly type: 'truncate'; readonly position: number }
  /**
   * Append the entries at and above `from`, where the log ends. `entries` may begin earlier; the log has that
   * part already.
   */
  | {
      readonly type: 'append'
      readonly from: number
      readonly epochRanges: readonly EpochRange[]
      readonly entries: Entries
    }
  /** Append the first entry of `epoch` (Raft's no-op entry). This node is the leader of that epoch. */
  | { readonly type: 'epochStart'; readonly epoch: number; readonly leaderId: number }
  /** Append an entry that changes the voters, in the current epoch. */
  | {
      readonly type: 'voters'
      readonly voters: readonly number[]
      readonly outgoing: readonly number[]
      readonly revision: number
    }

/**
 * Asks for the next chunk of a Raft snapshot for follower `to`, which needs entries that the leader has deleted. The
 * follower already has `received` bytes of the snapshot that was taken at log position `position`. `position` is -1
 * until the follower has reported progress.
 */
export interface ChunkRequest {
  readonly to: number
  readonly position: number
  readonly received: number
  readonly epoch: number
}

/** Read whole batches from `from` on for follower `to`: about `bytesMax` bytes, at least one batch. */
export interface LogRead {
  readonly to: number
  readonly from: number
  readonly bytesMax: number
  readonly epoch: number
}

export interface Divergence {
  readonly leaderId: number
  /** The position at which this log differs from the leader's; the log's start if the exact position is unknown. */
  readonly position: number
  /**
   * True if this log and the leader's have different entries at the same position. False if this node has only missed
   * tombstones, which the leader has since removed by compaction.
   */
  readonly isConflict: boolean
}
