/** Bugs that let a replica take lost files for a fresh start. */
import type { Plan } from '../plan.ts'
import { type Bug, edit } from './bug.ts'
import { clusterWith, every, lostFiles } from './scenarios.ts'
import * as violations from './violations.ts'

function lastSegmentAfterPowerLoss(seeded: Plan): Plan {
  const plan = lostFiles('lastSegment')(seeded)
  const faults = plan.faults.map((fault) =>
    fault.kind === 'removeFiles' ? { ...fault, shutdown: 'losePower' as const } : fault,
  )
  return { ...plan, faults }
}

/** One broker with so many new partitions that its power fails again and again during their first syncs. */
function interruptedCreation(seeded: Plan): Plan {
  const faults = every(50, (atMs) => ({ kind: 'losePowerAt', atMs, node: 1, operations: 30, downMs: 5 }))
  const plan = clusterWith(1, faults.slice(0, 12))(seeded)
  const topics = plan.topics.map((topic) => ({ ...topic, partitions: 60 }))
  return { ...plan, durationMs: 700, syncMaxMs: 4, topics, clients: { ...plan.clients, rawProducers: 12 } }
}

export const lostStateBugs: readonly Bug[] = [
  {
    name: 'a replica whose directory is missing opens as a founding voter',
    caughtBy: violations.lostAtRestart,
    seed: 0,
    scenario: lostFiles('directory'),
    edits: [
      edit('broker/replicas/local-replicas', 'standings.check(directoryName)', 'void 0'),
      edit('log/recovery/state-inspection', 'wasSynced && marker === null', 'false'),
    ],
  },
  {
    name: 'a broker writes a file that the layout does not declare',
    caughtBy: /is not declared in/,
    seed: 0,
    scenario: lostFiles('directory'),
    edits: [edit('broker/storage/data-directory', '/lock`', '/pid`')],
  },
  {
    name: 'the recovery point is never synced, so a missing last segment passes for a torn tail',
    caughtBy: violations.lostAtRestart,
    seed: 8,
    scenario: lastSegmentAfterPowerLoss,
    edits: [edit('log/durability', 'recoveryPoint.needsSyncFor(', 'false && recoveryPoint.needsSyncFor(')],
  },
  {
    name: 'a new replica is listed before the name of its directory is durable',
    caughtBy: /does not start: .* the metadata log is missing/,
    seed: 0,
    scenario: interruptedCreation,
    edits: [edit('broker/storage/standing-store', 'await this.#parentSyncs.request();', '')],
  },
]
