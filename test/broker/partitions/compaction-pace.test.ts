/** Runs the cleaner against a model of a busy event loop and of growing logs, in virtual time. */

import t from 'tap'
import { SegmentAges } from '../../../src/broker/clocks/segment-ages.ts'
import { nextSlice, type PaceFacts } from '../../../src/broker/partitions/compaction-pace.ts'
import { LogCleaner } from '../../../src/broker/partitions/log-cleaner.ts'
import type { Partition } from '../../../src/broker/partitions/partition.ts'
import { topicSettings } from '../../../src/config/topic-settings.ts'
import type { CompactionOptions } from '../../../src/log/compaction/options.ts'
import { settingsOf } from '../../support/settings.ts'

/** Compacting one byte takes 1 ms, so sizes and times can be compared. The cleaner may yield after each step. */
const stepMs = 1 / 8

class Broker {
  nowMs = 0
  /** How long other work takes in each turn of the event loop. */
  turnMs = 0
  /** Until when some log is appended to. */
  appendsUntilMs = Infinity
  spareBytes = Infinity
  isOutOfSpace = false
  /** For how long compaction has kept the event loop before each wait. */
  readonly slicesMs: number[] = []
  readonly cleaner: LogCleaner
  readonly #partitions: Partition[] = []
  #sliceMs = 0

  constructor() {
    const broker = this
    this.cleaner = new LogCleaner({
      clock: {
        now: () => this.nowMs,
        monotonic: () => this.nowMs,
        soon: queueMicrotask,
        setTimer: (ms, callback) => {
          this.#wait(ms)
          queueMicrotask(callback)
          return { cancel() {} }
        },
      },
      timeOf: () => {
        const present = { earliestMs: this.nowMs, latestMs: this.nowMs, monotonicMs: this.nowMs }
        return { ...present, aged: (segment) => new SegmentAges().of(segment, present) }
      },
      loopBudget: { yieldIfSpent: async () => {}, nextTurn: async () => this.#wait(0) },
      space: {
        allowance: () => this.spareBytes,
        get appendedBytes() {
          return Math.min(broker.nowMs, broker.appendsUntilMs)
        },
        get isOutOfSpace() {
          return broker.isOutOfSpace
        },
      },
      settings: settingsOf({}),
      memoryBytes: 2 ** 26,
      partitions: { all: () => this.#partitions.values() },
      removalOffsets: { of: () => ({ offset: 0, heldBy: [] }) },
      onEvent() {},
    })
  }

  /** Adds a log with `bytes` to compact, and returns a function that tells how many it has. */
  addLog(bytes: number, { bytesPerMs = 0, dirtyRatio = 1, configs = {} } = {}): () => number {
    let sinceMs = this.nowMs
    const dirtyBytes = () => bytes + bytesPerMs * (this.nowMs - sinceMs)
    const log = {
      fault: null,
      cleanOffset: 0,
      maybeRoll() {},
      get segmentSummaries() {
        return dirtyBytes() === 0 ? [] : [{ endOffset: 1, bytes: dirtyBytes(), lastAppendMs: sinceMs }]
      },
      compactionBacklog: () => ({ dirtyRatio: dirtyBytes() === 0 ? 0 : dirtyRatio, dirtySinceMs: sinceMs }),
      compact: async ({ budget }: CompactionOptions) => {
        const bytesBefore = dirtyBytes()
        bytes = 0
        sinceMs = this.nowMs
        for (let done = 0; done < bytesBefore; done += stepMs) {
          await budget.yieldIfSpent()
          this.nowMs += stepMs
          this.#sliceMs += stepMs
        }
        return { bytesBefore, bytesAfter: 0, recordsRemoved: 0 }
      },
    }
    this.#partitions.push({
      topic: { name: 'accounts' },
      settings: topicSettings(
        settingsOf({}),
        new Map(Object.entries({ 'cleanup.policy': 'compact', ...configs })),
      ),
      replica: { fault: null, log, maintenance: log, space: { state: 'available' }, storeHighWatermark() {} },
    } as unknown as Partition)
    return dirtyBytes
  }

  /** Resolves with the duration of one round over the due logs. */
  async round(): Promise<number> {
    const startMs = this.nowMs
    await this.cleaner.cleanDue()
    return this.nowMs - startMs
  }

  #wait(ms: number): void {
    this.nowMs += Math.max(ms, this.turnMs)
    if (this.#sliceMs > 0) this.slicesMs.push(this.#sliceMs)
    this.#sliceMs = 0
  }
}

function brokerWith(state: Partial<Broker>, bytes = 100): Broker {
  const broker = Object.assign(new Broker(), state)
  broker.addLog(bytes)
  return broker
}

/** Whether a duration is within a tenth of the expected one. */
const isAbout = (ms: number, expectedMs: number) => Math.abs(ms - expectedMs) <= expectedMs / 10

t.test('the slice follows from the activity of clients, the urgency and the last wait', async (t) => {
  const busy: PaceFacts = {
    ...{ nowMs: 1000, lastAppendMs: 990, waitedMs: 1, deadlineMs: 1001 },
    ...{ backlogBytes: 50, backlogBytesMin: 50, spareBytes: 51 },
  }
  t.strictSame(nextSlice(busy), { pauseMs: 1, workMs: 0.25 })
  t.strictSame(nextSlice({ ...busy, waitedMs: 16 }), { pauseMs: 1, workMs: 2 })
  t.strictSame(nextSlice({ ...busy, waitedMs: 60_000 }), { pauseMs: 1, workMs: 5 })
  t.strictSame(nextSlice({ ...busy, lastAppendMs: 900 }), { pauseMs: 0, workMs: 1 })
  for (const urgent of [{ deadlineMs: 1000 }, { backlogBytesMin: 49 }, { spareBytes: 50 }]) {
    t.strictSame(nextSlice({ ...busy, ...urgent }), { pauseMs: 0, workMs: 4 })
    t.strictSame(nextSlice({ ...busy, ...urgent, waitedMs: 60_000 }), { pauseMs: 0, workMs: 20 })
  }
})

t.test('an idle broker compacts without pauses', async (t) => {
  t.equal(await brokerWith({ appendsUntilMs: 0 }).round(), 100)
})

t.test('compaction takes short slices while records are appended, and speeds up afterwards', async (t) => {
  const broker = brokerWith({})
  t.ok(isAbout(await broker.round(), 500))
  t.strictSame([...new Set(broker.slicesMs)], [1, 0.25], 'the first slice has seen no append yet')
  await broker.round()
  broker.addLog(100)
  broker.appendsUntilMs = broker.nowMs + 100
  t.ok(isAbout(await broker.round(), 200))
})

t.test('compaction keeps a ninth of a saturated event loop', async (t) => {
  for (const appendsUntilMs of [0, Infinity]) {
    const broker = brokerWith({ turnMs: 10, appendsUntilMs })
    t.ok(isAbout(await broker.round(), 900))
    t.equal(Math.max(...broker.slicesMs), 1.25)
  }
})

t.test('a full or nearly full broker does not yield', async (t) => {
  t.equal(await brokerWith({ isOutOfSpace: true }).round(), 100)
  t.equal(await brokerWith({ spareBytes: 99 }).round(), 100)
})

t.test('compaction stops yielding when a log is a minute past its max.compaction.lag.ms', async (t) => {
  /** The round has 100 ms of work on a different log, which take 500 ms if it yields. */
  const durationWith = (lateMs: number, dirtyRatio: number) => {
    const broker = new Broker()
    broker.addLog(100, { dirtyRatio: 0.9 })
    broker.addLog(1, { dirtyRatio, configs: { 'max.compaction.lag.ms': '1000' } })
    broker.nowMs = 1000 + lateMs
    return broker.round()
  }
  t.ok(isAbout(await durationWith(15_000, 0.6), 500), "the cleaner's backoff is tolerated")
  t.ok(isAbout(await durationWith(60_000, 0.6), 100), 'the log is late at the start')
  t.ok(isAbout(await durationWith(59_900, 0.6), 180), 'the log becomes late during the round')
  t.ok(isAbout(await durationWith(59_900, 1), 500), 'the log has been compacted by then')
  t.ok(isAbout(await durationWith(70_000, 0), 500), 'the log cannot be compacted')
})

t.test('a log that becomes due and late during a long round ends the yielding', async (t) => {
  const broker = brokerWith({ turnMs: 1000 }, 600)
  broker.addLog(1, { dirtyRatio: 0.1, configs: { 'max.compaction.lag.ms': '1000' } })
  t.ok(isAbout(await broker.round(), 75_000), 'it takes 60 turns with slices of 5 ms, and 15 with 20 ms')
})

for (const turnMs of [0, 5]) {
  t.test(`the backlog stays bounded under sustained writes, with turns of ${turnMs} ms`, async (t) => {
    for (const bytesPerMs of [0.1, 0.3, 0.7]) {
      const broker = Object.assign(new Broker(), { turnMs })
      const backlog = broker.addLog(50, { bytesPerMs })
      const sizes: number[] = []
      for (let round = 0; round < 30 && backlog() < 1000; round++) {
        await broker.round()
        sizes.push(backlog())
      }
      t.ok(Math.max(...sizes) < 400, `${bytesPerMs} of the full speed: at most ${Math.max(...sizes)}`)
    }
  })
}

t.test('compaction yields again once it has caught up', async (t) => {
  const broker = brokerWith({}, 10)
  await broker.round()
  broker.addLog(100)
  t.ok(isAbout(await broker.round(), 100), 'the backlog has grown')
  await broker.round()
  broker.addLog(100)
  t.ok(isAbout(await broker.round(), 500))
})
