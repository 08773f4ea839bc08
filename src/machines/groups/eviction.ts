/**
 * Deletes the offsets of idle groups when their coordinator runs short of memory or nears its limit of groups. If
 * `offsets.retention.minutes` is set, offsets expire by age instead, and nothing is evicted.
 *
 * The group that has been idle longest is evicted first. Its age follows from replicated timestamps, so every leader
 * finds the same order. A group with members loses only the offsets of topics to which it no longer subscribes. A group
 * whose topics were all deleted has no offsets to lose, so it may be evicted however recently it was active, but only
 * when the coordinator is close to rejecting new groups.
 */
import type { GroupChange } from './changes.ts'
import type { GroupDecision } from './draft.ts'
import { deletionOf, expirableTopics, pinnedGroupsOf } from './expiry.ts'
import { measureOffsets, storedGroupBytes, topicOffsetsBytes } from './footprint.ts'
import { groupOf } from './lookup.ts'
import type { Context } from './modern/context.ts'
import type { GroupRecord } from './state.ts'

/** A group keeps its offsets for at least this long, because applications rely on Kafka's default retention. */
const idleMinMs = 7 * 86_400_000

/**
 * Eviction starts above `startRatio` of the coordinator's limits, and stops at `endRatio`. Both are below 0.8, so that
 * eviction frees memory before the alert on memory fires.
 */
const startRatio = 0.75
const endRatio = 0.7
/** A group without offsets that was active within `idleMinMs` is evicted only above this fraction of the limits. */
const urgentRatio = 0.9

/** One decision evicts at most this many groups, because its changes have to fit into one record batch. */
const groupsPerStep = 1000

interface IdleGroup {
  readonly groupId: string
  readonly record: GroupRecord
  /** The topics in which the group's offsets may be deleted. */
  readonly topics: readonly string[]
  /** The coordinator's time of the group's last change, or of the last commit in `topics`. */
  readonly activeMs: number
}

export function needsEviction(context: Context): boolean {
  const { state } = context
  const isCrowded = fillRatio(context, measureOffsets(state), state.groups.size) > startRatio
  return isCrowded && evictions(context).length > 0
}

export function evict(context: Context): GroupDecision {
  const changes = evictions(context)
  const reply = { isOver: changes.length < groupsPerStep }
  return { changes, volatile: [], replies: [{ to: context.token, reply }] }
}

function evictions(context: Context): GroupChange[] {
  const { state, now } = context
  const changes: GroupChange[] = []
  let bytes = measureOffsets(state)
  let groups = state.groups.size
  const idle = idleGroups(context).sort((a, b) => a.activeMs - b.activeMs)
  for (const { groupId, record, topics, activeMs } of idle) {
    const ratioMax = now.wallMs - activeMs < idleMinMs ? urgentRatio : endRatio
    if (changes.length === groupsPerStep || fillRatio(context, bytes, groups) <= ratioMax) break
    const offsets = [...record.offsets].filter(([name]) => topics.includes(name))
    const partitions = offsets.map(([name, all]) => ({ name, partitions: [...all.keys()] }))
    const change = deletionOf(state, groupId, partitions)
    if (change?.type === 'groupDeleted') {
      changes.push(change)
      bytes -= storedGroupBytes(groupId, record)
      groups--
    } else if (change !== null && fillRatio(context, bytes, 0) > ratioMax) {
      // The group itself stays, so the deletion helps only if memory is short.
      changes.push(change)
      for (const [name, all] of offsets) bytes -= topicOffsetsBytes(name, all)
    }
  }
  return changes
}

function fillRatio({ settings }: Context, bytes: number, groups: number): number {
  return Math.max(bytes / settings.offsetsBytesMax, groups / settings.groupsMax)
}

function idleGroups({ state, now, settings, cluster }: Context): IdleGroup[] {
  if (settings.offsetsRetentionMs !== null) return []
  const pinned = pinnedGroupsOf(cluster)
  const idle: IdleGroup[] = []
  for (const [groupId, record] of state.groups) {
    const group = groupOf(state, groupId)
    if (group === undefined || pinned.has(groupId) || record.pending.size > 0) continue
    // An Empty group is in `state.live` only if it has given out member ids, so clients are about to join it.
    if (group.phase === 'Empty' && state.live.has(groupId)) continue
    const topics = expirableTopics(group, record)
    let activeMs = Math.max(group.changedMs, record.forgottenCommitMs)
    for (const [, partitions] of topics) {
      for (const { committedMs } of partitions.values()) activeMs = Math.max(activeMs, committedMs)
    }
    const isOnlyMarked = group.phase === 'Empty' && record.offsets.size === 0 && record.forgottenCommitMs >= 0
    if (isOnlyMarked || (topics.length > 0 && now.wallMs - activeMs >= idleMinMs))
      idle.push({ groupId, record, topics: topics.map(([name]) => name), activeMs })
  }
  return idle
}
