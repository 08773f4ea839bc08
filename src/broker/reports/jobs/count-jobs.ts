/**
 * Counts the jobs of share groups on their coordinator, for DescribeJobs and the metrics. The stored state covers the
 * offsets that a group has fetched, and the leaders count the rest.
 */

import { modernGroupOf } from '../../../machines/groups/lookup.ts'
import { subscribedTopicsOf } from '../../../machines/groups/modern/group.ts'
import {
  isKnown,
  type PartitionStart,
  partitionStartOf,
} from '../../../machines/groups/modern/start-positions.ts'
import type { GroupsState } from '../../../machines/groups/state.ts'
import {
  noLeaderEpoch,
  rangesWithin,
  recordsIn,
  type StoredProgress,
} from '../../../machines/share-state/state.ts'
import { type JobCounts, type JobState, jobStates } from '../../../protocol/apis/describe-jobs.ts'
import { jobCalls } from '../../../protocol/peer/job-calls.ts'
import { replayGroupOf } from '../../../protocol/replay-marks.ts'
import type { Broker } from '../../broker.ts'
import { askLeaders, type LeaderCaller } from '../../cluster/ask-leaders.ts'
import { groupsTopicName } from '../../partitions/internal-topics.ts'
import { chosenResetOf, defaultResetOf, subscribedOffsetOf } from '../../share/subscriptions.ts'
import type { GroupJobs, GroupLag } from '../../status.ts'
import type { JobOrigin } from './leader-counts.ts'

/** One topic of one group while it is counted. */
interface Tally extends JobOrigin, Record<JobState, number> {
  readonly topicId: string
  readonly deadLetterTopic: string | null
  /** By partition; undefined where the group has not fetched yet. */
  readonly progress: readonly (StoredProgress | undefined)[]
  /** By partition; null before the group has subscribed. */
  readonly starts: readonly (PartitionStart | null)[]
  readonly incomplete: Set<JobState>
}

/** @throws Refused UNSUPPORTED_VERSION, GROUP_ID_NOT_FOUND, or an error of the coordinator */
export async function jobsOfGroup(broker: Broker, groupId: string): Promise<JobCounts> {
  const tallies = await talliesOfGroup(broker, groupId)
  const deadLetterTopic = broker.coordinators
    .forGroup(groupId)
    .query((state) => deadLetterTopicOf(broker, state, groupId))
  return { deadLetterTopic, topics: await count(broker, tallies) }
}

/** @throws Refused, as `jobsOfGroup` */
export async function talliesOfGroup(broker: Broker, groupId: string): Promise<Tally[]> {
  const { coordinators } = broker
  // This read fails on a coordinator that is deposed or still loading.
  await coordinators.readShareState(groupId)
  return coordinators.forGroup(groupId).query((state) => talliesOf(broker, state, groupId))
}

/** Counts all share groups that this broker coordinates. */
export async function localJobs(broker: Broker): Promise<GroupJobs[]> {
  return await count(broker, await localTallies(broker))
}

/** The jobs of those groups that are ready or active, by group and topic; NaN where not all could be counted. */
export async function localDueJobs(broker: Broker): Promise<GroupLag[]> {
  const tallies = await localTallies(broker)
  await addPartitions(broker, tallies)
  return [...Map.groupBy(tallies, ({ groupId }) => groupId)].map(([groupId, ofGroup]) => ({
    groupId,
    topics: ofGroup.map(({ topic: name, ready, active, incomplete }) => ({
      name,
      lag: incomplete.size > 0 ? Number.NaN : ready + active,
    })),
  }))
}

async function localTallies(broker: Broker): Promise<Tally[]> {
  const tallies: Tally[][] = []
  const talliesIn = (state: Readonly<GroupsState>) =>
    [...state.groups].flatMap(([id, { modern }]) =>
      modern?.type === 'share' ? talliesOf(broker, state, id) : [],
    )
  for (const coordinator of broker.coordinators.all()) {
    await broker.loopBudget.yieldIfSpent()
    if (coordinator.isReady) tallies.push(coordinator.query(talliesIn))
  }
  return tallies.flat()
}

/** The group's dead-letter topic, or else one to which its members write their own dead letters. */
function deadLetterTopicOf(
  { shareGroups }: Broker,
  state: Readonly<GroupsState>,
  groupId: string,
): string | null {
  const configured = shareGroups.configOf(groupId).deadLetter?.topic
  if (configured !== undefined) return configured
  for (const partitions of state.delivery.groups.get(groupId)?.values() ?? [])
    for (const { leases } of partitions.values()) if (leases.copyTopic !== null) return leases.copyTopic
  return null
}

function talliesOf(broker: Broker, state: Readonly<GroupsState>, groupId: string): Tally[] {
  const { topics } = broker.image
  const group = modernGroupOf(state, groupId, 'share')
  const subscribed = [...subscribedTopicsOf(group), ...group.startPositions.keys()]
  const stored = state.delivery.groups.get(groupId)
  const deadLetterTopic = deadLetterTopicOf(broker, state, groupId)
  const fetched = [...(stored?.keys() ?? [])].flatMap((id) => topics.byId(id)?.name ?? [])
  return [...new Set([...subscribed, ...fetched])]
    .sort()
    .flatMap((name) => topics.byName(name) ?? [])
    .map(({ name: topic, id: topicId, placements }) => ({
      ...{ groupId, topic, topicId, ready: 0, delayed: 0, active: 0, failed: 0 },
      deadLetterTopic,
      progress: placements.map((_, index) => stored?.get(topicId)?.get(index)),
      starts: placements.map((_, index) => partitionStartOf(group, { topic, topicId, index })),
      incomplete: new Set(),
    }))
}

async function count(broker: Broker, tallies: readonly Tally[]): Promise<GroupJobs[]> {
  await Promise.all([addPartitions(broker, tallies), addDeadLetters(broker, tallies)])
  return tallies.map(({ groupId, topic, ready, delayed, active, failed, incomplete }) => ({
    ...{ groupId, topic, ready, delayed, active, failed },
    incomplete: jobStates.filter((state) => incomplete.has(state)),
  }))
}

/** What to ask the leader of each partition. A tally for which that cannot be known is marked as incomplete. */
export function backlogQueries(broker: Broker, tallies: readonly Tally[]) {
  return tallies.flatMap((tally) => {
    const { groupId, topicId } = tally
    const config = broker.shareGroups.configOf(groupId)
    const topic = broker.image.topics.byId(topicId)
    if (topic === undefined) return []
    return tally.progress.flatMap((stored, index) => {
      const start = tally.starts[index] ?? null
      const reset = chosenResetOf(groupId, config, topic, start) ?? defaultResetOf(groupId, topic)
      const query = { tally, stored, groupId, topicId, index }
      const { endOffset = 0, leaderEpoch = noLeaderEpoch } = stored ?? {}
      if (stored !== undefined || reset === 'earliest') return { ...query, endOffset, leaderEpoch }
      // With a duration, and in a partition that had no leader at the subscription, the first fetch decides by time.
      if (reset !== 'latest' || (start !== null && !isKnown(start)))
        tally.incomplete.add('ready').add('delayed')
      if (start === null || !isKnown(start)) return []
      return { ...query, endOffset: subscribedOffsetOf(start, reset, config), leaderEpoch: start.leaderEpoch }
    })
  })
}

async function addPartitions(broker: Broker, tallies: readonly Tally[]): Promise<void> {
  const queries = backlogQueries(broker, tallies)
  for (const [{ tally, stored }, backlog] of await askLeaders(
    leaderCallerOf(broker),
    jobCalls.backlog,
    queries,
  )) {
    tally.failed += recordsIn(stored?.archiving ?? [])
    if (broker.shareGroups.configOf(tally.groupId).deadLetter === null) tally.failed += stored?.discarded ?? 0
    if (backlog?.isComplete !== true) tally.incomplete.add('ready').add('delayed')
    if (backlog === undefined) {
      tally.incomplete.add('active')
      continue
    }
    if (broker.loopBudget.isSpent) await broker.loopBudget.yieldIfSpent()
    const fetched = storedJobs(stored, backlog.logStart, backlog.from, backlog.nowMs)
    // The leader knows the locks, and the active jobs are among those that are due.
    tally.ready += Math.max(0, fetched.due + backlog.due - backlog.active)
    tally.delayed += fetched.delayed + backlog.delayed
    tally.active += backlog.active
  }
}

/** The stored jobs in [from, to) that have neither finished nor failed. */
function storedJobs(stored: StoredProgress | undefined, from: number, to: number, nowMs: number) {
  if (stored === undefined) return { due: 0, delayed: 0 }
  const waiting = stored.waiting.within(from, to)
  const delayed = waiting.countDelayed(nowMs)
  return { due: recordsIn(rangesWithin(stored.unfinished, from, to)) + waiting.size - delayed, delayed }
}

async function addDeadLetters(broker: Broker, tallies: readonly Tally[]): Promise<void> {
  const { image, coordinators } = broker
  const topicId = image.topics.byName(groupsTopicName)?.id
  const targets = [...Map.groupBy(tallies, ({ deadLetterTopic }) => deadLetterTopic)].flatMap(
    ([name, origins]) => {
      const target = name === null ? undefined : image.topics.byName(name)
      if (target === undefined || topicId === undefined) return []
      return {
        target,
        origins,
        topic: target.name,
        topicId,
        index: coordinators.partitionOf(replayGroupOf(target.name)),
      }
    },
  )
  const marked = await askLeaders(leaderCallerOf(broker), jobCalls.replayMarks, targets)
  const queries = marked.flatMap(([{ target, origins }, marks]) => {
    if (marks === undefined) {
      for (const { incomplete } of origins) incomplete.add('failed')
      return []
    }
    const byIndex = new Map(marks.partitions.map((committed) => [committed.index, committed]))
    return target.placements.map((_, index) => {
      const { offset = -1, leaderEpoch = noLeaderEpoch, metadata = '' } = byIndex.get(index) ?? {}
      return { topicId: target.id, index, offset, leaderEpoch, metadata, origins }
    })
  })
  for (const [{ origins }, result] of await askLeaders(
    leaderCallerOf(broker),
    jobCalls.deadLetters,
    queries,
  )) {
    for (const [at, tally] of origins.entries()) {
      tally.failed += result?.counts[at] ?? 0
      if (result?.isComplete !== true) tally.incomplete.add('failed')
    }
  }
}

export const leaderCallerOf = ({ calls, world }: Broker): LeaderCaller => ({ calls, clock: world.clock })
