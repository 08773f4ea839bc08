/** A log that is not open has no open file. On Windows, one would keep its directory from being deleted or moved aside. */
import t from 'tap'
import { Store, unlessFaulted } from './wal/fixture.ts'

const firstSegment = `${'0'.repeat(20)}.log`
const walFilesOpen = 1

/** A log of three batches, of which the segment has synced only the first. */
async function prepared(): Promise<Store> {
  const store = new Store({ partitions: 1, segmentBytesMax: 500 })
  await store.prepare()
  await store.rounds(2)
  store.first.log.flush()
  return store
}

function crash({ bench, first }: Store, segmentBytes: number): void {
  bench.kill()
  bench.disk.damage(`${first.directory}/${firstSegment}`, (bytes) => bytes.subarray(0, segmentBytes))
}

for (const code of ['ENOSPC', 'EIO']) {
  t.test(`after ${code} at any write of its recovery and replay, until it is opened again`, async (t) => {
    for (let failing = 1; ; failing++) {
      const store = await prepared()
      crash(store, store.first.log.sizeBytes - 1)
      let writes = 0
      store.fault = ({ kind }) => (kind === 'write' && ++writes >= failing ? { code } : undefined)
      await store.start().catch(unlessFaulted)
      if (writes < failing) return t.ok(failing > 3, 'several writes have failed')
      t.equal(store.bench.files.openCount, walFilesOpen, `write ${failing}`)
      store.fault = () => undefined
      await store.open(store.first)
      t.equal(store.first.log.end, 6)
    }
  })
}

t.test('after it was found damaged', async (t) => {
  const store = await prepared()
  crash(store, 10)
  await t.rejects(store.start(), { source: 'bytes', message: /durable/ })
  t.equal(store.bench.files.openCount, walFilesOpen)
})

t.test('after it was discarded between a roll and its sync', async (t) => {
  const { bench, first } = await prepared()
  first.append({ size: 200 })
  first.log.stage()
  t.equal(first.log.segmentSummaries.length, 2)
  await first.log.discard()
  t.equal(bench.files.openCount, walFilesOpen)
})
