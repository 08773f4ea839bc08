/** Bugs that forget that acknowledged batches may be only in the ring and in the write-ahead log. */
import type { Plan } from '../plan.ts'
import { asyncWrites, isolatedLeaders, repeatedlyKilled } from './async-writes.ts'
import { type Bug, edit } from './bug.ts'
import { every, withSettings } from './scenarios.ts'
import * as violations from './violations.ts'
import { busyBroker } from './write-ahead-log.ts'

const usesWal = (plan: Plan): Plan => withSettings(plan, { walRecordBytesMax: 131_072 })

/** A ring of eight pages, which is flushed in the thread pool. */
const smallRing = (plan: Plan): Plan =>
  usesWal(withSettings(asyncWrites(plan), { ringBytesMin: 0, 'lograft.tail.bytes.max': 0 }))

const kills = every(300, (atMs) => ({ kind: 'kill', atMs, node: 1, downMs: 20 }))

/** Something else fills the disk for a while, and the power fails before the logs have tried again. */
const crashesOnFullDisk = every(700, (atMs) => ({
  kind: 'fillDisk',
  atMs,
  node: 1,
  forMs: 250,
})).flatMap((fault) => [fault, { kind: 'losePowerOfAll', atMs: fault.atMs + 270, downMs: 100 } as const])

const flushesOnFullDisk = (plan: Plan): Plan =>
  withSettings(busyBroker(256, crashesOnFullDisk)(plan), {
    'lograft.disk.free.bytes.min': 0,
    'lograft.preallocate.bytes.max': 0,
    checkpointIntervalMs: 30,
  })

export const writeBehindBugs: readonly Bug[] = [
  {
    name: 'a checkpoint skips a log whose batches are only in the ring',
    caughtBy: violations.lostAtRestart,
    seed: 0,
    scenario: busyBroker(8),
    edits: [
      edit(
        'log/segmented-log',
        'await this.sync();',
        'if (this.writer.tail.bytes === 0) await this.sync(); else return true;',
      ),
    ],
  },
  {
    name: 'acks=1 is answered while the record is only in the ring',
    caughtBy: /^ack-contract /,
    seed: 0,
    scenario: (plan) => usesWal(repeatedlyKilled(plan)),
    edits: [edit('replica/acknowledgements', 'this.#log.writtenPosition', 'this.#log.readablePosition')],
  },
  {
    name: 'a checkpoint frees a file although a full disk has refused the flush',
    caughtBy: violations.lostAtRestart,
    seed: 0,
    scenario: flushesOnFullDisk,
    edits: [edit('log/segmented-log', 'this.#parts.positions.synced >= readablePosition', 'true')],
  },
  {
    name: 'the write-ahead log is not replayed after a killed process',
    caughtBy: violations.lostAtRestart,
    seed: 0,
    scenario: (plan) => ({ ...busyBroker(256, kills)(plan), finalShutdown: 'kill' }),
    edits: [
      edit(
        'log/wal/wal-files',
        'return this.#inUse.some(({ holders }) => holders.has(name));',
        'return false;',
      ),
    ],
  },
  {
    name: 'a full ring does not make writes wait',
    caughtBy: violations.wrongBytes,
    seed: 0,
    scenario: (plan) => smallRing(busyBroker(256, [])(plan)),
    edits: [edit('log/wal/ring', 'const start = this.#startFor(bytes);', 'const start = 0; return true;')],
  },
  {
    name: 'the ring is reused while a flush reads it',
    caughtBy: /the ring is reused although the segment/,
    seed: 0,
    scenario: (plan) => smallRing(busyBroker(256, [])(plan)),
    edits: [
      edit(
        'log/tail/tail',
        'hold.isWaiting = false;',
        '{ this.#flusher.release(hold); this.#flushing = this.#flushInPool({ segment, endOffset: segment.endOffset, hold: null });  return; }',
      ),
    ],
  },
  {
    name: 'a reader gets the unflushed batches instead of a copy',
    caughtBy: /each reference is released once|released buffer/,
    seed: 0,
    scenario: (plan) => smallRing(isolatedLeaders(plan)),
    edits: [
      edit(
        'log/read/log-reader',
        'batches: [copy]',
        'batches: [active.unflushed.buffers.at(-1).length === lastBytes ? active.unflushed.buffers.at(-1) : copy]',
      ),
      edit(
        'log/read/segment-reader',
        'const got = this.#readNow(segment, floor.position, buffer);',
        'const isInRing = segment.unflushed?.start.position === floor.position; if (isInRing) buffer = segment.unflushed.buffers[0]; const got = isInRing ? buffer.length : this.#readNow(segment, floor.position, buffer);',
      ),
    ],
  },
  {
    name: "a reader gets the ring's memory instead of a copy",
    caughtBy: /the ring is reused although a reader/,
    seed: 0,
    scenario: usesWal,
    edits: [
      edit(
        'log/read/log-reader',
        'batches: [copy]',
        'batches: [active.unflushed.buffers.slice(-1).find((last) => last.length === lastBytes && !last.buffer.pool) ?? copy]',
      ),
    ],
  },
  {
    name: 'batches stay in the freed ring after a failed flush',
    caughtBy: /the ring is reused although the segment/,
    seed: 0,
    scenario: flushesOnFullDisk,
    edits: [edit('log/tail/tail', 'this.#parts.segments.active?.unflushed?.detach();', 'void 0;')],
  },
  {
    name: 'a truncation leaves the batches that are only in memory',
    caughtBy: /must hold: the unflushed batches end with the segment/,
    seed: 0,
    scenario: (plan) => usesWal(isolatedLeaders(plan)),
    edits: [edit('log/segment/segment', 'this.#unflushed?.truncate(place.position);', '')],
  },
]
