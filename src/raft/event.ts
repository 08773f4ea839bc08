/**
 * The input of the consensus core: messages, the time, the results of the I/O that a `Ready` asked for, and requests of
 * the broker.
 */
import type { PlacedMembership } from './membership.ts'
import type { Message } from './message.ts'

/** Times are monotonic milliseconds. */
export type Event<Entries> =
  /** Time has passed. A tick before `Raft.deadlineMs` has no effect. */
  | { readonly type: 'tick'; readonly nowMs: number }
  | {
      readonly type: 'receive'
      readonly from: number
      readonly message: Message<Entries>
      readonly nowMs: number
    }
  /** On the leader: `count` entries of its epoch were appended to the log. */
  | { readonly type: 'proposed'; readonly count: number }
  /**
   * A sync has ended: everything below `position` is durable. `truncations` is `Raft.truncations` from when
   * the sync began: if the log was truncated since, the result refers to entries that are gone, and is
   * ignored.
   */
  | { readonly type: 'logDurable'; readonly position: number; readonly truncations: number }
  /** The epoch and vote that `Ready.hardState` asked to store for `epoch` are now on disk. */
  | { readonly type: 'hardStateDurable'; readonly epoch: number; readonly nowMs: number }
  /**
   * The result of a `LogRead`: the entries [from, until), of `bytes` bytes. Ignored when the follower no
   * longer needs it.
   */
  | {
      readonly type: 'read'
      readonly to: number
      readonly from: number
      readonly until: number
      readonly bytes: number
      readonly entries: Entries
      readonly epoch: number
    }
  /** Campaign now, beginning with a pre-vote, without waiting for the election timeout. */
  | { readonly type: 'campaign'; readonly nowMs: number }
  /** A leader whose epoch is at most `above` steps down, and campaigns in a higher one. */
  | { readonly type: 'raiseEpoch'; readonly above: number; readonly nowMs: number }
  /**
   * Asks a majority to confirm that this node is still the leader (Raft's ReadIndex). Each request needs a higher
   * `readIndexId`. A `leadershipConfirmed` notice follows, unless leadership is lost first. If the leader is ready to
   * serve, its high watermark then covers everything that was committed before the request.
   */
  | { readonly type: 'confirmLeadership'; readonly readIndexId: number; readonly nowMs: number }
  /**
   * On the leader: transfer leadership to `to` as soon as it has the whole log. Given up after an election
   * timeout.
   */
  | { readonly type: 'transferLeadership'; readonly to: number; readonly nowMs: number }
  /** On the leader: step down at once, and tell `to` to campaign. For a leader that cannot replicate its whole log. */
  | { readonly type: 'resign'; readonly to?: number; readonly nowMs: number }
  /**
   * Asks the leader to change the voters to `voters`, once the new voters have caught up. The leader ignores this event
   * while another change of voters is in progress.
   */
  | {
      readonly type: 'changeVoters'
      readonly voters: readonly number[]
      readonly revision: number
      readonly nowMs: number
    }
  /** On the leader: give up a change of voters that is not in the log yet. */
  | { readonly type: 'cancelVoterChange' }
  /** On the leader: replicate the log to these members, too, although they do not vote. */
  | { readonly type: 'observers'; readonly observers: readonly number[]; readonly nowMs: number }
  /** Sets whether a crash may lose committed entries, as it may when writes are not synced. */
  | { readonly type: 'configure'; readonly mayLoseCommitted: boolean }
  /** The log is about to be replaced by an image: see ready.ts. */
  | { readonly type: 'installing'; readonly nowMs: number }
  /** The log was replaced: it is empty, durable, and begins at `position`, after an entry of `positionEpoch`. */
  | {
      readonly type: 'reset'
      readonly position: number
      readonly positionEpoch: number
      readonly membership: PlacedMembership
    }
  /**
   * Broker heartbeats go both ways between this broker and the peer, whose quiesce promises of this session
   * count from now on.
   */
  | { readonly type: 'peerSessionUp'; readonly peer: number; readonly session: number }
  /**
   * The peer's session has ended: the peer went silent or began a new one. It was last heard at `heardMs`, and had by
   * then replied to the broker heartbeat that was sent at `contactMs`.
   */
  | {
      readonly type: 'peerSessionDown'
      readonly peer: number
      readonly heardMs: number
      readonly contactMs: number
    }
  /**
   * The peer refused a connection, so its process has probably ended: its followers need not wait for the
   * election timeout.
   */
  | { readonly type: 'connectionRefused'; readonly peer: number; readonly nowMs: number }
  /** This broker's session has ended, and with it the quiesce promises that this member gave in it. */
  | { readonly type: 'sessionEnded' }
  /** The connection to a peer broke, and messages to it may be lost. */
  | { readonly type: 'connectionLost'; readonly peer: number }
  /** The log was trimmed: it begins at `position` now. Only committed entries are trimmed. */
  | { readonly type: 'trimmed'; readonly position: number }
