/** A pinned extent yields the batches that the log had, or fails. */
import t from 'tap'
import { assert } from '../../../src/base/assert.ts'
import type { Log, PinnedExtent } from '../../../src/log/log.ts'
import { append, Bench, directory, flush, readAll, startEpoch } from '../fixture.ts'

const openMax = 16

async function fill(log: Log, count: number, timestamp = 1): Promise<Buffer[]> {
  startEpoch(log)
  const batches = Array.from({ length: count }, () => append(log, { size: 400, timestamp }))
  await flush(log)
  return batches
}

const pin = (log: Log, offset: number, boundOffset: number) =>
  log.pinExtent(offset, { boundOffset, maxBytes: 1e6 })

/** Pins the offsets 1 to 7, which have two epochs and three segments. Later segments have taken their descriptors. */
async function start() {
  const bench = new Bench({ openMax })
  const log = await bench.open()
  const batches = [...(await fill(log, 4)), ...(await fill(log, 4))]
  const pinned = pin(log, 1, 8)
  assert(pinned !== null, 'the pool has three pins')
  await fill(log, 90)
  bench.files.releaseDirectory(directory)
  return { bench, log, pinned, expected: Buffer.concat(batches.slice(1)) }
}

async function bytesOf(pinned: PinnedExtent, maxBytes: number): Promise<Buffer> {
  let bytes = Buffer.alloc(0)
  for (let { offset } = pinned.extent; bytes.length < pinned.extent.bytes;) {
    const read = await pinned.read(offset, bytes.length, maxBytes)
    bytes = Buffer.concat([bytes, ...read.batches])
    offset = read.nextOffset
  }
  return bytes
}

t.test('deleted segments keep their descriptors while the pool evicts others', async (t) => {
  const { bench, log, pinned, expected } = await start()
  t.ok(pinned.isInLog(1))
  await log.advanceLogStart(12)
  await readAll(log)
  t.notOk(pinned.isInLog(1))
  for (const maxBytes of [1, 500, 1000, 1e6]) t.strictSame(await bytesOf(pinned, maxBytes), expected)
  t.equal(bench.disk.openFiles, openMax)
})

t.test('pins are limited by the number of files, which readers share', async (t) => {
  const { log, pinned } = await start()
  const second = pin(log, 0, 8)
  pinned.release()
  pinned.release()
  t.equal(pin(log, 30, 33), null)
  second?.release()
  t.ok(pin(log, 30, 33))
})

t.test(
  'a new log with the same paths and epochs is never read, also after the pins have expired',
  async (t) => {
    const { bench, log, pinned, expected } = await start()
    await log.discard()
    await bench.mount.removeFolder(directory)
    const successor = await bench.open()
    for (const count of [4, 4]) await fill(successor, count, 2)
    await successor.close()
    await bench.clock.advance(59_999)
    t.strictSame(await bytesOf(pinned, 1000), expected)
    await bench.clock.advance(1)
    t.equal(bench.disk.openFiles, 0)
    await t.rejects(bytesOf(pinned, 1000), { name: 'Faulted' })
  },
)

t.test('batches that a reopened log has overwritten fail the read', async (t) => {
  const { bench, log, pinned } = await start()
  await log.close()
  const reopened = await bench.open()
  reopened.truncate(reopened.positionOf(5))
  await fill(reopened, 3)
  t.notOk(pinned.isInLog(1))
  await t.rejects(bytesOf(pinned, 1000), /epoch 3 where 2 should be/)
})
