/** What the leader of a quorum knows of its members, in offsets. */
import { brokerOf } from '../base/member.ts'
import type { Log } from '../log/log.ts'
import { members } from '../raft/membership.ts'
import type { Raft } from '../raft/raft.ts'
import type { LogEntries } from './log-entries.ts'
import type { MemberHost } from './member-host.ts'
import type { ReplicaStatus } from './replica.ts'

/** The status of all members on the leader, itself first; [] on other members. */
export function replicationStatus(
  raft: Raft<LogEntries>,
  log: Log,
  host: Pick<MemberHost, 'nowMs' | 'clock'>,
): readonly ReplicaStatus[] {
  if (raft.leader === null) return []
  const raftMs = host.nowMs()
  const nowMs = host.clock.monotonic()
  // Raft's time leaves out the pauses of this process, and callers compare with the monotonic clock.
  const pausedMs = nowMs - raftMs
  const voters = members(raft.membership)
  // The log can only translate the positions that it still holds.
  const offsetAt = (position: number): number => (position < log.base.position ? 0 : log.offsetAt(position))
  const own = {
    id: brokerOf(raft.id),
    isVoter: voters.includes(raft.id),
    endOffset: log.end,
    durableOffset: log.offsetAt(raft.durablePosition),
    contactMs: nowMs,
    caughtUpMs: nowMs,
  }
  const others = raft.leader
    .followerStatuses(raftMs)
    .map(({ id, matched, durable, contactMs, caughtUpMs }) => ({
      id: brokerOf(id),
      isVoter: voters.includes(id),
      endOffset: offsetAt(matched),
      durableOffset: offsetAt(durable),
      contactMs: contactMs + pausedMs,
      caughtUpMs: caughtUpMs + pausedMs,
    }))
  return [own, ...others]
}
