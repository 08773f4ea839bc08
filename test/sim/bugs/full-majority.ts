/** Bugs that matter when no majority of the replicas has disk space. */
import { type FullDisksCluster, type FullMajorityPlan, withFullMajority } from '../full-disks/configs.ts'
import type { Plan } from '../plan.ts'
import { type Bug, edit } from './bug.ts'

/**
 * Adds a phase with full disks to a simulation plan. By default, the disk of broker 3 fills up, so that broker 3 falls
 * behind. Then the leader, broker 1, is killed.
 */
const fullMajority =
  (changes: Partial<FullMajorityPlan> = {}, cluster: Partial<FullDisksCluster> = {}) =>
  (plan: Plan): Plan =>
    withFullMajority(
      plan,
      { brokers: 3, partitions: 1, segmentBytes: 32_768, isTiered: false, ...cluster },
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

const stuck = /^new records after .* on full disks/
const replicaSpace = 'replica/replica-space'

export const fullMajorityBugs: readonly Bug[] = [
  {
    name: 'a leader that cannot commit its epoch serves no consumer',
    caughtBy: /^reads of .* on full disks/,
    seed: 0,
    scenario: fullMajority(),
    edits: [edit('replica/read-only-leader', 'onReadOnly();', '')],
  },
  {
    name: 'a read-only leader takes its high watermark for the end',
    caughtBy: /^(stale-hw|hw-regress) /,
    seed: 0,
    scenario: fullMajority(),
    edits: [edit('broker/partitions/partition', 'replica.highWatermark < replica.log.end', 'false')],
  },
  {
    name: 'retention skips a read-only leader',
    caughtBy: stuck,
    seed: 0,
    scenario: fullMajority(),
    edits: [edit('broker/retention/retention', 'replica.isServing', 'replica.isReady')],
  },
  {
    name: 'a deletion on full disks waits for its commit',
    caughtBy: stuck,
    seed: 0,
    scenario: fullMajority(),
    edits: [edit(replicaSpace, 'start = Math.max(start, controlEntry.offset);', ';')],
  },
  {
    name: 'a tiered partition waits for the commit of a deletion on full disks',
    caughtBy: stuck,
    seed: 0,
    scenario: fullMajority({}, { isTiered: true }),
    edits: [
      edit(
        replicaSpace,
        'let start = localStartOf(log.manifest);',
        'let start = localStartOf(log.manifest); if (log.manifest.revision > 0) return start;',
      ),
    ],
  },
  {
    name: 'retention waits for the last record of a segment on full disks',
    caughtBy: stuck,
    seed: 0,
    scenario: fullMajority({}, { segmentBytes: 1 << 30 }),
    edits: [edit('broker/retention/retention', 'return isBlocked ?', 'return false ?')],
  },
  {
    name: 'a record that waits for disk space keeps its segment from being deleted',
    caughtBy: stuck,
    seed: 4,
    scenario: fullMajority(
      { full: [2, 3], fullness: 0, hasLargeRecord: true, dead: [] },
      { segmentBytes: 1 << 30 },
    ),
    edits: [edit('log/obsolete-segments', 'rollStalledTail(parts, tail, offset);', '')],
  },
  {
    name: 'the changes of coordinators may not use the reserve',
    caughtBy: /^offset commits on full disks/,
    seed: 0,
    scenario: fullMajority({ full: [1, 2, 3], dead: [] }),
    edits: [edit('broker/storage/space-plan', 'coordinator: 3 / 16', 'coordinator: 1')],
  },
]
