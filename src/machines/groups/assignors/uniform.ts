/**
 * The uniform assignor is sticky and balanced. Members keep their previous partitions, the remaining ones go to the
 * least loaded subscribers, and then partitions move until none has a subscriber with two fewer than its owner.
 * With equal subscriptions the loads differ by one at most, and no assignment with that balance moves fewer partitions.
 */
import { assert } from '../../../base/assert.ts'
import { KeyedHeap } from '../../../base/heap.ts'
import type { Steps } from '../../../base/steps.ts'
import type { AssignedTopic } from '../modern/group.ts'
import type { Assignment } from '../modern/partitions.ts'
import { WorkCounter } from '../work-counter.ts'
import {
  type Assignee,
  append,
  type Cohort,
  collectTargets,
  type PartitionKey,
  subscribersOf,
} from './assignor.ts'

/** A cohort, with its members by load. */
interface Pool {
  readonly id: number
  readonly topics: readonly AssignedTopic[]
  readonly byLoad: KeyedHeap<Holder>
}

/** The cohorts that subscribe to a topic. Topics with the same subscribers share one audience. */
type Audience = readonly Pool[]

interface TopicState {
  readonly topic: AssignedTopic
  readonly audience: Audience
  readonly isTaken: Uint8Array
}

class Holder {
  readonly member: Assignee
  readonly pool: Pool
  readonly partitions = new Map<Audience, PartitionKey[]>()
  load = 0

  constructor(member: Assignee, pool: Pool) {
    this.member = member
    this.pool = pool
    pool.byLoad.set(this, 0)
  }

  take(audience: Audience, partition: PartitionKey): void {
    append(this.partitions, audience, partition)
    this.pool.byLoad.set(this, ++this.load)
  }

  give(audience: Audience, receiver: Holder): void {
    const partitions = this.partitions.get(audience) ?? []
    receiver.take(audience, partitions.pop() as PartitionKey)
    if (partitions.length === 0) this.partitions.delete(audience)
    this.pool.byLoad.set(this, --this.load)
  }
}

export function* uniformAssignor(cohorts: readonly Cohort[]): Steps<Map<string, Assignment>> {
  const work = new WorkCounter()
  const holders: Holder[] = []
  const pools = cohorts.map(({ topics, members }, id) => {
    const pool: Pool = { id, topics, byLoad: new KeyedHeap() }
    for (const member of members) holders.push(new Holder(member, pool))
    return pool
  })
  const topics = yield* topicStates(pools, work)
  yield* keepPrevious(holders, topics, work)
  yield* assignRemaining([...topics.values()], work)
  // Repeat until nothing moves, because one move may enable another. This ends, as each move lowers the sum of the
  // squared loads.
  while (yield* balance(holders, work));
  return yield* collectTargets(
    holders.map(({ member, partitions }) => [member.id, [...partitions.values()].flat()] as const),
    work,
  )
}

function* topicStates(pools: readonly Pool[], work: WorkCounter): Steps<Map<string, TopicState>> {
  const audiences = new Map<string, Audience>()
  const states = new Map<string, TopicState>()
  for (const [topic, subscribers] of yield* subscribersOf(pools, work)) {
    const key = subscribers.map(({ id }) => id).join()
    const audience = audiences.get(key) ?? subscribers
    audiences.set(key, audience)
    states.set(topic.topicId, { topic, audience, isTaken: new Uint8Array(topic.partitions) })
    if (work.isStepOver(subscribers.length)) yield
  }
  return states
}

function* keepPrevious(
  holders: readonly Holder[],
  topics: ReadonlyMap<string, TopicState>,
  work: WorkCounter,
): Steps<void> {
  for (const holder of holders) {
    for (const [topicId, partitions] of holder.member.target) {
      const state = topics.get(topicId)
      if (state?.audience.includes(holder.pool) !== true) continue
      for (const index of partitions) {
        if (state.isTaken[index] !== 0) continue
        state.isTaken[index] = 1
        holder.take(state.audience, { topicId, index })
        if (work.isStepOver(2)) yield
      }
    }
  }
}

function* assignRemaining(topics: readonly TopicState[], work: WorkCounter): Steps<void> {
  // Topics with few subscribers come first, which leaves less to balance.
  for (const { topic, audience, isTaken } of topics.toSorted(
    (a, b) => a.audience.length - b.audience.length,
  )) {
    for (let index = 0; index < topic.partitions; index++) {
      if (isTaken[index] === 1) continue
      leastLoaded(audience).take(audience, { topicId: topic.topicId, index })
      if (work.isStepOver(audience.length + 4)) yield
    }
  }
}

/** Moves partitions away from the most loaded members first. Returns whether any has moved. */
function* balance(holders: readonly Holder[], work: WorkCounter): Steps<boolean> {
  const donors = new KeyedHeap<Holder>()
  for (const holder of holders) donors.set(holder, -holder.load)
  let hasMoved = false
  for (let donor = donors.min?.key; donor !== undefined; donor = donors.min?.key) {
    let move: { audience: Audience; receiver: Holder } | null = null
    for (const audience of donor.partitions.keys()) {
      const receiver = leastLoaded(audience)
      if (work.isStepOver(audience.length + 4)) yield
      if (receiver.load + 1 >= donor.load) continue
      move = { audience, receiver }
      break
    }
    if (move === null) {
      donors.delete(donor)
      continue
    }
    donor.give(move.audience, move.receiver)
    donors.set(donor, -donor.load)
    donors.set(move.receiver, -move.receiver.load)
    hasMoved = true
  }
  return hasMoved
}

function leastLoaded(audience: Audience): Holder {
  let least: Holder | undefined
  for (const { byLoad } of audience) {
    const holder = byLoad.min?.key
    if (holder !== undefined && (least === undefined || holder.load < least.load)) least = holder
  }
  assert(least !== undefined, 'a cohort has members')
  return least
}
