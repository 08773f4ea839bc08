/**
 * The assignor of share groups. Locks keep members apart, so each gets all partitions of its topics, and none is idle
 * while a partition has records. A group that is too large for that gives each member a run of consecutive partitions.
 * The runs begin at even distances, so that all partitions have about equally many members.
 */
import type { Steps } from '../../../base/steps.ts'
import { sumOf } from '../../../base/sum.ts'
import type { Assignment } from '../modern/partitions.ts'
import { WorkCounter } from '../work-counter.ts'
import { type Cohort, collectTargets, type PartitionKey } from './assignor.ts'

/**
 * Limits members times partitions. Every member's assignment is stored again in each group epoch, and each of its
 * fetches visits its partitions.
 */
export const assignedPairsMax = 20_000

export function* shareAssignor(cohorts: readonly Cohort[]): Steps<Map<string, Assignment>> {
  const work = new WorkCounter()
  const widthMax = Math.floor(assignedPairsMax / sumOf(cohorts, ({ members }) => members.length))
  const runs: [string, PartitionKey[]][] = []
  for (const { topics, members } of cohorts) {
    const all = topics.flatMap(({ topicId, partitions }) =>
      Array.from({ length: partitions }, (_, index) => ({ topicId, index })),
    )
    const width = Math.min(all.length, Math.max(widthMax, Math.ceil(all.length / members.length)))
    for (const [at, { id }] of members.entries()) {
      const first = width === all.length ? 0 : Math.floor((at * all.length) / members.length)
      const wrapped = Math.max(0, first + width - all.length)
      runs.push([id, all.slice(0, wrapped).concat(all.slice(first, first + width))])
    }
    if (work.isStepOver(all.length)) yield
  }
  return yield* collectTargets(runs, work)
}
