/** The repair of an only replica whose end was durable through the write-ahead log. */
import t from 'tap'
import { salvageLog } from '../../../src/log/recovery/salvage.ts'
import { WalFiles } from '../../../src/log/wal/wal-files.ts'
import { Store } from './fixture.ts'

/** Five batches of two records, of which the segment has synced the first two. */
async function salvagedAfter(damage: (segment: Buffer, batchBytes: number) => Buffer, removed?: string) {
  const store = new Store({ partitions: 1 })
  const { bench, first } = store
  await store.prepare()
  await store.rounds(1)
  await first.log.sync()
  await store.rounds(3)
  const batchBytes = first.log.sizeBytes / 5
  bench.kill()
  bench.disk.damage(`${first.directory}/${'0'.repeat(20)}.log`, (segment) => damage(segment, batchBytes))
  const { mount: disk, files, clock } = bench
  if (removed !== undefined) disk.remove(`${first.directory}/${removed}`)
  const walFiles = await WalFiles.open({ disk, files, dataDir: '/data' })
  const options = { disk, files, clock, walFiles, directory: first.directory, member: 1, onEvent: () => {} }
  const { lost } = await salvageLog({ ...options, hasMachine: false, endOffsetMin: 0 }, () => {})
  await store.start()
  return { lost, end: first.log.end }
}

t.test('the tail is restored after a corrupt batch', async (t) => {
  const salvaged = await salvagedAfter((segment, bytes) => segment.subarray(0, 2 * bytes).fill(1, 70, 80))
  t.same(salvaged, { lost: [{ from: 0, to: 2 }], end: 10 })
})

t.test('a tail that continues nothing is kept at its offsets', async (t) => {
  const salvaged = await salvagedAfter((segment) => segment.subarray(0, 0))
  t.same(salvaged, { lost: [{ from: 0, to: 2 }], end: 10 })
})

t.test('the tail is restored although the journal is lost', async (t) => {
  const salvaged = await salvagedAfter((segment, bytes) => segment.subarray(0, 2 * bytes), 'journal')
  t.same(salvaged, { lost: [], end: 10 })
})

t.test('a torn batch before intact ones is restored', async (t) => {
  const store = new Store({ partitions: 1 })
  const { bench, first } = store
  await store.prepare()
  await store.rounds(4)
  await first.log.sync()
  const torn = (first.log.sizeBytes / 5) * 2 + 70
  bench.kill()
  bench.disk.damage(`${first.directory}/${'0'.repeat(20)}.log`, (segment) => segment.fill(0, torn, torn + 10))
  const { mount: disk, files, clock } = bench
  const walFiles = await WalFiles.open({ disk, files, dataDir: '/data' })
  const options = { disk, files, clock, walFiles, directory: first.directory, member: 1, onEvent: () => {} }
  t.has(await salvageLog({ ...options, hasMachine: false, endOffsetMin: 0 }, () => {}), {
    lost: { length: 0 },
    endOffset: 10,
  })
})
