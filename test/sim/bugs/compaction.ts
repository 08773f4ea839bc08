/** Bugs of compaction: records that go too early, or replicas that cannot follow. */
import { type Bug, edit } from './bug.ts'
import { attackNewLeaders, clusterWith, compacting, threeBrokers } from './scenarios.ts'

export const compactionBugs: readonly Bug[] = [
  {
    name: 'compaction removes the newest record of a key',
    caughtBy: /^table-lost:/,
    seed: 0,
    scenario: compacting(clusterWith(1, [])),
    edits: [edit('log/compaction/batch-filter', 'offset >= offsets.get(', 'offset > offsets.get(')],
  },
  {
    name: 'a follower whose log ends inside an empty batch takes all of it',
    caughtBy: /must hold: a batch begins at the end of the log/,
    seed: 1,
    scenario: compacting(threeBrokers(...attackNewLeaders('kill', 300))),
    edits: [edit('replica/log-entries', 'restOf(batch.value, log.end)', 'batch.value')],
  },
]
