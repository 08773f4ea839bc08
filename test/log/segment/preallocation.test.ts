/** Zeros written ahead of small batches: a file rarely grows, and nobody but the disk notices. */
import t from 'tap'
import { verify } from '../../../src/log/recovery/verify.ts'
import { batchSize } from '../../../src/records/batch.ts'
import { whole } from '../../support/whole.ts'
import { append, Bench, directory, flush, readAll, segmentPath, startEpoch } from '../fixture.ts'

const roomy = { segmentBytesMax: 1 << 20, preallocatedBytesMax: 16_384 }

async function written(batches: number, size = 100): Promise<{ bench: Bench; sizes: number[] }> {
  const bench = new Bench({ settings: roomy })
  const log = await bench.open()
  startEpoch(log)
  const sizes: number[] = []
  for (let i = 0; i < batches; i++) {
    append(log, { size })
    await flush(log)
    sizes.push(sizeOf(bench))
  }
  return { bench, sizes }
}

function sizeOf(bench: Bench, baseOffset = 0): number {
  return bench.mount.stat(segmentPath(baseOffset))?.size ?? 0
}

t.test('a file grows once for many batches', async (t) => {
  const { sizes } = await written(300)
  const growths = new Set(sizes).size
  t.ok(growths < 12, `${growths} times for 300 batches`)
})

t.test('large batches grow it by themselves', async (t) => {
  const { bench, sizes } = await written(3, 4000)
  const log = await bench.open()
  t.equal(sizes.at(-1), log.sizeBytes)
})

t.test('a file that is sealed or closed ends where its batches do', async (t) => {
  const bench = new Bench({ settings: { ...roomy, segmentBytesMax: 1000 } })
  const log = await bench.open()
  startEpoch(log)
  for (let i = 0; i < 13; i++) {
    append(log, { size: 100 })
    await flush(log)
  }
  const bases = log.segmentSummaries.map(({ baseOffset }) => baseOffset)
  t.ok(bases.length > 1)
  for (const { baseOffset, bytes } of log.segmentSummaries.slice(0, -1))
    t.equal(sizeOf(bench, baseOffset), bytes)
  t.ok(sizeOf(bench, bases.at(-1)) > (log.segmentSummaries.at(-1)?.bytes ?? 0), 'the last one is written to')
  await log.close()
  t.equal(sizeOf(bench, bases.at(-1)), log.segmentSummaries.at(-1)?.bytes)
  bench.events.length = 0
  t.equal((await bench.open()).end, 13)
  t.same(bench.events, [], 'and nothing has to be checked')
})

t.test('what a crash leaves of them is no damage, and no torn tail', async (t) => {
  const { bench } = await written(10)
  bench.losePower()
  const found = await verify({ disk: bench.mount, path: directory, expandedBytesMax: 1 << 20 })
  t.match(found, whole({ batches: 10, findings: [] }))
  const log = await bench.open()
  t.equal((await readAll(log)).length, 10)
  t.equal(sizeOf(bench), log.sizeBytes)
  t.same(
    bench.events.map(({ event }) => event),
    ['log.recovered'],
  )
})

t.test('zeros where durable batches were are damage, and refused', async (t) => {
  const { bench } = await written(10)
  bench.kill()
  bench.disk.damage(segmentPath(0), (bytes) => bytes.fill(0, 2 * batchSize(bytes, 0)))
  const found = await verify({ disk: bench.mount, path: directory, expandedBytesMax: 1 << 20 })
  t.match(
    found.findings,
    whole([{ kind: 'damage', detail: 'the log ends at offset 2, and was durable up to 10' }]),
  )
  await t.rejects(bench.open(), { source: 'bytes', message: /end at offset 2, but were durable up to 10/ })
})

t.test('how old a segment is does not begin anew when they are cut off', async (t) => {
  const { bench } = await written(10)
  const lastAppendMs = bench.clock.now()
  await bench.clock.advance(60_000)
  bench.kill()
  t.equal((await bench.open()).segmentSummaries[0]?.lastAppendMs, lastAppendMs)
})
