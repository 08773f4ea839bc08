/** What the assignors of consumer groups and share groups are given, and how they collect their result. */
import type { Steps } from '../../../base/steps.ts'
import type { AssignedTopic } from '../modern/group.ts'
import { type Assignment, ascending } from '../modern/partitions.ts'
import type { WorkCounter } from '../work-counter.ts'

/** Members with the same subscription. Most groups have one cohort. */
export interface Cohort {
  /** The subscribed topics. All cohorts use the same object for a topic. */
  readonly topics: readonly AssignedTopic[]
  readonly members: readonly Assignee[]
}

export interface Assignee {
  readonly id: string
  readonly instanceId: string | null
  /** The assignor that the member requests. */
  readonly assignor?: string | null
  /** Its previous target, which may have partitions that no longer exist or that others have too. */
  readonly target: Assignment
}

/** Returns the targets by member id. Given its own result as the previous targets, an assignor changes nothing. */
export type Assignor = (cohorts: readonly Cohort[]) => Steps<Map<string, Assignment>>

export interface PartitionKey {
  readonly topicId: string
  readonly index: number
}

export function* collectTargets(
  members: Iterable<readonly [string, readonly PartitionKey[]]>,
  work: WorkCounter,
): Steps<Map<string, Assignment>> {
  const targets = new Map<string, Assignment>()
  for (const [id, partitions] of members) {
    const target = new Map<string, number[]>()
    for (const { topicId, index } of partitions) {
      append(target, topicId, index)
      if (work.isStepOver(1)) yield
    }
    for (const indexes of target.values()) indexes.sort(ascending)
    targets.set(id, target)
  }
  return targets
}

export function append<Key, Item>(lists: Map<Key, Item[]>, key: Key, item: Item): void {
  const list = lists.get(key)
  if (list === undefined) lists.set(key, [item])
  else list.push(item)
}

/** The subscribed topics, each with the cohorts that subscribe to it. */
export function* subscribersOf<C extends Pick<Cohort, 'topics'>>(
  cohorts: readonly C[],
  work: WorkCounter,
): Steps<Map<AssignedTopic, C[]>> {
  const subscribers = new Map<AssignedTopic, C[]>()
  for (const cohort of cohorts) {
    for (const topic of cohort.topics) append(subscribers, topic, cohort)
    if (work.isStepOver(cohort.topics.length)) yield
  }
  return subscribers
}
