/**
 * A new leader is ready when it has committed an entry of its epoch. If that commit needs a voter whose disk is
 * full, the wait can last until an operator acts. So the leader becomes *read-only* in the meantime:
 *
 *     elected ──► read-only ──► ready          after an election timeout without a majority that has space
 *        └────────────────────────▲
 *
 * A read-only leader serves the records below its high watermark, and may propose to delete them. Both are safe,
 * because those records are committed. But an earlier leader may have committed more. So this leader knows where the
 * partition ends only if its log has no records above the high watermark.
 * @source KIP-207
 */
import type { MemberContext } from './member-context.ts'
import type { ReplicaSpace } from './replica-space.ts'

/**
 * Watches a new leader until it has committed an entry of its own epoch. Calls `onReadOnly` if too few voters have disk
 * space for that commit.
 */
export function watchUntilReady(context: MemberContext, space: ReplicaSpace, onReadOnly: () => void): void {
  const { raft, host } = context
  const { epoch } = raft
  // Wait for one election timeout before checking disk space. A new leader has no in-sync followers yet, so a single
  // full disk would make it seem that no majority can store records.
  const dueMs = host.nowMs() + raft.electionTimeoutMs
  const endTurn = (): boolean => {
    if (raft.role !== 'leader' || raft.epoch !== epoch || raft.isReady) return false
    if (host.nowMs() < dueMs || !space.lacksMajority) return true
    onReadOnly()
    return false
  }
  context.watchTurns({ endTurn })
}
