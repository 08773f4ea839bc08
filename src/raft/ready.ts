/**
 * The output of the consensus core, and its whole contract with the driver (replica/raft-driver.ts). `Raft.ready`
 * returns only what has changed since the last call, so the driver never has to compare states. The driver
 *
 *   1. applies `operations` to the log at once, in order; writing and syncing may follow later;
 *   2. makes `hardState` durable, if there is one, and then steps `hardStateDurable`;
 *   3. sends `messages` at any time, also while the disk is at work;
 *   4. sends `messagesAfterHardState` when the hard states of this and of every earlier Ready are durable;
 *   5. reads the log for each of `reads`, and steps `read`;
 *   6. acts on `highWatermark`, `status` and `notices`.
 *
 * While a leader replicates to followers that keep up, `hardState` and `status` are null and there are no notices.
 *
 * Messages that need a durable log are not in a Ready before the driver has stepped `logDurable`: a
 * follower's acknowledgement, and the leader's own share in a commit. etcd/raft separates the same two kinds
 * as `msgs` and `msgsAfterAppend`.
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
  /** The new end of the committed entries; -1 if it has not changed. See also `RaftOptions.mayLoseCommitted`. */
  readonly highWatermark: number
  /** The new status; null if it has not changed. The first Ready always has one. */
  readonly status: Status | null
  readonly notices: readonly Notice[]
}

/** The volatile state of a member that rarely changes. etcd/raft calls its counterpart the soft state. */
export interface Status {
  readonly role: RoleName
  readonly epoch: number
  /** -1 when unknown. */
  readonly leaderId: number
  /** Whether this member leads and may serve; see leader.ts. */
  readonly isReady: boolean
  /** Whether this member leads, and is not transferring its leadership. */
  readonly acceptsProposals: boolean
  /** Whether this member is a follower that keeps up with its leader. */
  readonly isInSync: boolean
  /** Whether the committed entries are known to be those of a leader that this member follows or is. */
  readonly isVerified: boolean
  readonly membership: PlacedMembership
  readonly isMembershipCommitted: boolean
  /** See `RaftOptions.isNonElectable`. */
  readonly isNonElectable: boolean
  /** Set once a leader has contradicted committed entries. The member then ignores all events, and must be rebuilt. */
  readonly divergence: Divergence | null
}

/** Something that does not happen in the steady state. */
export type Notice =
  /** The driver sends the next chunk of an image, as an InstallRequest. */
  | ({ readonly type: 'chunkDue' } & ChunkRequest)
  /**
   * The driver collects the chunks, and replies to each but the last with an InstallReply. When the image is complete
   * it steps `installing`, replaces the log durably by an empty one that begins at the image's position, and steps
   * `reset`.
   */
  | { readonly type: 'chunkReceived'; readonly request: InstallRequest }
  /** A majority has confirmed the `confirmLeadership` event with this id, and so all earlier ones. */
  | { readonly type: 'leadershipConfirmed'; readonly readIndexId: number }
  /** This member cannot keep its quiesce promise, so the driver ends the session of its broker (heartbeats.ts). */
  | { readonly type: 'promiseBroken' }
  /**
   * A voter has lost entries that it had reported as durable. Unless `RaftOptions.mayLoseCommitted` allows that, the
   * voter counts again only when it has caught up.
   */
  | { readonly type: 'voterLostEntries'; readonly peer: number }
  /** A follower claims entries that this log lacks, and does not count until it has been emptied. */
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
  /** Append the control entry that begins `epoch`, which this member leads. */
  | { readonly type: 'epochStart'; readonly epoch: number; readonly leaderId: number }
  /** Append the control entry of a membership, in the current epoch. */
  | {
      readonly type: 'voters'
      readonly voters: readonly number[]
      readonly outgoing: readonly number[]
      readonly revision: number
    }

/**
 * Asks for the next chunk of an image for follower `to`, which needs entries that were trimmed here. It has `received`
 * bytes of the image at `position`; `position` is -1 if it has not reported any.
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
  /** Where this log was found to differ from the leader's; its start, if the two cannot be compared entry by entry. */
  readonly position: number
  /** False if no entry was found to differ, and the member has only missed the removal of tombstones. */
  readonly isConflict: boolean
}
