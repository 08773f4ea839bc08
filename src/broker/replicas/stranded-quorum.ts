/**
 * A quorum is stranded when all its placed members are intact and running, deleted after a move, or disowned as older
 * copies, and none can be elected. Only a restore leads there, in which the metadata and the logs are from different
 * sides of a move. The newest copy then continues alone, and the life cycle restores the placement.
 */
import { brokerOf, incarnationMax, memberOf, memberOn } from '../../base/member.ts'
import type { ClusterState } from '../../machines/cluster/state.ts'
import { isVoter, type Membership } from '../../raft/membership.ts'
import { voteResult } from '../../raft/quorum.ts'
import type { PartitionId } from '../cluster/peer-calls.ts'

/** The log of a placed member, a released member or an orphan, and its newest membership. */
export interface LogCopy extends Membership {
  readonly member: number
  readonly lastEpoch: number
  readonly endPosition: number
  readonly mayCampaign: boolean
  readonly mayVote: boolean
}

/** Describes a member that has no log and takes no part in elections. */
export function withoutLog(member: number): LogCopy {
  const membership = { voters: [], outgoing: [], revision: 0 }
  return { ...membership, member, lastEpoch: 0, endPosition: 0, mayCampaign: false, mayVote: false }
}

/** The id under which a broker reports an orphan, because restored metadata may issue the orphan's own id again. */
export const orphanOn = (broker: number): number => memberOf(broker, incarnationMax)

/** Returns the copy from which a stranded quorum continues; null if it is not stranded. */
export function successorAmong(
  copies: readonly LogCopy[],
  members: readonly number[],
  disowned: readonly number[] = [],
): LogCopy | null {
  const placed = copies.filter(({ member }) => members.includes(member))
  const absent = members.filter((member) => placed.every((copy) => copy.member !== member))
  if (absent.some((member) => !disowned.includes(member))) return null
  // A disowned member reports itself as lost, so the other voter of two is about to drop it.
  const dropsVoter = (copy: LogCopy): boolean =>
    copy.mayCampaign && othersOfTwo(copy.member, copy).some((other) => absent.includes(other))
  if (placed.some((copy) => isElectable(copy, placed) || dropsVoter(copy))) return null
  const rank = (copy: LogCopy): number => Number(placed.includes(copy))
  const [newest] = copies.toSorted((a, b) => compareLogs(b, a) || rank(b) - rank(a) || a.member - b.member)
  if (newest === undefined) return null
  // A released log, or one that was still being copied, may lack far more than a disowned one.
  const broker = brokerOf(newest.member)
  const isWhole =
    newest.member === orphanOn(broker)
      ? memberOn(newest.voters, broker) !== undefined
      : placed.includes(newest) && isVoter(newest, newest.member)
  return absent.length === 0 || isWhole ? newest : null
}

export function disownedOf({ brokers }: Readonly<ClusterState>, { topicId, index }: PartitionId): number[] {
  return [...brokers.values()].flatMap(({ id, disowned = [] }) =>
    disowned
      .filter((replica) => replica.topicId === topicId && replica.index === index)
      .map(({ incarnation }) => memberOf(id, incarnation)),
  )
}

/**
 * Finds the voters that `member` may drop by force. A quorum of two cannot remove a voter without that voter. But it
 * commits only what both have, so the intact one loses nothing by dropping the other. In a joint configuration, both
 * sets must need the intact one. A third voter that is intact stays: it may have the membership before or after, and
 * rely on having everything that is committed.
 * @returns the other voters, or none unless every quorum includes `member`
 */
export function othersOfTwo(member: number, { voters, outgoing }: Membership): number[] {
  const sets = outgoing.length > 0 ? [voters, outgoing] : [voters]
  if (!sets.every((set) => set.includes(member) && set.length <= 2)) return []
  return [...new Set(sets.flat())].filter((other) => other !== member)
}

function isElectable(candidate: LogCopy, placed: readonly LogCopy[]): boolean {
  const votes = new Map(
    placed.map((voter) => [voter.member, voter.mayVote && compareLogs(candidate, voter) >= 0]),
  )
  return candidate.mayCampaign && voteResult(candidate, votes) === 'won'
}

/** @source Raft 5.4.1 */
export const compareLogs = (a: LogCopy, b: LogCopy): number =>
  a.lastEpoch - b.lastEpoch || a.endPosition - b.endPosition
