import t from 'tap'
import { PartitionReader } from '../../../client/consumer/partition-reader.ts'
import { batchOf } from '../../handlers/fixture.ts'

/** A reader that has fetched batches of one record, with these base offsets. */
function readerOf(offsets: number[]): PartitionReader {
  const options = { isReadCommitted: false, expandedBytesMax: 1024 }
  const reader = new PartitionReader({ topic: 'orders', partition: 0 }, 0, options)
  reader.startAt(0)
  const bytes = Buffer.concat(offsets.map((offset) => batchOf(['paid']).fill(offset, 7, 8)))
  reader.addFetched({ bytes, highWatermark: 30, lastStableOffset: 30, aborted: [] })
  return reader
}

const offsetsIn = (reader: PartitionReader) => reader.takeMany(10).map(({ offset }) => offset)

t.test('a damaged base offset is an error, and skips no record', async (t) => {
  for (const damaged of [0, 3, 18]) {
    const reader = readerOf([0, 1, damaged, 3, 4])
    t.strictSame(offsetsIn(reader), [0, 1])
    t.throws(() => reader.take(), { code: 'CORRUPT_MESSAGE', advice: /seek to offset 2 / })
  }
})

t.test('a gap that compaction has left is no damage', async (t) => {
  t.strictSame(offsetsIn(readerOf([2, 3, 18, 20])), [2, 3, 18, 20])
})
