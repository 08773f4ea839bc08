/** Small batches wait in the ring, and reach their segment files in chunks. */

import t from 'tap'
import { Faulted } from '../../src/base/errors.ts'
import type { Log } from '../../src/log/log.ts'
import type { DiskOperation } from '../../src/testkit/world/sim-disk.ts'
import { whole } from '../support/whole.ts'
import { fixedSpace } from './fixed-space.ts'
import { readAll, recordsOf } from './fixture.ts'
import { type Partition, Store, type StoreOptions } from './wal/fixture.ts'

const mebibyte = 1 << 20

/** Each log has synced its first batch. */
async function prepared(options: StoreOptions = {}): Promise<Store> {
  const store = new Store({ partitions: 1, ringBytes: 4 * mebibyte, fileBytes: 16 * mebibyte, ...options })
  await store.prepare()
  store.operations = []
  return store
}

/** After `stall`, no flush ends until `resume`. */
async function stallable(options: StoreOptions) {
  let resume = (): void => {}
  let stalled = Promise.resolve()
  const device = (operation: DiskOperation) => (isSegmentWrite(operation) ? stalled : Promise.resolve())
  const store = await prepared({ threadPoolWriteBytesMin: 1, device, ...options })
  const stall = (): void => {
    stalled = new Promise((resolve) => {
      resume = resolve
    })
  }
  return { store, stall, resume: () => resume() }
}

const isSegmentWrite = ({ kind, path }: DiskOperation) => kind === 'write' && path.endsWith('.log')
const segmentWrites = (store: Store) => store.operations.filter(isSegmentWrite).map(({ bytes }) => bytes)
const values = async (log: Log, maxBytes?: number) =>
  (await readAll(log, 0, maxBytes)).map(({ value }) => value)
const upTo = (end: number) => Array.from({ length: end }, (_, offset) => `v${offset}`)

t.test('committed batches are read from memory, and survive a killed process', async (t) => {
  const store = await prepared()
  const { log } = store.first
  await store.rounds(20)
  t.same(segmentWrites(store), [])
  for (const maxBytes of [1, 700, mebibyte]) t.same(await values(log, maxBytes), upTo(42))
  t.match(await log.offsetForTime(1030, log.end), { offset: 30 })
  store.bench.kill()
  await store.start()
  t.same(await values(store.first.log), upTo(42))
})

t.test('a segment is written in chunks of 256 KiB', async (t) => {
  const store = await prepared()
  for (let round = 0; round < 8; round++) {
    for (let i = 0; i < 100; i++) {
      store.first.append({ size: 400 })
      store.first.log.stage()
    }
    await store.first.commit()
  }
  t.same(
    segmentWrites(store).map((bytes) => Math.floor(bytes / 1024)),
    [256, 256],
  )
})

t.test('a batch is in its file after a second', async (t) => {
  const store = await prepared({ partitions: 20 })
  await store.rounds(2)
  await store.bench.clock.advance(1000)
  for (let turn = 0; turn < 4; turn++) await store.settle()
  t.equal(segmentWrites(store).length, 20)
  t.ok(store.partitions.every(({ log }) => log.unwrittenBytes === 0))
})

t.test('a batch counts as written after its commit round, or after a flush', async (t) => {
  const { first } = await prepared()
  const { log } = first
  first.append()
  log.stage()
  t.same([log.readablePosition, log.writtenPosition], [5, 3])
  await first.commit()
  t.equal(log.writtenPosition, 5)
  first.append()
  log.stage()
  log.flush()
  t.same([log.writtenPosition, log.durablePosition], [7, 5])
})

t.test('a commit round begins in the turn that writes the log', async (t) => {
  const store = await prepared()
  await store.rounds(1)
  await store.settle()
  store.first.append()
  store.first.log.stage()
  const rounds = store.metrics.rounds
  const atNextTurn = new Promise((resolve) => setImmediate(() => resolve(store.metrics.rounds)))
  t.equal(await atNextTurn, rounds + 1)
})

t.test('what a reader has got does not change when the ring is reused', async (t) => {
  const store = await prepared({ ringBytes: 0 })
  await store.rounds(1)
  const { batches } = await store.first.log.read(2, { boundOffset: 4, maxBytes: mebibyte, minOne: true })
  await store.rounds(50)
  t.match(batches.flatMap(recordsOf), whole([{ value: 'v2' }, { value: 'v3' }]))
})

t.test('pinned batches that are only in memory stay readable after the log is discarded', async (t) => {
  const store = await prepared()
  const { log } = store.first
  await store.rounds(5)
  const limits = { boundOffset: log.end, maxBytes: mebibyte }
  const pinned = log.pinExtent(0, limits)
  t.match(await pinned?.read(0, 0, mebibyte), { nextOffset: 12 })
  await log.discard()
  t.match(await pinned?.read(0, 0, mebibyte), { nextOffset: 12 })
  pinned?.release()
})

t.test('a full ring makes writes wait, without a sync of their segments', async (t) => {
  const { store, stall, resume } = await stallable({ ringBytes: 0 })
  const { log } = store.first
  stall()
  await store.rounds(8)
  store.first.append()
  const committing = store.first.commit()
  await store.settle()
  t.same([log.endPosition, log.readablePosition, log.needsSync], [21, 19, false])
  resume()
  await committing
  t.notOk(store.operations.some(({ kind, path }) => kind === 'sync' && path.endsWith('.log')))
  t.same(await values(log), upTo(20))
})

t.test('a sync that overlaps the discarding of a log leaves it intact', async (t) => {
  const { store, stall, resume } = await stallable({ ringBytes: 0 })
  const { first } = store
  stall()
  await store.rounds(8)
  first.append()
  first.log.stage()
  const ending = Promise.all([first.log.sync(), first.log.discard()])
  await store.settle()
  resume()
  await ending
  t.same(await store.problemsAfterKill(), [])
})

t.test('large batches stay in the queue while a flush is far behind', async (t) => {
  const { store, stall, resume } = await stallable({ segmentBytesMax: 64 * mebibyte })
  const { log } = store.first
  stall()
  for (let i = 0; i < 12; i++) {
    store.first.append({ count: 1, size: 1_000_000 })
    log.stage()
  }
  t.same([log.end, log.offsetAt(log.readablePosition)], [14, 11], 'so no majority can commit them')
  resume()
  await store.first.commit()
  t.equal(log.unwrittenBytes, 0)
})

t.test('a truncation removes batches that are only in memory', async (t) => {
  const store = await prepared()
  const { first } = store
  await store.rounds(4)
  first.truncate(2)
  first.epoch()
  await store.rounds(2)
  t.same(await values(first.log), upTo(10))
  t.equal(
    store.bench.mount.stat(`${first.directory}/${'0'.repeat(20)}.log`)?.size,
    first.log.sizeBytes - first.log.unwrittenBytes,
  )
  t.same(await store.problemsAfterPowerLoss(), [])
})

t.test('a truncation into a flush in progress leaves no hold on the ring', async (t) => {
  const store = await prepared({ partitions: 2, ringBytes: 0, threadPoolWriteBytesMin: 1 })
  const [idle, busy] = store.partitions as [Partition, Partition]
  await store.rounds(2, [idle])
  idle.log.flush()
  idle.append()
  idle.log.stage()
  idle.truncate(2)
  await store.rounds(20, [busy])
  t.same(await values(busy.log), upTo(42))
})

for (const code of ['ENOSPC', 'EIO']) {
  t.test(
    `after ${code} in a flush, committed batches stay readable and durable, and other logs continue`,
    async (t) => {
      const store = await prepared({ partitions: 2, ringBytes: 0, fileBytes: 65_536 })
      const [sick, healthy] = store.partitions as [Partition, Partition]
      await store.rounds(2)
      store.fault = (operation) =>
        isSegmentWrite(operation) && operation.path.startsWith(sick.directory)
          ? { code, written: 10 }
          : undefined
      await store.rounds(60, [healthy])
      t.type(sick.log.fault ?? sick.log.writeStall, Faulted)
      t.same(await values(sick.log), upTo(6))
      t.same(await values(healthy.log), upTo(126))
      store.fault = () => undefined
      t.same(await store.problemsAfterPowerLoss(), [])
    },
  )
}

t.test('the disk space of batches in memory is not given to others', async (t) => {
  const store = new Store({ partitions: 2, ringBytes: mebibyte })
  let allowedBytes = Infinity
  store.bench.space = fixedSpace({ progress: () => allowedBytes })
  await store.prepare()
  allowedBytes = 4 * store.first.log.sizeBytes
  await store.rounds(2)
  t.equal(store.first.log.writeStall, null)
  store.first.append()
  store.first.log.stage()
  t.not(store.first.log.writeStall, null, 'the four batches of both logs have used the allowance')
})

t.test('batches in memory that exceed their own allowance do not stall a more urgent log', async (t) => {
  const store = new Store({ partitions: 2, ringBytes: mebibyte })
  const [topic, coordinator] = store.partitions as [Partition, Partition]
  const allowed = { progress: Infinity, coordinator: Infinity }
  store.bench.space = fixedSpace({ progress: () => allowed.progress, coordinator: () => allowed.coordinator })
  await store.start([topic])
  store.openOptions = { purpose: 'coordinator' }
  await store.open(coordinator)
  for (const partition of store.partitions) partition.epoch()
  await store.rounds(1)
  const batchBytes = topic.log.sizeBytes
  await store.rounds(10, [topic])
  Object.assign(allowed, { progress: batchBytes, coordinator: 3 * batchBytes })
  await t.resolves(store.rounds(2, [coordinator]))
  allowed.coordinator = batchBytes
  await t.rejects(store.rounds(1, [coordinator]), /reserved for deletions/)
})

t.test('a full disk that refuses a block of the index does not interrupt a write', async (t) => {
  const store = await prepared()
  store.fault = ({ kind, path }) =>
    kind === 'write' && path.endsWith('.index') ? { code: 'ENOSPC' } : undefined
  for (let i = 0; i < 600; i++) store.first.append({ size: 100 })
  await store.first.commit()
  t.ok(store.operations.some(({ path }) => path.endsWith('.index')))
  t.same(await values(store.first.log), upTo(1202))
})

t.test('a flush that stalls an idle log tells its owner, who must sync it to resume', async (t) => {
  const store = await prepared()
  const { log } = store.first
  await store.rounds(2)
  store.fault = (operation) => (isSegmentWrite(operation) ? { code: 'ENOSPC', written: 0 } : undefined)
  let stall: Faulted | null = null
  log.onWritten = () => {
    stall = log.writeStall
  }
  t.notOk(log.maybeRoll(log.end))
  t.type(stall, Faulted)
})

for (const hasQueuedBatch of [false, true]) {
  t.test(
    `deleting batches that a full disk keeps in memory frees their segment; queued: ${hasQueuedBatch}`,
    async (t) => {
      const store = await prepared()
      const { log } = store.first
      await store.rounds(2)
      store.fault = (operation) => (isSegmentWrite(operation) ? { code: 'ENOSPC', written: 0 } : undefined)
      log.flush()
      const { end } = log
      if (hasQueuedBatch) store.first.append()
      await log.advanceLogStart(end)
      t.equal(log.sizeBytes, 0)

      store.fault = () => undefined
      store.first.append()
      t.equal(await log.sync(), log.endPosition)
      const expected = upTo(log.end).slice(end)
      store.bench.losePower()
      await store.start()
      t.same(
        (await readAll(store.first.log)).map(({ value }) => value),
        expected,
      )
    },
  )
}
