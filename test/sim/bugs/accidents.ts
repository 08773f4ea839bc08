/** Bugs that only a mistake of an operator shows (accidents/). */

import { accidentClients } from '../accidents/clients.ts'
import type { AccidentPlan, Outage } from '../accidents/plan.ts'
import type { Plan } from '../plan.ts'
import { type Bug, edit } from './bug.ts'

/** One idempotent producer writes to partitions that have a replica on each host, and nothing else fails. */
const accident =
  (parts: Pick<AccidentPlan, 'mistake'> & Partial<AccidentPlan>, changes: Partial<Plan> = {}) =>
  (plan: Plan): Plan => ({
    ...plan,
    brokers: [1, 2, 3],
    voters: [1, 2, 3],
    durationMs: 2000,
    topics: [{ name: 't0', partitions: 3, replicas: 3, configs: {} }],
    net: {},
    syncMaxMs: 1,
    clients: accidentClients,
    faults: [],
    accident: {
      snapshots: [],
      aftershocks: [],
      hasLedger: false,
      hasHosts: false,
      namesCluster: false,
      ...parts,
    },
    ...changes,
  })

const outages = (downMs: number, ...nodes: number[]): Outage[] =>
  nodes.map((node) => ({ node, shutdown: 'stop', downMs }))
const snapshots = (...nodes: number[]) => nodes.map((node) => ({ node, atMs: 1000 }))

/** Two restored brokers have begun a new history when the intact one returns. */
const newestLast = accident({
  mistake: { kind: 'restore', outages: [...outages(2000, 1, 2), ...outages(8000, 3)] },
  snapshots: snapshots(1, 2),
})

export const accidentBugs: readonly Bug[] = [
  {
    name: 'a replica that has diverged is deleted',
    caughtBy: /accident-destroyed/,
    seed: 0,
    scenario: newestLast,
    edits: [
      edit(
        'broker/replicas/lost-histories',
        'if (!isLoss)',
        'await world.disk.removeFolder(path); if (!isLoss)',
      ),
    ],
  },
  {
    name: 'a volume that returns is disowned',
    caughtBy: /has none on .*closed/,
    seed: 0,
    scenario: accident(
      { mistake: { kind: 'missingVolumes', outages: outages(100, 2, 3), forMs: 3000 } },
      { voters: [1] },
    ),
    edits: [
      edit('machines/cluster/replaced-disks', 'if (intact.has(nameOf(id, replica)))', 'if (false)'),
      edit('machines/cluster/replaced-disks', 'if (isNeeded(', 'if (false && isNeeded('),
    ],
  },
  {
    name: 'empty brokers found a cluster although another one is expected',
    caughtBy: /accident-founded/,
    seed: 0,
    scenario: accident({
      mistake: { kind: 'missingVolumes', outages: outages(100, 1, 2, 3), forMs: 3000 },
      namesCluster: true,
    }),
    edits: [edit('broker/cluster/peer-wiring', "settings.get('lograft.cluster.id')", "''")],
  },
  {
    name: 'copies of all controllers start beside their originals',
    caughtBy: /accident-clone/,
    seed: 0,
    scenario: accident({
      mistake: { kind: 'clone', isDrill: true, forMs: 4000 },
      snapshots: snapshots(1, 2, 3),
    }),
    edits: [edit('broker/cluster/running-original', 'if (original !== undefined)', 'if (false)')],
  },
  {
    name: 'a host is ready without a broker that holds replicas',
    caughtBy: /accident-ready/,
    seed: 0,
    scenario: accident(
      { mistake: { kind: 'smallerHost', outages: outages(100, 1, 1001), forMs: 1000 }, hasHosts: true },
      { brokers: [1, 2, 3, 1001] },
    ),
    edits: [
      edit(
        'broker/readiness/host-readiness',
        '#holdsReplicas(id: number): boolean {',
        '#holdsReplicas(id: number): boolean { return false;',
      ),
    ],
  },
]
