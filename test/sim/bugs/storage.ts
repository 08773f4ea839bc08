/** Bugs on the way of records to the disk, and in the files of a broker. */
import type { Plan } from '../plan.ts'
import { type Bug, edit } from './bug.ts'
import { clusterWith, every, lostFiles, threeBrokers, withSettings } from './scenarios.ts'

/** All writes go to the thread pool. */
const asyncWrites = (plan: Plan): Plan => withSettings(plan, { threadPoolWriteBytesMin: 1 })

/**
 * A single broker with a slow disk is killed again and again. The page cache survives, so that every written record
 * must be there afterwards.
 */
const repeatedlyKilled = (plan: Plan): Plan => {
  const topics = plan.topics.map((topic) => ({ ...topic, replicas: 1, configs: {} }))
  const faults = every(300, (atMs) => ({ kind: 'kill', atMs, node: 1, downMs: 20 }))
  const clients = { ...plan.clients, rawProducers: 6, groupMembers: 0 }
  const single = { ...plan, brokers: [1], voters: [1], core: [1], topics, faults, clients }
  return { ...asyncWrites(single), syncMaxMs: 30, durationMs: 3500, finalShutdown: 'kill' }
}

/** Something else fills the disk for a while, and the power fails before the logs have tried again. */
const crashesOnFullDisk = every(700, (atMs) => ({
  kind: 'fillDisk',
  atMs,
  node: 1,
  forMs: 250,
})).flatMap((fault) => [fault, { kind: 'losePowerOfAll', atMs: fault.atMs + 270, downMs: 100 } as const])

/** All writes of one busy broker go through the write-ahead log, and a full disk refuses their flushes. */
const flushesOnFullDisk = (plan: Plan): Plan => {
  const single = clusterWith(1, crashesOnFullDisk)(plan)
  const configs = { 'segment.bytes': '1048576' }
  return {
    ...withSettings(single, {
      walRecordBytesMax: 131_072,
      walFileBytes: 256 * 4096,
      'lograft.files.open.max': 0,
      'lograft.disk.free.bytes.min': 0,
      'lograft.preallocate.bytes.max': 0,
      checkpointIntervalMs: 30,
    }),
    topics: single.topics.map((topic) => ({ ...topic, partitions: 3, configs })),
    // A fetch of overwritten batches can throw a TypeError, which would void the run as that of a broken edit.
    clients: { ...single.clients, rawProducers: 8, readers: 0, deletesRecords: false },
    syncMaxMs: 5,
  }
}

const hungMinority = (plan: Plan): Plan => ({
  ...asyncWrites(threeBrokers()(plan)),
  durationMs: 1000,
  hungMinority: { blockingShare: 1 },
})

export const storageBugs: readonly Bug[] = [
  {
    name: 'acks=1 is answered before the record is written',
    caughtBy: /^ack-contract /,
    seed: 0,
    scenario: repeatedlyKilled,
    edits: [edit('replica/acknowledgements', 'return this.#log.offsetAt(this.#log.writtenPosition)', 'return this.#log.end;')], // biome-ignore format: one edit
  },
  {
    name: 'a buffer is reused before the second follower has been sent it',
    caughtBy:
      /(writes|appends) a released buffer|must hold: (each reference is released once|a queued batch does not change)/,
    seed: 0,
    edits: [edit('replica/follower-reads', 'retainAll(read.entries.batches)', 'void 0;')],
  },
  {
    name: 'batches stay in the freed ring after a failed flush',
    caughtBy: /the ring is reused although the segment/,
    seed: 0,
    scenario: flushesOnFullDisk,
    edits: [edit('log/tail/tail', 'this.#parts.segments.active?.unflushed?.detach()', 'void 0;')],
  },
  {
    name: 'synchronous calls wait for a hung disk without a deadline',
    caughtBy: /^the event loop of n\d waits for its hung disk/,
    seed: 0,
    scenario: hungMinority,
    edits: [edit('io/deadline-disk', 'limitWaits?.(deadlineMs,', 'limitWaits?.(Infinity,')],
  },
  {
    name: 'a broker writes a file that the layout does not declare',
    caughtBy: /is not declared in/,
    seed: 0,
    scenario: lostFiles('directory'),
    edits: [edit('broker/storage/data-directory', '/lock`', '/pid`')],
  },
]
