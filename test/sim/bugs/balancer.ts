/** Bugs by which the balancer leaves a cluster less redundant than it looks. */
import type { Fault } from '../faults.ts'
import type { Plan } from '../plan.ts'
import { type Bug, edit } from './bug.ts'
import { clusterWith, onePartition, withSettings } from './scenarios.ts'

/** Four brokers on these hosts, with three controllers and one partition of three replicas. */
const onHosts =
  (hosts: readonly number[], ...faults: Fault[]) =>
  (plan: Plan): Plan => {
    const cluster = onePartition(clusterWith(4, faults)(plan))
    return {
      ...withSettings(cluster, { 'lograft.balancer.enable': true, 'lograft.balancer.absence.ms': 400 }),
      isLifeCycle: true,
      balancer: { hosts: hosts.map((host) => `host-${host}`), hasOperator: false, drains: false },
      durationMs: 2000,
      voters: [1, 2, 3],
      topics: cluster.topics.map((topic) => ({ ...topic, replicas: 3 })),
      clients: { ...cluster.clients, rawProducers: 1, readers: 1 },
    }
  }

export const balancerBugs: readonly Bug[] = [
  {
    name: 'the balancer replaces a replica on the host of another one',
    caughtBy: /the balancer at rest: .* was created on/,
    seed: 0,
    scenario: onHosts([1, 2, 3, 1], { kind: 'kill', atMs: 700, node: 3, downMs: 1200 }),
    edits: [
      edit(
        'planner/plan',
        "layout.onHost(others, id) === 0 && layout.fits(draft, id, 'hardLimit')",
        "!others.includes(id) && layout.fits(draft, id, 'hardLimit')",
      ),
      edit('machines/cluster/reassignments', ' && !sharing.includes(id)', ''),
    ],
  },
  {
    name: 'a topic keeps the one replica that nobody has chosen',
    caughtBy: /the balancer at rest: .* has not grown/,
    seed: 0,
    scenario: (plan) => {
      const { balancer, ...cluster } = onHosts([1, 2, 3, 4])(plan)
      return {
        ...cluster,
        ...(balancer && { balancer: { ...balancer, growth: { hosts: 1, afterMs: 500 } } }),
      }
    },
    edits: [edit('broker/balancer/growth', "factorSource === 'default'", 'false')],
  },
  {
    name: 'the balancer chooses the successor of an absent controller, but does not store it',
    caughtBy: /healing without .* the controllers are/,
    seed: 1,
    scenario: onHosts([1, 2, 3, 4]),
    edits: [edit('broker/balancer/balancer', 'await quorum.storeTarget([...others, successor])', '')],
  },
]
