/**
 * The range assignor gives each subscriber of a topic a contiguous range of its partitions. Topics with the same
 * subscribers and partition count are therefore co-partitioned. Static members are ordered by their instance ids,
 * so they keep their ranges when they restart.
 */

import type { Steps } from '../../../base/steps.ts'
import type { Assignment } from '../modern/partitions.ts'
import { WorkCounter } from '../work-counter.ts'
import { type Assignee, type Cohort, subscribersOf } from './assignor.ts'

export function* rangeAssignor(cohorts: readonly Cohort[]): Steps<Map<string, Assignment>> {
  const work = new WorkCounter()
  const targets = new Map<string, Map<string, number[]>>()
  const sorted = cohorts.map(({ topics, members }) => ({ topics, members: members.toSorted(byIdentity) }))
  for (const [{ topicId, partitions }, subscribers] of yield* subscribersOf(sorted, work)) {
    // Take at most `partitions` members of each cohort: further ones could not get a partition.
    const members = subscribers.flatMap((cohort) => cohort.members.slice(0, partitions)).sort(byIdentity)
    let start = 0
    for (const [at, { id }] of members.slice(0, partitions).entries()) {
      const length = Math.floor(partitions / members.length) + (at < partitions % members.length ? 1 : 0)
      targets
        .getOrInsertComputed(id, () => new Map())
        .set(
          topicId,
          Array.from({ length }, (_, step) => start + step),
        )
      start += length
    }
    if (work.isStepOver(partitions + members.length)) yield
  }
  return targets
}

function byIdentity(one: Assignee, other: Assignee): number {
  if ((one.instanceId === null) !== (other.instanceId === null)) return one.instanceId === null ? 1 : -1
  return (one.instanceId ?? one.id) < (other.instanceId ?? other.id) ? -1 : 1
}
