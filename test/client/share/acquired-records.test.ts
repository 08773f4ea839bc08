import t from 'tap'
import { readAcquired } from '../../../client/share/acquired-records.ts'
import { batchHeaderSize, writeCrc } from '../../../src/records/batch.ts'
import { recordSizeMin } from '../../../src/records/record.ts'
import { BatchBuilder } from '../../../src/records/records.ts'
import { whole } from '../../support/whole.ts'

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

t.test('records that are not acquired are not decoded', async (t) => {
  const bytes = batchAt(0, 5)
  // The last byte of a record is its number of headers, and 1 encodes -1.
  for (const index of [0, 2, 4]) bytes[batchHeaderSize + (index + 1) * recordSizeMin - 1] = 1
  writeCrc(bytes, 0)
  t.same(read([bytes], [1, 1, 2], [3, 3, 1]), { records: ['1#2', '3#1'], gaps: [], unreadable: [] })
  t.match(read([bytes], [2, 2, 1]).unreadable, whole([{ why: /-1 headers/ }]))
})

t.test('in a compacted batch, records are selected by their own offsets', async (t) => {
  const whole = batchAt(0, 4)
  const bytes = Buffer.concat([
    whole.subarray(0, batchHeaderSize),
    whole.subarray(batchHeaderSize + recordSizeMin),
  ])
  const [lengthAt, countAt] = [8, 57]
  bytes.writeInt32BE(whole.readInt32BE(lengthAt) - recordSizeMin, lengthAt)
  bytes.writeInt32BE(3, countAt)
  writeCrc(bytes, 0)
  t.same(read([bytes], [0, 0, 1], [2, 2, 3]), {
    records: ['2#3'],
    gaps: [{ firstOffset: 0, lastOffset: 0 }],
    unreadable: [],
  })
})
