/** Bugs that take a write on the thread pool for finished while it is still in progress. */
import type { Plan } from '../plan.ts'
import { type Bug, edit } from './bug.ts'
import {
  attackLeaders,
  clusterWith,
  every,
  onePartition,
  powerFailures,
  threeBrokers,
  withoutWal,
  withSettings,
} from './scenarios.ts'
import * as violations from './violations.ts'

/** All writes go to the thread pool, and the disk is slow. */
export const asyncWrites = (plan: Plan): Plan => ({
  ...withSettings(plan, { threadPoolWriteBytesMin: 1 }),
  syncMaxMs: 30,
})

/**
 * A single broker that is killed again and again. The page cache survives, so that every written record must
 * be there afterwards.
 */
export const repeatedlyKilled = (plan: Plan): Plan => {
  const topics = plan.topics.map((topic) => ({ ...topic, replicas: 1, configs: {} }))
  const faults = every(300, (atMs) => ({ kind: 'kill', atMs, node: 1, downMs: 20 }))
  const clients = { ...plan.clients, rawProducers: 6, groupMembers: 0 }
  const single = { ...plan, brokers: [1], voters: [1], core: [1], topics, faults, clients }
  return { ...asyncWrites(single), durationMs: 3500, finalShutdown: 'kill' }
}

/** Leaders are cut off with batches that are still on their way to the disk, and truncate them later. */
export const isolatedLeaders = (plan: Plan): Plan =>
  onePartition(threeBrokers(...attackLeaders('isolateWithSlowDisk', 700, 350))(plan))

export const asyncWriteBugs: readonly Bug[] = [
  {
    name: 'a write in progress counts as written',
    caughtBy: violations.lostAtRestart,
    seed: 0,
    scenario: (plan) => withoutWal(asyncWrites(clusterWith(1, powerFailures)(plan))),
    edits: [
      edit(
        'log/durability',
        'positions.flushedOffset, position: positions.flushed }',
        'positions.readableOffset, position: positions.readable }',
      ),
      edit('log/positions', 'synced <= flushed && ', ''),
      edit(
        'log/tail/tail',
        'await this.#endWaits(true);\n        await this.flushed();',
        'await this.#endWaits(true);',
      ),
    ],
  },
  {
    name: 'acks=1 is answered before the record is written',
    caughtBy: /^ack-contract /,
    seed: 0,
    scenario: repeatedlyKilled,
    edits: [edit('replica/acknowledgements', 'return this.#log.offsetAt(this.#log.writtenPosition);', 'return this.#log.end;')], // biome-ignore format: one edit
  },
  {
    name: 'a truncation ignores a write in progress',
    caughtBy: /must hold: (truncated batches are replaced after their write|the unflushed batches end with)/,
    seed: 5,
    scenario: (plan) => withoutWal(asyncWrites(isolatedLeaders(plan))),
    edits: [
      edit('log/log-writer', "tail.flushStatus !== 'done' || mustSync", 'mustSync'),
      edit(
        'log/tail/tail',
        'await this.flushed();\n            await this.truncations.apply();',
        'await this.truncations.apply();',
      ),
    ],
  },
  {
    name: 'a buffer is reused while the log is writing it',
    caughtBy: violations.releasedBuffer,
    seed: 1,
    scenario: (plan) => withoutWal(asyncWrites(plan)),
    edits: [
      edit('log/segment/segment', 'retainAll(batches);', ''),
      edit(
        'log/segment/segment',
        'releaseAll(this.#buffers.splice(0, count));',
        'this.#buffers.splice(0, count);',
      ),
    ],
  },
]
