/** Bugs of compaction: records that go too early, or replicas that cannot follow. */
import type { Plan } from '../plan.ts'
import { type Bug, edit } from './bug.ts'
import { attackNewLeaders, clusterWith, threeBrokers, withSettings } from './scenarios.ts'

/** Several writers of a compacted topic whose logs are cleaned all the time. */
const compacting =
  (scenario: (plan: Plan) => Plan) =>
  (plan: Plan): Plan => {
    const changed = withSettings(scenario(plan), { 'log.cleaner.backoff.ms': 20 })
    const compaction = { writers: 3, segmentBytes: 1024, replicas: changed.brokers.length }
    return { ...changed, clients: { ...changed.clients, rawProducers: 1, readers: 1 }, compaction }
  }

export const compactionBugs: readonly Bug[] = [
  {
    name: 'compaction removes the newest record of a key',
    caughtBy: /was acknowledged$/,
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
