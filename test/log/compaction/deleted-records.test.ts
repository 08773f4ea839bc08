/** Tests that a segment keeps the necessary producer state when it is rewritten without its deleted records. */
import t from 'tap'
import { offsetName, snapshotSuffix } from '../../../src/log/files/names.ts'
import { whole } from '../../support/whole.ts'
import { Bench, directory, flush } from '../fixture.ts'
import { committedRecordsOf, compactionOptions, KeyedLog } from './keyed-log.ts'

const settings = { segmentMs: 60_000, segmentBytesMax: 1 << 20 }
const record = [['a', 'x'.repeat(1000)]] as const
const producer = (producerId: number, baseSequence: number) => ({
  producerId,
  producerEpoch: 0,
  baseSequence,
})

/**
 * Builds a log with three producers, advances its start, and rewrites the last segment without the deleted records.
 * - Producer 1 has a transaction that begins in a deleted segment, and whose marker the rewrite removes.
 * - Producer 2 has one batch, which the rewrite removes.
 * - Producer 3 has an aborted transaction that spans the new log start.
 */
async function reclaimedLog(bench: Bench, isAborted: boolean) {
  const keyed = await KeyedLog.open(bench)
  const { log } = keyed
  const [spanning, cut] = [{ isAborted }, { isAborted: true }]
  keyed.append(record, producer(1, 0), spanning)
  await keyed.roll()
  keyed.endTransaction(spanning, 1, 0)
  const later = { isAborted: false }
  keyed.append(record, producer(1, 1), later)
  keyed.endTransaction(later, 1, 0)
  keyed.append(record, producer(2, 0))
  for (let n = 0; n < 40; n++) keyed.append(record, producer(3, n), cut)
  keyed.endTransaction(cut, 3, 0)
  keyed.append(record)
  await flush(log)
  await log.advanceLogStart(log.end - 4)
  const producers = log.producers.list().map(({ lastTimestamp: _, ...state }) => state)
  const freedBytes = await log.reclaimDeleted(log.end, compactionOptions.budget)
  if (freedBytes < 30_000) throw new Error(`only ${freedBytes} bytes were freed`)
  return { keyed, producers }
}

for (const isAborted of [false, true]) {
  const outcome = isAborted ? 'aborted' : 'committed'
  for (const losesSnapshot of [false, true]) {
    const fault = losesSnapshot ? 'the loss of the newest producer snapshot' : 'a crash'
    t.test(`producer states and a deleted, ${outcome} transaction outlast ${fault}`, async (t) => {
      const bench = new Bench({ settings })
      const { keyed, producers } = await reclaimedLog(bench, isAborted)
      const { start, end } = keyed.log
      bench.kill()
      if (losesSnapshot) bench.mount.remove(`${directory}/${offsetName(end, snapshotSuffix)}`)
      const log = await bench.open()
      t.equal(log.producers.lastStableOffset(end), end, 'no transaction is open again')
      t.match(log.producers.list(), whole(producers))
      t.same(await committedRecordsOf(log, start), keyed.expectedCommitted(start))
    })
  }
}

t.test('a segment is copied once, although many deleted batches stay for their producers', async (t) => {
  const keyed = await KeyedLog.open(new Bench({ settings }))
  const { log } = keyed
  for (let id = 0; id < 500; id++) keyed.append(record, producer(id, 0))
  await flush(log)
  await log.advanceLogStart(log.end - 1)
  t.ok((await log.reclaimDeleted(log.end, compactionOptions.budget)) > 400_000)
  const [copy] = log.segmentSummaries
  await log.reclaimDeleted(log.end, compactionOptions.budget)
  t.equal(log.segmentSummaries[0], copy)
})
