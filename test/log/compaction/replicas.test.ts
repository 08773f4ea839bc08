/** What a replica may remove while others, or a copy in progress, depend on its log. */
import t from 'tap'
import type { Log } from '../../../src/log/log.ts'
import * as batch from '../../../src/records/batch.ts'
import { whole } from '../../support/whole.ts'
import { replicate } from '../damage/replicas.ts'
import { Bench, flush, openOn } from '../fixture.ts'
import {
  batchesOf,
  committedRecordsOf,
  compactionOptions,
  KeyedLog,
  keyedRecordsOf,
  tableOf,
} from './keyed-log.ts'

const settings = { segmentMs: 60_000 }
const limits = { boundOffset: Infinity, minLagMs: 0 }

async function markersOf(log: Log): Promise<number[]> {
  const offsets: number[] = []
  for await (const { bytes, at } of batchesOf(log))
    if (batch.isControl(bytes, at)) offsets.push(batch.baseOffset(bytes, at))
  return offsets
}

async function churn(keyed: KeyedLog, removalOffset: number): Promise<void> {
  for (let round = 0; round < 4; round++) {
    keyed.append([['filler', 'x']])
    await keyed.roll()
    await keyed.log.compact({ ...compactionOptions, removalOffset })
  }
}

t.test('expired tombstones and markers stay from the removal offset on', async (t) => {
  const keyed = await KeyedLog.open(new Bench({ settings }))
  const { log } = keyed
  const tombstones = async () =>
    (await keyedRecordsOf(log)).filter(({ value }) => value === null).map(({ offset }) => offset)
  keyed.append([
    ['a', null],
    ['b', null],
  ])
  for (const producerEpoch of [0, 1]) {
    keyed.append([['c', '1']], { producerId: 7, producerEpoch, baseSequence: 0 }, { isAborted: true })
    keyed.endTransaction({ isAborted: true }, 7, producerEpoch + 1)
  }
  await churn(keyed, 1)
  t.strictSame([await tombstones(), await markersOf(log)], [[1], [3, 5]])
  t.match(log.compactionBacklog(limits), { dirtyBytes: 0, heldOffset: 1 })
  t.match(await log.compact({ ...compactionOptions, removalOffset: 1 }), { bytesBefore: 0 }, 'no round')

  await log.compact({ ...compactionOptions, removalOffset: 3 })
  t.strictSame([await tombstones(), await markersOf(log)], [[], [3, 5]], 'a round without dirty records')
  t.equal(log.compactionBacklog(limits).heldOffset, 3)

  await log.compact({ ...compactionOptions, removalOffset: 6 })
  t.strictSame(await markersOf(log), [5], 'the last marker of the producer')
  t.equal(log.compactionBacklog(limits).heldOffset, undefined)
  await log.close()
})

t.test('a copy that changes its source between a transaction and its commit marker is whole', async (t) => {
  const keyed = await KeyedLog.open(new Bench({ settings }))
  const { bench, log: ahead } = keyed
  const behind = await openOn(bench.mount, bench, '/data/behind')
  const added = await openOn(bench.mount, bench, '/data/added')
  keyed.append([['a', '1']], { producerId: 7, producerEpoch: 0, baseSequence: 0 }, { isAborted: false })
  keyed.endTransaction({ isAborted: false }, 7, 1)
  keyed.append([['b', '1']], { producerId: 7, producerEpoch: 1, baseSequence: 0 }, { isAborted: true })
  keyed.endTransaction({ isAborted: true }, 7, 2)
  await flush(ahead)
  await replicate(ahead, behind)
  keyed.append([['a', '2']])
  await keyed.roll()
  behind.maybeRoll()
  const { cleanOffset } = await behind.compact({ ...compactionOptions, removalOffset: 0 })
  await churn(keyed, cleanOffset)
  t.strictSame(await markersOf(ahead), [3], 'one source has removed the commit marker')

  await replicate(behind, added, 1)
  t.equal(added.producers.lastStableOffset(1), 1, 'what the other source has left needs no marker')
  await replicate(ahead, added)
  t.strictSame(await added.abortedTransactions(0, added.end), [])
  t.strictSame(tableOf(await committedRecordsOf(added, 0)), { a: '2', filler: 'x' })
  await Promise.all([ahead.close(), behind.close(), added.close()])
})

t.test(
  'the last record stays even as an expired tombstone, so that a log never ends in an empty batch',
  async (t) => {
    // kafka-go goes back to offset 1 after a response that has nothing but an empty batch.
    const keyed = await KeyedLog.open(new Bench({ settings }))
    const { bench, log: leader } = keyed
    const follower = await openOn(bench.mount, bench, '/data/follower')
    keyed.append([['a', null]])
    keyed.append([['b', null]])
    await keyed.roll()
    await leader.compact(compactionOptions)
    await replicate(leader, follower)
    await bench.clock.advance(settings.segmentMs + 1)
    follower.maybeRoll()
    await follower.compact({ ...compactionOptions, boundOffset: follower.end })
    t.match(await keyedRecordsOf(follower), whole([{ key: 'b' }]))
    t.equal(follower.compactionBacklog(limits).heldOffset, undefined)
    await Promise.all([leader.close(), follower.close()])
  },
)
