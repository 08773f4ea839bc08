/** Tells what keeps a cluster or a consumer group from being settled, one sentence each. */

import { Malformed } from '../../base/bytes.ts'
import { hasMachine } from '../../broker/partitions/internal-topics.ts'
import { hintFor } from '../../config/name-hints.ts'
import type { Topic } from '../../machines/cluster/state.ts'
import type { GroupDescription } from '../../machines/groups/commands.ts'
import { consumerProtocolType } from '../../machines/groups/group.ts'
import { phaseOf } from '../../machines/groups/modern/group.ts'
import { decodeAssignment } from '../../protocol/consumer-protocol.ts'
import type { ClusterView, GroupCoordinator } from './cluster-view.ts'
import { allMembers } from './group-members.ts'
import { assignedPartitions, pendingAssignment, pendingDeliveries } from './modern-groups.ts'
import { recordsFrom } from './records.ts'

/** Leaders, replication and transaction markers. Brokers that are down or isolated are not waited for. */
export function pendingReplication(
  view: ClusterView,
  isAwaited = (_topic: Topic, _index: number) => true,
): string[] {
  const pending = view.topics.flatMap((topic) =>
    [...topic.placements.keys()].flatMap((index) =>
      isAwaited(topic, index) ? pendingAt(view, topic, index) : [],
    ),
  )
  for (const ending of view.endingTransactions) {
    const isBlocked = [...ending.partitions].some(([name, indexes]) => {
      const topic = view.topic(name)
      return topic !== undefined && [...indexes].some((index) => !isAwaited(topic, index))
    })
    if (!isBlocked) pending.push(ending.pending)
  }
  return pending
}

function pendingAt(view: ClusterView, topic: Topic, index: number): string[] {
  const name = `${topic.name}-${index}`
  const leader = view.findLeader(topic, index)
  if (leader === undefined) return [`${name} has no leader`]
  if (topic.reassignments.has(index)) return [`${name} is being reassigned`]
  const { highWatermark } = leader.partition
  // Each replica of a coordinator keeps its log from its own newest image on, so their log starts need not meet.
  const start = hasMachine(topic.name) ? 0 : leader.partition.start
  return view.connected.flatMap(({ broker }) => {
    if (view.isolated.includes(leader.broker.nodeId)) return []
    if (broker.leaders.leaderOf(topic.id, index) !== leader.broker.nodeId)
      return `broker ${broker.nodeId} does not know the leader of ${name}`
    if (topic.placements[index]?.includes(broker.nodeId) !== true) return []
    const replica = broker.partition(topic.id, index)
    const isBehind = replica === undefined || replica.highWatermark < highWatermark || replica.start < start
    return isBehind ? `the replica of ${name} on broker ${broker.nodeId} is behind its leader` : []
  })
}

/** The ids of the groups that have members, or of all. @throws Refused */
export function groupIds(view: ClusterView, which: 'active' | 'all'): string[] {
  const ids = view
    .groupCoordinators()
    .flatMap((coordinator) =>
      coordinator.query((state) => [
        ...state.live.keys(),
        ...(which === 'all' ? state.groups.keys() : allMembers(state).map(({ groupId }) => groupId)),
      ]),
    )
  return [...new Set(ids)]
}

export interface GroupProgress {
  readonly pending: readonly string[]
  /** The assigned partitions without a committed offset, whose consumer may still be looking up where to begin. */
  readonly uncommitted: readonly {
    readonly clientId: string
    readonly topic: string
    readonly index: number
  }[]
}

/** @throws Refused */
export async function groupProgress(view: ClusterView, groupId: string): Promise<GroupProgress> {
  const waitingFor = (what: string): GroupProgress => ({ pending: [what], uncommitted: [] })
  const coordinator = view.coordinatorOf(groupId)
  const group = coordinator && (await summarize(view, coordinator, groupId))
  if (coordinator === undefined || group == null)
    return waitingFor(`there is no group '${groupId}'; ${hintFor(groupId, groupIds(view, 'all'))}`)
  if (group.phase !== 'Stable' && group.phase !== 'Empty')
    return waitingFor(`group '${groupId}' is in ${group.phase}${awaitedMember(coordinator, groupId)}`)
  const { modern } = group
  if (modern?.type === 'share')
    return { pending: await pendingDeliveries(view, coordinator, modern), uncommitted: [] }
  const unassigned = modern && pendingAssignment(view, modern)
  if (unassigned !== null) return waitingFor(unassigned)
  const { topics } = await coordinator.execute({
    type: 'fetchOffsets',
    groupId,
    topics: null,
    requireStable: false,
  })
  const committed = topics.flatMap(({ name, partitions }) =>
    partitions.map((row) => ({ topic: name, ...row })),
  )
  const isEmpty = group.phase === 'Empty'
  if (isEmpty && committed.length === 0) return waitingFor(`group '${groupId}' has no members and no offsets`)
  // Members that have left may never have committed some partitions of their topics.
  const consumed = isEmpty
    ? topics.flatMap(
        ({ name }) =>
          view.topic(name)?.placements.map((_, index) => ({ clientId: '', topic: name, index })) ?? [],
      )
    : group.assigned
  const pending: string[] = []
  const uncommitted: GroupProgress['uncommitted'][number][] = []
  for (const assigned of consumed) {
    const { index } = assigned
    const topic = view.topic(assigned.topic)
    if (topic?.placements[index] === undefined) continue
    const offset = committed.find((row) => row.topic === topic.name && row.index === index)?.offset ?? -1
    if (offset < 0 && !isEmpty) uncommitted.push(assigned)
    const { length } = await recordsFrom(view.leader(topic, index), offset, 'read_committed')
    if (length === 0) continue
    const position = offset < 0 ? 'no committed offset' : `committed offset ${offset}`
    pending.push(
      `group '${groupId}' has a lag of ${length} in ${topic.name}-${index} (${position}${isEmpty ? ', no members' : ''})`,
    )
  }
  return { pending, uncommitted }
}

/** Returns null when there is no such group. */
async function summarize(view: ClusterView, coordinator: GroupCoordinator, groupId: string) {
  const modern = coordinator.query(({ groups }) => groups.get(groupId)?.modern ?? null)
  if (modern !== null) return { modern, phase: phaseOf(modern), assigned: assignedPartitions(view, modern) }
  const group = await coordinator.execute({ type: 'describeGroup', groupId })
  return group && { modern, phase: group.phase, assigned: assignedTo(group) }
}

/** A consumer that has crashed holds up a rebalance for longer than the default timeout of `settled`. */
function awaitedMember(coordinator: GroupCoordinator, groupId: string): string {
  const group = coordinator.query(({ live }) => live.get(groupId))
  if (group?.phase !== 'PreparingRebalance') return ''
  const member = [...group.members.values()].find(({ waiting }) => waiting === null)
  if (member === undefined) return ''
  return `, until member '${member.id}' joins again or its session of ${member.sessionTimeoutMs} ms expires`
}

function assignedTo({ protocolType, members }: GroupDescription): GroupProgress['uncommitted'] {
  if (protocolType !== consumerProtocolType) return []
  return members.flatMap(({ clientId, assignment }) => {
    try {
      return decodeAssignment(assignment).assignedPartitions.flatMap(({ topic, partitions }) =>
        partitions.map((index) => ({ clientId, topic, index })),
      )
    } catch (error) {
      // A member without partitions may have no bytes at all.
      if (error instanceof Malformed) return []
      throw error
    }
  })
}
