/** Bugs by which a broker deletes a replica too early, or never. */
import type { Fault } from '../faults.ts'
import type { Plan } from '../plan.ts'
import { type Bug, edit } from './bug.ts'
import { onePartition, threeBrokers } from './scenarios.ts'

const withFaults =
  (...faults: Fault[]) =>
  (plan: Plan): Plan =>
    onePartition(threeBrokers(...faults)(plan))

const awayFromThree: Fault = { kind: 'reassign', atMs: 1000, partition: 0, replicas: [1, 2] }

export const lifeCycleBugs: readonly Bug[] = [
  {
    name: 'a move is finished before its voters are changed',
    caughtBy: /is deleted, and is one of the committed voters/,
    seed: 0,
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
]
