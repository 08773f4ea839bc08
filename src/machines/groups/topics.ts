/**
 * Finds and removes offsets by their topic. Each offset has the id of its topic, because a name may belong to
 * a new topic by the time that a coordinator learns of a deletion.
 * @source Kafka's OffsetMetadataManager.isMismatchedTopicId
 */
import { sharedTopics } from '../share-state/state.ts'
import type { GroupChange } from './changes.ts'
import type { TopicIdentity } from './commands.ts'
import { deletePending, removingPending } from './pending-offsets.ts'
import { holdsMarks } from './replay-groups.ts'
import type { CommittedOffset, GroupRecord, GroupsState } from './state.ts'

/** A group that follows a pattern may outlive any number of topics. */
const forgottenTopicsMax = 1_000

/** The topics that have offsets in any group, pending ones and the delivery state of share groups included. */
export function topicsWithOffsets({ groups, delivery }: Readonly<GroupsState>): TopicIdentity[] {
  const idsByName = new Map<string, Set<string>>()
  for (const record of groups.values()) {
    for (const name of [...record.offsets.keys(), ...record.pending.keys()]) {
      const ids = idsByName.get(name) ?? new Set()
      for (const { topicId } of offsetsOf(record, name)) ids.add(topicId)
      idsByName.set(name, ids)
    }
  }
  for (const { name, topicId } of sharedTopics(delivery))
    idsByName.set(name, (idsByName.get(name) ?? new Set<string>()).add(topicId))
  return [...idsByName].flatMap(([name, ids]) => [...ids].map((topicId) => ({ name, topicId })))
}

/** The topics of one name that the offsets belong to. */
export function distinctTopics(name: string, offsets: readonly { topicId: string }[]): TopicIdentity[] {
  return [...new Set(offsets.map(({ topicId }) => topicId))].map((topicId) => ({ name, topicId }))
}

export function hasOffsets(
  { groups, delivery }: Readonly<GroupsState>,
  { name, topicId }: TopicIdentity,
): boolean {
  for (const record of groups.values()) {
    if (offsetsOf(record, name).some((offset) => offset.topicId === topicId)) return true
  }
  return [...delivery.groups.values()].some((group) => group.has(topicId))
}

export function removeTopics(
  state: GroupsState,
  { names, topicIds, marksGroups, keepsNames }: Extract<GroupChange, { type: 'topicsForgotten' }>,
): void {
  for (const [groupId, record] of state.groups) {
    removingPending(state, groupId, () => {
      for (const [at, name] of names.entries()) {
        if (marksGroups && !holdsMarks(groupId, name)) markGroup(record, name, topicIds[at], keepsNames)
        removeTopic(record, name, topicIds[at])
      }
    })
  }
}

function markGroup(record: GroupRecord, name: string, topicId: string | undefined, keepsName: boolean): void {
  const lost = [...(record.offsets.get(name)?.values() ?? [])].filter((offset) => offset.topicId === topicId)
  for (const { committedMs } of lost)
    record.forgottenCommitMs = Math.max(record.forgottenCommitMs, committedMs)
  if (!keepsName || lost.length === 0) return
  record.forgottenTopics = [...record.forgottenTopics.filter((other) => other !== name), name].slice(
    -forgottenTopicsMax,
  )
}

/** Removes a group's offsets of a topic. Without a topic id, it removes all offsets under the name. */
function removeTopic({ offsets, pending }: GroupRecord, name: string, topicId: string | undefined): void {
  const removeFrom = (map: Map<number, CommittedOffset>) => {
    for (const [key, offset] of map) if (topicId === undefined || offset.topicId === topicId) map.delete(key)
  }
  const byPartition = offsets.get(name)
  if (byPartition !== undefined) removeFrom(byPartition)
  if (byPartition?.size === 0) offsets.delete(name)
  for (const [index, byProducer] of pending.get(name) ?? []) {
    removeFrom(byProducer)
    if (byProducer.size === 0) deletePending(pending, name, index)
  }
}

function offsetsOf({ offsets, pending }: GroupRecord, name: string): CommittedOffset[] {
  const all = [...(offsets.get(name)?.values() ?? [])]
  for (const byProducer of pending.get(name)?.values() ?? []) {
    for (const offset of byProducer.values()) all.push(offset)
  }
  return all
}
