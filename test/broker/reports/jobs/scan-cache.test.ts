import t from 'tap'
import { Faulted } from '../../../../src/base/errors.ts'
import type { Partition } from '../../../../src/broker/partitions/partition.ts'
import { dueTimes } from '../../../../src/broker/reports/jobs/leader-counts.ts'
import { ScanCache } from '../../../../src/broker/reports/jobs/scan-cache.ts'
import type { LoopBudget } from '../../../../src/io/loop-budget.ts'
import { setBaseOffset } from '../../../../src/records/batch.ts'
import { BatchBuilder } from '../../../../src/records/records.ts'
import { VirtualClock } from '../../../../src/testkit/world/virtual-clock.ts'
import fc from '../../../support/fast-check.ts'

/** A log with batches of ten records, of which a read returns one and charges one byte. */
function setUp(bytesMax = 1_000_000) {
  const clock = new VirtualClock()
  const cache = new ScanCache(clock, { isSpent: false } as LoopBudget, bytesMax)
  const replica = { epoch: 1, log: { start: 0, cleanOffset: 0 } }
  const disk = { isBroken: false }
  const readLocal = (offset: number) => {
    if (disk.isBroken) throw new Faulted('disk', 'read')
    const builder = new BatchBuilder({ codec: 'none' })
    for (let i = 0; i < 10; i++) builder.append({ key: null, value: null, timestamp: 0 })
    const [batch, base] = [builder.build(), offset - (offset % 10)]
    setBaseOffset(batch, 0, base)
    return { batches: [batch], bytes: 1, nextOffset: base + 10 }
  }
  const partition = { replica, readLocal, settings: {}, readableEnd: () => 100 } as unknown as Partition
  const count = async (from: number, to: number, bytes = 100, deadlineMs = Infinity): Promise<string> => {
    const budget = { bytes, deadlineMs }
    let records = 0
    const isComplete = await cache.scan(
      { partition, isolation: 'read_uncommitted', projection: dueTimes, from, to, budget },
      (first, after) => {
        records += after - first
      },
    )
    return `${records}${isComplete ? '' : '+'} in ${bytes - budget.bytes} reads`
  }
  return { clock, replica, disk, count }
}

t.test('a scan ends with its budget, and the next one continues there', async (t) => {
  const { count } = setUp()
  t.equal(await count(0, 50, 3, 0), '0+ in 0 reads')
  t.equal(await count(0, 50, 3), '30+ in 3 reads')
  t.equal(await count(0, 50, 3), '50 in 2 reads')
  t.equal(await count(15, 50), '35 in 0 reads')
})

t.test('records are read again after a compaction, and in a new epoch', async (t) => {
  const { count, replica } = setUp()
  await count(0, 20)
  replica.log.cleanOffset = 10
  t.equal(await count(0, 20), '20 in 2 reads')
  replica.epoch++
  t.equal(await count(0, 20), '20 in 2 reads')
})

t.test('records in the object store or on a broken disk count only if they are cached', async (t) => {
  const { count, replica, disk } = setUp()
  await count(10, 20)
  replica.log.start = 30
  t.equal(await count(0, 50), '30+ in 2 reads')
  disk.isBroken = true
  t.equal(await count(30, 60), '20+ in 0 reads')
})

t.test('a full cache still counts, and frees what is no longer used', async (t) => {
  const { count, clock } = setUp(400)
  await count(0, 10)
  await count(50, 60)
  t.equal(await count(50, 60), '10 in 1 reads')
  await clock.advance(300_000)
  await count(50, 60)
  t.equal(await count(50, 60), '10 in 0 reads')
})

t.test('concurrent scans of any ranges visit each record once', async (t) => {
  const ranges = fc.array(fc.tuple(fc.nat(50), fc.nat(50)), { maxLength: 6 })
  const property = fc.property(ranges, ranges, async (first, second) => {
    const { count } = setUp()
    const isExact = async ([from, length]: [number, number]) =>
      (await count(from, from + length)).startsWith(`${length} `)
    return [...(await Promise.all(first.map(isExact))), ...(await Promise.all(second.map(isExact)))].every(
      Boolean,
    )
  })
  await t.resolves(fc.assert(property))
})
