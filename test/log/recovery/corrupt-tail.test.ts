// @slow
/** Above its recovery point, an only replica truncates only what an interrupted write can explain. */
import t from 'tap'
import { Faulted } from '../../../src/base/errors.ts'
import * as names from '../../../src/log/files/names.ts'
import { batchHeaderSize } from '../../../src/records/batch.ts'
import { batchPositions } from '../../../src/records/scan.ts'
import { append, Bench, flush, readAll, segmentPath, startEpoch } from '../fixture.ts'
import { Store } from '../wal/fixture.ts'

/** Changes a segment, given the positions of its batches with the offsets 1 to 3, which lie above the recovery point. */
type Change = (bytes: Buffer, batches: number[]) => Buffer

async function killed(change: Change, firstSize = 40, count = 1): Promise<Bench> {
  const bench = new Bench({ isReplicated: false, settings: { segmentBytesMax: 1 << 20 } })
  const log = await bench.open()
  startEpoch(log)
  append(log, { size: firstSize })
  await flush(log)
  for (let i = 0; i < 3; i++) append(log, { size: 1500, count })
  log.stage()
  log.flush()
  bench.kill()
  bench.disk.damage(segmentPath(0), (bytes) =>
    change(bytes, [...batchPositions(bytes.subarray(0, log.sizeBytes))].slice(1)),
  )
  return bench
}

async function outcomeOf(bench: Bench): Promise<number | 'refused'> {
  const before = bench.disk.bytesOf(segmentPath(0))
  try {
    return (await bench.open()).end
  } catch (error) {
    const isUnchanged = bench.disk.bytesOf(segmentPath(0)).equals(before)
    if (error instanceof Faulted && error.source === 'bytes' && isUnchanged) return 'refused'
    throw error
  }
}

const flip = (bytes: Buffer, at: number, mask = 1): Buffer => bytes.fill(bytes[at]! ^ mask, at, at + 1)

t.test('a flipped bit is refused', async (t) => {
  const truncated: string[] = []
  for (const index of [0, 1, 2]) {
    for (const at of [...Array(batchHeaderSize).keys(), 700]) {
      for (const mask of at >= 12 && at < 16 ? [1, 2, 128] : [1]) {
        const bench = await killed((bytes, batches) => flip(bytes, batches[index]! + at, mask))
        if ((await outcomeOf(bench)) !== 'refused') truncated.push(`batch ${index}, byte ${at}, mask ${mask}`)
      }
    }
  }
  t.strictSame(truncated, [])
})

t.test('a power loss during the first write of an epoch needs no operator', async (t) => {
  for (let seed = 0; seed < 60; seed++) {
    const bench = new Bench({ seed, isReplicated: false })
    const log = await bench.open()
    const synced = seed % 2
    if (synced > 0) {
      startEpoch(log)
      append(log)
      await flush(log)
    }
    startEpoch(log)
    append(log)
    log.stage()
    log.flush()
    bench.losePower()
    t.ok((await bench.open()).end >= synced)
  }
})

const outcomes: Record<string, [Change, number | 'refused']> = {
  'a sector of garbage': [(bytes) => bytes.fill(0xa5, 512, 1024), 'refused'],
  'a header of zeros in a written sector': [(bytes, [at]) => bytes.fill(0, at, at! + 61), 'refused'],
  'garbage after the last batch': [(bytes) => Buffer.concat([bytes, Buffer.alloc(100, 0xa5)]), 4],
  'a sector of zeros': [(bytes) => bytes.fill(0, 512, 1024), 1],
  'a file that ends in a batch': [(bytes, [, at]) => bytes.subarray(0, at! + 700), 2],
}
for (const [name, [change, outcome]] of Object.entries(outcomes))
  t.test(`${name}: ${outcome}`, async (t) => t.equal(await outcomeOf(await killed(change)), outcome))

t.test('the leading zeros of a base offset are no unwritten sector', async (t) => {
  const positions = new Set<number>()
  for (let size = 425; size < 445; size++) {
    const bench = await killed((bytes, [at]) => {
      positions.add(at!)
      return flip(bytes, at! + 700)
    }, size)
    t.equal(await outcomeOf(bench), 'refused')
  }
  t.ok(positions.has(505) && positions.has(511))
})

t.test('a salvage does not reuse the offset of a corrupt last batch', async (t) => {
  for (const at of [9, 12, 15, 700]) {
    const bench = await killed((bytes, batches) => flip(bytes, batches[2]! + at))
    const { lost, endOffset } = await bench.salvage()
    t.strictSame([lost, endOffset, await outcomeOf(bench)], [[{ from: 3, to: 4 }], 4, 4])
  }
})

t.test(
  'a salvage keeps the batch after a flipped epoch, and reuses no offset of a larger batch',
  async (t) => {
    for (const index of [1, 2]) {
      const bench = await killed((bytes, batches) => flip(bytes, batches[index]! + 14), 40, 3)
      const { lost } = await bench.salvage()
      t.strictSame([lost, await outcomeOf(bench)], [[{ from: 1 + 3 * index, to: 4 + 3 * index }], 10])
    }
  },
)

t.test(
  'several batches with the same wrong epoch are refused, and a salvage reuses none of their offsets',
  async (t) => {
    for (const mask of [1, 2]) {
      for (const first of [0, 1]) {
        const bench = await killed((bytes, batches) => {
          for (const at of batches.slice(first, first + 2)) flip(bytes, at + 15, mask)
          return bytes
        })
        t.equal(await outcomeOf(bench), 'refused')
        await bench.salvage()
        t.equal(await outcomeOf(bench), 4)
      }
    }
  },
)

t.test('the write-ahead log restores a corrupt batch without an operator', async (t) => {
  const places = [
    (bytes: Buffer) => bytes.lastIndexOf('v2'),
    (bytes: Buffer) => bytes.lastIndexOf('v5'),
    (bytes: Buffer) => [...batchPositions(bytes)].at(-1)! + 14,
  ]
  for (const place of places) {
    const store = new Store({ partitions: 1, isReplicated: false })
    const { bench, first } = store
    await store.prepare()
    await store.rounds(2)
    first.log.flush()
    const records = await readAll(first.log)
    const { sizeBytes } = first.log
    bench.kill()
    bench.disk.damage(names.segmentPath(first.directory, 0), (bytes) =>
      flip(bytes, place(bytes.subarray(0, sizeBytes))),
    )
    await store.start()
    t.strictSame(await readAll(first.log), records)
  }
})
