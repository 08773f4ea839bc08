/** What must hold of one quorum at any time. state-checker.ts checks it after each turn of each member. */
import { formatMember } from '../../src/base/member.ts'
import type { Log } from '../../src/log/log.ts'
import {
  haveSameMembers,
  isVoter,
  type Membership,
  members,
  type PlacedMembership,
} from '../../src/raft/membership.ts'
import type { Raft } from '../../src/raft/raft.ts'
import type { LogEntries } from '../../src/replica/log-entries.ts'
import type { QuorumMember } from '../../src/replica/quorum-member.ts'

/** A member as it was after its last turn. `committed`, `durable` and `configured` are positions. */
export interface MemberState {
  member: QuorumMember
  raft: Raft<LogEntries>
  highWatermark: number
  committed: number
  logStart: number
  epoch: number
  /** Stays known when the process ends. */
  durable: number
  durableOffset: number
  role: Raft<LogEntries>['role']
  membership: Membership
  /** Where the log holds the voters that are in force. */
  configured: number
  /** How often the log was truncated. */
  truncations: number
  /** The process has ended. */
  hasEnded: boolean
  /** The disk was replaced since. */
  isLost: boolean
}

/** A quorum over the whole run, with all members that it ever had. */
export interface QuorumState {
  readonly name: string
  /** By member (base/member.ts). */
  readonly members: Map<number, MemberState>
  /** By broker: the member that it has run last. */
  readonly latest: Map<number, MemberState>
  /** The member that has led each epoch. */
  readonly leaders: Map<number, number>
  /** The epoch of each committed position, from `committedFrom` on. */
  readonly epochs: number[]
  committedFrom: number
  /** The highest high watermark that any member has had. */
  highWatermark: number
  /** How far the leader of each epoch has committed. */
  readonly commits: { epoch: number; position: number }[]
  /** The newest membership that a leader has known to be committed. */
  membership: PlacedMembership | null
  /** The members whose files their brokers have deleted. */
  readonly deleted: Set<number>
  /** By member: its epoch when a start last truncated batches that the simulation had damaged. */
  readonly truncatedIn: Map<number, number>
  /** The topic acknowledges what is not synced, so that most invariants do not hold after a loss of power. */
  isUnsynced: boolean
}

export const formatMembers = (ids: readonly number[]): string => `[${ids.map(formatMember).join(' ')}]`

/** Committed positions are durable on a majority. Returns the violation, or null. */
export function notDurable(
  quorum: QuorumState,
  membership: Membership,
  position: number,
  epoch: number,
): string | null {
  for (const voters of [membership.voters, membership.outgoing]) {
    const holders = voters.filter((voter) => {
      const state = quorum.members.get(voter)
      return state !== undefined && state.durable >= position && matches(state.member.log, position, epoch)
    })
    if (voters.length > 0 && holders.length <= voters.length / 2)
      return `and durable on ${formatMembers(holders)} of ${formatMembers(voters)} only`
  }
  return null
}

/** Whether the log has this epoch at the position, as far as it still holds that position. */
function matches(log: Log, position: number, epoch: number): boolean {
  const isInside = position > log.base.position && position <= log.endPosition
  return !isInside || log.epochBefore(position) === epoch
}

/** What was durable is there after a restart. */
export function* lostAtRestart(
  quorum: QuorumState,
  before: MemberState,
  { member: { log } }: MemberState,
): Generator<string> {
  if (quorum.isUnsynced || log.endPosition >= before.durable) return
  // A log that an installation would replace anyway may be set aside first.
  if (before.raft.status.divergence?.isConflict === false) return
  // A new log promises nothing until the inventory lists it, so the loss of its files may go unnoticed.
  if (before.raft.durablePosition === 0) return
  yield `${before.durable} were durable, and after a restart the log ends at ${log.endPosition}`
}

/** No voter of the committed membership is deleted, neither before its commit nor after. */
export function* deletedVoters({ membership, deleted }: QuorumState): Generator<string> {
  const voters = membership === null ? [] : members(membership)
  for (const voter of voters.filter((one) => deleted.has(one)))
    yield `n${formatMember(voter)} is deleted, and is one of the committed voters ${formatMembers(voters)}`
}

/** High watermark, log start and epoch never go back while a process runs. */
export function* regressions(now: MemberState, before: MemberState): Generator<string> {
  if (now.highWatermark < before.highWatermark)
    yield `high watermark ${now.highWatermark} after ${before.highWatermark}`
  if (now.committed < before.committed) yield `${now.committed} committed after ${before.committed}`
  if (now.logStart < before.logStart) yield `log start ${now.logStart} after ${before.logStart}`
  if (now.epoch < before.epoch) yield `epoch ${now.epoch} after ${before.epoch}`
}

/** Log start, high watermark and log end are in order. */
export function* misorderedBounds(
  quorum: QuorumState,
  { member, highWatermark }: MemberState,
): Generator<string> {
  const { start, end, durablePosition, writtenPosition } = member.log
  // After a restart only a ready leader is sure to know how far the log is committed.
  const committed = member.isReady ? highWatermark : quorum.highWatermark
  if (start > committed) yield `log start ${start} above the high watermark ${committed}`
  if (highWatermark > end) yield `high watermark ${highWatermark} above the end ${end}`
  if (durablePosition > writtenPosition) yield `${durablePosition} durable and ${writtenPosition} written`
}

/**
 * No broker without the committed positions can win an election, not even if all brokers lost their power
 * now. It is not enough that a majority holds them, if another broker has a log of a later epoch. Returns the
 * violation, or null.
 * @source Ongaro and Ousterhout, In Search of an Understandable Consensus Algorithm, figure 8
 */
export function electableWithout(
  quorum: QuorumState,
  membership: Membership,
  position: number,
  epoch: number,
): string | null {
  for (const candidate of members(membership)) {
    const log = quorum.members.get(candidate)?.member.log
    if (log === undefined || (log.endPosition >= position && matches(log, position, epoch))) continue
    const wouldVote = (voter: number): boolean => {
      const other = quorum.members.get(voter)?.member.log
      if (other === undefined || voter === candidate) return true
      const { durablePosition } = other
      const lastEpoch = other.epochBefore(durablePosition)
      return log.lastEpoch > lastEpoch || (log.lastEpoch === lastEpoch && log.endPosition >= durablePosition)
    }
    const isElectable = [membership.voters, membership.outgoing].every(
      (voters) => voters.length === 0 || voters.filter(wouldVote).length > voters.length / 2,
    )
    if (isElectable) return `and n${formatMember(candidate)}, which lacks it, can still be elected`
  }
  return null
}

/** A leader counts on no voter for a position that the voter does not hold. */
export function* overestimatedVoters(
  quorum: QuorumState,
  { raft, member: { log }, epoch }: MemberState,
): Generator<string> {
  for (const { id, durable, isCatchingUp } of raft.leader?.followerStatuses(0) ?? []) {
    const voter = quorum.members.get(id)
    const isCounted = isVoter(raft.membership, id) && !isCatchingUp
    // A voter in a later epoch may have truncated its log since, and this leader will not commit any more.
    if (voter === undefined || voter.epoch > epoch || !isCounted) continue
    // A leader learns only from the next reply that a start has truncated damaged batches (docs/concepts.md).
    if (quorum.truncatedIn.get(id) === epoch) continue
    if (durable > log.endPosition)
      yield `counts on ${durable} of n${formatMember(id)}, and ends at ${log.endPosition} itself`
    else if (durable < log.base.position) continue
    else if (voter.durable < durable || !matches(voter.member.log, durable, log.epochBefore(durable)))
      yield `counts on ${durable} of n${formatMember(id)}, which does not hold it`
  }
}

/** The voters in force are the newest in the log, also after a truncation has removed some. */
export function* staleMembership({ raft, member: { log } }: MemberState): Generator<string> {
  const newest = log
    .controlEntriesBetween(0, log.endPosition)
    .findLast(({ controlEntry }) => controlEntry.kind === 'voters')?.controlEntry
  const { voters, outgoing, position } = raft.membership
  if (newest?.kind !== 'voters') {
    if (position >= 0) yield `uses the voters at ${position}, which were truncated`
  } else if (!haveSameMembers(newest.voters, voters) || !haveSameMembers(newest.outgoing, outgoing)) {
    yield `uses the voters ${formatMembers(voters)} of ${formatMembers(outgoing)}, and the newest in its log are others`
  }
}
