/** What a start does with the batches of the write-ahead log when the segments that they continue are damaged. */
import t from 'tap'
import { segmentPath } from '../../../src/log/files/names.ts'
import type { TailKeeper } from '../../../src/log/recovery/doubtful-tail.ts'
import * as batch from '../../../src/records/batch.ts'
import { compactionOptions } from '../compaction/keyed-log.ts'
import { Store } from './fixture.ts'

/** Starts after a kill, and returns the base offsets of the batches that were kept. Each batch has two records. */
async function keptAtStart(store: Store): Promise<number[]> {
  const offsets: number[] = []
  const tailKeeper: TailKeeper = {
    async doubt() {},
    async keep({ segments }) {
      for (const segment of segments)
        for await (const batches of segment.read())
          for (const bytes of batches)
            if (batch.baseOffset(bytes, 0) > 0) offsets.push(batch.baseOffset(bytes, 0))
    },
    async release() {
      offsets.length = 0
    },
  }
  store.openOptions = { tailKeeper }
  await store.start()
  return offsets
}

function damage({ bench, first }: Store, change: (segment: Buffer) => Buffer): void {
  bench.disk.damage(segmentPath(first.directory, 0), change)
}

t.test('the batches are kept if the only segment is erased', async (t) => {
  const store = new Store({ partitions: 1 })
  await store.prepare()
  await store.rounds(2)
  store.bench.kill()
  damage(store, (segment) => segment.fill(0))
  store.bench.disk.damage(`${store.first.directory}/barrier`, (bytes) => bytes.fill(0xa5))
  t.strictSame(await keptAtStart(store), [2, 4])
})

for (const [tail, filler] of [
  ['erased', 0],
  ['overwritten', 0xa5],
] as const) {
  t.test(
    `the batches after a control entry are kept if the segment is ${tail} before that entry`,
    async (t) => {
      const store = new Store({ partitions: 1 })
      const { bench, first } = store
      await store.prepare()
      const syncedBytes = first.log.sizeBytes
      let barrier = Buffer.alloc(0)
      bench.disk.damage(`${first.directory}/barrier`, (bytes) => (barrier = Buffer.from(bytes)))
      await store.rounds(1)
      first.epoch()
      await first.commit()
      // The first write after a control entry bypasses the write-ahead log.
      await store.rounds(3)
      bench.kill()
      bench.disk.damage(`${first.directory}/barrier`, () => Buffer.from(barrier))
      damage(store, (segment) => segment.fill(filler, syncedBytes))
      t.strictSame(await keptAtStart(store), [6, 8])
      t.equal(first.log.end, 4)
    },
  )
}

t.test('a hole is not filled with a value that compaction has removed', async (t) => {
  const store = new Store({ partitions: 1 })
  const { bench, first } = store
  await store.start()
  first.epoch()
  first.append({ count: 1 })
  await first.commit()
  const firstBytes = first.log.sizeBytes
  for (const _ of ['old', 'new']) {
    first.append({ key: Buffer.from('other') })
    await first.commit()
    first.log.maybeRoll(Infinity)
  }
  await store.rounds(1)
  await first.log.compact({ ...compactionOptions, boundOffset: 5 })
  bench.kill()
  damage(store, (segment) => segment.fill(0xa5, firstBytes))
  store.openOptions = { allowsHoles: true }
  await store.start()
  t.strictSame(first.log.damage, [{ offset: 1, endOffset: 5 }])
})
