/** Bugs of compaction: records that go too early, or replicas that cannot follow. */
import { type Bug, edit } from './bug.ts'
import { clusterWith, compacting, missedMarkers, missedTombstones } from './scenarios.ts'

const ignoreOfflineReplicas = [
  edit('broker/partitions/removal-offset', 'hold(nodeId, report)', 'continue;'),
  // A follower that learns the leader's removal offset would copy the log again, and so hide the bug.
  edit('replica/log-summary', 'Math.min(log.removalOffset, log.end)', '0'),
]

export const compactionBugs: readonly Bug[] = [
  {
    name: 'compaction removes the newest record of a key',
    caughtBy: /^table-lost:/,
    seed: 0,
    scenario: compacting(clusterWith(1, [])),
    edits: [edit('log/compaction/offset-map', 'this.#bitOf(previous)', 'this.#bitOf(offset)')],
  },
  {
    name: 'compaction removes tombstones that an offline replica lacks',
    caughtBy: /^table-resurrected:/,
    seed: 3,
    scenario: missedTombstones,
    edits: ignoreOfflineReplicas,
  },
  {
    name: 'compaction removes transaction markers that an offline replica lacks',
    caughtBy: /^table-(aborted|lost):|is stable up to/,
    seed: 9,
    scenario: missedMarkers,
    edits: ignoreOfflineReplicas,
  },
]
