/** Bugs in the path by which small writes become durable: the write-ahead log, its checkpoints and its replay. */
import type { Fault } from '../faults.ts'
import type { Plan } from '../plan.ts'
import { type Bug, edit } from './bug.ts'
import { clusterWith, every, withSettings } from './scenarios.ts'
import * as violations from './violations.ts'

const powerLosses = every(300, (atMs) => ({ kind: 'losePowerOfAll', atMs, downMs: 20 }))

/** One busy broker whose writes all go through the write-ahead log, with so many frames in each file. */
export const busyBroker =
  (frames: number, faults: readonly Fault[] = powerLosses, segmentBytes = 1_048_576) =>
  (plan: Plan): Plan => {
    const single = clusterWith(1, faults)(plan)
    const configs = { 'segment.bytes': String(segmentBytes) }
    return {
      ...withSettings(single, {
        walRecordBytesMax: 131_072,
        walFileBytes: frames * 4096,
        'lograft.files.open.max': 0,
      }),
      topics: single.topics.map((topic) => ({ ...topic, partitions: 3, configs })),
      clients: { ...single.clients, rawProducers: 8, deletesRecords: false },
      syncMaxMs: 5,
    }
  }

const failedSyncs = every(300, (atMs) => ({ kind: 'failSync', atMs, node: 1, restartMs: 100 }))

export const writeAheadLogBugs: readonly Bug[] = [
  {
    name: 'a commit round is not synced',
    caughtBy: /were durable, and after a restart the log ends|write-ahead log .* (corrupt|missing)/,
    seed: 0,
    scenario: busyBroker(256),
    edits: [
      edit('log/wal/wal-files', 'const isDurable = !isPreallocated &&', 'const isDurable = false &&'),
      edit('log/wal/wal-files', 'await this.#file.sync();', ''),
    ],
  },
  {
    name: 'a commit round confirms the records of the next one',
    caughtBy: violations.lostAtRestart,
    seed: 8,
    scenario: busyBroker(256),
    edits: [edit('log/wal/write-ahead-log', 'run.committed(end)', 'run.committed(run.end)')],
  },
  {
    name: 'a failed commit round counts as durable',
    caughtBy: violations.lostAtRestart,
    seed: 0,
    scenario: busyBroker(
      256,
      every(300, (atMs) => ({ kind: 'failSync', atMs, node: 1, restartMs: 8 })),
    ),
    edits: [edit('log/wal/write-ahead-log', 'run.aborted()', 'run.committed(end)')],
  },
  {
    name: 'a checkpoint does not sync the segments',
    caughtBy: violations.lostAtRestart,
    seed: 0,
    scenario: busyBroker(8),
    edits: [edit('log/wal/wal-files', 'this.openLogs.get(name)?.checkpoint()', 'true')],
  },
  {
    name: 'a failed checkpoint releases the records of its log',
    caughtBy: violations.lostAtRestart,
    seed: 0,
    scenario: busyBroker(2, failedSyncs),
    edits: [edit('log/wal/wal-files', 'if (isDurable)', 'if (true)')],
  },
  {
    name: 'a file of the write-ahead log is used before its name is durable',
    caughtBy: /were durable, and after a restart the log ends|write-ahead log .* is (corrupt|missing)/,
    seed: 0,
    scenario: busyBroker(256),
    edits: [edit('log/wal/wal-files', 'await disk.syncFolder(this.#directory);', '')],
  },
  {
    name: 'records count as durable before the segment that they continue',
    caughtBy: violations.lostAtRestart,
    seed: 17,
    scenario: (plan) => ({ ...busyBroker(256, powerLosses, 1024)(plan), syncMaxMs: 30 }),
    edits: [edit('log/wal/wal-tail', 'run !== null && run.start <= synced', 'run !== null')],
  },
  {
    name: 'the checksum of a frame leaves out the headers of its records',
    caughtBy: /were durable, and after a restart the log ends|write-ahead log .* is (corrupt|empty)/,
    seed: 0,
    scenario: busyBroker(256),
    edits: [edit('log/wal/frames', 'this.#recordsCrc, checked,', 'this.#recordsCrc, at,')],
  },
  {
    name: 'replay finds only the first record of each log in a file',
    caughtBy: violations.lostAtRestart,
    seed: 0,
    scenario: busyBroker(256),
    edits: [edit('log/wal/stored-records', 'records.add(', 'if (records.count === 0) records.add(')],
  },
  {
    name: 'replay restores only the first batch',
    caughtBy: violations.lostAtRestart,
    seed: 0,
    scenario: busyBroker(256),
    edits: [edit('log/wal/replay', 'lastCrc = batch.crc(bytes, 0);', '')],
  },
]
