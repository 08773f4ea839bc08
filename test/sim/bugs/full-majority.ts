/** Bugs that matter when no majority of the replicas has disk space. */
import { type FullMajorityPlan, withFullMajority } from '../full-disks/configs.ts'
import type { Plan } from '../plan.ts'
import { type Bug, edit } from './bug.ts'

/**
 * Adds a phase with full disks to a simulation plan. By default, the disk of broker 3 fills up, so that broker 3 falls
 * behind. Then the leader, broker 1, is killed.
 */
const fullMajority =
  (changes: Partial<FullMajorityPlan> = {}) =>
  (plan: Plan): Plan =>
    withFullMajority(
      plan,
      { brokers: 3, partitions: 1, segmentBytes: 32_768, isTiered: false },
      {
        full: [3],
        fullness: 0,
        hasLargeRecord: false,
        dead: [1],
        shutdown: null,
        remedy: 'retention.ms',
        ...changes,
      },
    )

export const fullMajorityBugs: readonly Bug[] = [
  {
    name: 'a leader that cannot commit its epoch serves no consumer',
    caughtBy: /^reads of .* on full disks/,
    seed: 0,
    scenario: fullMajority(),
    edits: [edit('replica/read-only-leader', 'onReadOnly()', '')],
  },
  {
    name: 'retention skips a read-only leader',
    caughtBy: /^new records after .* on full disks/,
    seed: 0,
    scenario: fullMajority(),
    edits: [edit('broker/retention/retention', 'replica.isServing', 'replica.isReady')],
  },
  {
    name: 'the changes of coordinators may not use the reserve',
    caughtBy: /^offset commits on full disks/,
    seed: 0,
    scenario: fullMajority({ full: [1, 2, 3], dead: [] }),
    edits: [edit('broker/storage/space-plan', 'coordinator: 3 / 16', 'coordinator: 1')],
  },
]
