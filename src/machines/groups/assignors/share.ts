/**
 * Assigns partitions to the members of a share group. By default a member gets as few partitions as on Kafka, because
 * Kafka's consumers rely on that. With many partitions, the Java consumer would prefetch records whose locks expire in
 * its buffer, and librdkafka would wait at one idle broker after another. A member that requests `everyPartition` gets
 * all partitions of its topics instead, so it is never idle while any partition has records.
 * @source KIP-932
 */
import type { Steps } from '../../../base/steps.ts'
import { sumOf } from '../../../base/sum.ts'
import type { AssignedTopic } from '../modern/group.ts'
import type { Assignment } from '../modern/partitions.ts'
import { WorkCounter } from '../work-counter.ts'
import { type Assignee, type Cohort, collectTargets, type PartitionKey, subscribersOf } from './assignor.ts'

/** A share group member requests this assignor to get all partitions of its topics. */
export const everyPartition = 'every-partition'

/**
 * The limit on (member, partition) pairs among the members that want all partitions. A limit is needed because every
 * assignment is stored again in each group epoch, and each fetch visits all partitions of its member.
 */
export const assignedPairsMax = 20_000

interface SharedPartition extends PartitionKey {
  members: number
}

interface Holder {
  readonly id: string
  readonly previous: readonly SharedPartition[]
  readonly held: Set<SharedPartition>
}

const wantsAll = ({ assignor }: Assignee): boolean => assignor === everyPartition

export function* shareAssignor(cohorts: readonly Cohort[]): Steps<Map<string, Assignment>> {
  const work = new WorkCounter()
  const assigned = yield* assignRuns(cohorts, work)
  for (const pool of yield* poolsOf(cohorts, work)) {
    if (pool.members.every(wantsAll)) continue
    for (const { id, held } of yield* divide(pool, work))
      assigned.set(id, [...(assigned.get(id) ?? []), ...held])
  }
  return yield* collectTargets(assigned, work)
}

/**
 * Assigns partitions to the members that asked for all partitions. The total number of (member, partition) pairs is
 * limited by `assignedPairsMax`. Above that limit, each member gets only a range of consecutive partitions. The ranges
 * are spread evenly, so that every partition has about the same number of members, and at least one.
 */
function* assignRuns(cohorts: readonly Cohort[], work: WorkCounter): Steps<Map<string, PartitionKey[]>> {
  const asking = cohorts.map(({ topics, members }) => ({ topics, members: members.filter(wantsAll) }))
  const widthMax = Math.floor(assignedPairsMax / sumOf(asking, ({ members }) => members.length))
  const runs = new Map<string, PartitionKey[]>()
  for (const { topics, members } of asking.filter(({ members }) => members.length > 0)) {
    const all = topics.flatMap(partitionsOf)
    const width = Math.min(all.length, Math.max(widthMax, Math.ceil(all.length / members.length)))
    for (const [at, { id }] of members.entries()) {
      const first = width === all.length ? 0 : Math.floor((at * all.length) / members.length)
      const wrapped = Math.max(0, first + width - all.length)
      runs.set(id, all.slice(0, wrapped).concat(all.slice(first, first + width)))
    }
    if (work.isStepOver(all.length)) yield
  }
  return runs
}

/** Groups the topics into pools: sets of topics with the same subscribers. */
function* poolsOf(cohorts: readonly Cohort[], work: WorkCounter): Steps<Cohort[]> {
  const numbered = cohorts.map(({ topics, members }, id) => ({ id, topics, members }))
  const pools = new Map<string, { topics: AssignedTopic[]; members: Assignee[] }>()
  for (const [topic, subscribers] of yield* subscribersOf(numbered, work)) {
    const key = subscribers.map(({ id }) => id).join()
    const pool = pools.get(key) ?? { topics: [], members: subscribers.flatMap(({ members }) => members) }
    pool.topics.push(topic)
    pools.set(key, pool)
    if (work.isStepOver(subscribers.length)) yield
  }
  return [...pools.values()]
}

/**
 * Divides the partitions of `topics` among `members` as Kafka does. Every partition gets the same number of members:
 * just enough that each member has a partition. Members keep their previous partitions where the balance allows.
 *
 * Members that asked for all partitions get nothing here, but they count when the shares are computed. So the other
 * members get no more partitions than they would on Kafka.
 */
function* divide({ topics, members }: Cohort, work: WorkCounter): Steps<Holder[]> {
  const byTopic = new Map(topics.map((topic) => [topic.topicId, partitionsOf(topic)]))
  const all = [...byTopic.values()].flat()
  const sharing = Math.ceil(members.length / all.length)
  const quota = Math.floor((sharing * all.length) / members.length)
  const holders: Holder[] = []
  for (const { id, target } of members.filter((member) => !wantsAll(member))) {
    const previous = [...target].flatMap(([topicId, indexes]) =>
      indexes.flatMap((index) => byTopic.get(topicId)?.[index] ?? []),
    )
    holders.push({ id, previous, held: new Set() })
    if (work.isStepOver(1 + target.size + previous.length)) yield
  }
  /** Each member gets `quota` partitions. To use up the remainder, this many members may still get one more. */
  let extras = ((sharing * all.length) % members.length) - (members.length - holders.length)

  function* deal(size: number, find: (holder: Holder) => Iterable<SharedPartition>): Steps<void> {
    for (const holder of holders) {
      const { held } = holder
      const isFull = () => held.size >= (extras > 0 ? size : quota)
      if (isFull()) continue
      for (const partition of find(holder)) {
        if (work.isStepOver(1)) yield
        if (partition.members >= sharing || held.has(partition)) continue
        partition.members++
        if (held.add(partition).size > quota) extras--
        if (isFull()) break
      }
    }
  }
  yield* deal(quota, ({ previous }) => previous)
  yield* deal(quota + 1, ({ previous }) => previous)
  const vacancies = new Vacancies(all, sharing)
  yield* deal(quota, (holder) => vacancies.takeFor(holder))
  yield* deal(quota + 1, (holder) => vacancies.takeFor(holder))
  return holders
}

/**
 * A queue of the partitions that need more members. A partition appears once for each member that it lacks. Partitions
 * with the fewest members come first.
 */
class Vacancies {
  /** The entries are stored in reverse order, so that most removals are at the end of the array. */
  readonly #entries: SharedPartition[]

  constructor(partitions: readonly SharedPartition[], sharing: number) {
    const levels = Array.from({ length: sharing }, (_, level) => level)
    this.#entries = levels.flatMap((level) => partitions.filter(({ members }) => members <= level)).reverse()
  }

  *takeFor({ held }: Holder): Generator<SharedPartition> {
    for (;;) {
      const at = this.#entries.findLastIndex((partition) => !held.has(partition))
      if (at < 0) return
      yield* this.#entries.splice(at, 1)
    }
  }
}

function partitionsOf({ topicId, partitions }: AssignedTopic): SharedPartition[] {
  return Array.from({ length: partitions }, (_, index) => ({ topicId, index, members: 0 }))
}
