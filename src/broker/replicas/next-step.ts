/**
 * The life cycle of a replica, as one pure function. It compares what the controller has placed with what this broker
 * has, and returns the next step. partition-runner.ts performs that step and asks again.
 *
 * Three rules make it safe, however stale the placement or the leadership is:
 *
 *   1. A member is one incarnation. One that has lost its files or has left the voters never votes again.
 *   2. A leader applies only a placement whose revision is above that of its log.
 *   3. Files are deleted only after the revision that leaves them out is committed, and finished by the controller.
 *
 * After a restore from snapshots, the metadata may be behind the partition's log or ahead of it; see `AwaitedFact`.
 *
 * @see docs/internals/replicas.md
 * @source Redpanda, controller_backend.cc (reconcile_ntp_step)
 */
import { brokerOf, incarnationOf, memberOn } from '../../base/member.ts'
import { targetOf } from '../../machines/cluster/reassignments.ts'
import type { Placement } from '../../machines/cluster/state.ts'
import { isJoint, type Membership, members as votersOf } from '../../raft/membership.ts'

export interface Facts {
  readonly broker: number
  /** The partition's placement in this broker's image, which may lag; null when the topic is deleted. */
  readonly placement: Placement | null
  /** The members that may have files here. */
  readonly stored: readonly number[]
  /** null until a replica has been opened, and after it was closed. */
  readonly replica: LocalReplica | null
  /** The members that their own brokers have reported as lost. */
  readonly reportedLost: readonly number[]
  readonly isAlive: (broker: number) => boolean
  /** Whether feature level 4 is in force. */
  readonly hasIncarnations: boolean
  /** Whether this broker knows no leader of the partition. */
  readonly isLeaderless?: boolean
  /** The broker that is known to lead the partition. */
  readonly leader?: number | undefined
  /** Whether `orphans/` has a copy of the partition. */
  readonly hasOrphan?: boolean
  /** Whether a broker that suspects a stranded quorum has asked for the copies here. The newest may be among them. */
  readonly isSurveyed?: boolean
  /** A revision of the log that the controller was found not to know. */
  readonly lostRevision?: number
}

export type LocalReplica = OpenReplica | UnusableReplica

export interface OpenReplica {
  readonly state: 'following' | 'standingIn' | 'leading'
  readonly member: number
  /** The newest membership in its log. */
  readonly membership: Membership
  readonly isCommitted: boolean
}

export interface UnusableReplica {
  /**
   * 'damaged': files are corrupt or missing. 'lost': it has no files that could be used. 'failed': the disk has
   * refused an operation, and the files may be intact. 'diverged': its files hold a history that its leader lacks.
   * 'retired': this broker has given up its files, and restored metadata has placed it again.
   */
  readonly state: 'damaged' | 'lost' | 'failed' | 'diverged' | 'retired'
  readonly member: number
}

/** A step that changes files on this broker. */
export type LocalStep =
  | { readonly type: 'open'; readonly member: number }
  | { readonly type: 'close' }
  | { readonly type: 'delete'; readonly member: number }
  | { readonly type: 'setAside'; readonly member: number }
  | { readonly type: 'standIn'; readonly member: number }
  | {
      readonly type: 'dropLostVoter'
      readonly member: number
      readonly membership: Membership
      readonly intact: readonly number[]
    }

/** A step that needs other brokers, so it may take long, be refused, and be repeated. */
export type RemoteStep =
  | { readonly type: 'finalizeLevel' }
  | { readonly type: 'reportLost'; readonly member: number; readonly onlyTo?: number }
  | { readonly type: 'replace'; readonly members: readonly number[] }
  | { readonly type: 'changeVoters'; readonly voters: readonly number[]; readonly revision: number }
  | { readonly type: 'finish'; readonly revision: number }

export type Step = LocalStep | RemoteStep | { readonly type: 'wait' }

const wait: Step = { type: 'wait' }

export function isLocalStep(step: Step): step is LocalStep {
  return ['open', 'close', 'delete', 'setAside', 'standIn', 'dropLostVoter'].includes(step.type)
}

export function nextStep(facts: Facts): Step {
  const forFiles = fileStep(facts)
  if (forFiles !== null) return forFiles
  const step = quorumStep(facts)
  return step.type === 'wait' || facts.hasIncarnations ? step : { type: 'finalizeLevel' }
}

/**
 * What a waiting partition needs that may never come by itself:
 *
 *     'placement'   the log has a newer revision. Either the image lags, or the metadata has lost that revision
 *     'leader'      files or voters here are not in the placement, the placed member is retired, or another broker
 *                   has such a sign. The files are kept, because the quorum may be stranded
 *                   (stranded-quorum.ts)
 */
export type AwaitedFact = 'placement' | 'leader'

export function awaited(facts: Facts): AwaitedFact | null {
  const { placement, stored, replica, isLeaderless } = facts
  if (placement === null) return null
  if (isAheadOfImage(facts, placement)) return 'placement'
  if (isLeaderless !== true) return null
  if (facts.hasOrphan === true || facts.isSurveyed === true || replica?.state === 'retired') return 'leader'
  const voters = replica !== null && 'membership' in replica ? votersOf(replica.membership) : []
  return [...stored, ...voters].every((member) => placement.members.includes(member)) ? null : 'leader'
}

function isAheadOfImage({ replica, lostRevision }: Facts, placement: Placement): boolean {
  if (replica === null || !('membership' in replica)) return false
  const { revision } = replica.membership
  return revision > placement.revision && revision !== lostRevision
}

/** Returns the next step towards holding exactly the replica that the placement names; null when that is so. */
function fileStep({ broker, placement, stored, replica, isLeaderless }: Facts): Step | null {
  const placed = placement === null ? undefined : memberOn(placement.members, broker)
  const previous = placement?.reassignment?.from ?? placement?.members.map(brokerOf) ?? []
  if (replica?.state === 'diverged' && placement !== null) return { type: 'standIn', member: replica.member }
  if (replica?.state === 'damaged' && placed !== undefined) {
    // The only copy stays in place, where `lograft log repair` finds it.
    const isOnlyCopy = replica.member === placed && previous.every((other) => other === broker)
    if (!isOnlyCopy) return { type: 'setAside', member: replica.member }
  }
  if (replica !== null && replica.member !== placed) return { type: 'close' }

  // Keep the files of a member that is being replaced: although released, it may still be a voter.
  const isBeingReplaced = placement?.reassignment?.from.includes(broker) === true
  // Keep them too while the placed member may be lost: after a start on a different disk, they may be the last copy.
  const mayBeLost =
    placed !== undefined && stored.includes(placed) && (replica === null || !('membership' in replica))
  const released = stored.find((member) => member !== placed)
  const mayBeNeeded = isBeingReplaced || mayBeLost || (placement !== null && isLeaderless === true)
  if (released !== undefined && !mayBeNeeded) return { type: 'delete', member: released }
  return replica === null && placed !== undefined ? { type: 'open', member: placed } : null
}

/** Returns the next step towards a quorum whose voters are those that the placement names. */
function quorumStep(facts: Facts): Step {
  const { placement, replica, reportedLost } = facts
  if (placement === null || replica === null) return wait
  switch (replica.state) {
    case 'failed':
    case 'diverged':
    case 'standingIn':
      return wait
    case 'retired':
      // Tell only a leader: the other voter of two would continue alone, with a log from before the move.
      return facts.leader === undefined
        ? wait
        : { type: 'reportLost', member: replica.member, onlyTo: facts.leader }
    case 'damaged':
    case 'lost':
      return placement.members.length > 1 ? { type: 'reportLost', member: replica.member } : wait
    default: {
      const { member, membership } = replica
      if (isAheadOfImage(facts, placement)) return wait
      const isGone = (other: number): boolean => reportedLost.includes(other) || isReplaced(other, placement)
      const others = othersOfTwo(member, membership)
      const intact = others.filter((other) => !isGone(other))
      if (intact.length < others.length) return { type: 'dropLostVoter', member, membership, intact }
      const mayChangeVoters = replica.state === 'leading' && replica.isCommitted && !isJoint(membership)
      return mayChangeVoters ? leaderStep(facts, placement, membership) : wait
    }
  }
}

/**
 * Whether a repair has released `member`. If a finished move has, a log in which it still votes is an older copy, and
 * must not continue alone.
 */
function isReplaced(member: number, { members, reassignment }: Placement): boolean {
  return reassignment !== null && (memberOn(members, brokerOf(member)) ?? member) !== member
}

/**
 * Finds the voters that `member` may drop by force. A quorum of two cannot remove a voter without that voter. But it
 * commits only what both have, so the intact one loses nothing by dropping the other. In a joint configuration, both
 * sets must need the intact one. A third voter that is intact stays: it may have the membership before or after, and
 * rely on having everything that is committed.
 * @returns the other voters, or none unless every quorum includes `member`
 */
function othersOfTwo(member: number, { voters, outgoing }: Membership): number[] {
  const sets = outgoing.length > 0 ? [voters, outgoing] : [voters]
  if (!sets.every((set) => set.includes(member) && set.length <= 2)) return []
  return [...new Set(sets.flat())].filter((other) => other !== member)
}

function leaderStep(
  { reportedLost, isAlive }: Facts,
  placement: Placement,
  { voters, revision }: Membership,
): Step {
  const target = targetOf(placement)
  const remaining = voters.filter((voter) => placement.members.includes(voter))
  // Find members that the log's revision should include but does not. By rule 1, they may not become voters.
  const leftOut = target.filter((member) => !voters.includes(member) && incarnationOf(member) <= revision)
  // Defer replacing those on offline brokers, unless the quorum would shrink without them. Otherwise two lost brokers
  // could not be decommissioned one after the other.
  const offline = leftOut.filter((member) => !isAlive(brokerOf(member)))
  const deferred = target.length - offline.length >= remaining.length ? offline : []

  const members = placement.members.filter(
    (member) => reportedLost.includes(member) || (leftOut.includes(member) && !deferred.includes(member)),
  )
  if (members.length > 0) return { type: 'replace', members }
  // Released voters leave first: copying the log to their successors may take long.
  if (remaining.length < voters.length) return { type: 'changeVoters', voters: remaining, revision }
  if (revision < placement.revision) {
    const wanted = target.filter((member) => !deferred.includes(member))
    return { type: 'changeVoters', voters: wanted, revision: placement.revision }
  }
  // Restored metadata may issue a revision again, for a different target than the log has applied.
  const kept = voters.filter((voter) => target.includes(voter))
  if (kept.length < voters.length) return { type: 'changeVoters', voters: kept, revision }
  return placement.reassignment === null ? wait : { type: 'finish', revision: placement.revision }
}
