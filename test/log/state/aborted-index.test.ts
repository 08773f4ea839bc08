/** Where a producer snapshot is missing, the aborted transactions are rebuilt from the batches. */
import t from 'tap'
import type { SimDiskOptions } from '../../../src/testkit/world/sim-disk.ts'
import { KeyedLog } from '../compaction/keyed-log.ts'
import { Bench, segmentPath } from '../fixture.ts'

const aborted = [0, 1, 2, 3].map((producerId) => ({ producerId, firstOffset: 2 * producerId }))

/**
 * Each segment has one aborted transaction, and is large enough to be read asynchronously. The snapshots after the
 * first two segments are missing.
 */
async function withoutSnapshots(options: SimDiskOptions) {
  const bench = new Bench({ ...options, settings: { segmentMs: 60_000, segmentBytesMax: 1 << 20 } })
  const keyed = await KeyedLog.open(bench)
  for (const { producerId } of aborted) {
    const transaction = { isAborted: true }
    keyed.append(
      [['key', 'v'.repeat(20_000)]],
      { producerId, producerEpoch: 0, baseSequence: 0 },
      transaction,
    )
    keyed.endTransaction(transaction, producerId, 0)
    await keyed.roll()
  }
  await keyed.log.close()
  for (const offset of [2, 4]) bench.mount.remove(segmentPath(offset, '.producers'))
  return { clock: bench.clock, log: await bench.open() }
}

t.test('a failed rebuild is reported, and the next reader repeats it', async (t) => {
  let failing = ''
  const { log } = await withoutSnapshots({
    onOperation: ({ path }) => (path === failing ? { code: 'EIO' } : undefined),
  })
  failing = segmentPath(0)
  await t.rejects(async () => log.abortedTransactions(0, log.end), { message: /EIO/ })
  failing = ''
  t.strictSame(await log.abortedTransactions(0, log.end), aborted)
})

t.test('no reader fails when retention deletes the segments of a rebuild that they share', async (t) => {
  let held: Promise<void> | undefined
  let release = () => {}
  const { log, clock } = await withoutSnapshots({
    device: async ({ kind }) => (kind === 'read' ? held : undefined),
  })
  held = new Promise((resolve) => {
    release = resolve
  })
  const found = Promise.all([1, 2].map(async () => log.abortedTransactions(2, log.end)))
  await clock.advance(0)
  held = undefined
  await log.advanceLogStart(4)
  await clock.advance(0)
  release()
  t.strictSame(await found, [aborted.slice(2), aborted.slice(2)])
})
