/** The cost of a start and of a roll does not follow the number of segments, and an outdated list misleads no start. */
import t from 'tap'
import { segmentSuffixes } from '../../../src/log/files/names.ts'
import type { Log } from '../../../src/log/log.ts'
import { compactionOptions } from '../compaction/keyed-log.ts'
import { append, Bench, directory, flush, readAll, segmentPath, startEpoch } from '../fixture.ts'

const listPath = `${directory}/segments`
const summariesOf = (log: Log) =>
  log.segmentSummaries.map((one) => [
    one.baseOffset,
    one.endOffset,
    one.bytes,
    one.maxTimestamp,
    one.lastAppendMs,
  ])

/** Appends batches that each fill a segment. */
async function roll(log: Log, count: number, timestamp?: number): Promise<void> {
  for (let n = 0; n < count; n++) {
    append(log, { size: 900, key: Buffer.from(`${n % 9}`), timestamp: timestamp ?? 1000 + n })
    await flush(log)
  }
}

async function logWith(segments: number) {
  const counts = { reads: 0 }
  const bench = new Bench({ onOperation: ({ kind }) => void (kind === 'read' && counts.reads++) })
  const log = await bench.open()
  startEpoch(log)
  await roll(log, segments)
  return { bench, log, counts }
}

t.test('a start after a crash reads as much of 202 segments as of 10', async (t) => {
  const reads: number[] = []
  for (const segments of [10, 202]) {
    const { bench, log, counts } = await logWith(segments)
    bench.kill()
    await bench.clock.advance(60_000)
    counts.reads = 0
    const recovered = await bench.open()
    reads.push(counts.reads)
    t.strictSame(summariesOf(recovered), summariesOf(log))
    t.equal((await readAll(recovered)).length, segments)
  }
  t.equal(reads[1], reads[0])
})

t.test('the size of a long log is measured from a few files after a roll', async (t) => {
  const { bench, log } = await logWith(300)
  const { mount } = bench
  const [stats, listings] = [t.capture(mount, 'stat', mount.stat), t.capture(mount, 'list', mount.list)]
  await roll(log, 1)
  const { diskBytes } = log
  t.ok(stats().length < 60)
  t.equal(listings().length, 0)
  const stored = Object.values(bench.contents()).reduce((sum, hex) => sum + hex.length / 2, 0)
  t.ok(diskBytes > stored - 16_384 && diskBytes <= stored, `${diskBytes} of ${stored}, rounded down`)
})

const changes = {
  'segments of the same size replace truncated ones': async (log: Log) => {
    log.truncate(log.positionOf(3))
    startEpoch(log)
    await roll(log, 9, 5000)
  },
  'a compaction': (log: Log) => log.compact({ ...compactionOptions, boundOffset: log.end }),
  'a deletion': (log: Log) => log.advanceLogStart(4),
}
for (const [name, change] of Object.entries(changes)) {
  t.test(`a start ignores the entries that are outdated after ${name}`, async (t) => {
    const { bench, log } = await logWith(12)
    const outdated = Buffer.from(bench.disk.bytesOf(listPath))
    await change(log)
    await flush(log)
    const records = await readAll(log)
    bench.kill()
    bench.disk.damage(listPath, () => outdated)
    const recovered = await bench.open()
    t.strictSame(summariesOf(recovered), summariesOf(log))
    t.strictSame(await readAll(recovered), records)
  })
}

t.test('damage in a listed segment is found by its first read, as after a clean stop', async (t) => {
  const { bench } = await logWith(12)
  bench.kill()
  bench.disk.damage(segmentPath(2), (bytes) => bytes.fill(1, 500, 501))
  await t.rejects(readAll(await bench.open()), { message: /fails its checksum/ })
})

t.test('a start does without a damaged list, and notices a listed segment that is too short', async (t) => {
  const { bench, log } = await logWith(12)
  bench.kill()
  bench.disk.damage(listPath, (bytes) => bytes.fill(1, 30, 60))
  t.strictSame(summariesOf(await bench.open()), summariesOf(log))
  bench.kill()
  bench.disk.damage(segmentPath(2), (bytes) => bytes.subarray(0, 100))
  await t.rejects(bench.open(), { message: /Damage below the durable end/ })
})

t.test('a listed segment is readable although a crash has torn its index', async (t) => {
  const { bench, log } = await logWith(12)
  const records = await readAll(log)
  bench.kill()
  const indexPath = (offset: number) => segmentPath(offset).replace(/\.\w+$/, segmentSuffixes.index)
  bench.disk.damage(indexPath(2), (bytes) => bytes.subarray(0, 0))
  bench.disk.damage(indexPath(3), (bytes) => bytes.subarray(0, 5))
  bench.disk.damage(indexPath(4), (bytes) => bytes.fill(0))
  t.strictSame(await readAll(await bench.open()), records)
})
