/**
 * Expires committed offsets, and deletes groups that hold nothing (KIP-211):
 *
 *     group                          its offsets expire            counted from
 *     without a protocol (simple)    each by itself                its commit
 *     Empty                          all                           the moment the group became Empty
 *     Stable, consumers              of topics not subscribed to   their commit
 *     otherwise                      none
 *
 * The broker has a retention only if `offsets.retention.minutes` is set; otherwise see eviction.ts. A retention time
 * that the client sent (OffsetCommit 2 to 4) replaces it, under the same conditions.
 * A consumer group with members counts as Stable. A share group and the offsets of a pinned group never expire.
 * An offset that a transaction may still replace stays, and so does its group.
 * A group whose offsets were removed with their topic stays until they would have expired.
 * The marks of replayed dead letters stay until their topic is deleted.
 */

import type { Now } from '../machine.ts'
import type { GroupChange } from './changes.ts'
import type { TopicPartitions } from './commands.ts'
import type { GroupDecision } from './draft.ts'
import { consumerProtocolType, type Group, isSubscribedTo } from './group.ts'
import { groupOf } from './lookup.ts'
import type { ClusterReader, Context } from './modern/context.ts'
import { holdsMarks } from './replay-groups.ts'
import type { CommittedOffset, GroupRecord, GroupsState } from './state.ts'

/** The offsets that one step examines: heartbeats are served between two steps. */
const offsetsPerStep = 10_000

/** How long a producer without an open transaction is remembered: Kafka's `producer.id.expiration.ms`. */
const producerRetentionMs = 86_400_000
/** The most producers that one step forgets. They go into one change, which has to fit into a batch. */
const producersPerStep = 10_000

/**
 * Decides the next step of the sweep through all groups. A new sweep starts one interval
 * after the last has ended.
 */
export function sweep(context: Context): GroupDecision {
  const { state, now, settings, cluster } = context
  const pinned = pinnedGroupsOf(cluster)
  const isBegun = state.sweep.groupIds.length > 0
  const groupIds = isBegun ? state.sweep.groupIds : [...state.groups.keys()]
  const changes: GroupChange[] = []
  let position = isBegun ? state.sweep.position : 0
  let budget = offsetsPerStep
  for (; position < groupIds.length && budget > 0; position++) {
    const groupId = groupIds[position]
    const record = groupId === undefined ? undefined : state.groups.get(groupId)
    if (groupId === undefined || record === undefined) continue
    budget--
    for (const partitions of record.offsets.values()) budget -= partitions.size
    if (record.modern?.type === 'share') continue
    if (record.offsets.size === 0 && remembersCommit(context, record)) continue
    const expired = pinned.has(groupId) ? [] : expiredOffsets(context, groupId, record)
    const change = deletionOf(state, groupId, expired)
    if (change !== null) changes.push(change)
  }
  const producerIds = position === groupIds.length ? expiredProducers(state, now) : []
  const isOver = position === groupIds.length && producerIds.length < producersPerStep
  if (producerIds.length > 0) changes.push({ type: 'producersExpired', producerIds })
  const moved = isOver
    ? { nextMs: now.monotonicMs + settings.offsetsRetentionCheckIntervalMs, groupIds: [], position: 0 }
    : { nextMs: now.monotonicMs, groupIds, position }
  return { changes, volatile: [{ type: 'sweepMoved', sweep: moved }], replies: [] }
}

function remembersCommit(
  { now, settings }: Context,
  { forgottenCommitMs, membership }: GroupRecord,
): boolean {
  const idleMs = now.wallMs - Math.max(forgottenCommitMs, membership.changedMs)
  return forgottenCommitMs >= 0 && idleMs < (settings.offsetsRetentionMs ?? Number.POSITIVE_INFINITY)
}

function expiredProducers({ producers }: Readonly<GroupsState>, now: Now): number[] {
  const ids: number[] = []
  for (const [producerId, { pending, changedMs }] of producers) {
    if (pending.size === 0 && now.wallMs - changedMs >= producerRetentionMs) ids.push(producerId)
    if (ids.length === producersPerStep) break
  }
  return ids
}

export const pinnedGroupsOf = (cluster: ClusterReader): ReadonlySet<string> =>
  cluster.pinnedGroups?.() ?? new Set()

/** Returns the group's offsets by topic, without those that have to stay whatever their age. */
export function expirableTopics(
  group: Readonly<Group>,
  record: GroupRecord,
): [string, ReadonlyMap<number, CommittedOffset>][] {
  const isKnown = group.protocolType === consumerProtocolType && group.subscribedTopics !== null
  const mayExpire = group.phase === 'Empty' || (group.phase === 'Stable' && isKnown)
  if (!mayExpire || record.modern?.type === 'share') return []
  return [...record.offsets].filter(([name]) => !isSubscribedTo(group, name) && !holdsMarks(group.id, name))
}

function expiredOffsets(
  { state, now, settings }: Context,
  groupId: string,
  record: GroupRecord,
): TopicPartitions {
  const group = groupOf(state, groupId)
  if (group === undefined) return []
  const retentionMs = settings.offsetsRetentionMs ?? Number.POSITIVE_INFINITY
  const emptiedMs = group.phase === 'Empty' && group.protocolType !== null ? group.changedMs : null
  const isExpired = ({ committedMs, expireMs }: CommittedOffset) =>
    now.wallMs >= (expireMs === -1 ? (emptiedMs ?? committedMs) + retentionMs : expireMs)
  return expirableTopics(group, record)
    .map(([name, partitions]) => ({
      name,
      partitions: [...partitions]
        .filter(([index, offset]) => isExpired(offset) && !record.pending.get(name)?.has(index))
        .map(([index]) => index),
    }))
    .filter(({ partitions }) => partitions.length > 0)
}

/** Returns the change that deletes these offsets, and the group with them if nothing else remains of it. */
export function deletionOf(
  state: Readonly<GroupsState>,
  groupId: string,
  topics: TopicPartitions,
): GroupChange | null {
  const record = state.groups.get(groupId)
  if (record === undefined) return null
  const isBare =
    topics.length === record.offsets.size &&
    topics.every(({ name, partitions }) => partitions.length === record.offsets.get(name)?.size)
  // Keep an Empty group that is live: it has pending ids, whose clients are about to join.
  const isUnused = !state.live.has(groupId) && (record.modern?.members.size ?? 0) === 0
  if (isBare && isUnused && record.pending.size === 0) return { type: 'groupDeleted', groupId }
  return topics.length > 0 ? { type: 'offsetsDeleted', groupId, topics } : null
}
