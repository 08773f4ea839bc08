/** Bugs by which a replica that copies a log passes for an earlier replica on its broker. */
import type { Fault } from '../faults.ts'
import type { Plan } from '../plan.ts'
import { type Bug, edit } from './bug.ts'
import { onePartition, threeBrokers, withSettings } from './scenarios.ts'
import * as violations from './violations.ts'

const reassign = (atMs: number, replicas: number[]): Fault => ({
  kind: 'reassign',
  atMs,
  partition: 0,
  replicas,
})

/** Broker 1 is the only voter for long, gets the partition back, and is killed while it copies the log. */
const backToOnlyVoter = (plan: Plan): Plan => {
  const cluster = threeBrokers(reassign(0, [1]), reassign(500, [2]), reassign(2600, [1]), {
    kind: 'kill',
    atMs: 2660,
    node: 1,
    downMs: 50,
  })
  return withSettings(
    { ...onePartition(cluster(plan)), syncMaxMs: 1 },
    { appendBytesMax: 1000, appendsInFlightMax: 1 },
  )
}

const withoutIncarnations = [
  edit('machines/cluster/reassignments', '?? memberOf(id, revision)', '?? id'),
  edit('broker/replicas/next-step', 'incarnationOf(member) <= revision', 'false'),
  edit('broker/replicas/local-replicas', 'incarnationOf(options.member) > 0 ||', 'true ||'),
  edit('broker/replicas/next-step', 'isRetired(placed)', 'false'),
]

export const partialCopyBugs: readonly Bug[] = [
  {
    name: 'a partial copy leads under an earlier membership',
    caughtBy: violations.incompleteLeader,
    seed: 0,
    scenario: backToOnlyVoter,
    edits: withoutIncarnations,
  },
]
