/** What a log returns for a read, whatever it is read from and whatever happens to the log meanwhile. */
import t from 'tap'
import { releaseAll } from '../../../src/base/buffer-pool.ts'
import { Faulted } from '../../../src/base/errors.ts'
import type { Log } from '../../../src/log/log.ts'
import { SeededRandom } from '../../../src/testkit/world/seeded-random.ts'
import { PoisonedBuffers } from '../../support/poisoned-buffers.ts'
import { append, Bench, flush, segmentPath, startEpoch } from '../fixture.ts'

const everything = { maxBytes: 1 << 30, minOne: true }

/** Reads from `offset` to the end of the log, `maxBytes` at a time, and adds what it gets to `seen`. */
async function readOn(log: Log, offset: number, maxBytes: number, seen: Buffer[] = []): Promise<Buffer> {
  for (let next = offset; next < log.end;) {
    const read = await log.read(next, { boundOffset: log.end, maxBytes, minOne: true })
    seen.push(Buffer.concat(read.batches))
    releaseAll(read.batches)
    next = read.nextOffset
  }
  return Buffer.concat(seen)
}

async function filled(bench: Bench): Promise<Log> {
  const log = await bench.open()
  startEpoch(log)
  for (let n = 0; n < 200; n++) append(log, { count: 1 + (n % 3), size: 100 })
  await flush(log)
  return log
}

t.test('reads from the disk return what reads from the page cache do', async (t) => {
  for (let seed = 1; seed <= 12; seed++) {
    const random = new SeededRandom(seed)
    const settings = { segmentBytesMax: 6000 }
    const onDisk = new Bench({ seed, settings, warmBytes: 500 })
    onDisk.buffers = new PoisonedBuffers()
    const cached = new Bench({ seed, settings, warmBytes: 1 << 30 })
    const [log, other] = [await onDisk.open(), await cached.open()]
    const logs = [log, other]
    for (const one of logs) startEpoch(one)
    const readers = Array.from({ length: 4 }, () => ({ offset: 0, maxBytes: 200 + random.below(1000) }))
    let batchStarts: number[] = []
    /** Answers that have not been sent yet, with a copy of their bytes. */
    let unsent: { batches: readonly Buffer[]; bytes: Buffer }[] = []
    const read = async (reader: { offset: number; maxBytes: number }): Promise<void> => {
      if (random.chance(0.1) || reader.offset < log.start || reader.offset > log.end)
        reader.offset = log.start + random.below(log.end - log.start + 1)
      // Either log may still have a write under way.
      const end = Math.min(...logs.map((one) => one.offsetAt(one.writtenPosition)))
      const bound = log.start + random.below(log.end - log.start + 1)
      const boundOffset = random.chance(0.8) ? end : Math.min(end, bound)
      const limits = { boundOffset, maxBytes: reader.maxBytes, minOne: random.chance(0.9) }
      const found = await log.read(reader.offset, limits)
      const bytes = Buffer.concat(found.batches)
      const all = await other.read(reader.offset, { ...everything, boundOffset })
      t.equal(bytes.length, found.bytes)
      t.ok(bytes.equals(Buffer.concat(all.batches).subarray(0, bytes.length)))
      t.ok(found.batches.length <= 1 || bytes.length <= limits.maxBytes)
      if (limits.minOne && all.bytes > 0) t.ok(bytes.length > 0, 'one batch at least')
      const same = await other.read(reader.offset, { ...everything, boundOffset: found.nextOffset })
      if (bytes.length > 0) t.equal(same.bytes, bytes.length, 'whole batches')
      reader.offset = found.nextOffset
      unsent.push({ batches: found.batches, bytes })
    }
    for (let step = 0; step < 150; step++) {
      const dice = random.below(30)
      if (dice < 8) {
        const shape = { count: 1 + random.below(3), size: 20 + random.below(200) }
        batchStarts.push(log.end)
        for (const one of logs) append(one, shape)
        for (const one of logs) one.stage()
      } else if (dice === 8) for (const one of logs) await flush(one)
      else if (dice === 9) {
        const offset = batchStarts.filter((start) => start >= log.start).at(-1 - random.below(30))
        batchStarts = batchStarts.filter((start) => start < (offset ?? 0))
        for (const one of logs) {
          if (offset !== undefined) one.truncate(one.positionOf(offset))
          startEpoch(one)
        }
      } else if (dice === 10 && log.end > log.start + 20) {
        for (const one of logs) await flush(one)
        const offset = log.start + random.below(20)
        for (const one of logs) await one.advanceLogStart(offset)
      } else if (dice < 26) await read(readers[random.below(readers.length)] ?? { offset: 0, maxBytes: 1 })
      else await Promise.all(readers.map(read))
      if (random.chance(0.3)) {
        for (const { batches, bytes } of unsent) {
          t.ok(
            Buffer.concat(batches).equals(bytes),
            'the memory of an answer is not reused before it is released',
          )
          releaseAll(batches)
        }
        unsent = []
      }
    }
    for (const one of logs) await one.close()
  }
})

t.test('a damaged batch fails only the reads that reach it', async (t) => {
  for (const [what, at, isReopened] of [
    ['a record, changed before the log was opened', 70, true],
    ['a magic byte, changed before the log was opened', 16, true],
    ['a magic byte, changed while the log is open', 16, false],
  ] as const) {
    const bench = new Bench({ settings: { segmentBytesMax: 50_000 }, warmBytes: 0 })
    let log = await filled(bench)
    const whole = await log.read(0, { ...everything, boundOffset: log.end })
    const sound = await log.read(0, { boundOffset: log.end, maxBytes: 3000, minOne: true })
    if (isReopened) await log.close()
    bench.disk.syncAll()
    bench.disk.damage(segmentPath(0), (bytes) => {
      bytes[sound.bytes + at] = (bytes[sound.bytes + at] ?? 0) ^ 0x40
      return bytes
    })
    if (isReopened) log = await bench.open()
    const seen: Buffer[] = []
    const outcome = await readOn(log, 0, 300, seen).catch((error: unknown) => error)
    t.ok(outcome instanceof Faulted && outcome.source === 'bytes', what)
    const before = Buffer.concat(seen)
    t.ok(before.equals(Buffer.concat(whole.batches).subarray(0, before.length)))
    t.ok(before.length > sound.bytes - 600, `${what}: ${before.length} of the ${sound.bytes} bytes before it`)
    t.ok((await readOn(log, log.end - 10, 300)).length > 0, `${what}: what lies behind it is read`)
    await log.close()
  }
})

t.test('bytes between two offsets are estimated while the segment cannot be read', async (t) => {
  let isFailing = false
  const bench = new Bench({
    settings: { segmentBytesMax: 3000, indexIntervalBytes: 500 },
    warmBytes: 1 << 20,
    onOperation: ({ kind }) => (isFailing && kind === 'read' ? { code: 'EIO' } : undefined),
  })
  const log = await filled(bench)
  isFailing = true
  for (let from = 0; from < 20; from++) t.ok(log.bytesBetween(from, log.end) > 0)
})

t.test('bytes between two offsets are not overestimated while the index cannot be read', async (t) => {
  let isFailing = false
  const bench = new Bench({
    settings: { segmentBytesMax: 3000, indexIntervalBytes: 100 },
    onOperation: ({ kind }) => (isFailing && kind === 'read' ? { code: 'EIO' } : undefined),
  })
  await (await filled(bench)).close()
  const log = await bench.open()
  const end = log.segmentSummaries[0]?.endOffset ?? 0
  isFailing = true
  const estimate = log.bytesBetween(end - 1, end)
  isFailing = false
  t.ok(estimate > 0 && estimate < log.bytesBetween(end - 1, end), `${estimate} bytes`)
})

t.test('bytes between two offsets: exact near the end, where a consumer waits for more', async (t) => {
  const bench = new Bench({
    settings: { segmentBytesMax: 3000, indexIntervalBytes: 500 },
    warmBytes: 1 << 20,
  })
  const log = await bench.open()
  startEpoch(log)
  const sizes: number[] = []
  for (let i = 0; i < 100; i++) sizes.push(append(log, { size: 10 + (i % 7) * 13 }).length)
  await flush(log)
  const sum = (from: number, to: number): number => sizes.slice(from, to).reduce((all, size) => all + size, 0)
  for (let from = 0; from <= 100; from += 3) {
    for (let to = from; to <= 100; to += 7) {
      if (log.bytesBetween(from, to) !== sum(from, to)) t.fail(`${from} to ${to}`)
    }
    t.equal(log.bytesBetween(from, 1000), sum(from, 100), 'up to what is written')
  }
  t.equal(log.bytesBetween(100, 100), 0)
  t.equal(log.bytesBetween(60, 20), 0)
})
