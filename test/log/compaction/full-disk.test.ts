/** Compaction, and the removal of deleted records from a segment, with little disk space. */
import t from 'tap'
import { OutOfResources } from '../../../src/base/errors.ts'
import type { DiskFault, DiskOperation } from '../../../src/testkit/world/sim-disk.ts'
import { Bench, flush } from '../fixture.ts'
import { committedRecordsOf, compactionOptions, KeyedLog, keyedRecordsOf, tableOf } from './keyed-log.ts'

const settings = { segmentMs: 60_000, segmentBytesMax: 1 << 20 }
const value = 'x'.repeat(1000)

t.test('compaction needs space only for the records that stay', async (t) => {
  const keyed = await KeyedLog.open(new Bench({ settings }))
  for (let n = 0; n < 100; n++) keyed.append([[`${n % 2}`, value]])
  await keyed.roll()
  keyed.bench.disk.fill(5000)
  t.match(await keyed.compact(), { isComplete: true, recordsRemoved: 98 })
})

t.test('a segment that does not fit waits for the space of later ones, whose tombstones stay', async (t) => {
  const keyed = await KeyedLog.open(new Bench({ settings }))
  const { bench, log } = keyed
  const compact = () => log.compact({ ...compactionOptions, deleteRetentionMs: 0 })
  for (let n = 0; n < 200; n++) keyed.append([[`key ${n}`, value]])
  await keyed.roll()
  keyed.append([['key 0', null]])
  for (let n = 0; n < 100; n++) keyed.append([['busy', value]])
  await keyed.roll()
  const table = tableOf(keyed.expected())
  bench.disk.fill(10_000)
  t.match(await compact(), { isComplete: false, cleanOffset: 0, recordsRemoved: 99 })
  await t.rejects(compact(), OutOfResources, 'the expired tombstone is not removed before its value')
  t.same(tableOf(await keyedRecordsOf(log)), table)
  bench.disk.fill(250_000)
  t.match(await compact(), { isComplete: true })
  t.same(tableOf(await keyedRecordsOf(log)), table)
})

/** A log whose start lies within an aborted transaction, near the end of its only segment. */
async function trimmedLog(bench: Bench): Promise<KeyedLog> {
  const keyed = await KeyedLog.open(bench)
  for (const [producerId, isAborted] of [true, false, true, true, false].entries()) {
    const transaction = { isAborted }
    const count = producerId < 3 ? 20 : 2
    for (let baseSequence = 0; baseSequence < count; baseSequence++)
      keyed.append([['a', value]], { producerId, producerEpoch: 0, baseSequence }, transaction)
    keyed.endTransaction(transaction, producerId, 0)
  }
  await flush(keyed.log)
  await keyed.log.advanceLogStart(60)
  return keyed
}

const reclaim = ({ log }: KeyedLog, boundOffset = log.end) =>
  log.reclaimDeleted(boundOffset, compactionOptions.budget)

t.test('deleted records are removed from a committed segment when a copy of the others fits', async (t) => {
  const keyed = await trimmedLog(new Bench({ settings }))
  const { bench, log } = keyed
  t.equal(await reclaim(keyed, log.end - 1), 0)
  bench.disk.fill(3000)
  await t.rejects(reclaim(keyed), { message: /needs \d+ bytes, but only 3000 bytes/ })
  bench.disk.fill(15_000)
  t.ok((await reclaim(keyed)) > 58_000)
  t.equal(await reclaim(keyed), 0, 'it is copied once')
  t.same(await keyedRecordsOf(log), keyed.expected())
  t.same(await committedRecordsOf(log, log.start), keyed.expectedCommitted(log.start))
})

t.test('a power loss at any step of that removal loses no record and no aborted transaction', async (t) => {
  for (let steps = 1, isDone = false; !isDone; steps++) {
    let left = Infinity
    let cut = (): void => {}
    const onOperation = ({ kind }: DiskOperation): DiskFault | undefined => {
      if (kind === 'read' || --left !== 0) return undefined
      cut()
      return 'powerOff'
    }
    const keyed = await trimmedLog(new Bench({ seed: steps, settings, onOperation }))
    left = steps
    await new Promise<void>((resolve) => {
      cut = resolve
      reclaim(keyed).then(
        () => resolve(),
        () => resolve(),
      )
    })
    isDone = left > 0
    left = Infinity
    keyed.bench.losePower()
    const log = await keyed.bench.open()
    t.equal(log.start, 60)
    t.same(await committedRecordsOf(log, 60), keyed.expectedCommitted(60), `after ${steps} steps`)
  }
})
