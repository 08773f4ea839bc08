/** Bugs of snapshots: records or snapshots that are removed too early, and states that are not whole. */
import type { Plan, SnapshotsPlan } from '../plan.ts'
import { type Bug, edit } from './bug.ts'
import { attackNewLeaders, clusterWith, every, threeBrokers } from './scenarios.ts'

/** Several applications that save snapshots. */
const saving =
  (scenario: (plan: Plan) => Plan, ...hazards: SnapshotsPlan['hazards']) =>
  (plan: Plan): Plan => {
    const changed = scenario(plan)
    const snapshots = { applications: 3, kept: 1, replicas: changed.brokers.length, hazards }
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
    seed: 6,
    scenario: kills,
    edits: [
      edit(
        'broker/snapshots/snapshots',
        'await this.#checkChunks(log, upload, partition.highWatermark);',
        'await this.#options.offsets.advanceLogStart({ topicId: topic.id, index: partition.index }, upload.offset);' +
          'await new Promise((resolve) => this.#options.clock.setTimer(150, resolve));' +
          'await this.#checkChunks(log, upload, partition.highWatermark);',
      ),
    ],
  },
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
    name: 'the newest snapshot is removed with the old ones',
    caughtBy: /follows a state at offset|^the state lacks|^snapshots: /,
    seed: 0,
    scenario: saving(clusterWith(1, [])),
    edits: [
      edit(
        'broker/snapshots/snapshot-retention',
        'Math.min(...kept.map(({ firstChunk }) => firstChunk))',
        'log.partition.highWatermark',
      ),
    ],
  },
  {
    name: 'a consumer without its snapshot returns the tail alone',
    caughtBy: /follows a state at offset 0$/,
    seed: 0,
    scenario: saving(clusterWith(1, []), 'deletion'),
    edits: [
      edit(
        '../client/snapshots/partition-state',
        'const snapshot = stored.at(-1);',
        'const snapshot = stored.at(-1); if (snapshot === undefined) return { offset: logStart };',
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
    name: 'snapshots are removed with an abandoned upload',
    caughtBy: /^snapshots: .*no snapshot contains them/,
    seed: 0,
    scenario: saving(clusterWith(1, []), 'abandonment'),
    edits: [
      edit('broker/snapshots/abandoned-uploads', 'this.#copying, log, snapshots,', 'this.#copying, log, [],'),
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
