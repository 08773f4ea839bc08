/** Bugs that let a broker with an empty disk or an older copy vote as if it had lost nothing. */
import type { Fault } from '../faults.ts'
import { type Bug, edit } from './bug.ts'
import { threeBrokers } from './scenarios.ts'
import * as violations from './violations.ts'

const replace = (disk: 'empty' | 'olderCopy', crashes: readonly number[] = []): Fault[] =>
  [1, 2, 3].map((node) => ({ kind: 'wipeDisk', atMs: 1000 * node - 300, node, disk, crashes, forMs: 50 }))

const epochsIgnored = [
  edit('peers/known-peers', 'diskEpoch < epochMin', 'false'),
  edit('machines/cluster/brokers', 'diskEpoch < (known.diskEpoch ?? 0)', 'false'),
]

export const replacedDiskBugs: readonly Bug[] = [
  {
    name: 'a wiped disk is not recognised',
    caughtBy: violations.lostAtRestart,
    seed: 0,
    scenario: threeBrokers(...replace('empty')),
    edits: [
      ...epochsIgnored,
      edit('peers/known-peers', 'known.diskId !== diskId && diskEpoch <= known.diskEpoch', 'false'),
      edit('machines/cluster/brokers', 'diskId !== known.diskId', 'false'),
    ],
  },
  {
    name: 'an older copy of a data directory is not recognised',
    caughtBy: violations.lostAtRestart,
    seed: 0,
    scenario: threeBrokers(...replace('olderCopy')),
    edits: epochsIgnored,
  },
  {
    name: 'an admitted broker is not told which replicas it has lost',
    caughtBy: violations.lostAtRestart,
    seed: 0,
    scenario: threeBrokers(...replace('empty')),
    edits: [
      edit('machines/cluster/brokers', 'incarnation, lostReplicas }', 'incarnation, lostReplicas: [] }'),
    ],
  },
  {
    name: 'an admitted broker stores its new identity before it marks its replicas as lost',
    caughtBy: violations.lostAtRestart,
    seed: 1,
    scenario: threeBrokers(...replace('olderCopy', [6, 8, 10, 12, 14, 16, 18, 20])),
    edits: [
      edit(
        'broker/admission/assigned-disk',
        'await dataDirectory.standings.change(clusterLogName,',
        'await dataDirectory.storeIdentity(disk); await dataDirectory.standings.change(clusterLogName,',
      ),
    ],
  },
  {
    name: 'a controller with a new disk never votes again',
    caughtBy: /the replaced disk: .* the controllers are/,
    seed: 0,
    scenario: threeBrokers(...replace('empty')),
    edits: [
      edit(
        'broker/controller/quorum-step',
        'voters.includes(id) || inSync.includes(id)',
        'voters.includes(id)',
      ),
    ],
  },
]
