/** Which truncations of a start may remove acknowledged batches. */
import assert from 'node:assert'
import t from 'tap'
import type { DoubtfulTail, TailKeeper } from '../../../src/log/recovery/doubtful-tail.ts'
import { batchPositions } from '../../../src/records/scan.ts'
import { whole } from '../../support/whole.ts'
import { append, Bench, directory, flush, openOn, segmentPath, startEpoch } from '../fixture.ts'

type Change = (bytes: Buffer, batches: number[]) => Buffer

const keeperWith = (keep: TailKeeper['keep']): TailKeeper => ({ keep, async doubt() {}, async release() {} })

/** Changes the three batches above the recovery point, and returns the offsets of the tails that recovery keeps. */
async function doubtsAfter(change: Change): Promise<number[]> {
  const bench = new Bench({ settings: { segmentBytesMax: 1 << 20 } })
  const log = await bench.open()
  startEpoch(log)
  append(log)
  await flush(log)
  for (let i = 0; i < 3; i++) append(log, { size: 1500 })
  log.stage()
  log.flush()
  bench.kill()
  bench.disk.damage(segmentPath(0), (bytes) => {
    const written = bytes.subarray(0, log.sizeBytes)
    return change(written, [...batchPositions(written)].slice(1))
  })
  const damaged = Buffer.from(bench.disk.bytesOf(segmentPath(0)))
  const offsets: number[] = []
  const keep = async ({ path, offset }: DoubtfulTail) => {
    assert.deepEqual(bench.disk.bytesOf(path), damaged, 'nothing is truncated before the tail is kept')
    offsets.push(offset)
  }
  await openOn(bench.mount, { ...bench, tailKeeper: keeperWith(keep) })
  return offsets
}

const sectorAfter = (position: number): number => Math.ceil((position + 100) / 512) * 512
const flip = (bytes: Buffer, at: number): Buffer => bytes.fill(bytes[at]! ^ 1, at, at + 1)

const certain: Record<string, Change> = {
  'no damage': (bytes) => bytes,
  'a file that ends in a header': (bytes, [, at]) => bytes.subarray(0, at! + 20),
  'a file that ends in a batch': (bytes, [, at]) => bytes.subarray(0, at! + 700),
  'zeros from a sector in a batch on': (bytes, [, at]) => bytes.fill(0, sectorAfter(at!)),
}
for (const [name, change] of Object.entries(certain))
  t.test(`${name} leaves no doubt`, async (t) => t.strictSame(await doubtsAfter(change), []))

const doubtful: Record<string, [Change, number]> = {
  'a sector of zeros before intact batches': [
    (bytes, [at]) => bytes.fill(0, sectorAfter(at!), sectorAfter(at!) + 512),
    1,
  ],
  'a header of zeros': [(bytes, [, at]) => bytes.fill(0, at, at! + 61), 2],
  'a flipped bit in the last batch': [(bytes, [, , at]) => flip(bytes, at! + 700), 3],
  'a wrong length before intact batches': [(bytes, [at]) => flip(bytes, at! + 9), 1],
  'a wrong length of the last batch': [(bytes, [, , at]) => flip(bytes, at! + 9), 3],
  'a wrong length before preallocated zeros': [
    (bytes, [, , at]) => Buffer.concat([flip(bytes, at! + 9), Buffer.alloc(8192)]),
    3,
  ],
}
for (const [name, [change, offset]] of Object.entries(doubtful))
  t.test(`${name} is doubtful`, async (t) => t.strictSame(await doubtsAfter(change), [offset]))

t.test('a tail with a later epoch cannot be restored from the write-ahead log', async (t) => {
  const bench = new Bench({ settings: { segmentBytesMax: 1 << 20 } })
  const log = await bench.open()
  startEpoch(log)
  await flush(log)
  const barrier = Buffer.from(bench.disk.bytesOf(`${directory}/barrier`))
  append(log, { size: 1500 })
  startEpoch(log)
  await flush(log)
  bench.kill()
  bench.disk.damage(`${directory}/barrier`, () => barrier)
  bench.disk.damage(segmentPath(0), (bytes) => bytes.fill(0, 512, 1024))
  const tails: DoubtfulTail[] = []
  const tailKeeper = keeperWith(async (tail) => void tails.push(tail))
  await openOn(bench.mount, { ...bench, tailKeeper })
  t.match(tails, whole([{ hasControlEntries: true }]))
})

t.test('a log that ends before its last control entry is in doubt', async (t) => {
  const bench = new Bench({ settings: { segmentBytesMax: 1 << 20 } })
  const log = await bench.open()
  startEpoch(log)
  await flush(log)
  const barrier = Buffer.from(bench.disk.bytesOf(`${directory}/barrier`))
  append(log)
  startEpoch(log)
  await flush(log)
  bench.kill()
  bench.disk.damage(`${directory}/barrier`, () => barrier)
  bench.disk.damage(segmentPath(0), (bytes) => bytes.fill(0))
  const tailKeeper = keeperWith(async () => {})
  const doubts = t.capture(tailKeeper, 'doubt')
  await openOn(bench.mount, { ...bench, tailKeeper })
  t.equal(doubts().length, 1)
})
