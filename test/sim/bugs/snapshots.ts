/** Bugs of snapshots: records or snapshots that are removed too early. */
import type { Plan } from '../plan.ts'
import { type Bug, edit } from './bug.ts'
import { attackNewLeaders, clusterWith, every, threeBrokers } from './scenarios.ts'

/** Several applications that save snapshots. */
const saving =
  (scenario: (plan: Plan) => Plan) =>
  (plan: Plan): Plan => {
    const changed = scenario(plan)
    const snapshots = { applications: 3, kept: 1, replicas: changed.brokers.length }
    return { ...changed, clients: { ...changed.clients, rawProducers: 1, readers: 1 }, snapshots }
  }

const kills = saving(
  clusterWith(
    1,
    every(300, (atMs) => ({ kind: 'kill', atMs, node: 1, downMs: 20 })),
  ),
)

export const snapshotBugs: readonly Bug[] = [
  {
    name: 'records are removed before the snapshot that replaces them exists',
    caughtBy: /follows a state at offset|^the state lacks|^snapshots: /,
    seed: 32,
    scenario: kills,
    edits: [
      edit(
        'broker/snapshots/snapshots',
        'const { loopBudget } = this.#options;',
        'await this.#options.offsets.advanceLogStart({ topicId: topic.id, index: partition.index }, upload.offset);' +
          'const { loopBudget } = this.#options;',
      ),
    ],
  },
  {
    name: 'the log starts one record after the oldest snapshot',
    caughtBy: /follows a state at offset|^snapshots: /,
    seed: 1,
    scenario: saving(threeBrokers(...attackNewLeaders('kill', 700))),
    edits: [edit('broker/snapshots/snapshots', 'Math.min(oldest.offset,', 'Math.min(oldest.offset + 1,')],
  },
  {
    name: 'the newest snapshot is removed with the old ones',
    caughtBy: /follows a state at offset|^the state lacks|^snapshots: /,
    seed: 0,
    scenario: saving(clusterWith(1, [])),
    edits: [
      edit(
        'broker/snapshots/snapshots',
        'Math.min(...kept.map(({ firstChunk }) => firstChunk))',
        'partition.highWatermark',
      ),
    ],
  },
]
