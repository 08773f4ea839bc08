/**
 * A new leader is ready when it has committed an entry of its epoch. If that needs a voter without disk space,
 * the wait can last until an operator acts, so the leader becomes *read-only*:
 *
 *     elected ──► read-only ──► ready          after an election timeout without a majority that has space
 *        └────────────────────────▲
 *
 * A read-only leader serves the records below its high watermark, and proposes their deletion. Both are safe, because
 * those records are committed. But an earlier leader may have committed more, so the high watermark is the end of the
 * partition only if no record follows it.
 * @source KIP-207
 */
import type { MemberContext, TurnWatcher } from './member-context.ts'
import type { ReplicaSpace } from './replica-space.ts'

/** Watches one epoch of a leader until it is ready, and calls `onReadOnly` if it has to become read-only first. */
export function watchUntilReady(context: MemberContext, space: ReplicaSpace, onReadOnly: () => void): void {
  const { raft, host } = context
  const { epoch } = raft
  // Wait an election timeout: no follower is in sync at first, so one full disk would look like a lost majority.
  const dueMs = host.nowMs() + raft.electionTimeoutMs
  const watcher: TurnWatcher = {
    endTurn: () => {
      if (raft.role !== 'leader' || raft.epoch !== epoch || raft.isReady) return false
      if (host.nowMs() < dueMs || !space.lacksMajority) return true
      onReadOnly()
      return false
    },
  }
  context.watchTurns(watcher)
}
