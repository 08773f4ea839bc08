/** Tests when the `delete.retention.ms` period of a tombstone begins. */
import t from 'tap'
import { Bench } from '../fixture.ts'
import { compactionOptions, KeyedLog, keyedRecordsOf } from './keyed-log.ts'

const value = 'x'.repeat(1000)

t.test('a tombstone does not age while its value stays for lack of disk space', async (t) => {
  const keyed = await KeyedLog.open(new Bench({ settings: { segmentMs: 60_000, segmentBytesMax: 1 << 20 } }))
  const { bench, log } = keyed
  const compact = () => log.compact({ ...compactionOptions, boundOffset: log.end })
  const valuesOfGone = async () =>
    (await keyedRecordsOf(log)).filter(({ key }) => key === 'gone').map((record) => record.value)
  keyed.append([['gone', 'old']])
  for (let n = 0; n < 200; n++) keyed.append([[`key ${n}`, value]])
  await keyed.roll()
  keyed.append([['gone', null]])
  for (let n = 0; n < 100; n++) keyed.append([['busy', value]])
  await keyed.roll()
  bench.disk.fill(10_000)
  await compact()
  await bench.clock.advance(2 * compactionOptions.deleteRetentionMs)
  t.same(await valuesOfGone(), ['old', null])
  bench.disk.fill(1_000_000)
  t.match(await compact(), { isComplete: true })
  t.same(await valuesOfGone(), [null], 'a consumer that has just read the value still gets the tombstone')
})
