/** What a coordinator reports of its groups. */
import { zeroUuid } from '../../base/uuid.ts'
import type { ClusterState } from '../../machines/cluster/state.ts'
import { listGroups } from '../../machines/groups/describe.ts'
import { subscribedTopicsOf } from '../../machines/groups/modern/group.ts'
import type { GroupsState } from '../../machines/groups/state.ts'
import type { GroupPosition, GroupReport } from '../status.ts'

/** Offsets in topics that have been deleted are left out, also when a new topic has the name. */
export function groupReports(state: Readonly<GroupsState>, topics: ClusterState['topics']): GroupReport[] {
  return listGroups(state).map(({ groupId, phase, groupType = 'classic' }) => {
    const live = state.live.get(groupId)
    const record = state.groups.get(groupId)
    const modern = record?.modern ?? null
    const positions = new Map<string, GroupPosition[]>()
    const positionsIn = (topicId: string) =>
      positions.get(topicId) ?? positions.set(topicId, []).get(topicId) ?? []
    for (const name of modern === null ? (live?.subscribedTopics ?? []) : subscribedTopicsOf(modern)) {
      const topic = topics.byName(name)
      if (topic !== undefined) positionsIn(topic.id)
    }
    for (const [name, offsets] of record?.offsets ?? []) {
      const id = topics.byName(name)?.id
      for (const [index, { topicId, offset }] of offsets) {
        if (id !== undefined && offset >= 0 && (topicId === id || topicId === zeroUuid))
          positionsIn(id).push({ index, offset, completed: 0 })
      }
    }
    return {
      groupId,
      type: groupType,
      state: phase,
      epoch: modern?.epoch ?? live?.generation ?? record?.membership.generation ?? 0,
      members: (modern ?? live)?.members.size ?? 0,
      topics: [...positions].map(([topicId, partitions]) => ({ topicId, partitions })),
    }
  })
}
