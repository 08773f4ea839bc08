import t from 'tap'
import { sumOf } from '../../../src/base/sum.ts'
import type { Log } from '../../../src/log/log.ts'
import { decodeSnapshot } from '../../../src/log/state/producer-snapshots.ts'
import { KeyedLog } from '../compaction/keyed-log.ts'
import { Bench, batchAt, directory, flush, segmentPath } from '../fixture.ts'

const first = (producerId: number) => ({ producerId, producerEpoch: 0, baseSequence: 0 })
const dayMs = 86_400_000

/**
 * Five segments of 100 offsets. Each record has a producer of its own, whose id is its offset. The transaction of
 * producer 150 is aborted at offset 350.
 */
async function filled(options: ConstructorParameters<typeof Bench>[0] = {}): Promise<KeyedLog> {
  const settings = { segmentMs: 60_000, segmentBytesMax: 1 << 20, recoveryPointBytes: Infinity }
  const keyed = await KeyedLog.open(new Bench({ ...options, settings }))
  const transaction = { isAborted: true }
  for (let offset = 0; offset < 500; offset++) {
    if (offset > 0 && offset % 100 === 0) await keyed.roll()
    if (offset === 350) keyed.endTransaction(transaction, 150, 0)
    else keyed.append([['key', 'value']], first(offset), offset === 150 ? transaction : null)
  }
  await flush(keyed.log)
  return keyed
}

const storedStates = ({ mount, disk }: Bench) =>
  mount
    .list(directory)
    .filter((name) => name.includes('.producers'))
    .map((name) => decodeSnapshot(disk.bytesOf(`${directory}/${name}`))?.entries.length)

/** The producers from `from` on whose retry would be stored a second time. */
const forgotten = (log: Log, from = 0): number[] =>
  Array.from({ length: log.end - from }, (_, index) => from + index).filter(
    (id) => id !== 350 && log.producers.check(batchAt(0, 1, first(id))) === 'append',
  )

t.test('only the snapshots that a recovery or an election may need stay complete', async (t) => {
  const { bench, log } = await filled()
  await log.cleanProducers(399)
  t.strictSame(storedStates(bench), [0, 1, 300, 399])
  await log.cleanProducers(400)
  t.strictSame(storedStates(bench), [0, 1, 1, 399])
  const appendTimes = log.appendTimes(0, 400)
  bench.kill()
  const reopened = await bench.open()
  t.strictSame(forgotten(reopened), [])
  t.strictSame(reopened.appendTimes(0, 400), appendTimes)
  t.strictSame(await reopened.abortedTransactions(100, 200), [{ producerId: 150, firstOffset: 150 }])
})

t.test('truncations below the high watermark keep the producers of deleted batches', async (t) => {
  const keyed = await filled()
  let { log } = keyed
  await log.cleanProducers(500)
  await log.advanceLogStart(100)
  for (const end of [320, 200, 120]) {
    log.truncate(log.positionOf(end))
    for (const when of ['at once', 'after a power loss']) {
      t.strictSame(forgotten(log), [], `${end}, ${when}`)
      t.equal(log.producers.size, end)
      t.equal(log.producers.lastStableOffset(end), Math.min(end, 150))
      await flush(log)
      keyed.bench.losePower()
      log = await keyed.bench.open()
    }
  }
})

t.test('a damaged complete snapshot is rebuilt from the batches', async (t) => {
  const { bench, log } = await filled()
  await log.cleanProducers(500)
  await log.advanceLogStart(200)
  bench.disk.damage(segmentPath(400, '.producers'), (bytes) => bytes.fill(1, 10, 20))
  bench.kill()
  const reopened = await bench.open()
  t.strictSame(forgotten(reopened, 200), [])
  t.strictSame(await reopened.abortedTransactions(200, 300), [{ producerId: 150, firstOffset: 150 }])
})

t.test('no copy is given up for a damaged one', async (t) => {
  const { bench, log } = await filled()
  bench.disk.damage(segmentPath(400, '.producers'), (bytes) => bytes.fill(1, 10, 20))
  await log.cleanProducers(500)
  t.strictSame(storedStates(bench), [100, 200, 300, undefined])
})

t.test('a power loss at any write of a cleaning or compaction loses no producer', async (t) => {
  for (let step = 0, isComplete = false; !isComplete; step++) {
    let left = Infinity
    const keyed = await filled({
      seed: step,
      onOperation: ({ kind }) => (kind !== 'read' && left-- <= 0 ? { code: 'EIO' } : undefined),
    })
    const { bench, log } = keyed
    await log.advanceLogStart(100)
    left = step
    await log.cleanProducers(500)
    await Promise.allSettled([keyed.compact()])
    isComplete = left >= 0
    left = Infinity
    bench.losePower()
    t.strictSame(forgotten(await bench.open()), [], `step ${step}`)
  }
})

t.test('a power loss at any write of a truncation below the anchor loses no producer', async (t) => {
  for (let step = 0, isComplete = false; !isComplete; step++) {
    let left = Infinity
    const { bench, log } = await filled({
      seed: step,
      onOperation: ({ kind }) => (kind !== 'read' && left-- <= 0 ? { code: 'EIO' } : undefined),
    })
    await log.cleanProducers(500)
    await log.advanceLogStart(100)
    left = step
    const truncate = async () => {
      log.truncate(log.positionOf(320))
      await flush(log)
    }
    await Promise.allSettled([truncate()])
    isComplete = left >= 0
    left = Infinity
    bench.losePower()
    t.strictSame(forgotten(await bench.open()), [], `step ${step}`)
  }
})

t.test('a full disk postpones the cleaning', async (t) => {
  let isFull = false
  const { bench, log } = await filled({
    onOperation: ({ kind }) => (isFull && kind === 'write' ? { code: 'ENOSPC' } : undefined),
  })
  isFull = true
  await log.cleanProducers(500)
  t.equal(log.fault, null)
  t.strictSame(storedStates(bench), [100, 200, 300, 399])
  isFull = false
  await bench.clock.advance(60_000)
  await log.cleanProducers(500)
  t.strictSame(storedStates(bench), [0, 1, 1, 399])
})

t.test('states expire without an append, on time and for good, but open transactions do not', async (t) => {
  const keyed = await filled()
  const { bench, log } = keyed
  keyed.append([['key', 'value']], first(500), { isAborted: false })
  await log.shortenRecovery(true)
  await bench.clock.advance(dayMs - 1)
  await log.cleanProducers(501)
  t.equal(log.producers.size, 101)
  t.strictSame(storedStates(bench), [0, 1, 1, 0])
  await log.shortenRecovery(true)
  await bench.clock.advance(1)
  await log.cleanProducers(501)
  await log.close()
  t.equal((await bench.open()).producers.size, 1)
})

t.test('the size on disk follows the files', async (t) => {
  const { bench, log } = await filled()
  const { mount } = bench
  const steps = [
    () => flush(log),
    () => log.cleanProducers(500),
    () => log.shortenRecovery(true),
    () => log.advanceLogStart(500),
  ]
  for (const step of steps) {
    await step()
    const stored = sumOf(mount.list(directory), (name) => mount.stat(`${directory}/${name}`)?.size ?? 0)
    t.ok(log.diskBytes <= stored && log.diskBytes > stored - 16_384, `${log.diskBytes} of ${stored}`)
  }
})
