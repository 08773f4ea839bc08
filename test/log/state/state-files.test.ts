/** An open log stores its damaged state files again, and a start treats a bad sector like a wrong checksum. */
import t from 'tap'
import { Faulted } from '../../../src/base/errors.ts'
import { checkStoredFile } from '../../../src/log/files/stored-file.ts'
import type { Log } from '../../../src/log/log.ts'
import { decodeSnapshot, encodeSnapshot } from '../../../src/log/state/producer-snapshots.ts'
import type { SimDiskOptions } from '../../../src/testkit/world/sim-disk.ts'
import { whole } from '../../support/whole.ts'
import { KeyedLog } from '../compaction/keyed-log.ts'
import { append, Bench, directory, flush, segmentPath } from '../fixture.ts'

const aborted = [1, 2, 3].map((producerId) => ({ producerId, firstOffset: 2 * producerId }))
const snapshots = [2, 4, 8].map((offset) => segmentPath(offset, '.producers'))
const paths = [`${directory}/journal`, `${directory}/barrier`, segmentPath(6, '.index'), ...snapshots]

/** Each segment has one aborted transaction. The first segment is deleted. */
async function filled(options: SimDiskOptions & { seed?: number } = {}) {
  const bench = new Bench({ ...options, settings: { segmentMs: 60_000 } })
  const keyed = await KeyedLog.open(bench)
  for (let producerId = 0; producerId < 4; producerId++) {
    const transaction = { isAborted: true }
    keyed.append([['key', 'value']], { producerId, producerEpoch: 0, baseSequence: 0 }, transaction)
    keyed.endTransaction(transaction, producerId, 0)
    await keyed.roll()
  }
  await keyed.log.advanceLogStart(2)
  await flush(keyed.log)
  return { bench, log: keyed.log }
}

/** Returns the paths of the damaged files. */
async function repair(bench: Bench, log: Log): Promise<string[]> {
  const damaged: string[] = []
  for (const file of log.storedFiles(0, Infinity)) {
    if ((await checkStoredFile(bench.mount, file)).isIntact) continue
    damaged.push(file.path)
    await file.storeAgain()
  }
  return damaged
}

const stateOf = async (log: Log) => ({
  start: log.start,
  aborted: await log.abortedTransactions(2, 8),
  producers: [0, 1, 2, 3].map((id) => log.producers.lastOffset(id)),
})
const expected = { start: 2, aborted, producers: [1, 3, 5, 7] }

t.test('damaged files are stored again, alone or all at once', async (t) => {
  for (const damaged of [...paths.map((path) => [path]), paths]) {
    const { bench, log } = await filled()
    for (const path of damaged) bench.disk.damage(path, (bytes) => bytes.fill(bytes.readUInt8(9) ^ 1, 9, 10))
    t.strictSame((await repair(bench, log)).sort(), damaged.toSorted())
    append(log)
    await flush(log)
    t.strictSame(await repair(bench, log), [])
    bench.losePower()
    const opened = await bench.open()
    t.strictSame([opened.end, await stateOf(opened)], [9, expected])
  }
})

t.test('a power loss or a full disk at any step of storing loses nothing', async (t) => {
  for (const fault of ['powerOff', { code: 'ENOSPC' }] as const) {
    for (let step = 0, left = -1; left < 0; step++) {
      left = Infinity
      const { bench, log } = await filled({
        seed: step,
        onOperation: ({ kind }) =>
          (fault === 'powerOff' || kind === 'write') && left-- === 0 ? fault : undefined,
      })
      left = step
      // After a power loss the promises never settle.
      void Promise.allSettled(log.storedFiles(0, 1).map((file) => file.storeAgain()))
      await bench.clock.advance(1000)
      const leftOver = left
      left = Infinity
      if (fault !== 'powerOff') {
        append(log)
        await flush(log)
      }
      bench.losePower()
      const opened = await bench.open()
      t.strictSame([opened.end, await stateOf(opened)], [log.end, expected])
      left = leftOver
    }
  }
})

t.test('a start does the same for a bad sector as for a wrong checksum', async (t) => {
  const outcome = async (path: string, isUnreadable: boolean, isClean: boolean) => {
    let bad: unknown
    const onOperation: SimDiskOptions['onOperation'] = (one) =>
      one.kind === 'read' && bench.disk.find(one.path) === bad ? { code: 'EIO' } : undefined
    const { bench, log } = await filled({ onOperation: (one) => (bad ? onOperation(one) : undefined) })
    await log.close()
    if (isUnreadable) bad = bench.disk.find(path)
    else bench.disk.damage(path, (bytes) => bytes.fill(0xaa))
    if (!isClean) bench.mount.remove(`${directory}/clean`)
    return await bench.open().then(stateOf, (error: unknown) => error instanceof Faulted && error.source)
  }
  for (const path of [...paths, `${directory}/clean`])
    for (const isUnreadable of [false, true])
      for (const isClean of [false, true])
        t.match(
          await outcome(path, isUnreadable, isClean),
          whole(path.endsWith('journal') ? 'bytes' : { aborted }),
          path,
        )
})

t.test("another partition's producer snapshot exposes no aborted record", async (t) => {
  const { bench, log } = await filled()
  const path = segmentPath(4, '.producers')
  const snapshot = { offset: 4, epoch: log.lastEpoch, entries: [] }
  bench.disk.damage(path, () => Buffer.concat(encodeSnapshot(snapshot, '/data/topic-1')))
  bench.kill()
  const opened = await bench.open()
  t.strictSame(await stateOf(opened), expected)
  t.strictSame(await repair(bench, opened), [path])
  t.ok(
    decodeSnapshot(bench.disk.bytesOf(path), '/damaged/topic-0.2.1700.doubt'),
    'a kept copy still owns its own',
  )
  t.ok(decodeSnapshot(Buffer.concat(encodeSnapshot(snapshot)), directory), 'one without an owner is accepted')
})
