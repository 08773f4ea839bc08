/** An index entry may have a valid checksum and still not point at a batch. */
import t from 'tap'
import { Segment, type SegmentStore } from '../../../src/log/segment/segment.ts'
import { SegmentIndex } from '../../../src/log/segment/segment-index.ts'
import { SimDisk } from '../../../src/testkit/world/sim-disk.ts'
import { batchAt } from '../fixture.ts'

const batchBytes = batchAt(0, 1).length

/** A segment of five batches, whose index entry for offset 2 is off by one byte. */
function misindexed() {
  const disk = new SimDisk()
  const mount = disk.mount()
  const rebuilds: string[] = []
  const indexes: SegmentIndex[] = []
  const store: SegmentStore = {
    indexIntervalBytes: 1 << 20,
    openBatches: () => mount.open('/log', 'create'),
    openIndex() {
      const index = new SegmentIndex(mount.open(`/index-${indexes.length}`, 'create'), 0, true)
      indexes.push(index)
      return index
    },
    indexRebuilt: (_, why) => void rebuilds.push(why),
  }
  const segment = new Segment(0, store, null)
  const batches = [0, 1, 2, 3, 4].map((offset) => batchAt(offset, 1))
  const unflushed = segment.addUnflushed(batches, 0)
  for (const bytes of batches) unflushed.add(bytes)
  segment.flush(0)
  indexes[0]?.append(2, 2 * batchBytes + 1, 1001)
  return { segment, rebuilds }
}

t.test('a wrong index is rebuilt once', async (t) => {
  const { segment, rebuilds } = misindexed()
  for (const offset of [3, 2, 4])
    t.strictSame(segment.locate(offset), {
      offset,
      position: offset * batchBytes,
      timestampBefore: 999 + offset,
    })
  t.equal(rebuilds.length, 1)
})

t.test('a rebuild that finds a damaged batch reports its position', async (t) => {
  const { segment, rebuilds } = misindexed()
  segment.file.write([Buffer.from('damage')], 3 * batchBytes - 6)
  t.throws(() => segment.locate(3), { source: 'bytes', message: new RegExp(`at ${2 * batchBytes}:`) })
  t.strictSame(rebuilds, [])
  t.equal(segment.locate(1).position, batchBytes, 'earlier batches are still found')
})
