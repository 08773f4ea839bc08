/** Bugs of snapshots: records or snapshots that are removed too early, and states that are not whole. */
import type { Plan, SnapshotsPlan } from '../plan.ts'
import { type Bug, edit } from './bug.ts'
import { attackNewLeaders, clusterWith, threeBrokers } from './scenarios.ts'

/** Several applications that save snapshots. */
const saving =
  (scenario: (plan: Plan) => Plan, ...hazards: SnapshotsPlan['hazards']) =>
  (plan: Plan): Plan => {
    const changed = scenario(plan)
    const snapshots = { applications: 3, kept: 1, replicas: changed.brokers.length, hazards }
    return { ...changed, clients: { ...changed.clients, rawProducers: 1, readers: 1 }, snapshots }
  }

export const snapshotBugs: readonly Bug[] = [
  {
    name: 'the log starts one record after the oldest snapshot',
    caughtBy: /follows a state at offset|^snapshots: /,
    seed: 1,
    scenario: saving(threeBrokers(...attackNewLeaders('kill', 700))),
    edits: [
      edit(
        'broker/snapshots/snapshot-log-start',
        'Math.min(oldest?.offset ?? 0,',
        'Math.min((oldest?.offset ?? 0) + 1,',
      ),
    ],
  },
  {
    name: 'a snapshot shares the buffer of its application',
    caughtBy: /the state at offset \d+ was/,
    seed: 0,
    scenario: saving(clusterWith(1, [])),
    edits: [edit('../client/snapshots/content-chunks', 'Buffer.from(piece)', 'piece')],
  },
  {
    name: 'a save reaches a topic that was created again',
    caughtBy: /the state mixes two topics|is above the high watermark/,
    seed: 0,
    scenario: saving(clusterWith(1, []), 'recreation'),
    edits: [
      edit('../client/snapshots/snapshots', 'target.topicId === presentId', 'true'),
      edit('broker/snapshots/snapshots', 'upload.topicId !== topic.id', 'false'),
    ],
  },
  {
    name: 'a snapshot is discarded although its records are deleted',
    caughtBy: /^discard: no snapshot contains/,
    seed: 0,
    scenario: saving(threeBrokers(...attackNewLeaders('kill', 700)), 'undo'),
    edits: [edit('broker/snapshots/snapshots', 'logStart > rebuiltFrom', 'false')],
  },
  {
    name: 'a discarded snapshot is copied with the others',
    caughtBy: /^discard: the snapshot at offset \d+ is still restored/,
    seed: 0,
    scenario: saving(clusterWith(1, []), 'undo'),
    edits: [edit('broker/snapshots/series-changes', 'series.snapshots.slice(0, -1)', 'series.snapshots')],
  },
]
