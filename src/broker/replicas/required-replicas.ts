/**
 * Decides how many replicas must hold a record before it is acknowledged. Repairs take voters out of a quorum, so the
 * number comes from the placement, whose replication factor only an operator changes.
 * @see docs/internals/replicas.md
 */
import { brokerOf, incarnationOf, memberOn } from '../../base/member.ts'
import { isLost } from '../../machines/cluster/placement.ts'
import { type ClusterState, historyOf, type Topic } from '../../machines/cluster/state.ts'
import type { Membership } from '../../raft/membership.ts'
import { majority } from '../../raft/quorum.ts'

/**
 * Returns a majority of the replication factor, or all replicas that a recovery has left if those are fewer. During a
 * reassignment the smaller factor counts, until the partition's log has the new voters.
 * @param logRevision the revision of the voters in the partition's log
 */
export function requiredReplicas(
  { brokers }: Pick<ClusterState, 'brokers'>,
  topic: Topic,
  index: number,
  logRevision: number,
): number {
  const { revision, members, givenUp = [] } = historyOf(topic, index)
  const { from = members.map(brokerOf), to = from } = topic.reassignments.get(index) ?? {}
  // A reassignment that began below feature level 4 may still have revision 0, which says nothing about the log.
  const isApplied = revision > 0 && logRevision >= revision
  const awaited = givenUp.filter((member) => !isApplied || members.includes(member)).map(brokerOf)
  // A recovery by release 0.8 or earlier has marked only the lost brokers.
  const counts = (id: number): boolean => !awaited.includes(id) && !isLost(brokers.get(id))
  const requiredOf = (ids: readonly number[]): number =>
    Math.min(majority(ids.length), ids.filter(counts).length)
  return Math.max(1, Math.min(requiredOf(isApplied ? to : from), requiredOf(to)))
}

/**
 * Returns the majority of a placement that this broker's image does not have yet. Its voters have entered the log
 * together, and repairs remove voters without changing the revision. If retention may have removed that entry, the
 * factor is unknown. The result then exceeds the voters, so that nothing is acknowledged until the image has caught up.
 * @param memberships those of the partition's log, in its order
 */
export function requiredByLog(memberships: readonly Membership[], isTrimmed: boolean): number {
  const newest = memberships.at(-1)
  const first = memberships.find(({ revision }) => revision === newest?.revision)
  if (first === undefined) return 1
  return isTrimmed && first === memberships[0] ? first.voters.length + 1 : majority(first.voters.length)
}

/**
 * Returns the new members that must receive the log at once, because acknowledgements may need them. A change of voters
 * replicates only to the target replicas of a reassignment. Those may be offline, or the reassignment may be queued.
 */
export function urgentCopies(
  members: readonly number[],
  { voters, revision }: Membership,
  required: number,
): number[] {
  if (majority(voters.length) >= required) return []
  return members.filter(
    (member) => incarnationOf(member) > revision && memberOn(voters, brokerOf(member)) === undefined,
  )
}
