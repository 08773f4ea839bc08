/** A log whose disk is full, or which gets no descriptor: it goes on when there is room, without a restart. */

import t from 'tap'
import type { Faulted } from '../../src/base/errors.ts'
import { journalName, temporarySuffix } from '../../src/log/files/names.ts'
import type { DiskOperation } from '../../src/testkit/world/sim-disk.ts'
import { fixedSpace } from './fixed-space.ts'
import { append, Bench, flush, readAll, startEpoch } from './fixture.ts'

const codeOf = (error: Faulted | null): unknown => (error?.cause as NodeJS.ErrnoException | undefined)?.code

/** A disk on which, from the write `from` on, only `written` more bytes fit, until there is room. */
function bench(options: { threadPoolWriteBytesMin: number }) {
  const disk = { from: Infinity, written: 0, writes: 0, code: 'ENOSPC' }
  const needsRoom = ({ kind }: DiskOperation): boolean => kind === 'write' || kind === 'create'
  const made = new Bench({
    ...options,
    onOperation: (operation) => {
      if (!needsRoom(operation) || disk.writes++ < disk.from) return undefined
      const written = Math.min(disk.written, operation.bytes)
      disk.written = 0
      return { code: disk.code, written }
    },
  })
  return { bench: made, disk }
}

t.test(
  'a disk that is full at any write: nothing is lost, and the log goes on when there is room',
  async (t) => {
    for (const threadPoolWriteBytesMin of [Infinity, 1]) {
      for (let full = 0; full < 40; full++) {
        const { bench: made, disk } = bench({ threadPoolWriteBytesMin })
        const log = await made.open()
        startEpoch(log)
        for (let i = 0; i < 3; i++) append(log, { count: 2 })
        await flush(log)
        disk.from = disk.writes + full
        disk.written = full * 13
        disk.code = full % 2 === 0 ? 'ENOSPC' : 'EDQUOT'
        for (let i = 0; i < 20; i++) {
          append(log, { size: 90 })
          if (i === 9) await log.advanceLogStart(4)
          await flush(log)
        }
        const name = `full at write ${full}, thread pool from ${threadPoolWriteBytesMin} bytes`
        t.equal(log.fault, null, name)
        if (disk.writes > disk.from) t.equal(codeOf(log.writeStall), disk.code, name)
        const readable = await readAll(log)
        t.ok(readable.length >= 2, `${name}: readers are served`)
        disk.from = Infinity
        t.equal(await log.sync(), log.endPosition, name)
        t.equal(log.writeStall, null, name)
        t.equal((await readAll(log)).length, 26 - 4, name)
        made.losePower()
        const again = await made.open()
        t.same(
          (await readAll(again)).map(({ value }) => value),
          Array.from({ length: 22 }, (_, i) => `v${i + 4}`),
          name,
        )
      }
    }
  },
)

t.test('records wait while the rest of the disk is kept for deletions', async (t) => {
  const made = new Bench()
  let isAllowed = true
  made.space = fixedSpace({ optional: () => 0, progress: () => (isAllowed ? Infinity : 0) })
  const log = await made.open()
  startEpoch(log)
  append(log)
  await flush(log)
  isAllowed = false
  append(log)
  await flush(log)
  t.match(log.writeStall?.message, /reserved for deletions/)
  await log.advanceLogStart(1)
  t.equal(log.start, 1, 'a deletion does not wait')
  isAllowed = true
  t.equal(await log.sync(), log.endPosition)
  t.equal((await readAll(log)).length, 1)
})

/** A test bench whose logs reject any append larger than `space.bytesMax`. */
function benchWithLimit() {
  const made = new Bench({ settings: { segmentBytesMax: 1 << 20 } })
  const space = { bytesMax: Infinity }
  made.space = fixedSpace({ optional: () => 0, progress: () => space.bytesMax })
  return { made, space }
}

t.test('batches that do not fit on the disk together are written in parts', async (t) => {
  const { made, space } = benchWithLimit()
  const log = await made.open()
  startEpoch(log)
  space.bytesMax = 2 * append(log, { count: 2 }).length
  for (let i = 0; i < 6; i++) append(log, { count: 2 })
  t.equal(await flush(log), log.endPosition)
  made.losePower()
  t.equal((await readAll(await made.open())).length, 14)
})

t.test('a write that waits for space does not keep the deleted records of its segment', async (t) => {
  const { made, space } = benchWithLimit()
  const log = await made.open()
  const sequenced = (baseSequence: number) => ({ producerId: 7, producerEpoch: 0, baseSequence })
  startEpoch(log)
  for (let i = 0; i < 3; i++) append(log, sequenced(i))
  await flush(log)
  space.bytesMax = 0
  const waiting = Buffer.from(append(log, sequenced(3)))
  await flush(log)
  await log.advanceLogStart(3)
  t.equal(log.sizeBytes, 0)
  t.match(log.producers.check(waiting), { baseOffset: 3 }, 'the waiting batch is still a duplicate')
  made.losePower()
  t.equal(
    (await made.open()).producers.check(waiting),
    'append',
    'the snapshot ends before the waiting batch',
  )
})

t.test('a batch that could not be flushed does not keep the deleted records of its segment', async (t) => {
  for (const threadPoolWriteBytesMin of [Infinity, 1]) {
    const made = new Bench({
      settings: { segmentBytesMax: 1 << 20, preallocatedBytesMax: 0 },
      threadPoolWriteBytesMin,
    })
    const log = await made.open()
    startEpoch(log)
    for (let i = 0; i < 3; i++) append(log, { size: 5000 })
    await flush(log)
    made.disk.fill(1000)
    append(log, { size: 5000 })
    await flush(log)
    t.equal(codeOf(log.writeStall), 'ENOSPC')
    await log.advanceLogStart(3)
    t.equal((await readAll(log)).length, 1, 'the batch stays readable')
    append(log)
    t.equal(await flush(log), log.endPosition)
    made.losePower()
    t.same(
      (await readAll(await made.open())).map(({ value }) => value),
      ['v3', 'v4'],
    )
  }
})

t.test('all records can be deleted on a full disk', async (t) => {
  const made = new Bench({ settings: { segmentBytesMax: 1 << 20, preallocatedBytesMax: 1000 } })
  const log = await made.open()
  startEpoch(log)
  for (let i = 0; i < 200; i++) append(log, { size: 30 })
  await flush(log)
  // Leave 100 bytes for recording the new log start. On a real disk that write would fit into the file's last block,
  // but the simulated disk has no blocks.
  made.disk.fill(100)
  await log.advanceLogStart(log.end)
  t.equal(log.writeStall, null)
  t.ok(made.mount.freeBytes('/') > 10_000)
})

t.test('records can be deleted when the journal cannot be compacted', async (t) => {
  let refusals = 0
  const made = new Bench({
    onOperation: ({ path }) => {
      if (!path.endsWith(`${journalName}${temporarySuffix}`)) return undefined
      refusals++
      return { code: 'ENOSPC' }
    },
  })
  const log = await made.open()
  startEpoch(log)
  for (let round = 0; refusals < 3; round++) {
    append(log, { size: 500 })
    await flush(log)
    await log.advanceLogStart(log.end - 1)
    t.equal(log.writeStall, null)
    t.ok(log.segmentSummaries.length <= 2 && round < 1000)
  }
})

t.test('a log on a full disk can be closed and truncated', async (t) => {
  const { bench: made, disk } = bench({ threadPoolWriteBytesMin: Infinity })
  const log = await made.open()
  startEpoch(log)
  append(log)
  await flush(log)
  disk.from = 0
  for (let i = 0; i < 5; i++) append(log)
  t.equal(await flush(log), 2)
  log.truncate(3)
  t.equal(log.fault, null)
  await log.close()
  disk.from = Infinity
  const again = await made.open()
  t.same(
    (await readAll(again)).map(({ value }) => value),
    ['v0'],
  )
})

for (const suffix of ['.log', journalName]) {
  t.test(`a file '${suffix}' whose creation had to wait for room survives a power loss`, async (t) => {
    for (let seed = 0; seed < 10; seed++) {
      let isFull = true
      const made = new Bench({
        seed,
        onOperation: ({ kind, path }) =>
          isFull && kind === 'create' && path.endsWith(suffix) ? { code: 'ENOSPC' } : undefined,
      })
      const log = await made.open()
      startEpoch(log)
      if (suffix === '.log') append(log)
      await flush(log)
      t.equal(codeOf(log.writeStall), 'ENOSPC')
      isFull = false
      t.equal(await log.sync(), log.endPosition)
      made.losePower()
      t.equal((await made.open()).endPosition, log.endPosition, `seed ${seed}`)
    }
  })
}
