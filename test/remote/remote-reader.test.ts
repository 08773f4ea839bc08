// @slow
import t from 'tap'
import { baseOffset, leaderEpoch } from '../../src/records/batch.ts'
import { buildEndTransactionMarker } from '../../src/records/end-transaction-marker.ts'
import { batchPositions } from '../../src/records/scan.ts'
import { SeededRandom } from '../../src/testkit/world/seeded-random.ts'
import { whole } from '../support/whole.ts'
import { batchAt, MiB, ReaderFixture } from './uploaded-log.ts'

const upTo = (end: number, from = 0) => Array.from({ length: end - from }, (_, i) => from + i)
const all = { maxBytes: MiB, minOne: true, boundOffset: Infinity }
const headers = (run: Buffer | undefined, field: (bytes: Buffer, at: number) => number) =>
  run === undefined ? [] : [...batchPositions(run)].map((at) => field(run, at))

t.test('reads whole batches within the limits, through nested indexes', async (t) => {
  const fixture = new ReaderFixture()
  const log = fixture.partition()
  for (let i = 0; i < 6; i++) log.upload(upTo(3).map(() => batchAt([1, 1])))
  log.index(2)
  log.index(3)
  const size = batchAt([1, 1]).length
  const read = async (offset: number, limits: Partial<typeof all>) => {
    const { batches, nextOffset } = await fixture.inTime(log.remote.read(offset, { ...all, ...limits }))
    return [headers(batches[0], baseOffset), nextOffset]
  }
  t.strictSame(
    await read(9, {}),
    [[8, 10], 12],
    'from the batch that holds the offset to the end of its object',
  )
  t.strictSame(await read(6, { maxBytes: 2 * size }), [[6, 8], 10])
  t.strictSame(await read(6, { maxBytes: 1 }), [[6], 8])
  t.strictSame(await read(6, { maxBytes: 1, minOne: false }), [[], 6])
  t.strictSame(await read(6, { boundOffset: 9 }), [[6], 8])
  t.strictSame(
    await fixture.inTime(log.readAll()),
    upTo(18).map((i) => 2 * i),
  )
})

t.test('a download outlives its request, and is announced once', async (t) => {
  const fixture = new ReaderFixture()
  const { clock, store } = fixture
  const log = fixture.partition()
  log.fill(1, MiB / 4)
  store.faults.latencyMs = 3000
  for (const step of ['footer', 'chunk']) {
    t.strictSame([log.remote.prepare(0, MiB), log.remote.prepare(1, MiB)], [false, false], step)
    t.equal(log.remote.readCached(0, all).bytes, 0)
    await clock.advance(5000)
  }
  t.strictSame([log.downloads, store.calls.get], [2, 2])
  t.ok(log.remote.prepare(0, MiB))
  t.equal(log.remote.readCached(0, all).nextOffset, 4)
})

t.test(
  'with 50 ms of latency, a sequential reader exceeds 50 MB/s, and downloads each byte once',
  async (t) => {
    for (const [objects, objectBytes] of [
      [2, 24 * MiB],
      [96, MiB / 2],
    ] as const) {
      const fixture = new ReaderFixture()
      const log = fixture.partition()
      log.fill(objects, objectBytes)
      fixture.store.faults.latencyMs = 50
      const offsets = await fixture.inTime(
        Promise.all([log.readAll(), log.readAll(), log.readAll(0, 200_000)]),
      )
      t.strictSame(offsets, [upTo(768), upTo(768), upTo(768)])
      const stored = log.manifest.entries.reduce((sum, range) => sum + range.objectBytes, 0)
      t.equal(fixture.reader.metrics.downloadedBytes, stored)
      const rate = stored / 1000 / fixture.clock.monotonic()
      t.ok(rate > 50, `${rate} MB/s of virtual time, from a cold start`)
    }
  },
)

t.test('a reader that jumps around downloads little', async (t) => {
  const fixture = new ReaderFixture()
  const log = fixture.partition()
  log.fill(1, 16 * MiB)
  for (const offset of [200, 100, 0])
    await fixture.inTime(log.remote.read(offset, { ...all, maxBytes: 8192 }))
  await fixture.clock.advance(100)
  t.ok(fixture.reader.metrics.downloadedBytes < 2 * MiB)
})

t.test(
  '300 readers share memory for 16 blocks, and all finish without downloading anything twice',
  async (t) => {
    const cacheBytes = 4.5 * MiB
    const fixture = new ReaderFixture({ remoteCacheBytes: cacheBytes })
    const logs = upTo(300).map(() => fixture.partition())
    for (const log of logs) log.fill(1, MiB / 2)
    fixture.store.faults.latencyMs = 50
    const next = logs.map(() => 0)
    let mostBytes = 0
    // Poll as fetches do, so that a chunk has to survive until its reader comes back.
    for (let round = 0; round < 100 && next.some((offset) => offset < 8); round++) {
      for (const [at, { remote }] of logs.entries()) {
        const offset = next[at] ?? 0
        if (offset < 8 && remote.prepare(offset, MiB)) next[at] = remote.readCached(offset, all).nextOffset
      }
      await fixture.clock.advance(200)
      mostBytes = Math.max(mostBytes, fixture.reader.metrics.cacheBytes)
    }
    t.strictSame(new Set(next), new Set([8]))
    const stored = [...fixture.store.objects.values()].reduce((sum, { length }) => sum + length, 0)
    t.equal(fixture.reader.metrics.downloadedBytes, stored)
    t.ok(mostBytes < cacheBytes + MiB / 2, `${mostBytes} bytes, including the footers`)
    await fixture.clock.advance(60_000)
    t.equal(fixture.reader.metrics.cacheBytes, 0, 'an idle cache is freed')
    t.equal(fixture.clock.pendingTimers, 0)
  },
)

t.test('a chunk stays for a reader whose response had no space for it', async (t) => {
  const fixture = new ReaderFixture({ remoteCacheBytes: 0.3 * MiB })
  const log = fixture.partition()
  log.fill(1, MiB)
  await fixture.inTime(log.remote.read(0, { ...all, maxBytes: 0, minOne: false }))
  log.remote.prepare(8, 1)
  await fixture.clock.advance(100)
  t.equal(log.remote.readCached(0, all).nextOffset, 4)
  await fixture.clock.advance(100)
  t.equal(log.remote.readCached(8, all).nextOffset, 12)
})

t.test('chunks whose readers have left delay other readers only for a while', async (t) => {
  const fixture = new ReaderFixture({ remoteCacheBytes: 0.6 * MiB })
  const log = fixture.partition()
  log.fill(1, 2 * MiB)
  await fixture.inTime(log.remote.read(0, { ...all, maxBytes: 1 }))
  log.remote.prepare(8, 1)
  log.remote.prepare(16, 1)
  t.strictSame(await fixture.inTime(log.readAll(28)), upTo(32, 28))
})

t.test('remote.log.manager.fetch.max.bytes.per.second limits all readers together', async (t) => {
  const fixture = new ReaderFixture({ 'remote.log.manager.fetch.max.bytes.per.second': 2 * MiB })
  const logs = [fixture.partition(), fixture.partition()]
  for (const log of logs) log.fill(2, 2 * MiB)
  await fixture.inTime(Promise.all(logs.map((log) => log.readAll())))
  const ms = fixture.clock.monotonic()
  t.ok(ms > 3400 && ms < 4400, `8 MiB took ${ms} ms of virtual time`)
})

t.test('a read lists only the aborted transactions that overlap it', async (t) => {
  const fixture = new ReaderFixture()
  const log = fixture.partition()
  const producer = { producerId: 5, producerEpoch: 0 }
  const data = () => batchAt([1], 10, { ...producer, baseSequence: 0, isTransactional: true })
  const marker = (isCommit: boolean) =>
    buildEndTransactionMarker({ ...producer, coordinatorEpoch: 0, isCommit }, 1)
  const [first, last] = [0, 4].map((firstOffset) => ({ producerId: 5, firstOffset }))
  log.upload(
    [data(), marker(false), data(), marker(true), data()],
    [first, last].flatMap((one) => one ?? []),
  )
  log.upload([data(), marker(false)], last && [last])
  const abortedFrom = async (offset: number, boundOffset: number) =>
    (await fixture.inTime(log.remote.read(offset, { ...all, boundOffset }))).aborted
  t.strictSame(await abortedFrom(0, 7), [first, last])
  t.strictSame(await abortedFrom(1, 4), [first])
  t.strictSame(await abortedFrom(2, 4), [], 'the committed transaction of the same producer is not dropped')
  t.strictSame(await abortedFrom(5, 7), [last])
  t.strictSame(await fixture.inTime(log.remote.abortedTransactions(2, 7)), [last])
})

t.test('batches get the epochs that the log has for their offsets', async (t) => {
  const fixture = new ReaderFixture()
  const log = fixture.partition()
  log.upload(upTo(4).map((i) => batchAt([i])))
  log.epochOf = (offset) => (offset < 1 ? -1 : offset < 3 ? 3 : 9)
  const { batches } = await fixture.inTime(log.remote.read(0, all))
  t.strictSame(headers(batches[0], leaderEpoch), [-1, 3, 3, 9])
  t.match(await fixture.inTime(log.remote.offsetForTime(3, 0, 4)), { offset: 3, epoch: 9 })
})

t.test('lookups by time agree with a scan of all records', async (t) => {
  const fixture = new ReaderFixture()
  const log = fixture.partition()
  const random = new SeededRandom(7)
  const timestamps = upTo(360).map((i) => Math.floor(i / 4) + random.below(30))
  for (let at = 0; at < 360; at += 60)
    log.upload(upTo(20).map((i) => batchAt(timestamps.slice(at + 3 * i, at + 3 * i + 3), 15_000)))
  log.index(4)
  for (let i = 0; i < 100; i++) {
    const from = random.below(360)
    const to = from + 1 + random.below(360 - from)
    const timestamp = random.below(125)
    const firstWith = (matches: (candidate: number) => boolean) => {
      const offset = timestamps.findIndex((candidate, at) => at >= from && at < to && matches(candidate))
      return offset < 0 ? null : { offset, timestamp: timestamps[offset], epoch: 3 }
    }
    const largest = Math.max(...timestamps.slice(from, to))
    const found = [
      log.remote.offsetForTime(timestamp, from, to),
      log.remote.offsetOfMaxTimestamp(timestamp, from, to),
    ]
    t.strictSame(await fixture.inTime(Promise.all(found)), [
      firstWith((candidate) => candidate >= timestamp),
      firstWith((candidate) => candidate === largest && candidate >= timestamp),
    ])
  }
})

t.test(
  'a damaged block fails only its own offsets, even where no batch checksum covers the damage',
  async (t) => {
    const fixture = new ReaderFixture()
    const log = fixture.partition()
    log.fill(1, MiB)
    const [stored = Buffer.alloc(0)] = fixture.store.objects.values()
    const baseOffsetByte = 5 * batchAt([1], 64 * 1024).length + 7
    stored.writeUInt8(99, baseOffsetByte)
    t.equal((await fixture.inTime(log.remote.read(0, all))).nextOffset, 4)
    for (const offset of [4, 7])
      await t.rejects(fixture.inTime(log.remote.read(offset, all)), { code: 'CORRUPT_MESSAGE' })
    t.strictSame(await fixture.inTime(log.readAll(8)), upTo(16, 8))
    t.match(
      fixture.events,
      whole([
        {
          level: 'error',
          event: 'remote.object.damaged',
          message: /orders-0.*\.log.*offsets 4 to 7.*First check lograft\.remote\.url.*Only if it is lost/,
        },
      ]),
    )
    t.equal(fixture.reader.metrics.damagedReads, 1)
    stored.writeUInt8(5, baseOffsetByte)
    await fixture.clock.advance(1000)
    t.strictSame(await fixture.inTime(log.readAll()), upTo(16), 'a repaired object is read again')
  },
)

t.test('a missing object or index is an error for reads and lookups', async (t) => {
  for (const kind of ['.log', '.index']) {
    const fixture = new ReaderFixture()
    const log = fixture.partition()
    for (const timestamp of [1, 2, 3]) log.upload([batchAt([timestamp])])
    log.index(2)
    fixture.store.objects.delete([...fixture.store.objects.keys()].find((key) => key.endsWith(kind)) ?? '')
    await t.rejects(fixture.inTime(log.readAll()), { code: 'CORRUPT_MESSAGE' })
    await t.rejects(fixture.inTime(log.remote.offsetForTime(0, 0, 3)), { code: 'CORRUPT_MESSAGE' })
    t.strictSame(await fixture.inTime(log.readAll(2)), [2])
    t.equal(fixture.events.length, 1)
  }
})

t.test('an object that retention deletes during a read is not reported as missing', async (t) => {
  const fixture = new ReaderFixture()
  const log = fixture.partition()
  const { key } = log.upload([batchAt([1])])
  log.upload([batchAt([2])])
  fixture.store.faults.latencyMs = 50
  const [reading, finding] = [log.remote.read(0, all), log.remote.offsetForTime(0, 0, 2)]
  log.manifest = { ...log.manifest, start: 1, entries: log.manifest.entries.slice(1) }
  fixture.store.objects.delete(key)
  await t.rejects(fixture.inTime(reading), { code: 'OFFSET_OUT_OF_RANGE' })
  t.match(await fixture.inTime(finding), { offset: 1 })
  t.strictSame(fixture.events, [])
})

t.test('a brief failure is retried, and an outage is a retriable error with paced attempts', async (t) => {
  const fixture = new ReaderFixture()
  const { clock, store, events } = fixture
  const log = fixture.partition()
  log.fill(2, MiB / 4)
  store.faults.state = 'down'
  const reading = log.remote.read(4, all)
  await clock.advance(10)
  store.faults.state = 'up'
  t.equal((await fixture.inTime(reading)).nextOffset, 8)
  store.faults.state = 'down'
  store.calls.get = 0
  for (let i = 0; i < 20; i++)
    await t.rejects(fixture.inTime(log.remote.read(0, all)), { code: 'KAFKA_STORAGE_ERROR' })
  t.equal(store.calls.get, 3)
  t.match(events, whole([{ level: 'warn', event: 'remote.read.failed', message: /the store is down/ }]))
  store.faults.state = 'up'
  await clock.advance(1000)
  t.strictSame(await fixture.inTime(log.readAll()), upTo(8))
})

t.test('closing fails the reads that wait', async (t) => {
  const fixture = new ReaderFixture()
  const log = fixture.partition()
  log.fill(1, MiB / 4)
  fixture.store.faults.state = 'hanging'
  const reading = log.readAll()
  fixture.reader.close()
  await t.rejects(reading, { code: 'KAFKA_STORAGE_ERROR' })
  t.strictSame(fixture.events, [])
})
