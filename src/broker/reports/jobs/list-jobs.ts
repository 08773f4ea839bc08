/** Lists the next jobs of a share group on its coordinator, from the same sources as their counts. */
import { rangesWithin } from '../../../machines/share-state/state.ts'
import { unpackPage } from '../../../machines/share-state/waiting-page.ts'
import { jobCalls } from '../../../protocol/peer/job-calls.ts'
import type { Broker } from '../../broker.ts'
import { askLeaders } from '../../cluster/ask-leaders.ts'
import type { JobList, ListedJob } from '../../status.ts'
import { backlogQueries, leaderCallerOf, talliesOfGroup } from './count-jobs.ts'
import { LowestRanked, NextJobs, unlockedParts } from './next-jobs.ts'

/** @throws Refused GROUP_ID_NOT_FOUND, or an error of the coordinator */
export async function listJobs(
  broker: Broker,
  groupId: string,
  topicIds: readonly string[],
): Promise<JobList> {
  const tallies = (await talliesOfGroup(broker, groupId)).filter(({ topicId }) => topicIds.includes(topicId))
  const results = await askLeaders(leaderCallerOf(broker), jobCalls.nextJobs, backlogQueries(broker, tallies))
  const lists = { ready: new LowestRanked<ListedJob>(), delayed: new LowestRanked<ListedJob>() }
  for (const [{ stored, topicId, index }, backlog] of results) {
    if (backlog === undefined) continue
    const { nowMs, logStart, from, locked } = backlog
    const next = new NextJobs(nowMs)
    const addUnlocked = (firstOffset: number, lastOffset: number, dueMs: number, attempts: number): void => {
      for (const [first, end] of unlockedParts({ firstOffset, lastOffset }, locked))
        next.add(first, end, dueMs, attempts)
    }
    for (const { firstOffset, lastOffset, deliveryCount } of rangesWithin(
      stored?.unfinished ?? [],
      logStart,
      from,
    ))
      addUnlocked(firstOffset, lastOffset, 0, deliveryCount)
    for (const page of stored?.waiting.within(logStart, from).pages ?? []) {
      if (broker.loopBudget.isSpent) await broker.loopBudget.yieldIfSpent()
      for (const { offset, dueMs, attempts } of unpackPage(page.bytes))
        addUnlocked(offset, offset, dueMs, attempts)
    }
    for (const { offset, dueMs } of backlog.jobs) next.add(offset, offset + 1, dueMs)
    // The partitions take turns in the list of ready jobs, as they do at the workers.
    for (const [turn, job] of next.ready.entries()) lists.ready.add(turn, { ...job, topicId, index })
    for (const job of next.delayed) lists.delayed.add(job.dueMs, { ...job, topicId, index })
  }
  return {
    ready: lists.ready.jobs,
    delayed: lists.delayed.jobs,
    isComplete:
      results.every(([, backlog]) => backlog?.isComplete) &&
      tallies.every(({ incomplete }) => incomplete.size === 0),
  }
}
