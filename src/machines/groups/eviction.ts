/**
 * Deletes the offsets of idle groups when their coordinator runs short of memory or nears its limit of groups. If
 * `offsets.retention.minutes` is set, offsets expire by age instead, and nothing is evicted.
 *
 * Groups that have read all their records are evicted first, because they lose the least. Among equals, the group that
 * has been idle longest is evicted first. A group with members loses only the offsets of topics to which it no longer
 * subscribes. A group whose topics were all deleted has no offsets to lose, so it may be evicted however recently it was
 * active, but only when the coordinator is close to rejecting new groups.
 *
 * Only a partition's leader knows where its log starts and ends, so eviction takes two steps. The broker calls
 * `findIdleTopics`, asks the leaders for the offset ranges of those topics, and passes the ranges to `evict`.
 */
import type { GroupChange } from './changes.ts'
import type { EvictCommand, GroupReplies } from './commands.ts'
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
/**
 * Groups whose `Backlog` is 'recent' or 'unknown' are evicted only above this fraction of the limits, because they may
 * still need their state.
 */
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

/**
 * What an idle group has left to read, in the order in which groups are evicted. 'unknown' means that a leader has not
 * reported its offset range. A 'recent' group has lost its offsets with its topics, but was active within `idleMinMs`,
 * so it may be about to read a re-created topic.
 */
const backlogs = ['none', 'unknown', 'unread', 'recent'] as const
type Backlog = (typeof backlogs)[number]

/** Returns the topics of the groups that may be evicted; null if there is no such group, or the coordinator has room. */
export function findIdleTopics(context: Context): string[] | null {
  const { state } = context
  if (fillRatio(context, measureOffsets(state), state.groups.size) <= startRatio) return null
  const idle = idleGroups(context)
  return idle.length === 0 ? null : [...new Set(idle.flatMap(({ topics }) => topics))]
}

export function evict(context: Context, { ranges }: EvictCommand): GroupDecision {
  const { state, token } = context
  const ranked = idleGroups(context)
    .map((idle) => ({ ...idle, backlog: backlogOf(context, idle, ranges) }))
    .sort((a, b) => backlogs.indexOf(a.backlog) - backlogs.indexOf(b.backlog) || a.activeMs - b.activeMs)
  const changes: GroupChange[] = []
  const withUnread: string[] = []
  let bytes = measureOffsets(state)
  let groups = state.groups.size
  for (const { groupId, record, topics, backlog } of ranked.slice(0, groupsPerStep)) {
    const isSpared = backlog === 'unknown' || backlog === 'recent'
    if (fillRatio(context, bytes, groups) <= (isSpared ? urgentRatio : endRatio)) break
    const offsets = [...record.offsets].filter(([name]) => topics.includes(name))
    const partitions = offsets.map(([name, all]) => ({ name, partitions: [...all.keys()] }))
    const change = deletionOf(state, groupId, partitions)
    if (change === null) continue
    changes.push(change)
    if (backlog !== 'none') withUnread.push(groupId)
    if (change.type === 'groupDeleted') {
      bytes -= storedGroupBytes(groupId, record)
      groups--
    } else for (const [name, all] of offsets) bytes -= topicOffsetsBytes(name, all)
  }
  const reply: GroupReplies['evict'] = { withUnread, isOver: changes.length < groupsPerStep }
  return { changes, volatile: [], replies: [{ to: token, reply }] }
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

/**
 * Classifies what the group has left to read. In a partition without a committed offset, such as one that was added while
 * the group was idle, all records count as unread.
 */
function backlogOf(
  { cluster, now }: Context,
  { record, topics, activeMs }: IdleGroup,
  ranges: EvictCommand['ranges'],
): Backlog {
  if (now.wallMs - activeMs < idleMinMs) return 'recent'
  let backlog: Backlog = 'none'
  for (const name of topics) {
    for (const index of cluster.topics.byName(name)?.placements.keys() ?? []) {
      const range = ranges.get(name)?.get(index)
      const committed = record.offsets.get(name)?.get(index)?.offset ?? -1
      if (range === undefined) backlog = 'unknown'
      else if (Math.max(committed, range.logStart) < range.highWatermark) return 'unread'
    }
  }
  return backlog
}
