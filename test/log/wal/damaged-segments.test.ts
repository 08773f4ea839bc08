/** What a start does with the batches of the write-ahead log when the segments that they continue are damaged. */
import t from 'tap'
import { journalName, segmentPath } from '../../../src/log/files/names.ts'
import type { TailKeeper } from '../../../src/log/recovery/doubtful-tail.ts'
import { planSalvage, salvageLog } from '../../../src/log/recovery/salvage.ts'
import { restoreTail } from '../../../src/log/recovery/wal-restore.ts'
import { openLog } from '../../../src/log/segmented-log.ts'
import { WalFiles } from '../../../src/log/wal/wal-files.ts'
import * as batch from '../../../src/records/batch.ts'
import { whole } from '../../support/whole.ts'
import { compactionOptions } from '../compaction/keyed-log.ts'
import { readAll } from '../fixture.ts'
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

/** Three synced segments of four batches, at the offsets 0, 8 and 16. The write-ahead log lacks the first of each. */
async function killedWithThreeSegments() {
  const store = new Store({ partitions: 1 })
  const { bench, first } = store
  await store.prepare()
  await store.rounds(3)
  const batchBytes = first.log.sizeBytes / 4
  for (const _ of [8, 16]) {
    first.log.maybeRoll(Infinity)
    await store.rounds(4)
  }
  await first.log.sync()
  const stored = await readAll(first.log)
  bench.kill()
  return { store, stored, batchBytes }
}

async function salvageOptions({ bench: { mount: disk, files, clock }, first: { directory } }: Store) {
  const walFiles = await WalFiles.open({ disk, files, dataDir: '/data' })
  return {
    disk,
    files,
    clock,
    walFiles,
    directory,
    member: 1,
    hasMachine: false,
    endOffsetMin: 0,
    onEvent() {},
  }
}

const filesOf = ({ bench, first }: Store, suffix: string): number[] =>
  bench.mount
    .list(first.directory)
    .filter((name) => name.endsWith(suffix))
    .map((name) => Number.parseInt(name, 10))
    .sort((a, b) => a - b)

for (const allowsHoles of [false, true]) {
  t.test(
    `a start restores a batch of an old segment, ${allowsHoles ? 'with' : 'without'} peers`,
    async (t) => {
      const { store, stored, batchBytes } = await killedWithThreeSegments()
      damage(store, (segment) => segment.fill(0xa5, 2 * batchBytes - 9, 2 * batchBytes - 8))
      store.openOptions = { allowsHoles }
      await store.start()
      t.strictSame(await readAll(store.first.log), stored)
    },
  )
}

for (const [place, lost] of [
  ['in the middle', 1],
  ['at the end', 3],
] as const)
  for (const ending of ['kill', 'clean shutdown'])
    t.test(
      `a start after a ${ending} leaves no stray bytes in a large hole ${place} of a segment`,
      async (t) => {
        const { store, batchBytes } = await killedWithThreeSegments()
        const { bench, first } = store
        const path = segmentPath(first.directory, 0)
        const intact = Buffer.from(bench.disk.bytesOf(path))
        // A patched copy keeps all bytes of a hole for each part that stays. A start without the write-ahead log indexes that layout.
        const parts = [
          intact.subarray(0, lost * batchBytes),
          Buffer.alloc(3 * batchBytes, 0xa5),
          intact.subarray((lost + 1) * batchBytes),
        ]
        damage(store, () => Buffer.concat(parts))
        const { mount: disk, files, clock, settings } = bench
        const { directory } = first
        const log = await openLog({
          world: { disk, clock },
          files,
          settings,
          directory,
          allowsHoles: true,
          onEvent() {},
        })
        if (ending === 'clean shutdown') await log.close()
        bench.kill()
        store.openOptions = { allowsHoles: true }
        await store.start()
        t.strictSame(Buffer.from(bench.disk.bytesOf(path)), intact)
      },
    )

t.test('the plan of a repair leaves the only record of the end of an idle log', async (t) => {
  const store = new Store({ partitions: 1 })
  const { bench, first } = store
  await store.prepare()
  await store.rounds(3)
  first.epoch()
  await first.commit()
  await store.rounds(1)
  const batchBytes = first.log.sizeBytes / 5
  await first.log.shortenRecovery(true)
  bench.kill()
  bench.disk.damage(`${first.directory}/barrier`, (bytes) => bytes.fill(0xa5))
  // The write-ahead log has the second batch, but not the last.
  for (const end of [2 * batchBytes, 5 * batchBytes])
    damage(store, (segment) => segment.fill(0xa5, end - 9, end - 8))
  await planSalvage(await salvageOptions(store))
  t.has(await salvageLog(await salvageOptions(store), () => {}), { endOffset: 10, isEndKnown: true })
})

/** Damages the first two batches, of which the write-ahead log has only the second. */
async function withStrandedBatch(): Promise<Store> {
  const { store, batchBytes } = await killedWithThreeSegments()
  for (const end of [batchBytes, 2 * batchBytes])
    damage(store, (segment) => segment.fill(0xa5, end - 9, end - 8))
  return store
}

t.test('an only replica leaves a batch inside a hole to the repair', async (t) => {
  const store = await withStrandedBatch()
  await t.rejects(store.start(), /only the write-ahead log has/)
  const { lost } = await salvageLog(await salvageOptions(store), () => {})
  t.strictSame(lost, [{ from: 0, to: 2 }])
  await store.start()
  t.equal((await readAll(store.first.log)).length, 22)
})

t.test('a replica with peers sets a batch inside a hole aside', async (t) => {
  const store = await withStrandedBatch()
  store.openOptions = { allowsHoles: true }
  await store.start()
  t.strictSame(filesOf(store, '.cut'), [2])
})

t.test('a repair after a start keeps the batches of a missing newest segment', async (t) => {
  const { store, stored } = await killedWithThreeSegments()
  store.bench.mount.remove(segmentPath(store.first.directory, 16))
  await t.rejects(store.start(), /Damage below the durable end/)
  t.strictSame((await planSalvage(await salvageOptions(store))).lost, [{ from: 16, to: 18 }])
  t.strictSame([filesOf(store, '.log'), filesOf(store, '.tmp')], [[0, 8], []], 'a dry run adds no file')
  await salvageLog(await salvageOptions(store), () => {})
  await store.start()
  t.strictSame((await readAll(store.first.log)).slice(-6), stored.slice(-6))
})

t.test('a log that is moved aside gets the batches of a missing newest segment', async (t) => {
  const { store } = await killedWithThreeSegments()
  store.bench.mount.remove(segmentPath(store.first.directory, 16))
  await restoreTail(await salvageOptions(store))
  t.strictSame(filesOf(store, '.log'), [0, 8, 18])
})

t.test('a log that is moved aside gets its newest batches without its control log', async (t) => {
  const { store } = await killedWithThreeSegments()
  const { directory } = store.first
  store.bench.mount.remove(`${directory}/${journalName}`)
  store.bench.disk.damage(segmentPath(directory, 16), (bytes) => bytes.subarray(0, batch.batchSize(bytes, 0)))
  const { member: _, ...options } = await salvageOptions(store)
  await restoreTail(options)
  const segment = store.bench.disk.bytesOf(segmentPath(directory, 16))
  t.equal(batch.baseOffset(segment, batch.batchSize(segment, 0)), 18)
})

t.test('a repair sets the batches aside if no control log confirms them', async (t) => {
  const { store } = await killedWithThreeSegments()
  await store.bench.mount.removeFolder(store.first.directory)
  await salvageLog(await salvageOptions(store), () => {})
  t.strictSame(filesOf(store, '.cut'), [2, 10, 18])
})

t.test('a doubtful tail is reported with the size of its truncation', async (t) => {
  const store = new Store({ partitions: 1 })
  await store.prepare()
  const syncedBytes = store.first.log.sizeBytes
  store.bench.kill()
  damage(store, (segment) =>
    Buffer.concat([segment.subarray(0, syncedBytes), Buffer.alloc(200, 0xa5).fill(0, 199)]),
  )
  const sizes: unknown[] = []
  const tailKeeper: TailKeeper = {
    async doubt() {},
    keep: async ({ bytes }) => void sizes.push(bytes),
    async release() {},
  }
  store.openOptions = { tailKeeper }
  await store.start()
  t.strictSame(sizes, [200])
  t.match(
    store.events.filter(({ event }) => event === 'log.tail.cut'),
    whole([{ bytes: 200 }]),
  )
})

t.test('a damaged checksum that recovery has not seen does not stop the replay', async (t) => {
  const store = new Store({ partitions: 1 })
  await store.prepare()
  const syncedBytes = store.first.log.sizeBytes
  await store.rounds(2)
  store.bench.kill()
  damage(store, (segment) => segment.fill(0, syncedBytes))
  const crcAt = 17
  store.openOptions = {
    onEvent: ({ event }) =>
      event === 'log.recovered' && damage(store, (segment) => segment.fill(0, crcAt, crcAt + 4)),
  }
  await store.start()
  t.equal(store.first.log.end, 6)
})
