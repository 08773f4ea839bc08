/** Which log is compacted next, how fast, and what follows a failure. */

import t, { type Test } from 'tap'
import { Faulted, OutOfResources } from '../../../src/base/errors.ts'
import type { BrokerEvent } from '../../../src/base/event.ts'
import { SegmentAges } from '../../../src/broker/clocks/segment-ages.ts'
import { LogCleaner } from '../../../src/broker/partitions/log-cleaner.ts'
import type { Partition } from '../../../src/broker/partitions/partition.ts'
import type { Removal } from '../../../src/broker/partitions/removal-offset.ts'
import { topicSettings } from '../../../src/config/topic-settings.ts'
import type { CompactionOptions, MalformedBatches } from '../../../src/log/compaction/options.ts'
import { ManualClock } from '../../server/world.ts'
import { type SettingValues, settingsOf } from '../../support/settings.ts'
import { whole } from '../../support/whole.ts'

/** A partition whose log has some dirty bytes, which a round of compaction removes. */
class DirtyPartition {
  readonly name: string
  dirtyRatio: number
  dirtySinceMs: number
  readonly topic
  readonly settings
  readonly replica
  isClosed = false
  bytesAfter = 400
  readonly lastStableOffset = 77
  damage: Faulted[] = []
  compactions: CompactionOptions[] = []
  fault: Faulted | null = null
  removal: Removal = { offset: 0, heldBy: [] }
  heldOffset: number | undefined
  malformed: MalformedBatches | undefined

  constructor(
    name: string,
    dirtyRatio: number,
    configs: Record<string, string> = {},
    dirtySinceMs = Infinity,
  ) {
    this.name = name
    this.dirtyRatio = dirtyRatio
    this.dirtySinceMs = dirtySinceMs
    const all = new Map(Object.entries({ 'cleanup.policy': 'compact', ...configs }))
    this.topic = { name }
    this.settings = topicSettings(settingsOf({}), all)
    const log = this.#log()
    this.replica = {
      fault: null,
      log,
      maintenance: log,
      space: { state: 'available' },
      storeHighWatermark() {},
    }
  }

  damaged(fault: Faulted): void {
    this.damage.push(fault)
  }

  #log() {
    return {
      fault: null,
      needsRepair: false,
      maybeRoll: () => false,
      segmentSummaries: [],
      compactionBacklog: () => ({
        ...{
          dirtyBytes: this.dirtyRatio * 1000,
          dirtyRatio: this.dirtyRatio,
          dirtySinceMs: this.dirtySinceMs,
          heldOffset: this.heldOffset,
        },
      }),
      compact: async (options: CompactionOptions) => {
        this.compactions.push(options)
        await options.throttle?.wait(1000)
        if (this.fault !== null) throw this.fault
        this.dirtyRatio = 0
        this.heldOffset = undefined
        return {
          isComplete: true,
          bytesBefore: 1000,
          bytesAfter: this.bytesAfter,
          recordsRemoved: 6,
          malformed: this.malformed,
        }
      },
    }
  }
}

function startCleaner(t: Test, partitions: readonly DirtyPartition[], settings: SettingValues = {}) {
  const clock = new ManualClock()
  const events: BrokerEvent[] = []
  const held = settingsOf({ 'log.cleaner.backoff.ms': 1000, ...settings })
  const cleaner = new LogCleaner({
    clock,
    timeOf: () => {
      const present = { earliestMs: clock.now(), latestMs: clock.now(), monotonicMs: clock.monotonic() }
      return { ...present, aged: (segment) => new SegmentAges().of(segment, present) }
    },
    loopBudget: { yieldIfSpent: async () => {}, nextTurn: async () => {} },
    space: { allowance: () => Infinity, appendedBytes: 0, isOutOfSpace: false },
    settings: held,
    memoryBytes: 64 * 2 ** 20,
    partitions: { all: () => partitions as unknown as Iterable<Partition> },
    removalOffsets: { of: (partition) => (partition as unknown as DirtyPartition).removal },
    onEvent: (event) => void events.push(event),
  })
  t.teardown(() => cleaner.stop())
  cleaner.start()
  const compacted = () =>
    events.filter(({ event }) => event === 'log.compacted').map(({ partition }) => partition)
  return { clock, events, cleaner, compacted, settings: held }
}

t.test('the dirtiest log comes first, and only those above their ratio or lag', async (t) => {
  const clean = new DirtyPartition('clean', 0, { 'min.cleanable.dirty.ratio': '0' })
  const below = new DirtyPartition('below', 0.4)
  const partitions = [
    ...[clean, below, new DirtyPartition('half', 0.51), new DirtyPartition('most', 0.9)],
    new DirtyPartition('late', 0.1, { 'max.compaction.lag.ms': '5000' }, 0),
    new DirtyPartition('__consumer_offsets', 1),
    new DirtyPartition('deleted-by-age', 1, { 'cleanup.policy': 'delete' }),
    new DirtyPartition('eager', 0.2, { 'min.cleanable.dirty.ratio': '0.1', 'min.compaction.lag.ms': '3' }),
  ]
  const { clock, compacted, cleaner } = startCleaner(t, partitions)
  await clock.advance(10)
  t.strictSame(compacted(), ['most', 'half', 'eager', 'late'])
  t.strictSame(cleaner.totals, {
    ...{
      bytesRemoved: 4 * 600,
      recordsRemoved: 24,
      failedPartitions: 0,
      heldPartitions: 0,
      dirtyRatioMax: 0.4,
    },
  })
  const eager = partitions[7]?.compactions[0]
  t.match(eager, { boundOffset: 77, minLagMs: 3, deleteRetentionMs: 86_400_000, keyMapBytesMax: 4 * 2 ** 20 })
  below.dirtyRatio = 0.6
  await clock.advance(900)
  t.equal(compacted().length, 4, 'it looks again after the pause')
  await clock.advance(200)
  t.strictSame(compacted().slice(4), ['below'])
})

t.test('compaction continues as soon as the damage that it has met is repaired', async (t) => {
  const partition = new DirtyPartition('p', 0.9)
  partition.fault = new Faulted('bytes', 'read a batch')
  partition.replica.maintenance.needsRepair = true
  const { clock, compacted } = startCleaner(t, [partition])
  await clock.advance(5000)
  t.equal(partition.compactions.length, 1)
  partition.fault = null
  partition.replica.maintenance.needsRepair = false
  await clock.advance(2000)
  t.strictSame(compacted(), ['p'])
})

t.test('a failure is reported, does not stop the others, and is tried again', async (t) => {
  const [full, torn, good] = [0.9, 0.8, 0.7].map((ratio) => new DirtyPartition(`p${ratio}`, ratio))
  if (full === undefined || torn === undefined || good === undefined) return
  full.fault = new OutOfResources('disk', 'write')
  torn.fault = new Faulted('bytes', 'read a batch')
  const { clock, events, compacted, cleaner } = startCleaner(t, [full, torn, good])
  await clock.advance(5000)
  t.strictSame(compacted(), ['p0.7'])
  t.match(
    events,
    whole([
      { level: 'warn', event: 'log.compaction.failed', partition: 'p0.9', message: /tries again in \d+ s/ },
      { level: 'error', event: 'log.compaction.failed', partition: 'p0.8' },
      { event: 'log.compacted' },
      { level: 'warn', event: 'log.compaction.failed', partition: 'p0.9' },
    ]),
  )
  t.equal(cleaner.totals.failedPartitions, 2)
  t.strictSame(torn.damage, [torn.fault], 'damage is repaired as everywhere')
  t.strictSame(full.damage, [])
  full.fault = null
  await clock.advance(300_000)
  t.strictSame(compacted(), ['p0.7', 'p0.9'])
  t.equal(cleaner.totals.failedPartitions, 1)
})

t.test(
  'log.cleaner.io.max.bytes.per.second slows compaction down, and stop does not wait for it',
  async (t) => {
    const partitions = [new DirtyPartition('a', 0.9), new DirtyPartition('b', 0.8)]
    const { clock, compacted, cleaner } = startCleaner(t, partitions, {
      'log.cleaner.io.max.bytes.per.second': 100,
    })
    await clock.advance(9900)
    t.strictSame(compacted(), [])
    await clock.advance(200)
    t.strictSame(compacted(), ['a'])
    await cleaner.stop()
    t.equal(clock.pendingTimers, 0)
  },
)

t.test('a log that keeps expired tombstones is due when its removal offset has passed them', async (t) => {
  const held = new DirtyPartition('held', 0)
  held.heldOffset = 10
  held.removal = { offset: 10, heldBy: [{ nodeId: 2, reason: 'compaction' }] }
  const { clock, events, cleaner, compacted } = startCleaner(t, [held])
  await clock.advance(3000)
  t.strictSame(events, [], 'a replica that waits for its own next round is no reason to warn')
  t.equal(cleaner.totals.heldPartitions, 1)
  held.removal = { offset: 10, heldBy: [{ nodeId: 2, reason: 'offline' }] }
  await clock.advance(3000)
  t.equal(events.length, 1)
  t.match(events[0], {
    event: 'log.compaction.held',
    message: /offset 10 on, because broker 2 is offline/,
  })
  held.removal = { offset: 11, heldBy: [] }
  await clock.advance(3000)
  t.strictSame(compacted(), ['held'])
  t.match(held.compactions, whole([{ removalOffset: 11 }]))
  t.equal(cleaner.totals.heldPartitions, 0)
})

t.test('log.cleaner.enable=false', async (t) => {
  const { clock, compacted } = startCleaner(t, [new DirtyPartition('a', 1)], { 'log.cleaner.enable': false })
  await clock.advance(60_000)
  t.strictSame(compacted(), [])
})

t.test('malformed batches are reported once, and not in every round', async (t) => {
  const partition = new DirtyPartition('accounts-0', 0.9)
  partition.malformed = { offset: 12, count: 2, detail: 'record 0 of 3 is malformed' }
  const { clock, events, compacted } = startCleaner(t, [partition])
  await clock.advance(10)
  partition.dirtyRatio = 0.9
  await clock.advance(1100)
  t.equal(compacted().length, 2)
  t.match(
    events.filter(({ event }) => event === 'log.compaction.malformed'),
    { length: 1, 0: { level: 'warn', partition: 'accounts-0', offset: 12, message: /record 0 of 3/ } },
  )
})

for (const [name, stalling, corrected] of [
  ['log.cleaner.io.max.bytes.per.second', 1, '1000000000'],
  ['log.cleaner.backoff.ms', 3_600_000, '100'],
] as const) {
  t.test(`a corrected ${name} ends the pause that the old value began`, async (t) => {
    const partitions = name === 'log.cleaner.backoff.ms' ? [] : [new DirtyPartition('a', 0.9)]
    const { clock, compacted, settings } = startCleaner(t, partitions, { [name]: stalling })
    await clock.advance(1000)
    partitions.push(new DirtyPartition('b', 0.8))
    settings.set(name, corrected, 'dynamic')
    await clock.advance(6000)
    t.ok(compacted().includes('b'))
  })
}

t.test(
  'a log that grows, as when its tombstones get a delete horizon, does not lower the total',
  async (t) => {
    const growing = Object.assign(new DirtyPartition('growing', 0.8), { bytesAfter: 1050 })
    const { clock, cleaner } = startCleaner(t, [new DirtyPartition('shrinking', 0.9), growing])
    await clock.advance(10)
    t.match(cleaner.totals, { bytesRemoved: 600, recordsRemoved: 12 })
  },
)
