/** Which batches a log offers to be sent without being read. */
import t from 'tap'
import type { Log } from '../../../src/log/log.ts'
import { emptyBatch } from '../../../src/records/empty-batch.ts'
import { append, Bench, flush, readAll, startEpoch } from '../fixture.ts'

/** One segment with the offsets 0 to 3, each in an indexed batch. */
async function written(): Promise<{ bench: Bench; log: Log }> {
  const bench = new Bench({ settings: { syncsEveryWrite: true } })
  const log = await bench.open()
  startEpoch(log)
  for (let count = 0; count < 4; count++) append(log, { size: 150 })
  await flush(log)
  return { bench, log }
}

const offers = (log: Log, offset: number, boundOffset: number): boolean =>
  log.fileRecords(offset, { boundOffset, maxBytes: 10_000 }) !== null

t.test('recovered batches are offered only as far as a read has verified them', async (t) => {
  const { bench, log } = await written()
  t.ok(offers(log, 0, 4), 'written by this process')
  await log.close()
  const recovered = await bench.open()
  t.notOk(offers(recovered, 0, 2), 'unread')
  await recovered.read(0, { boundOffset: 2, maxBytes: 10_000, minOne: true })
  t.ok(offers(recovered, 0, 2), 'read')
  t.notOk(offers(recovered, 0, 4), 'partly read')
  await readAll(recovered)
  t.ok(offers(recovered, 0, 4), 'all read')
})

t.test('a segment with an empty batch is not offered', async (t) => {
  const { bench, log } = await written()
  log.append(emptyBatch(4, 5, log.lastEpoch))
  await flush(log)
  t.notOk(offers(log, 0, 5), 'written by this process')
  await log.close()
  const recovered = await bench.open()
  await readAll(recovered)
  t.notOk(offers(recovered, 0, 5), 'recovered')
})
