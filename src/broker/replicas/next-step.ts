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
 * After a restore from snapshots, the metadata may be behind the partition's log or ahead of it; see `restoreStep`.
 *
 * @see docs/internals/replicas.md
 * @source Redpanda, controller_backend.cc (reconcile_ntp_step)
 */
import { brokerOf, incarnationOf, memberOn } from '../../base/member.ts'
import { targetOf } from '../../machines/cluster/reassignments.ts'
import type { Placement } from '../../machines/cluster/state.ts'
import { isJoint, type Membership, members as votersOf } from '../../raft/membership.ts'
import { majority } from '../../raft/quorum.ts'
import { type LogCopy, orphanOn, othersOfTwo } from './stranded-quorum.ts'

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
  /** The broker that is known to lead the partition. */
  readonly leader: number | undefined
  /** Whether `orphans/` has a copy of the partition. */
  readonly hasOrphan: boolean
  /** Whether a member would start empty under an id that it has used before, without an operator's consent. */
  readonly isRetired: (member: number) => boolean
  /** A revision of the log that the controller was found not to know; else -1. */
  readonly lostRevision: number
  readonly stall: Stall
}

/** What has happened since the partition began to wait for a leader or for its placement. See `isStalled`. */
export interface Stall {
  /** The pauses of `recheckMs` so far. They are counted, not timed, so that a process that was frozen raises no alarm. */
  readonly pauses: number
  /** The value of `pauses` at the last survey or local step. */
  readonly surveyedAt: number
  /** The newest copy of a stranded quorum, if the last survey has found it here. */
  readonly successor: SuccessorCopy | null
  /** Whether a broker that suspects a stranded quorum has asked for the copies here. The newest may be among them. */
  readonly isSurveyed: boolean
  readonly isReported: boolean
}

export interface SuccessorCopy {
  readonly copy: LogCopy
  /** The placement for which the quorum is stranded. */
  readonly placement: Placement
}

export const noStall: Stall = {
  pauses: 0,
  surveyedAt: 0,
  successor: null,
  isSurveyed: false,
  isReported: false,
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
  | { readonly type: 'retire'; readonly member: number }
  | { readonly type: 'close'; readonly isInDoubt: boolean }
  | { readonly type: 'delete'; readonly member: number }
  | { readonly type: 'setAside'; readonly member: number }
  | { readonly type: 'standIn'; readonly member: number }
  | {
      readonly type: 'dropLostVoter'
      readonly member: number
      readonly membership: Membership
      readonly intact: readonly number[]
    }
  | {
      readonly type: 'continueFrom'
      readonly member: number
      readonly copy: LogCopy
      readonly revision: number
    }
  | { readonly type: 'reportStall' }

/** A step that needs other brokers, so it may take long, be refused, and be repeated. */
export type RemoteStep =
  | { readonly type: 'reportLost'; readonly member: number; readonly onlyTo?: number }
  | { readonly type: 'replace'; readonly members: readonly number[] }
  | { readonly type: 'changeVoters'; readonly voters: readonly number[]; readonly revision: number }
  | { readonly type: 'finish'; readonly revision: number }
  | { readonly type: 'confirmRevision'; readonly revision: number }
  | { readonly type: 'survey' }
  | { readonly type: 'joinPlacement'; readonly target: readonly number[] }

/** Without `isPolling`, an event announces the next change. With it, the facts are checked again after `recheckMs`. */
export type Step = LocalStep | RemoteStep | { readonly type: 'wait'; readonly isPolling?: true }

/** The pause before a step is repeated; an election takes about as long. */
export const recheckMs = 500
const pausesPerSurvey = 6
const pausesUntilReport = 30

const wait: Step = { type: 'wait' }
const poll: Step = { type: 'wait', isPolling: true }

const localSteps: Record<LocalStep['type'], true> = {
  open: true,
  retire: true,
  close: true,
  delete: true,
  setAside: true,
  standIn: true,
  dropLostVoter: true,
  continueFrom: true,
  reportStall: true,
}

export const isLocalStep = (step: Step): step is LocalStep => step.type in localSteps

export function nextStep(facts: Facts): Step {
  const forFiles = fileStep(facts)
  if (forFiles !== null) return forFiles
  const step = quorumStep(facts)
  return isLocalStep(step) ? step : restoreStep(facts, step)
}

/** Whether the stall continues while `step` is the next one. Otherwise the facts return to `noStall`. */
export function isStalled({ leader }: Facts, step: Step): boolean {
  return step.type === 'wait'
    ? step.isPolling === true
    : step.type === 'confirmRevision' || leader === undefined
}

/**
 * Returns the next step of a partition that waits for something which, after a restore, may never come by itself. It
 * usually comes within the first pause, so nothing is asked before that.
 */
function restoreStep(facts: Facts, otherwise: Step): Step {
  const { placement, replica, stall } = facts
  if (placement === null) return otherwise
  // Either the image lags, or the metadata has lost that revision.
  if (isOpen(replica) && isAheadOfImage(facts, placement))
    return stall.pauses === 0 ? poll : { type: 'confirmRevision', revision: replica.membership.revision }
  if (!mayBeStranded(facts, placement)) return otherwise
  const forSuccessor = successorStep(facts, placement)
  if (forSuccessor !== null) return forSuccessor
  if (stall.pauses >= pausesUntilReport && !stall.isReported) return { type: 'reportStall' }
  if (stall.pauses >= stall.surveyedAt + pausesPerSurvey) return { type: 'survey' }
  return otherwise.type === 'wait' ? poll : otherwise
}

/** Whether there is no leader, and a sign that the metadata and the logs are from different sides of a move. */
function mayBeStranded(
  { leader, stored, replica, hasOrphan, stall }: Facts,
  { members }: Placement,
): boolean {
  if (leader !== undefined) return false
  if (hasOrphan || stall.isSurveyed || replica?.state === 'retired') return true
  if (stored.some((member) => !members.includes(member))) return true
  if (!isOpen(replica)) return false
  const { member, membership } = replica
  const voters = votersOf(membership)
  // A member that has left the voters does not campaign, although its log may be the newest.
  const hasLeft = !voters.includes(member) && incarnationOf(member) <= membership.revision
  return hasLeft || voters.some((voter) => !members.includes(voter))
}

/** Returns the step that lets a stranded quorum continue from its newest copy, if that is here (stranded-quorum.ts). */
function successorStep({ broker, stored, replica, stall }: Facts, placement: Placement): Step | null {
  if (stall.successor === null || JSON.stringify(stall.successor.placement) !== JSON.stringify(placement))
    return null
  // Only a placed member can continue.
  if (replica === null) return { type: 'joinPlacement', target: targetOf(placement).map(brokerOf) }
  const { copy } = stall.successor
  const isHere = copy.member === orphanOn(broker) || stored.includes(copy.member)
  const isEmptyStandIn = replica.state === 'standingIn' && copy.member === replica.member
  if (!isHere || isEmptyStandIn || !(isOpen(replica) || replica.state === 'retired')) return null
  return {
    type: 'continueFrom',
    member: replica.member,
    copy,
    revision: Math.max(placement.revision, copy.revision),
  }
}

/**
 * Whether the other voters can elect a leader and acknowledge records without the open replica. With a replication
 * factor of 2 they never can, so there it suffices that the other voter can rebuild it.
 * @param required see required-replicas.ts
 */
export function canBeSpared({ replica, placement, reportedLost, isAlive }: Facts, required: number): boolean {
  if (!isOpen(replica) || placement === null) return false
  const { member, membership } = replica
  const remains = (voter: number): boolean =>
    voter !== member &&
    placement.members.includes(voter) &&
    !reportedLost.includes(voter) &&
    isAlive(brokerOf(voter))
  const target = targetOf(placement)
  const isPair =
    target.length <= 2 && target.includes(member) && membership.voters.length === 2 && !isJoint(membership)
  return [membership.voters, membership.outgoing].every((voters) => {
    const needed = isPair ? 1 : Math.max(required, majority(voters.length))
    return voters.length === 0 || voters.filter(remains).length >= needed
  })
}

const isOpen = (replica: LocalReplica | null): replica is OpenReplica =>
  replica !== null && 'membership' in replica

function isAheadOfImage({ replica, lostRevision }: Facts, placement: Placement): boolean {
  if (!isOpen(replica)) return false
  const { revision } = replica.membership
  return revision > placement.revision && revision !== lostRevision
}

/** Returns the next step towards holding exactly the replica that the placement names; null when that is so. */
function fileStep({ broker, placement, stored, replica, leader, isRetired }: Facts): Step | null {
  const placed = placement === null ? undefined : memberOn(placement.members, broker)
  const previous = placement?.reassignment?.from ?? placement?.members.map(brokerOf) ?? []
  if (replica?.state === 'diverged' && placement !== null) return { type: 'standIn', member: replica.member }
  if (replica?.state === 'damaged' && placed !== undefined) {
    // The only copy stays in place, where `lograft log repair` finds it.
    const isOnlyCopy = replica.member === placed && previous.every((other) => other === broker)
    if (!isOnlyCopy) return { type: 'setAside', member: replica.member }
  }
  if (replica !== null && replica.member !== placed) {
    // A log that has not begun to remove its member has missed the move. It lags, or it is a second history after a restore.
    const isStillVoter = isOpen(replica) && replica.membership.voters.includes(replica.member)
    return { type: 'close', isInDoubt: placement !== null && isStillVoter }
  }

  // Keep the files of a member that is being replaced: although released, it may still be a voter.
  const isBeingReplaced = placement?.reassignment?.from.includes(broker) === true
  // Keep them too while the placed member may be lost: after a start on a different disk, they may be the last copy.
  const mayBeLost = placed !== undefined && stored.includes(placed) && !isOpen(replica)
  const released = stored.find((member) => member !== placed)
  const mayBeNeeded = isBeingReplaced || mayBeLost || (placement !== null && leader === undefined)
  if (released !== undefined && !mayBeNeeded) return { type: 'delete', member: released }
  if (replica !== null || placed === undefined) return null
  return { type: isRetired(placed) ? 'retire' : 'open', member: placed }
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
      // Drop a voter only on its own report. If it is merely no longer placed, this log may be an older copy, and only a
      // survey can tell whether a newer one continues.
      const others = othersOfTwo(member, membership)
      const intact = others.filter((other) => !reportedLost.includes(other))
      if (intact.length < others.length) return { type: 'dropLostVoter', member, membership, intact }
      const mayChangeVoters = replica.state === 'leading' && replica.isCommitted && !isJoint(membership)
      return mayChangeVoters ? leaderStep(facts, placement, membership) : wait
    }
  }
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
