/**
 * Deliberate bugs that the simulation must detect. They break the checkpoints that shorten recovery after a crash:
 * checkpoints of the producer state, and checkpoints of idle logs.
 */
import type { Plan } from '../plan.ts'
import { type Bug, edit } from './bug.ts'
import { clusterWith, every, withSettings } from './scenarios.ts'
import { transactional } from './transactions.ts'
import * as violations from './violations.ts'

const powerLosses = every(300, (atMs) => ({ kind: 'losePowerOfAll', atMs, downMs: 20 }))

/**
 * Changes the plan to a single broker that loses power repeatedly, and saves its producer state many times per segment.
 */
function longSegments(seeded: Plan): Plan {
  const plan = clusterWith(1, powerLosses)(seeded)
  const configs = { 'segment.bytes': '1048576', 'index.interval.bytes': '200' }
  return {
    ...withSettings(plan, { recoveryPointBytes: 600, checkpointIntervalMs: 10, walRecordBytesMax: 0 }),
    topics: plan.topics.map((topic) => ({ ...topic, configs })),
    clients: { ...plan.clients, deletesRecords: false },
  }
}

export const recoveryPointBugs: readonly Bug[] = [
  {
    name: 'a producer checkpoint forgets the producers',
    caughtBy: /^(aborted|early)-read:|^duplicate/,
    seed: 0,
    scenario: transactional(longSegments),
    edits: [edit('log/state/producer-checkpoints', '[...producers.entries()]', '[]')],
  },
  {
    name: 'a producer checkpoint forgets the aborted transactions of its segment',
    caughtBy: /^aborted-read:/,
    seed: 0,
    scenario: transactional(longSegments),
    edits: [edit('log/state/producer-checkpoints', 'snapshots.add(', 'snapshots.replace(')],
  },
  {
    name: 'an idle write-ahead log is freed before its logs are synced',
    caughtBy: violations.lostAtRestart,
    seed: 0,
    scenario: (plan) =>
      withSettings(longSegments(plan), { walRecordBytesMax: 131_072, recoveryPointBytes: 1 << 30 }),
    edits: [
      edit(
        'log/wal/wal-files',
        'async checkpoint() {',
        'async checkpoint() { this.#active?.holders.clear();',
      ),
    ],
  },
]
