/** When the model's cluster has settled, when it needs an operator instead, and what that operator does. */
import { brokerOf, incarnationOf, memberOn } from '../../../src/base/member.ts'
import { clusterLogName } from '../../../src/broker/partitions/internal-topics.ts'
import { directoryOf, keyOf } from '../../../src/broker/partitions/partition-table.ts'
import { haveSameMembers } from '../../../src/raft/membership.ts'
import type { InspectedReplica, Inspection } from '../../../src/tools/recovery/inspection.ts'
import { planRecovery } from '../../../src/tools/recovery/recovery-plan.ts'
import { partition } from './life-cycle-model-controller.ts'
import { Violation } from './life-cycle-model-search.ts'
import {
  type Broker,
  intactReplicas,
  isIntact,
  type Log,
  type Replica,
  type State,
} from './life-cycle-model-state.ts'

/** Exactly the placed members have files, all of them vote, and all have the log of their leader. */
export function isSettled(state: State): boolean {
  const { members, reassignment } = state.controller.placement
  const leader = intactReplicas(state).find(({ role }) => role === 'leading')
  if (leader === undefined || reassignment !== null) return false
  const isAsPlaced = ({ id, replica, stored }: Broker): boolean => {
    const placed = memberOn(members, id)
    if (placed === undefined) return replica === null && stored.length === 0
    const isInSync = replica === leader || (replica?.role === 'following' && replica.log === leader.log)
    return isInSync && replica?.member === placed && `${stored}` === `${placed}`
  }
  return haveSameMembers(leader.log.members, members) && state.brokers.every(isAsPlaced)
}

/**
 * Whether a cluster that has come to rest needs an operator. It does when, by the newest log, a set of voters has no
 * majority without destroyed members. The exception is a survivor whose own log shows that every set needs it,
 * and has no other voter left, not even a stand-in.
 *
 * An intact member that the life cycle has released is no excuse by itself: it counts as present here.
 */
export function needsOperator(state: State): boolean {
  const replicas = intactReplicas(state).filter(({ role }) => role !== 'standingIn')
  const standIns = intactReplicas(state).flatMap(({ role, member }) =>
    role === 'standingIn' ? [member] : [],
  )
  const newest = replicas.reduce((best, { log }) => (log.isNewerThan(best) ? log : best), state.committed)
  const isDestroyed = (member: number): boolean => state.destroyed.includes(member)
  const continuesAlone = ({ member, log }: Replica): boolean =>
    log.members.length > 1 &&
    log.sets.every((set) => set.includes(member) && set.length <= 2) &&
    log.members.every((other) => other === member || (isDestroyed(other) && !standIns.includes(other)))
  return !newest.hasQuorum((member) => !isDestroyed(member)) && !replicas.some(continuesAlone)
}

export interface Remedy {
  readonly name: 'log repair' | 'accept-loss' | 'cluster recover'
  readonly to: State
}

/** What docs/recovery.md offers for a cluster at rest. */
export function remedies(state: State): Remedy[] {
  const { members } = state.controller.placement
  const unusable = state.brokers.flatMap(({ replica }) =>
    replica === null || isIntact(replica) ? [] : [replica],
  )
  const [only] = unusable
  if (members.length === 1 && only !== undefined) return [{ name: 'log repair', to: salvage(state, only) }]
  const recovery: Remedy = { name: 'cluster recover', to: recover(state) }
  return unusable.length === 0 ? [recovery] : [{ name: 'accept-loss', to: acceptLosses(state) }, recovery]
}

const emptyLog = ({ committed }: State): Log => committed.prefixes[0] as Log

/** While the operator reads the manual, leaders without a quorum step down, and all members learn the newest epoch. */
function restart(state: State, change: (replica: Replica) => Replica): State {
  const epoch = Math.max(state.committed.epoch, ...intactReplicas(state).map((one) => one.epoch))
  const restarted = (replica: Replica): Replica => {
    if (!isIntact(replica)) return replica
    return { ...replica, epoch, role: replica.role === 'standingIn' ? 'standingIn' : 'following' }
  }
  const brokers = state.brokers.map((broker) =>
    broker.with({ replica: broker.replica && change(restarted(broker.replica)) }),
  )
  return { ...state, brokers, reported: [] }
}

function salvage(state: State, { member }: Replica): State {
  const membership = { voters: [member], outgoing: [], revision: incarnationOf(member) }
  const log = emptyLog(state).append(1, member, membership)
  return {
    ...restart(state, () => ({ member, role: 'following', epoch: 1, log })),
    committed: log,
    isLossAccepted: false,
    destroyed: [],
  }
}

function acceptLosses(state: State): State {
  const standIn = (replica: Replica): Replica =>
    isIntact(replica) ? replica : { ...replica, role: 'standingIn' }
  return { ...restart(state, standIn), isLossAccepted: true }
}

/** Carries out the real plan, as recovery/apply.ts does. Where that plan says that nothing is lost, nothing may be. */
function recover(state: State): State {
  const plan = planRecovery({ survivors: state.brokers.map((one) => inspect(state, one)), skipOffsets: 0 })
  const [forced] = plan.partitions
  const placement = { ...state.controller.placement, revision: plan.revision + 1 }
  const controller = state.controller.with([{ type: 'partitionPlaced', ...partition, ...placement }])
  const source = state.brokers.find(({ id }) => id === forced?.source)?.replica
  if (forced === undefined || source == null)
    throw new Violation('the recovery leaves the partition as it is')
  if (forced.loss === 'none' && !source.log.startsWith(state.committed) && !state.isLossAccepted)
    throw new Violation('the recovery loses a committed entry, and reports no loss')
  // The recovery makes `source` the only voter. No other replica keeps its log, so there are no old entries left to
  // compare, and the model can start again with an empty log.
  const membership = { voters: [source.member], outgoing: [], revision: plan.revision }
  const log = emptyLog(state).append(1, source.member, membership)
  const force = ({ member }: Replica): Replica =>
    member === source.member
      ? { member, role: 'following', epoch: 1, log }
      : { member, role: 'lost', epoch: 0, log: emptyLog(state) }
  const recovered = restart(state, force)
  const brokers = recovered.brokers.map((broker) => broker.with({ image: controller }))
  return { ...recovered, controller, brokers, committed: log, isLossAccepted: false, destroyed: [] }
}

function inspect({ controller }: State, { id: nodeId, replica }: Broker): Inspection {
  const { revision, members, founders, kept } = controller.history
  const from = controller.placement.reassignment?.from
  const adding = members.map(brokerOf).filter((id) => from?.includes(id) === false)
  const partitions = [{ revision, members: [...members], founders: [...founders], kept: [...kept], adding }]
  const metadata = { brokers: [], topics: [{ id: partition.topicId, name: 'model', partitions }] }
  const replicas: Inspection['replicas'] = {}
  if (replica !== null) {
    const directory = directoryOf(keyOf(partition.topicId, partition.index), incarnationOf(replica.member))
    replicas[directory] = isIntact(replica) ? inspectReplica(replica) : null
  }
  replicas[clusterLogName] = {
    lastEpoch: 1,
    endPosition: 1,
    endOffset: 1,
    membership: null,
    isPartial: false,
  }
  const disk = { clusterId: '', diskId: '', diskEpoch: 0, incarnation: 0, recoveries: 0 }
  return { version: 2, nodeId, ...disk, metadata, replicas }
}

function inspectReplica({ role, log }: Replica): InspectedReplica {
  const { voters, outgoing, revision } = log.membership
  return {
    lastEpoch: log.epoch,
    endPosition: log.length,
    endOffset: log.length,
    membership: { voters: [...voters], outgoing: [...outgoing], revision },
    isPartial: role === 'standingIn',
  }
}
