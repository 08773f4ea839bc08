/**
 * Decides what becomes of the replicas of a broker that starts with a different disk than the registered one.
 *
 *     empty                     all are lost, and do not vote on the new disk
 *     a former disk, unchanged  those that it holds continue, because they have not voted anywhere else
 *     an older copy             they are disowned: lost, with their files set aside
 *
 * A replica is never disowned if its quorum would then be gone through disowning alone. It is rolled back instead, and
 * votes with what it has. No more replicas are rolled back than a majority needs, so every election includes all the
 * intact ones, and the best log wins. An only replica has no such witness, and waits for an operator, unless
 * its broker was rolled back as a controller.
 */
import { brokerOf, incarnationOf, memberOf, memberOn } from '../../base/member.ts'
import type { ClusterChange } from './changes.ts'
import type { ClusterCommand } from './commands.ts'
import { isLost } from './placement.ts'
import {
  type ClusterState,
  type DiskVersion,
  historyOf,
  type RegisteredBroker,
  type ReplicaId,
} from './state.ts'

type DiskCommand<T> = Extract<ClusterCommand, { type: T }>
type DiskHistory = Required<Pick<RegisteredBroker, 'formerDisks' | 'disowned'>>

const formerDisksMax = 16
/** Keeps a registration below 500 kB. A quorum beyond this number may need an operator. */
const disownedMax = 20_000

export function exchangeDisk(state: Readonly<ClusterState>, command: DiskCommand<'exchangeDisk'>) {
  const { id, freshDiskId } = command
  const { former, lostReplicas, rolledBack } = classifyReplicas(state, command)
  const diskId = former?.diskId ?? freshDiskId
  const { changes, ...standing } = registerDisk(
    state,
    id,
    { diskId, diskEpoch: command.diskEpoch },
    {
      disowned: lostReplicas.slice(0, disownedMax),
      // A replica that is rolled back votes here, which makes every other disk of this broker an older copy.
      ...(rolledBack.length > 0 && { formerDisks: former === undefined ? [] : [former] }),
    },
  )
  return { changes, reply: { diskId, ...standing, lostReplicas, rolledBack } }
}

/** Decides about the replicas of a controller whose older disk is registered already (broker/admission/rollback.ts). */
export function completeRollback(state: Readonly<ClusterState>, command: DiskCommand<'completeRollback'>) {
  const { former, lostReplicas, rolledBack } = classifyReplicas(state, command)
  const known = state.brokers.get(command.id)
  const disowned = lostReplicas.slice(0, disownedMax)
  const changes: ClusterChange[] =
    known === undefined ? [] : [{ type: 'brokerRegistered', ...known, formerDisks: [], disowned }]
  return { changes, reply: { isFormerDisk: former !== undefined, lostReplicas, rolledBack } }
}

function classifyReplicas(
  state: Readonly<ClusterState>,
  command: DiskCommand<'exchangeDisk' | 'completeRollback'>,
) {
  const { id } = command
  const former = state.brokers
    .get(id)
    ?.formerDisks?.find(
      ({ diskId, diskEpoch }) => diskId === command.diskId && diskEpoch <= command.diskEpoch,
    )
  const intact = new Set(former === undefined ? [] : command.held.map((replica) => nameOf(id, replica)))
  const disowned = new Set(
    [...state.brokers.values()].flatMap(
      (broker) => broker.disowned?.map((one) => nameOf(broker.id, one)) ?? [],
    ),
  )
  const [lostReplicas, rolledBack]: [ReplicaId[], ReplicaId[]] = [[], []]
  for (const replica of replicasOn(state, id)) {
    if (intact.has(nameOf(id, replica))) continue
    const isKept = command.type === 'completeRollback' && isOnlyReplica(state, id, replica)
    if (isNeeded(state, id, replica, disowned) || isKept) rolledBack.push(replica)
    else lostReplicas.push(replica)
  }
  return { former, lostReplicas, rolledBack }
}

/**
 * Registers a disk in place of the known one, whose replica of the metadata log starts over. The disk epoch rises by two,
 * because the old disk may have stored the next epoch without registering it.
 */
export function registerDisk(
  state: Readonly<ClusterState>,
  id: number,
  disk: DiskVersion,
  history: Partial<DiskHistory> = {},
) {
  const known = state.brokers.get(id)
  const diskEpoch = Math.max(known?.diskEpoch ?? 0, disk.diskEpoch) + 2
  const incarnation = (known?.incarnation ?? 0) + 1
  const changes: ClusterChange[] = []
  if (known !== undefined) {
    const replaced = { diskId: disk.diskId, diskEpoch, incarnation, isReturning: isLost(known) }
    const formerDisks = withPresentDisk(known)
    changes.push({ type: 'brokerRegistered', ...known, ...replaced, formerDisks, disowned: [], ...history })
  }
  return { changes, diskEpoch, incarnation }
}

/** What stays true of a broker's earlier disks when it registers. Its own disk is written from then on. */
export function diskHistoryOf(
  state: Readonly<ClusterState>,
  known: RegisteredBroker | undefined,
): DiskHistory {
  const { id = 0, diskId, formerDisks = [], disowned = [] } = known ?? {}
  const isPlaced = ({ topicId, index, incarnation }: ReplicaId): boolean => {
    const topic = state.topics.byId(topicId)
    return topic !== undefined && historyOf(topic, index).members.includes(memberOf(id, incarnation))
  }
  return {
    formerDisks: formerDisks.filter((one) => one.diskId !== diskId),
    disowned: disowned.filter(isPlaced),
  }
}

export function replicasOn(state: Readonly<ClusterState>, id: number): ReplicaId[] {
  return [...state.topics.all()].flatMap((topic) =>
    topic.placements.flatMap((_, index) => {
      const member = memberOn(historyOf(topic, index).members, id)
      return member === undefined ? [] : [{ topicId: topic.id, index, incarnation: incarnationOf(member) }]
    }),
  )
}

function withPresentDisk({
  diskId,
  diskEpoch = 0,
  formerDisks = [],
}: RegisteredBroker): readonly DiskVersion[] {
  // A disk that has returned is listed until it registers, because it may not have stored its new epoch.
  if (formerDisks.some((one) => one.diskId === diskId)) return formerDisks
  // Keep the oldest ones: a container that restarts without its volume brings a new empty disk each time.
  return [...formerDisks.slice(0, formerDisksMax - 1), { diskId, diskEpoch }]
}

/** Whether this replica is the only one, or the only source or new target of a reassignment. */
function isOnlyReplica(state: Readonly<ClusterState>, id: number, { topicId, index }: ReplicaId): boolean {
  const topic = state.topics.byId(topicId)
  const { from = topic?.placements[index] ?? [], to = [] } = topic?.reassignments.get(index) ?? {}
  return (from.includes(id) ? from : to).length === 1
}

/** Whether the replicas that are not disowned are too few to restore this one, before or after a reassignment. */
function isNeeded(
  state: Readonly<ClusterState>,
  id: number,
  { topicId, index }: ReplicaId,
  disowned: ReadonlySet<string>,
): boolean {
  const topic = state.topics.byId(topicId)
  if (topic === undefined) return false
  const { members } = historyOf(topic, index)
  const remaining = members
    .filter(
      (member) =>
        !disowned.has(nameOf(brokerOf(member), { topicId, index, incarnation: incarnationOf(member) })),
    )
    .map(brokerOf)
  const { from = members.map(brokerOf), to = [] } = topic.reassignments.get(index) ?? {}
  return [from, to].some((voters) => {
    if (voters.length < 2 || !voters.includes(id)) return false
    const others = voters.filter((voter) => voter !== id && remaining.includes(voter)).length
    // One of two restores the other without a majority.
    return voters.length === 2 ? others === 0 : others <= voters.length / 2
  })
}

const nameOf = (broker: number, { topicId, index, incarnation }: ReplicaId): string =>
  `${topicId} ${index} ${broker} ${incarnation}`
