/** Bugs that matter when a replica is moved, a disk is replaced or a topic is created again. */
import type { Fault } from '../faults.ts'
import type { Plan } from '../plan.ts'
import { type Bug, edit } from './bug.ts'
import { clusterWith, onePartition, threeBrokers } from './scenarios.ts'

const withFaults =
  (...faults: Fault[]) =>
  (plan: Plan): Plan =>
    onePartition(threeBrokers(...faults)(plan))

const awayFromThree: Fault = { kind: 'reassign', atMs: 1000, partition: 0, replicas: [1, 2] }

const wipedDisks = [1, 2, 3].map(
  (node): Fault => ({
    kind: 'wipeDisk',
    atMs: 1000 * node - 300,
    node,
    disk: 'empty',
    crashes: [],
    forMs: 50,
  }),
)

const recreating = (plan: Plan): Plan => ({
  ...clusterWith(1, [])(plan),
  recreation: { everyMs: 300, replicas: 1 },
})

export const lifeCycleBugs: readonly Bug[] = [
  {
    name: 'a move is finished before its voters are changed',
    caughtBy: /is deleted, and is one of the committed voters/,
    seed: 1,
    scenario: withFaults(awayFromThree),
    edits: [
      edit(
        'broker/replicas/next-step',
        'if (revision < placement.revision) {',
        "if (placement.reassignment !== null) return { type: 'finish', revision: placement.revision };\n" +
          'if (revision < placement.revision) {',
      ),
    ],
  },
  {
    name: 'a replica that was moved while its broker was offline stays on disk',
    caughtBy: /keeps the directory/,
    seed: 0,
    scenario: withFaults({ kind: 'kill', atMs: 900, node: 3, downMs: 2000 }, awayFromThree),
    edits: [edit('broker/replicas/reconciler', 'incarnation } of known)', 'incarnation } of [])')],
  },
  {
    name: 'a controller with a new disk never votes again',
    caughtBy: /the replaced disk: .* the controllers are/,
    seed: 0,
    scenario: threeBrokers(...wipedDisks),
    edits: [
      edit(
        'broker/controller/quorum-step',
        'voters.includes(id) || inSync.includes(id)',
        'voters.includes(id)',
      ),
    ],
  },
  {
    name: 'committed offsets outlive their topic',
    caughtBy: /^recreation-survivor: the committed offset/,
    seed: 0,
    scenario: recreating,
    edits: [
      edit('machines/groups/topics', 'removeTopic(record, name, topicIds[at])', 'void [record, name, at];'),
      edit('broker/groups/deleted-topics', 'if (unknown === undefined)', 'if (true)'),
    ],
  },
]
