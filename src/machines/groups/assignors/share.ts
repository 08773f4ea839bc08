/**
 * The assignor of share groups. Each cohort gets all partitions of its topics, and each of its members at least one.
 * When there are more members than partitions, all partitions are shared by about equally many. Members keep their
 * previous partitions where the balance allows. @source KIP-932
 */
import type { Steps } from '../../../base/steps.ts'
import type { Assignment } from '../modern/partitions.ts'
import { WorkCounter } from '../work-counter.ts'
import { type Cohort, collectTargets, type PartitionKey } from './assignor.ts'
import { uniformAssignor } from './uniform.ts'

interface SharedPartition extends PartitionKey {
  members: number
}

export function* shareAssignor(cohorts: readonly Cohort[]): Steps<Map<string, Assignment>> {
  const work = new WorkCounter()
  const targets = new Map<string, Assignment>()
  for (const cohort of cohorts) {
    const count = cohort.topics.reduce((sum, { partitions }) => sum + partitions, 0)
    if (count === 0) continue
    const assigned =
      count >= cohort.members.length ? yield* uniformAssignor([cohort]) : yield* sharePartitions(cohort, work)
    for (const [id, target] of assigned) targets.set(id, target)
    if (work.isStepOver(4 * count)) yield
  }
  return targets
}

/** Assigns fewer partitions than members. Each member gets one, and some a second, so that all are equally shared. */
function* sharePartitions({ topics, members }: Cohort, work: WorkCounter): Steps<Map<string, Assignment>> {
  const byTopic = new Map(
    topics.map(({ topicId, partitions }) => [
      topicId,
      Array.from({ length: partitions }, (_, index): SharedPartition => ({ topicId, index, members: 0 })),
    ]),
  )
  const all = [...byTopic.values()].flat()
  const sharing = Math.ceil(members.length / all.length)
  const holders = members.map(({ id, target }) => ({
    id,
    previous: [...target].flatMap(([topicId, indexes]) =>
      indexes.flatMap((index) => byTopic.get(topicId)?.[index] ?? []),
    ),
    held: [] as SharedPartition[],
  }))
  let seconds = sharing * all.length - members.length
  const take = (held: SharedPartition[], candidates: readonly SharedPartition[]): void => {
    const partition = candidates.find((one) => one.members < sharing && !held.includes(one))
    if (partition === undefined || (held.length === 1 && seconds === 0)) return
    if (held.length === 1) seconds--
    partition.members++
    held.push(partition)
  }
  for (const { held, previous } of holders) if (previous.length === 1) take(held, previous)
  for (const { held, previous } of holders) if (previous.length > 1) take(held, previous)
  for (const { held, previous } of holders) if (held.length === 1) take(held, previous)
  for (const size of [0, 1]) {
    for (const { held } of holders) {
      if (held.length === size) take(held, all)
      if (work.isStepOver(1 + all.length / 16)) yield
    }
  }
  return yield* collectTargets(
    holders.map(({ id, held }) => [id, held] as const),
    work,
  )
}
