/** Writes in the thread pool, and changes of the log while one is in flight. */
import t from 'tap'
import { release } from '../../../src/base/buffer-pool.ts'
import { Faulted } from '../../../src/base/errors.ts'
import type { Log } from '../../../src/log/log.ts'
import type { DiskFault, DiskOperation } from '../../../src/testkit/world/sim-disk.ts'
import { PoisonedBuffers } from '../../support/poisoned-buffers.ts'
import {
  append,
  Bench,
  batchAt,
  directory,
  readAll,
  segmentPath,
  startEpoch,
  votersControlEntry,
} from '../fixture.ts'

const turn = (): Promise<void> => new Promise((resolve) => setImmediate(resolve))

/**
 * A log that writes all batches in the thread pool, to a device that completes an operation only on request.
 */
async function opened(options: ConstructorParameters<typeof Bench>[0] = {}) {
  const held: (() => void)[] = []
  const operations: DiskOperation[] = []
  const trouble: { fault: (operation: DiskOperation) => DiskFault | undefined } = { fault: () => undefined }
  const kinds = new Set(['write'])
  const isHeld = ({ kind, path }: DiskOperation): boolean => kinds.has(kind) && path.endsWith('.log')
  const bench = new Bench({
    threadPoolWriteBytesMin: 1,
    onOperation: (operation) => {
      operations.push(operation)
      return trouble.fault(operation)
    },
    device: async (operation) => {
      if (isHeld(operation)) await new Promise<void>((resolve) => held.push(resolve))
    },
    ...options,
  })
  const log = await bench.open()
  let written = 0
  log.onWritten = () => written++
  startEpoch(log)
  return {
    bench,
    log,
    operations,
    trouble,
    /** How often the log has called `onWritten`. */
    said: () => written,
    /** Lets the operations in progress advance by one step. A write has two. */
    step: async () => {
      for (const go of held.splice(0)) go()
      await turn()
    },
    /** Lets all operations complete, and those that follow from them. */
    land: async () => {
      for (let left = 100; left > 0; left--) {
        for (const go of held.splice(0)) go()
        await turn()
      }
    },
    holdsSyncs: () => void kinds.add('sync'),
  }
}

const values = async (log: Log): Promise<string[]> => (await readAll(log)).map(({ value }) => value)

t.test(
  'a write in flight is read from memory but not counted, and batches appended meanwhile follow in one write',
  async (t) => {
    const { bench, log, operations, said, step, land } = await opened({ partialBytes: () => 512 })
    append(log, { count: 3, size: 160 })
    log.stage()
    for (let i = 0; i < 3; i++) {
      append(log, { count: 2 })
      log.stage()
    }
    t.equal(log.writtenPosition, 1, 'the control entry')
    const all = [...Array(9).keys()].map((offset) => `v${offset}`)
    t.same(await values(log), all)
    await step()
    t.ok((bench.mount.stat(segmentPath(0))?.size ?? 0) > 0, 'some of it is in the file')
    t.equal(log.writtenPosition, 1)
    t.same(await values(log), all)
    t.equal(said(), 0)
    await step()
    t.equal(log.writtenPosition, 4)
    t.same(await values(log), all)
    t.equal(said(), 1)
    await land()
    t.equal(log.writtenPosition, 10)
    t.same(await values(log), all)
    t.equal(said(), 2)
    t.equal(operations.filter(({ kind, path }) => kind === 'write' && path.endsWith('.log')).length, 2)
    t.equal(await log.sync(), 10)
  },
)

t.test('a sync waits for batches appended before it, and for no later ones', async (t) => {
  const { bench, log, land, step } = await opened()
  append(log)
  log.stage()
  append(log)
  const syncing = log.sync()
  let isOver = false
  void syncing.then(() => {
    isOver = true
  })
  let appended = 2
  for (; !isOver && appended < 50; appended++) {
    append(log)
    log.stage()
    await step()
  }
  t.ok(appended < 20, `a steady flow of writes holds no sync up (${appended})`)
  const durable = await syncing
  t.ok(durable >= 3)
  t.equal(log.durablePosition, durable)
  bench.losePower()
  const again = await bench.open()
  t.ok(again.endPosition >= durable)
  await land()
})

t.test('batches that are truncated in flight are removed from the file before the next write', async (t) => {
  for (const [name, position, kept] of [
    ['all of it, and of what was written before', 2, 1],
    ['all of it', 4, 3],
    ['its end', 6, 5],
    ['what waits behind it', 9, 8],
  ] as const) {
    for (const steps of [0, 1]) {
      const { bench, log, step, land } = await opened({ settings: { segmentBytesMax: 100_000 } })
      for (let i = 0; i < 3; i++) append(log)
      log.stage()
      await land()
      for (let i = 0; i < 4; i++) append(log, { size: 100 })
      log.stage()
      append(log)
      append(log)
      log.stage()
      for (let i = 0; i < steps; i++) await step()
      log.truncate(position)
      t.equal(log.endPosition, position)
      startEpoch(log)
      append(log, { size: 30 })
      log.stage()
      await land()
      const wanted = [...Array(kept + 1).keys()].map((offset) => `v${offset}`)
      t.same(await values(log), wanted, `${name}, after ${steps} steps`)
      t.equal(bench.mount.stat(segmentPath(0))?.size, log.sizeBytes, 'and nothing behind')
      await Promise.all([log.sync(), land()])
      bench.kill()
      t.same(await values(await bench.open()), wanted, 'also when it is opened again')
      t.notOk(bench.events.some(({ event }) => event === 'log.tail.cut'))
    }
  }
})

t.test('a segment is deleted when the write in flight that began it is truncated', async (t) => {
  const { bench, log, step, land } = await opened({ settings: { segmentBytesMax: 300 } })
  append(log, { size: 200 })
  log.stage()
  await land()
  append(log, { size: 200 })
  log.stage()
  await step()
  t.ok(bench.mount.stat(segmentPath(1)))
  log.truncate(2)
  await land()
  t.equal(bench.mount.stat(segmentPath(1)), null)
  t.same(
    log.segmentSummaries.map(({ baseOffset }) => baseOffset),
    [0],
  )
  startEpoch(log)
  append(log, { size: 200 })
  log.stage()
  await Promise.all([land(), log.sync()])
  t.same(await values(log), ['v0', 'v1'])
  await log.close()
  t.same(await values(await bench.open()), ['v0', 'v1'])
})

t.test('a truncation of durable batches waits for the write in flight and for the barrier', async (t) => {
  const { log, step, land, operations } = await opened()
  for (let i = 0; i < 4; i++) append(log)
  log.stage()
  await Promise.all([log.sync(), land()])
  append(log)
  log.stage()
  await step()
  const from = operations.length
  log.truncate(3)
  await turn()
  const changes = operations.slice(from).filter(({ kind }) => kind !== 'read')
  t.same(changes, [], 'no file is changed during the write')
  await land()
  const [barrier, cut] = ['barrier', '.log'].map((end) =>
    operations.findIndex(
      ({ kind, path }, i) =>
        i > from && path.endsWith(end) && kind === (end === '.log' ? 'truncate' : 'sync'),
    ),
  ) as [number, number]
  t.ok(barrier > from && cut > barrier, 'the barrier is lowered before the file is truncated')
  t.same(await values(log), ['v0', 'v1'])
})

t.test('after a crash the log has everything written before the write in flight', async (t) => {
  for (const end of ['kill', 'losePower'] as const) {
    for (const steps of [0, 1]) {
      const { bench, log, step, land } = await opened()
      for (let i = 0; i < 3; i++) append(log)
      log.stage()
      await Promise.all([log.sync(), land()])
      for (let i = 0; i < 3; i++) append(log, { size: 40 })
      log.stage()
      for (let i = 0; i < steps; i++) await step()
      bench[end]()
      const again = await bench.open()
      const found = await values(again)
      t.ok(found.length >= 3 && found.length < 6, `${found.length} after ${steps} steps`)
      t.same(found, [...Array(found.length).keys()].map((offset) => `v${offset}`)) // biome-ignore format: one check
    }
  }
})

t.test('a segment file that is created after a sync of the directory survives a power loss', async (t) => {
  for (let seed = 0; seed < 10; seed++) {
    const { bench, log, land, step, holdsSyncs } = await opened({
      seed,
      openMax: 2, // allows one asynchronous operation at a time
      settings: { segmentBytesMax: 200 },
    })
    append(log, { size: 150 })
    log.stage()
    await Promise.all([log.sync(), land()])
    holdsSyncs()
    append(log, { size: 150 })
    log.stage()
    const syncing = log.sync()
    await turn()
    append(log, { size: 150 })
    log.stage()
    const other = bench.files.open('/data/other.log', 'create')
    other.write([Buffer.from('x')], 0)
    const busy = other.sync()
    for (let i = 0; i < 2; i++) await step()
    t.equal(log.writtenPosition, 3, 'the next segment waits for a descriptor')
    await Promise.all([syncing, busy, land()])
    await Promise.all([log.sync(), land()])
    t.equal(log.durablePosition, 4)
    bench.losePower()
    const [again] = await Promise.all([bench.open(), land()])
    t.same(await values(again), ['v0', 'v1', 'v2'])
  }
})

t.test('a failed write is final and reported', async (t) => {
  const { bench, log, trouble, said, land, operations } = await opened()
  append(log)
  log.stage()
  await Promise.all([log.sync(), land()])
  trouble.fault = ({ kind, path }) =>
    kind === 'write' && path.endsWith('.log') ? { code: 'EIO', written: 5 } : undefined
  append(log)
  log.stage()
  append(log)
  log.stage()
  const before = said()
  await land()
  t.equal(said(), before + 1)
  t.match(log.fault, { name: 'Faulted', source: 'disk' })
  t.equal(log.writtenPosition, 2)
  t.throws(() => log.stage(), log.fault as Faulted)
  await t.rejects(log.sync(), Faulted)
  t.same(await values(log), ['v0', 'v1', 'v2'], 'reads continue')
  const from = operations.length
  await log.close()
  t.notOk(operations.slice(from).some(({ kind }) => kind === 'write'))
  trouble.fault = () => undefined
  bench.kill()
  t.same(await values(await bench.open()), ['v0'])
})

t.test('after a sync that fails during a write nothing more is written', async (t) => {
  const { log, trouble, land, operations, step, holdsSyncs } = await opened()
  append(log)
  log.stage()
  await Promise.all([log.sync(), land()])
  append(log)
  log.stage()
  await step()
  await step()
  t.equal(log.writtenPosition, 3)
  holdsSyncs()
  trouble.fault = ({ kind, path }) => (kind === 'sync' && path.endsWith('.log') ? { code: 'EIO' } : undefined)
  const syncing = t.rejects(log.sync(), Faulted)
  await turn()
  append(log)
  log.stage()
  append(log)
  await step()
  await syncing
  const from = operations.length
  await land()
  t.ok(
    operations.slice(from).filter(({ kind }) => kind === 'write').length <= 1,
    'the write in flight completes',
  )
  t.equal(log.writtenPosition, 4)
  await log.close()
})

t.test('buffers are retained until their write has completed', async (t) => {
  const { bench, log, land } = await opened()
  const pool = new PoisonedBuffers()
  for (let offset = 0; offset < 5; offset++) {
    const made = batchAt(offset, 1)
    const bytes = pool.take(made.length)
    made.copy(bytes)
    log.append(bytes)
    log.stage()
    release(bytes)
  }
  t.equal(pool.freeBytes, 0)
  await land()
  t.ok(pool.freeBytes > 0)
  t.same(await values(log), ['v0', 'v1', 'v2', 'v3', 'v4'])
  t.ok(bench.mount.stat(directory))
})

t.test(
  'control entries, advances of the log start, rolls and closing wait for a write in flight',
  async (t) => {
    const { bench, log, land } = await opened({ settings: { segmentBytesMax: 300, segmentMs: 1 } })
    for (let i = 0; i < 6; i++) append(log, { size: 100 })
    log.stage()
    await Promise.all([log.sync(), land()])
    append(log)
    log.stage()
    bench.clock.jump(10)
    t.equal(log.maybeRoll(), false)
    log.appendControlEntry(votersControlEntry([1, 2]), 1)
    append(log)
    log.stage()
    await Promise.all([log.advanceLogStart(4), land()])
    t.equal(bench.mount.stat(segmentPath(0)), null)
    append(log)
    log.stage()
    await Promise.all([log.close(), land()])
    const again = await bench.open()
    t.equal(again.durablePosition, again.endPosition, 'a clean close')
    t.same(await values(again), ['v4', 'v5', 'v6', 'v7', 'v8'])
  },
)

t.test('discarding a log waits for the write in flight and reports no fault', async (t) => {
  const { bench, log, operations, land } = await opened()
  append(log, { count: 2 })
  log.stage()
  append(log, { count: 2 })
  log.stage()
  const before = operations.length
  await Promise.all([log.discard(), land()])
  const kinds = operations.slice(before).map(({ kind }) => kind)
  t.same(kinds, ['write', 'write'], 'a last flush for pinned readers, and no sync')
  t.same(bench.events, [])
  const again = await bench.open()
  t.same(await values(again), ['v0', 'v1', 'v2', 'v3'])
})
