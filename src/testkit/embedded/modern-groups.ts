/** Tells what keeps a consumer group (KIP-848) or a share group from being settled. */
import { isTargetStale, type ModernGroup, subscribedTopicsOf } from '../../machines/groups/modern/group.ts'
import { type StoredProgress, startOffsetOf } from '../../machines/share-state/state.ts'
import { deliverAtHeader, parseDeliverAt } from '../../records/deliver-at.ts'
import type { RecordView } from '../../records/record.ts'
import type { ClusterView, GroupCoordinator } from './cluster-view.ts'
import { recordsFrom } from './records.ts'

/**
 * A share group is Stable while it rebalances, and any group is until it hears of a changed topic. Returns null when
 * every member has its part of an assignment that covers all partitions of the subscribed topics.
 */
export function pendingAssignment(view: ClusterView, group: Readonly<ModernGroup>): string | null {
  if (group.members.size === 0) return null
  const isBehind = [...group.members.values()].some(
    ({ progress }) => progress.epoch !== group.assignmentEpoch,
  )
  if (isTargetStale(group) || isBehind)
    return `group '${group.id}' is rebalancing, until its members send their next heartbeats`
  for (const name of subscribedTopicsOf(group)) {
    const [topic, assigned] = [view.topic(name), group.topics.get(name)]
    if (topic?.id !== assigned?.topicId || topic?.placements.length !== assigned?.partitions)
      return `group '${group.id}' has not been assigned the present partitions of '${name}'`
  }
  return null
}

export function assignedPartitions(view: ClusterView, { members }: Readonly<ModernGroup>) {
  const names = new Map(view.topics.map(({ id, name }) => [id, name]))
  return [...members.values()].flatMap(({ profile: { clientId }, progress }) =>
    [...progress.assigned].flatMap(([topicId, held]) => {
      const topic = names.get(topicId)
      return topic === undefined ? [] : [...held.keys()].map((index) => ({ clientId, topic, index }))
    }),
  )
}

/**
 * A record is done when it was accepted, or has failed for good and has its dead letter. One that is delayed or in the
 * group's backoff is not awaited, because only the test can advance the clock. A worker's own retry delay is.
 * @throws Refused
 */
export async function pendingDeliveries(
  view: ClusterView,
  coordinator: GroupCoordinator,
  group: Readonly<ModernGroup>,
): Promise<string[]> {
  const groupId = group.id
  const { partitions } = await coordinator.execute({ type: 'readShareState', groupId })
  // A member may have joined during the read.
  const unassigned = pendingAssignment(view, group)
  if (unassigned !== null) return [unassigned]
  if (group.members.size === 0 && partitions.length === 0)
    return [`group '${groupId}' has no members and no offsets`]
  const assigned = new Set(assignedPartitions(view, group).map(({ topic, index }) => `${topic}-${index}`))
  const unfetched = new Set(assigned)
  const pending: string[] = []
  for (const stored of partitions) {
    const name = `${stored.topic}-${stored.index}`
    const topic = view.topic(stored.topic)
    if (topic?.id !== stored.topicId || (group.members.size > 0 && !assigned.has(name))) continue
    unfetched.delete(name)
    const start = startOffsetOf(stored)
    const leader = view.leader(topic, stored.index)
    const records = await recordsFrom(leader, start, 'read_committed')
    const { length } = outstanding(
      records,
      stored,
      leader.broker.world.clock.now(),
      leader.broker.shareGroups.configOf(groupId).backoff !== null,
    )
    if (length > 0)
      pending.push(`group '${groupId}' has a lag of ${length} in ${name} (start offset ${start})`)
  }
  // The first fetch decides where the group starts.
  return [...pending, ...[...unfetched].map((name) => `group '${groupId}' has not fetched ${name}`)]
}

function outstanding(
  records: readonly RecordView[],
  stored: StoredProgress,
  nowMs: number,
  hasBackoff: boolean,
): RecordView[] {
  const awaited = stored.waiting
    .due(Infinity, Infinity)
    .filter(({ dueMs, attempts }) => dueMs <= nowMs || (attempts > 0 && !hasBackoff))
  const due = new Set(awaited.map(({ offset }) => offset))
  const ranges = [...stored.unfinished, ...stored.archiving]
  return records.filter(({ offset, headers }) => {
    if (offset < stored.endOffset)
      return (
        due.has(offset) ||
        ranges.some(({ firstOffset, lastOffset }) => firstOffset <= offset && offset <= lastOffset)
      )
    const time = headers.findLast(({ key }) => key === deliverAtHeader)?.value
    return ((time && parseDeliverAt(time)) ?? 0) <= nowMs
  })
}
