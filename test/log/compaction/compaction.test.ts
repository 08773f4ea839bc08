/** Log compaction: what stays, and in which batches. */
import t from 'tap'
import { OutOfResources } from '../../../src/base/errors.ts'
import { writeCleanerOffset } from '../../../src/log/compaction/cleaner-offset.ts'
import * as batch from '../../../src/records/batch.ts'
import { recompress } from '../../../src/records/recompress.ts'
import type { RecompressionOutcome, RecompressionTask } from '../../../src/records/recompression-thread.ts'
import { BatchBuilder } from '../../../src/records/records.ts'
import { appendLogEntries, readLogEntries } from '../../../src/replica/log-entries.ts'
import { whole } from '../../support/whole.ts'
import { Bench, batchAt, directory, flush, openOn, startEpoch, votersControlEntry } from '../fixture.ts'
import {
  batchesOf,
  committedRecordsOf,
  compactionOptions,
  KeyedLog,
  keyedRecordsOf,
  type NewRecord,
} from './keyed-log.ts'

const settings = { segmentMs: 60_000 }

t.test('the last value of each key stays, at its offset', async (t) => {
  const keyed = await KeyedLog.open(new Bench({ settings }))
  keyed.append([
    ['a', '1'],
    ['b', '1'],
    ['a', '2'],
  ])
  keyed.append([['a', '3']])
  keyed.append([
    ['c', '1'],
    ['b', '2'],
  ])
  await keyed.roll()
  keyed.append([['c', '2']])
  await flush(keyed.log)
  const result = await keyed.compact()
  t.match(result, { isComplete: true, recordsRemoved: 3, cleanOffset: 6 })
  const records = await keyedRecordsOf(keyed.log)
  t.same(
    records.map(({ offset, key, value }) => `${offset} ${key}=${value}`),
    ['3 a=3', '4 c=1', '5 b=2', '6 c=2'],
  )
  t.same(records, keyed.expected())
  await keyed.log.close()
})

t.test('a tombstone stays for delete.retention.ms after the first cleaning (KIP-534)', async (t) => {
  const keyed = await KeyedLog.open(new Bench({ settings }))
  const keys = async (): Promise<unknown> => (await keyedRecordsOf(keyed.log)).map(({ key }) => key)
  keyed.append([['a', '1']])
  await keyed.roll()
  keyed.append([
    ['a', null],
    ['b', '1'],
  ])
  await keyed.roll()
  await keyed.compact({ deleteRetentionMs: 100_000 })
  t.same(await keys(), ['a', 'b'], 'the tombstone has come, and the value is gone')
  keyed.append([['c', '1']])
  await keyed.roll()
  await keyed.compact({ deleteRetentionMs: 100_000 })
  t.same(await keys(), ['a', 'b', 'c'], 'not yet')
  keyed.append([['d', '1']])
  await keyed.roll()
  await keyed.compact({ deleteRetentionMs: 100_000 })
  t.same(await keys(), ['b', 'c', 'd'])
  await keyed.log.close()
})

t.test('with the longest delete.retention.ms, tombstones stay for ever', async (t) => {
  const keyed = await KeyedLog.open(new Bench({ settings }))
  keyed.append([['a', null]])
  for (let round = 0; round < 3; round++) {
    keyed.append([['b', `${round}`]])
    await keyed.roll()
    await keyed.compact({ deleteRetentionMs: 2 ** 63 })
  }
  t.match(await keyedRecordsOf(keyed.log), whole([{ key: 'a', value: null, timestamp: 1000 }, { key: 'b' }]))
  await keyed.log.close()
})

t.test('a marker goes after its records, and a later transaction of the producer stays', async (t) => {
  const keyed = await KeyedLog.open(new Bench({ settings }))
  const controlBatches = async (): Promise<number> => {
    let count = 0
    for await (const { bytes, at } of batchesOf(keyed.log)) if (batch.isControl(bytes, at)) count++
    return count
  }
  const producerId = 7
  for (const [epoch, isAborted] of [true, false, true, false].entries()) {
    keyed.append(
      [[`k${epoch % 2}`, `${epoch}`]],
      { producerId, producerEpoch: epoch, baseSequence: 0 },
      { isAborted },
    )
    keyed.endTransaction({ isAborted }, producerId, epoch + 1)
  }
  await flush(keyed.log)
  for (let round = 0; round < 4; round++) {
    t.same(await committedRecordsOf(keyed.log, 0), keyed.expectedCommitted(0), `round ${round}`)
    keyed.append([['other', `${round}`]])
    await keyed.roll()
    await keyed.compact()
  }
  t.equal(await controlBatches(), 1, 'the marker of the last transaction')
  t.same(await keyed.log.abortedTransactions(0, keyed.log.end), [])
  await keyed.log.close()
  keyed.log = await keyed.bench.open()
  t.same(await committedRecordsOf(keyed.log, 0), keyed.expectedCommitted(0))
  t.same(await keyed.log.abortedTransactions(0, keyed.log.end), [])
  await keyed.log.close()
})

t.test(
  'the last marker of a producer stays, because it has the epoch that other replicas must know',
  async (t) => {
    const keyed = await KeyedLog.open(new Bench({ settings }))
    keyed.append([['a', '1']], { producerId: 7, producerEpoch: 0, baseSequence: 0 }, { isAborted: true })
    keyed.endTransaction({ isAborted: true }, 7, 1)
    for (let round = 0; round < 4; round++) {
      keyed.append([['other', `${round}`]])
      await keyed.roll()
      await keyed.compact()
    }
    const follower = await openOn(keyed.bench.mount, keyed.bench, '/data/follower')
    const read = { from: 0, boundPosition: keyed.log.endPosition, bytesMax: 10_000 }
    const found = await readLogEntries(keyed.log, read, () => true)
    if (found !== null) appendLogEntries(follower, found.entries)
    t.match(follower.producers.list(), whole([{ producerId: 7, producerEpoch: 1 }]))
    await follower.discard()
    await keyed.log.close()
  },
)

t.test('small cleaned segments are joined', async (t) => {
  const keyed = await KeyedLog.open(new Bench({ settings }))
  for (let i = 0; i < 30; i++) {
    keyed.append([
      ['a', `${i}`.padEnd(600, '.')],
      [`b${i}`, ''],
    ])
    if (i % 2 === 1) await keyed.roll()
    if (i % 10 === 9) await keyed.compact()
  }
  // Segments are grouped by their size before the cleaning, as in Kafka: the next round joins what is small now.
  keyed.append([['c', '']])
  await keyed.roll()
  await keyed.compact()
  const { segmentSummaries } = keyed.log
  t.ok(segmentSummaries.length <= 3, `${segmentSummaries.length} segments`)
  t.same(await keyedRecordsOf(keyed.log), keyed.expected())
  await keyed.log.close()
})

t.test('min.compaction.lag.ms, the bound and the backlog', async (t) => {
  const keyed = await KeyedLog.open(new Bench({ settings }))
  const { clock } = keyed.bench
  const limits = { boundOffset: Infinity, minLagMs: 100_000 }
  const appendedMs = clock.now()
  keyed.append([['a', '1']])
  await keyed.roll()
  t.same(keyed.log.compactionBacklog(limits), { dirtyBytes: 0, dirtyRatio: 0, dirtySinceMs: null })
  t.match(await keyed.compact(limits), { cleanOffset: 0, isComplete: true })
  t.match(keyed.log.compactionBacklog({ ...limits, minLagMs: 0, boundOffset: 0 }), { dirtyBytes: 0 })
  await clock.advance(100_000)
  t.match(keyed.log.compactionBacklog(limits), { dirtyRatio: 1, dirtySinceMs: appendedMs })
  t.match(await keyed.compact(limits), { cleanOffset: 1, isComplete: true })
  t.same(keyed.log.compactionBacklog(limits), { dirtyBytes: 0, dirtyRatio: 0, dirtySinceMs: null })
  await keyed.log.close()
  keyed.log = await keyed.bench.open()
  t.match(keyed.log.compactionBacklog(limits), { dirtyBytes: 0 }, 'the checkpoint')
  await keyed.log.close()
})

t.test('a full map covers a part of the dirty records; the next rounds do the rest', async (t) => {
  const keyed = await KeyedLog.open(new Bench({ settings }))
  for (let i = 0; i < 3; i++) {
    keyed.append(
      Array.from({ length: 40 }, (_, key) => [`${key}`, `${i}`]),
      { codec: 'lz4' },
    )
  }
  await keyed.roll()
  let rounds = 1
  for (; !(await keyed.compact({ keyMapBytesMax: 24 * 20 })).isComplete; rounds++) {
    t.same(await keyedRecordsOf(keyed.log), keyed.expected())
  }
  t.equal(rounds, 8, '15 keys at a time of 120 records')
  t.equal((await keyedRecordsOf(keyed.log)).length, 40)
  await keyed.log.close()
})

t.test('closing the log ends a compaction that waits', async (t) => {
  const keyed = await KeyedLog.open(new Bench({ settings }))
  keyed.append([
    ['a', '1'],
    ['a', '2'],
  ])
  await keyed.roll()
  const compaction = keyed.log.compact({
    ...compactionOptions,
    throttle: { wait: () => new Promise(() => {}) },
  })
  await keyed.bench.clock.advance(1)
  await keyed.log.close()
  t.match(await compaction, { isComplete: false, cleanOffset: 0 })
  t.match(await keyed.log.compact(compactionOptions), { isComplete: false })
})

t.test('large batches are expanded and compressed by the thread', async (t) => {
  const keyed = await KeyedLog.open(new Bench({ settings }))
  const texts = Array.from({ length: 500 }, () => keyed.bench.random.bytes(50).toString('hex'))
  keyed.append([...texts.map((text): NewRecord => [text, text]), ['a', '1'], ['a', '2']], { codec: 'gzip' })
  await keyed.roll()
  const tasks: string[] = []
  const thread = {
    run: async ({
      records,
      compression,
      expandedBytesMax,
    }: RecompressionTask): Promise<RecompressionOutcome> => {
      tasks.push(compression.codec)
      return { records: recompress(Buffer.from(records), compression, expandedBytesMax) }
    },
  }
  t.match(await keyed.compact({ thread }), { recordsRemoved: 1 })
  t.same(tasks, ['none', 'none', 'gzip'])
  t.same(await keyedRecordsOf(keyed.log), keyed.expected())
  await keyed.log.close()
})

t.test('a batch whose records cannot be read stays, and replaces nothing', async (t) => {
  const keyed = await KeyedLog.open(new Bench({ settings }))
  keyed.append([['a', '1']])
  const broken = new BatchBuilder({ codec: 'none' })
  broken.append({ key: Buffer.from('a'), value: Buffer.from('2'), timestamp: 1 })
  broken.append({ key: Buffer.from('b'), value: Buffer.from('2'), timestamp: 1 })
  const built = broken.build()
  built[built.length - 9] = 0xff // the length of the second record
  batch.stamp(built, 0, { baseOffset: keyed.log.end, leaderEpoch: keyed.log.lastEpoch })
  batch.writeCrc(built, 0)
  keyed.log.append(built)
  await keyed.roll()
  t.match(await keyed.compact(), { recordsRemoved: 0, isComplete: true })
  t.match(await keyed.log.read(0, { boundOffset: 3, maxBytes: 1000, minOne: true }), { nextOffset: 3 })
  await keyed.log.close()
})

t.test('an empty batch ends at a control entry', async (t) => {
  const keyed = await KeyedLog.open(new Bench({ settings }))
  keyed.append([['a', '1']])
  keyed.append([['a', '2']])
  keyed.log.appendControlEntry(votersControlEntry([1, 2]), keyed.log.lastEpoch)
  keyed.append([['a', '3']])
  keyed.append([['a', '4']])
  startEpoch(keyed.log)
  keyed.append([['a', '5']])
  keyed.append([['a', '6']])
  await keyed.roll()
  await keyed.compact()
  const offsets: number[] = []
  for await (const { bytes, at } of batchesOf(keyed.log)) offsets.push(batch.baseOffset(bytes, at))
  t.same(offsets, [0, 2, 4, 5])
  await keyed.log.close()
})

t.test('the log start advances into what is being removed', async (t) => {
  const keyed = await KeyedLog.open(new Bench({ settings }))
  for (let i = 0; i < 6; i++) keyed.append([['a', `${i}`]])
  await keyed.roll()
  let pauses = 0
  // The second pause comes when the batches have been copied, and before they are in place.
  const wait = async (): Promise<void> => {
    if (++pauses === 2) await keyed.log.advanceLogStart(3)
  }
  t.match(await keyed.compact({ throttle: { wait } }), { isComplete: false })
  t.equal(pauses, 2)
  keyed.bench.kill()
  keyed.log = await keyed.bench.open()
  t.match(await keyed.compact(), { isComplete: true })
  t.same(await keyedRecordsOf(keyed.log), keyed.expected())
  await keyed.log.close()
})

t.test(
  'aborted transactions are forgotten with their markers, except where a snapshot has them open',
  async (t) => {
    const keyed = await KeyedLog.open(new Bench({ settings }))
    const producerId = 7
    let producerEpoch = 0
    /** Keeps segments from being joined. */
    const fill = (key: string): Buffer => keyed.append([[key, '.'.repeat(1000)]])
    const append = (isAborted: boolean): void => {
      const options = { producerId, producerEpoch, baseSequence: 0 }
      keyed.append([['a', `${producerEpoch}`]], options, { isAborted })
    }
    const end = (isAborted: boolean): void => keyed.endTransaction({ isAborted }, producerId, ++producerEpoch)
    const check = async (aborted: number): Promise<void> => {
      const { log } = keyed
      t.same(await committedRecordsOf(log, 0), keyed.expectedCommitted(0))
      t.equal((await log.abortedTransactions(0, log.end)).length, aborted)
      t.equal(log.producers.lastStableOffset(log.end), log.end)
    }
    fill('first')
    append(true)
    await keyed.roll()
    fill('second')
    end(true)
    append(true)
    end(true)
    append(false)
    end(false)
    await keyed.roll()
    await keyed.log.close()
    keyed.log = await keyed.bench.open()
    await check(2)
    for (let round = 0; round < 4; round++) {
      fill(`round ${round}`)
      await keyed.roll()
      await keyed.compact()
    }
    await check(1)
    keyed.bench.kill()
    for (const name of keyed.bench.mount
      .list(directory)
      .filter((name) => name.endsWith('.producers'))
      .slice(1))
      keyed.bench.mount.remove(`${directory}/${name}`)
    keyed.log = await keyed.bench.open()
    await check(1)
    await keyed.log.close()
  },
)

t.test('a look-up goes on while the segments that it goes through are replaced', async (t) => {
  const keyed = await KeyedLog.open(new Bench({ settings, warmBytes: 0 }))
  const { log } = keyed
  for (let i = 0; i < 8; i++) {
    log.append(batchAt(log.end, log.lastEpoch, { timestamp: 1000 * i, key: Buffer.from('key') }))
    await keyed.roll()
  }
  log.append(batchAt(log.end, log.lastEpoch, { timestamp: 9000 }))
  await flush(log)
  let isDone = false
  const compaction = log.compact(compactionOptions).finally(() => {
    isDone = true
  })
  const found = new Set<number | undefined>()
  while (!isDone) found.add((await log.offsetOfMaxTimestamp(log.end))?.offset)
  t.match(await compaction, { isComplete: true, recordsRemoved: 7 })
  t.same([...found], [8])
  await log.close()
})

t.test('a round that lacks disk space or cannot read changes no file, and the next one cleans', async (t) => {
  let isUnreadable = false
  const bench = new Bench({
    settings,
    onOperation: ({ kind, path }) =>
      isUnreadable && kind === 'read' && path.endsWith('.log') ? { code: 'EIO' } : undefined,
  })
  const keyed = await KeyedLog.open(bench)
  for (const value of ['1', '2']) keyed.append([['a', value]])
  await keyed.roll()
  const before = bench.contents()
  bench.disk.fill(10)
  const shortage = await keyed.compact().catch((error: unknown) => error)
  t.ok(shortage instanceof OutOfResources)
  t.match(shortage, { message: /needs \d+ bytes, but only 10 bytes of disk space are available/ })
  bench.disk.fill(null)
  isUnreadable = true
  await t.rejects(keyed.compact(), { message: /EIO/ })
  isUnreadable = false
  t.strictSame(bench.contents(), before)
  t.has(await keyed.compact(), { isComplete: true, recordsRemoved: 1 })
})

t.test('a clean offset beyond the end does not count, even when the log has grown past it', async (t) => {
  const bench = new Bench({ settings })
  await (await bench.open()).close()
  writeCleanerOffset({ disk: bench.mount, files: bench.files, directory }, 2)
  const keyed = await KeyedLog.open(bench)
  t.equal(keyed.log.cleanOffset, 0)
  for (const value of ['1', '2', '3']) keyed.append([['a', value]])
  await keyed.roll()
  await keyed.log.close()
  t.equal((await bench.open()).cleanOffset, 0)
})
