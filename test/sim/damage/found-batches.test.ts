/** The inspection of a damaged log finds its intact batches, except those that the manual calls unusable. */
import t from 'tap'
import { segmentFiles } from '../../../src/log/recovery/dump.ts'
import { inspectSegment } from '../../../src/log/recovery/inspection.ts'
import * as batch from '../../../src/records/batch.ts'
import { SeededRandom } from '../../../src/testkit/world/seeded-random.ts'
import { append, Bench, directory, flush, segmentPath, startEpoch } from '../../log/fixture.ts'
import { damageAt, Media } from './media.ts'
import { whyUnconfirmed } from './unusable-copies.ts'

const kinds = ['header', 'records', 'zeros'] as const

async function foundOn({ disk }: Bench): Promise<Set<number>> {
  const found = new Set<number>()
  for (const segment of segmentFiles(disk.mount(), directory))
    await inspectSegment(disk.mount(), segment, { baseOffset: 0, durableOffset: null }, (bytes, at) => {
      found.add(batch.baseOffset(bytes, at))
    })
  return found
}

/** Writes eight batches of one record, and returns a function that zeroes the first bytes of some. */
async function eightBatches(bench: Bench) {
  const log = await bench.open()
  startEpoch(log)
  for (let n = 0; n < 8; n++) append(log)
  await flush(log)
  await log.close()
  const written = new Media().intactBatches(bench.disk, directory)
  return (...offsets: number[]) => {
    for (const { segment, from } of written.filter(({ offset }) => offsets.includes(offset)))
      bench.disk.damage(segment.path, (bytes) => bytes.fill(0, from, from + 20))
  }
}

t.test('zeros at offset 0 do not hide a run before a damaged header', async (t) => {
  const bench = new Bench()
  const zero = await eightBatches(bench)
  zero(0, 4)
  t.same([...(await foundOn(bench))], [1, 2, 3, 5, 6, 7])
})

t.test('a run is found that continues past the end of its segment', async (t) => {
  const bench = new Bench()
  const zero = await eightBatches(bench)
  zero(1, 7)
  // A kept copy gets such a segment for the batches of the write-ahead log.
  bench.disk.mount().open(segmentPath(5), 'create').close()
  t.same([...(await foundOn(bench))], [0, 2, 3, 4, 5, 6])
})

for (const size of [8, 300])
  t.test(`a run is found between a blank header and ${size} stray bytes`, async (t) => {
    const bench = new Bench()
    const zero = await eightBatches(bench)
    const { segment, from } = new Media().intactBatches(bench.disk, directory)[5]!
    zero(1)
    bench.disk.damage(segment.path, (bytes) =>
      Buffer.concat([bytes.subarray(0, from), Buffer.alloc(size, '.'), bytes.subarray(from)]),
    )
    t.same([...(await foundOn(bench))].slice(0, 4), [0, 2, 3, 4])
  })

/** In each case the same bit flips in two headers. A field is given by the position of its byte for 2^24. */
const [baseOffset, lastOffsetDelta, recordCount, length] = [4, 23, 57, 8]
for (const [name, flips] of Object.entries({
  'an offset delta and the next base offset': [
    [1, lastOffsetDelta],
    [2, baseOffset],
  ],
  'a record count and the next base offset': [
    [1, recordCount],
    [2, baseOffset],
  ],
  'two base offsets after a damaged length': [
    [0, length],
    [1, baseOffset],
    [2, baseOffset],
  ],
}))
  t.test(`later headers outvote ${name}`, async (t) => {
    const bench = new Bench()
    await eightBatches(bench)
    const written = new Media().intactBatches(bench.disk, directory)
    for (const [offset, field] of flips) {
      const { segment, from } = written[offset!]!
      bench.disk.damage(segment.path, (bytes) => bytes.fill(1, from + field!, from + field! + 1))
    }
    t.same(
      [...(await foundOn(bench))].filter((offset) => offset > 0),
      [3, 4, 5, 6, 7],
    )
  })

for (const [side, blank] of [
  ['before', 7],
  ['after', 5],
] as const)
  t.test(`the damaged header ${side} a lone batch shows that its offset is wrong`, async (t) => {
    const bench = new Bench()
    const zero = await eightBatches(bench)
    const written = new Media().intactBatches(bench.disk, directory)
    const flip = (offset: number, field: number, bits: number) => {
      const { segment, from } = written[offset]!
      const at = from + field
      bench.disk.damage(segment.path, (bytes) => bytes.fill(bytes[at]! ^ bits, at, at + 1))
    }
    bench.disk.mount().open(segmentPath(8), 'create').close()
    // Batch 6 claims offset 4, between two damaged batches of which one has a blank header.
    flip(5, batch.batchHeaderSize, 1)
    flip(6, 7, 2)
    flip(7, baseOffset, 1)
    zero(3, 4, blank)
    t.same([...(await foundOn(bench))], [0, 1, 2])
  })

async function problemsOf(seed: number): Promise<string[]> {
  const random = new SeededRandom(seed)
  const bench = new Bench({ settings: { segmentBytesMax: random.chance(0.5) ? 4096 : 1 << 20 } })
  const log = await bench.open()
  startEpoch(log)
  for (let n = 0; n < 24; n++) append(log, { count: 1 + random.below(4), size: random.below(120) })
  await flush(log)
  await log.close()
  const { disk } = bench
  const media = new Media()
  const written = media.intactBatches(disk, directory)
  const kind = kinds[random.below(kinds.length + 1)]
  for (const one of written.filter(() => random.chance(0.35)))
    media.damage(disk, one.segment, damageAt(one, kind ?? kinds[random.below(kinds.length)]!, random), random)

  const found = await foundOn(bench)
  const files = { disk, directory, isKept: true, intact: media.intactBatches(disk, directory) }
  return files.intact
    .filter((one) => !found.has(one.offset) && whyUnconfirmed(one, files) === null)
    .map(({ offset }) => `seed ${seed}: offset ${offset} is not found`)
}

t.test('every batch that a neighbor confirms is found', async (t) => {
  const problems: string[] = []
  // The seeds are fixed, because the same bit may flip in two neighbors, and leave too few headers to outvote them.
  for (let seed = 1; seed <= 300; seed++) problems.push(...(await problemsOf(seed)))
  t.same(problems, [])
})
