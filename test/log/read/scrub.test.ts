/**
 * Damaged batches are found by a read or by scrubbing, whether an earlier process has written them or this one.
 */
import t from 'tap'
import { Faulted } from '../../../src/base/errors.ts'
import type { Segment } from '../../../src/log/segment/segment.ts'
import { areBatchesInPlace } from '../../../src/replica/log-entries.ts'
import { whole } from '../../support/whole.ts'
import { append, Bench, flush, readAll, scrubAll, segmentPath, startEpoch } from '../fixture.ts'

/** A log of several segments, closed in good order: its next start looks at little. */
async function closed(): Promise<Bench> {
  const bench = new Bench()
  const log = await bench.open()
  startEpoch(log)
  for (let i = 0; i < 60; i++) append(log, { count: 2, size: 40 })
  await flush(log)
  await log.close()
  bench.disk.syncAll()
  return bench
}

const isDamage = (error: unknown): boolean => error instanceof Faulted && error.source === 'bytes'

t.test('each bit of a batch in an old segment', async (t) => {
  const bench = await closed()
  const path = segmentPath(0)
  const whole = bench.disk.bytesOf(path)
  const bits = [155 * 8, 310 * 8] as const // the second batch
  let found = 0
  let tried = 0
  for (let at = bits[0]; at < bits[1]; at += 3) {
    tried++
    bench.disk.damage(path, (bytes) => {
      bytes[at >> 3] = (bytes[at >> 3] ?? 0) ^ (1 << (at & 7))
      return bytes
    })
    const log = await bench.open()
    const outcome = await readAll(log).catch((error: unknown) => error)
    const reading = async () => await log.read(2, { boundOffset: log.end, maxBytes: 1, minOne: true })
    const from = await reading().catch((error: unknown) => error)
    const scrubbed = await scrubAll(log).catch((error: unknown) => error)
    if (isDamage(outcome) && isDamage(from) && isDamage(scrubbed)) found++
    else t.fail(`bit ${at}: taken as if nothing were wrong`)
    await log.close()
    bench.disk.damage(path, () => Buffer.from(whole))
  }
  t.equal(found, tried, 'all of them, those of offset and epoch too')
})

t.test('a log that is cut and written again while it is scrubbed', async (t) => {
  const bench = await closed()
  const log = await bench.open()
  const step = log.scrub(52, 400)
  log.truncate(log.positionOf(50))
  startEpoch(log)
  for (let i = 0; i < 30; i++) append(log, { count: 2 })
  await flush(log)
  t.equal((await step).fault, undefined)
  await scrubAll(log)
  t.equal((await readAll(log)).length, log.end)
  await log.close()
})

/** An open log of several segments, all of which this process has written. */
async function running() {
  const bench = new Bench()
  const log = await bench.open()
  startEpoch(log)
  for (let i = 0; i < 60; i++) append(log, { count: 2, size: 40 })
  await flush(log)
  const reports: Faulted[] = []
  log.onCorruption = (fault) => void reports.push(fault)
  const flip = (at: number, baseOffset = 0) =>
    bench.disk.damage(segmentPath(baseOffset), (bytes) => bytes.fill(bytes.readUInt8(at) ^ 1, at, at + 1))
  const read = async (offset: number, isRelayed = false) =>
    await log.read(offset, { boundOffset: log.end, maxBytes: 1, minOne: true, isRelayed })
  return { bench, log, reports, flip, read }
}

const damage = /fails its checksum/

t.test('each byte of a batch that this process has written, by a read and by a later pass', async (t) => {
  const { log, flip, read } = await running()
  const missed: number[] = []
  for (let at = 155; at < 310; at++) {
    for (const find of [() => read(2), () => scrubAll(log)]) {
      await readAll(log)
      flip(at)
      if (!isDamage(await find().catch((error: unknown) => error))) missed.push(at)
      flip(at)
    }
  }
  t.strictSame(missed, [])
  t.equal(await scrubAll(log), log.sizeBytes, 'a pass reads an intact log exactly once')
  await log.close()
})

t.test('only a read for a follower leaves the checksum to its receiver', async (t) => {
  const { log, reports, flip, read } = await running()
  flip(300)
  t.equal((await read(2, true)).bytes, 155)
  await t.rejects(read(2), damage)
  t.equal(reports.length, 1)
  t.equal((await read(4)).bytes, 155, 'the next batch is served')
  await log.close()
})

t.test('a pass continues after damage, also within a segment', async (t) => {
  const { log, flip } = await running()
  const [first, second] = log.closedSegments
  flip(100)
  flip((first?.bytes ?? 0) - 10)
  flip(100, second?.baseOffset)
  const damaged: number[] = []
  for (let offset = 0; offset < log.end;) {
    const { nextOffset, fault } = await log.scrub(offset, 400)
    if (fault !== undefined) damaged.push(offset)
    offset = nextOffset
  }
  t.strictSame(damaged, [0, (first?.endOffset ?? 0) - 2, second?.baseOffset])
  await log.close()
})

t.test('a batch that is intact only in the page cache is written again', async (t) => {
  const { bench, log, reports } = await running()
  const path = segmentPath(0)
  const intact = Buffer.from(bench.disk.bytesOf(path))
  const device = Buffer.from(intact).fill(0xff, 300, 301)
  bench.mount.readDirect = async (read, into, position) =>
    read === path ? device.copy(into, 0, position) : null
  const { file } = log.closedSegments[0] as Segment
  file.write = (buffers, position) => void Buffer.concat(buffers).copy(device, position)
  await scrubAll(log)
  await scrubAll(log)
  t.ok(device.equals(intact))
  t.match(bench.events, whole([{ event: 'log.file.rewritten', file: path }]))
  t.strictSame(reports, [])
  await log.close()
})

t.test(
  'a failed sync of such a batch stops the log, because the next sync would report success',
  async (t) => {
    const { bench, log } = await running()
    bench.mount.readDirect = async (_path, into) => into.fill(0).length
    const fault = new Faulted('disk', 'sync')
    const { file } = log.closedSegments[0] as Segment
    file.sync = () => Promise.reject(fault)
    await log.scrub(0, 400)
    t.equal(log.fault, fault)
  },
)

t.test('bytes that are wrong in only one read raise no alarm', async (t) => {
  const { log, reports, flip, read } = await running()
  flip(300)
  const { file } = log.closedSegments[0] as Segment
  const readAsync = file.readAsync.bind(file)
  file.readAsync = async (into, position) => {
    const got = await readAsync(into, position)
    file.readAsync = readAsync
    flip(300)
    return got
  }
  t.equal((await read(2)).bytes, 155)
  t.equal(file.readAsync, readAsync, 'the first read from the disk was wrong')
  t.strictSame(reports, [])
  await log.close()
})

t.test('a follower notices damage to the offset or epoch of a batch, which no checksum covers', async (t) => {
  const { log } = await running()
  const { batches } = await log.read(0, { boundOffset: 4, maxBytes: 1000, minOne: true })
  const controlEntries = log.controlEntriesBetween(0, log.endPosition)
  t.ok(areBatchesInPlace({ batches, controlEntries }, -1))
  for (const at of [15, 155 + 7, 155 + 15]) {
    const changed = Buffer.concat(batches).fill(99, at, at + 1)
    t.notOk(areBatchesInPlace({ batches: [changed], controlEntries }, -1), `byte ${at}`)
  }
  await log.close()
})
