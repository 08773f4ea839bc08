/** A follower truncates its uncommitted segments while the committed ones are being cleaned. */
import t from 'tap'
import { Bench, flush, startEpoch } from '../fixture.ts'
import { committedRecordsOf, compactionOptions, KeyedLog, keyedRecordsOf, tableOf } from './keyed-log.ts'

for (const appends of ['during', 'after'] as const) {
  t.test(
    `a truncation to the end of a segment that is being cleaned, with an append ${appends} the round`,
    async (t) => {
      const keyed = await KeyedLog.open(new Bench({ settings: { segmentMs: 60_000 } }))
      const { log, bench } = keyed
      keyed.append([['a', '1']])
      keyed.append([['a', '2']])
      await keyed.roll()
      const { end, endPosition } = log
      keyed.append([['a', 'uncommitted']])
      await flush(log)
      const append = async () => {
        startEpoch(log)
        keyed.append([['b', '3']])
        await flush(log)
      }
      // The round pauses after reading the segment for its keys, and again after copying it.
      let pauses = 0
      const wait = async () => {
        if (++pauses !== 2) return
        log.truncate(endPosition)
        keyed.batches.pop()
        // Otherwise the age of the segment would end it anyway.
        log.configure({ ...bench.settings, segmentMs: Infinity })
        if (appends === 'during') await append()
      }
      await keyed.compact({ boundOffset: end, throttle: { wait } })
      t.ok(pauses >= 2)
      if (appends === 'after') await append()
      t.strictSame(tableOf(await keyedRecordsOf(log)), { a: '2', b: '3' })
      await log.close()
      t.strictSame(tableOf(await keyedRecordsOf(await bench.open())), { a: '2', b: '3' }, 'after a restart')
    },
  )
}

t.test(
  'aborted records do not become committed when their marker is truncated during the round',
  async (t) => {
    const keyed = await KeyedLog.open(new Bench({ settings: { segmentMs: 60_000 } }))
    const { log } = keyed
    const transaction = { isAborted: true }
    keyed.append([['a', 'aborted']], { producerId: 7, producerEpoch: 0, baseSequence: 0 }, transaction)
    await keyed.roll()
    const { end, endPosition } = log
    keyed.endTransaction(transaction, 7, 0)
    await flush(log)
    // After a restart, a follower's last stable offset does not wait for the markers below its snapshot to commit.
    await log.compact({
      ...compactionOptions,
      boundOffset: end,
      throttle: { wait: async () => log.truncate(endPosition) },
    })
    startEpoch(log)
    keyed.endTransaction(transaction, 7, 0)
    await flush(log)
    t.strictSame(await committedRecordsOf(log, 0), [])
  },
)
