import t from 'tap'
import { readAcquired } from '../../../client/share/acquired-records.ts'
import { BatchBuilder } from '../../../src/records/records.ts'

function batchAt(offset: number, count: number): Buffer {
  const builder = new BatchBuilder({ codec: 'none' })
  for (let i = 0; i < count; i++) builder.append({ key: null, value: null, timestamp: 0 })
  const bytes = builder.build()
  bytes.writeBigInt64BE(BigInt(offset), 0)
  return bytes
}

function read(batches: Buffer[], ...ranges: [number, number, number][]) {
  const acquired = ranges.map(([firstOffset, lastOffset, deliveryCount]) => ({
    firstOffset,
    lastOffset,
    deliveryCount,
  }))
  const { records, ...rest } = readAcquired(
    { topic: 'jobs', partition: 0 },
    Buffer.concat(batches),
    acquired,
    1024,
  )
  return { records: records.map(({ offset, deliveryCount }) => `${offset}#${deliveryCount}`), ...rest }
}

t.test('only acquired records are delivered, and acquired offsets without a record are gaps', async (t) => {
  t.same(read([batchAt(0, 5), batchAt(1e9, 2)], [3, 1e9, 1], [1, 1, 3], [1e9 + 5, 1e9 + 6, 1]), {
    records: ['1#3', '3#1', '4#1', '1000000000#1'],
    gaps: [
      { firstOffset: 5, lastOffset: 1e9 - 1 },
      { firstOffset: 1e9 + 5, lastOffset: 1e9 + 6 },
    ],
    unreadable: [],
  })
})

t.test('the offsets of a damaged batch are unreadable, and no gaps', async (t) => {
  const damaged = batchAt(0, 3)
  damaged.writeInt32BE(0, 17)
  t.same(read([damaged, batchAt(3, 1)], [1, 3, 1]), {
    records: ['3#1'],
    gaps: [],
    unreadable: [{ firstOffset: 1, lastOffset: 2, deliveryCount: 1, why: 'its checksum is wrong' }],
  })
})
