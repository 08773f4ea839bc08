/**
 * Decisions about where a partition belongs (docs/internals/replicas.md). A reassignment gives the placement a new
 * revision, which has both the old and the new replicas. The partition's leader changes the voters, and reports when
 * that revision is committed. Only then are the old replicas released. A cancellation is a reassignment back to the old
 * brokers, because the voters may have changed already.
 */
import { Refused } from '../../base/errors.ts'
import { sharingHost } from '../../base/hosts.ts'
import { brokerOf, incarnationMax, memberOf, memberOn } from '../../base/member.ts'
import type { ClusterChange } from './changes.ts'
import type { ClusterCommand } from './commands.ts'
import { checkReplicas } from './placement.ts'
import {
  type ClusterState,
  fullFactor,
  intendedReplicas,
  moveOf,
  type Placement,
  placementOf,
  type Reassignment,
  type Topic,
} from './state.ts'

type Command<T extends ClusterCommand['type']> = Extract<ClusterCommand, { type: T }>

interface PartitionId {
  readonly topicId: string
  readonly index: number
}

interface Outcome {
  readonly changes: readonly ClusterChange[]
  readonly reply: null
}

const unchanged: Outcome = { changes: [], reply: null }

export function reassignPartition(
  state: Readonly<ClusterState>,
  command: Command<'reassignPartition'>,
): Outcome {
  const { topicId, index, replicas } = command
  const topic = state.topics.byId(topicId)
  const holders = topic?.placements[index]
  if (topic === undefined || holders === undefined)
    throw new Refused('UNKNOWN_TOPIC_OR_PARTITION', `there is no partition ${index} of topic ${topicId}`)
  if (replicas === null && moveOf(topic, index) === undefined)
    throw new Refused('NO_REASSIGNMENT_IN_PROGRESS', `${topic.name}-${index} is not being reassigned`)

  const placement = placementOf(topic, index)
  const current = placement.reassignment
  const from = current?.from ?? holders
  const to = replicas ?? from
  if (replicas !== null) checkReplicas(state, replicas, { holders })
  if (replicas !== null && command.keepsFactor === true) checkFactorKept(topic, index, replicas)
  if (isSame(to, current?.to ?? holders)) {
    if (current?.reason === undefined) return unchanged
    // The operator takes over the balancer's move.
    const { reason, ...reassignment } = current
    return placed(command, { ...placement, reassignment }, true)
  }

  const { changes } = placed(command, reassigned(placement, { id: 0, from, to, isRepair: false }), true)
  const isChoice = replicas !== null && endsGrowth(topic, index, replicas)
  return { changes: isChoice ? [{ type: 'factorChosen', id: topicId }, ...changes] : changes, reply: null }
}

/**
 * Whether a reassignment chooses a factor that growth would override. One that keeps the number of replicas chooses
 * only brokers, as those of a rebalance do.
 */
function endsGrowth(topic: Topic, index: number, { length }: readonly number[]): boolean {
  return (
    topic.factorSource !== 'chosen' && length < fullFactor && length !== intendedReplicas(topic, index).length
  )
}

/** @throws Refused INVALID_REPLICATION_FACTOR */
export function checkFactorKept(topic: Topic, index: number, replicas: readonly number[]): void {
  const factor = intendedReplicas(topic, index).length
  if (replicas.length === factor) return
  throw new Refused(
    'INVALID_REPLICATION_FACTOR',
    `${topic.name}-${index} would have ${replicas.length} replicas instead of ${factor}`,
  )
}

/** Starts or redirects a move of the balancer. It never replaces an operator's reassignment. */
export function moveReplicas(state: Readonly<ClusterState>, command: Command<'moveReplicas'>) {
  const { to, reason } = command
  const ignored = { changes: [], reply: { isApplied: false } }
  const placement = findPlacement(state, command)
  if (placement?.revision !== command.revision || placement.revision >= incarnationMax) return ignored
  const current = placement.reassignment
  const holders = placement.members.map(brokerOf)
  const isOpen = (id: number): boolean => state.brokers.has(id) && state.brokers.get(id)?.isDraining !== true
  const sharing = sharingHost(state.brokers, to)
  const isAllowed = to.every((id) => holders.includes(id) || (isOpen(id) && !sharing.includes(id)))
  if (isOperators(current) || !isAllowed || !isSame(command.from, current?.to ?? holders)) return ignored
  // A reassignment of another partition may have chosen the topic's factor, which this partition's revision does not show.
  const isGrowth = to.length > command.from.length
  if (isGrowth && state.topics.byId(command.topicId)?.factorSource === 'chosen') return ignored
  const reassignment = { id: 0, from: current?.from ?? holders, to, isRepair: false, reason }
  return { ...placed(command, reassigned(placement, reassignment)), reply: { isApplied: true } }
}

function isOperators(reassignment: Reassignment | null): boolean {
  return reassignment !== null && !reassignment.isRepair && reassignment.reason === undefined
}

/** Whether `to` has the same replicas in a different order, which changes the preferred leader and moves no data. */
function isReordering({ members, reassignment }: Placement, to: readonly number[]): boolean {
  return (
    reassignment === null &&
    to.length === members.length &&
    members.every((one) => to.includes(brokerOf(one)))
  )
}

function reassigned(placement: Placement, reassignment: Reassignment): Placement {
  const isReordered = isReordering(placement, reassignment.to)
  const revision = isReordered ? placement.revision : nextRevision(placement)
  const wanted = reassignment.to.map((id) => memberOn(placement.members, id) ?? memberOf(id, revision))
  const members = [...new Set([...wanted, ...placement.members])]
  return { revision, members, reassignment: isReordered ? null : reassignment }
}

/** Releases members, and places a new incarnation on each of their brokers. Ignores those that are released already. */
export function replaceMembers(state: Readonly<ClusterState>, command: Command<'replaceMembers'>): Outcome {
  const placement = findPlacement(state, command)
  const isReplaced = (member: number): boolean => command.members.includes(member)
  if (placement?.members.some(isReplaced) !== true) return unchanged
  const revision = nextRevision(placement)
  const brokers = placement.members.map(brokerOf)
  return placed(command, {
    revision,
    members: placement.members.map((member) =>
      isReplaced(member) ? memberOf(brokerOf(member), revision) : member,
    ),
    reassignment: placement.reassignment ?? { id: 0, from: brokers, to: brokers, isRepair: true },
  })
}

/** Finishes a reassignment, and releases the members outside its target. Ignores a late or repeated report. */
export function finishPlacement(state: Readonly<ClusterState>, command: Command<'finishPlacement'>): Outcome {
  const placement = findPlacement(state, command)
  if (placement?.revision !== command.revision || placement.reassignment === null) return unchanged
  const finished = { revision: placement.revision, members: targetOf(placement), reassignment: null }
  return placed(command, finished, isOperators(placement.reassignment))
}

/** The members that should vote, the preferred leader first. */
export function targetOf({ members, reassignment }: Placement): readonly number[] {
  return reassignment?.to.flatMap((id) => memberOn(members, id) ?? []) ?? members
}

function findPlacement(
  state: Readonly<ClusterState>,
  { topicId, index }: PartitionId,
): Placement | undefined {
  const topic = state.topics.byId(topicId)
  return topic?.placements[index] === undefined ? undefined : placementOf(topic, index)
}

/** @throws Refused POLICY_VIOLATION */
function nextRevision({ revision }: Placement): number {
  if (revision < incarnationMax) return revision + 1
  throw new Refused('POLICY_VIOLATION', `a partition can be reassigned at most ${incarnationMax} times`)
}

function placed({ topicId, index }: PartitionId, placement: Placement, isRequested = false): Outcome {
  return { changes: [{ type: 'partitionPlaced', topicId, index, isRequested, ...placement }], reply: null }
}

const isSame = (a: readonly number[], b: readonly number[]) =>
  a.length === b.length && a.every((id, at) => id === b[at])
