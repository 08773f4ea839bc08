import t from 'tap'
import { FilePool } from '../../../src/log/files/file-pool.ts'
import { IndexDamaged, SegmentIndex } from '../../../src/log/segment/segment-index.ts'
import { SimDisk } from '../../../src/testkit/world/sim-disk.ts'

t.test('the index: blocks, searches, truncation, damage', async (t) => {
  const disk = new SimDisk()
  const mount = disk.mount()
  const files = new FilePool({ disk: mount, openMax: 2 })
  const path = '/index'
  const count = 1700
  const make = (): SegmentIndex => {
    mount.remove(path)
    const index = new SegmentIndex(files.open(path, 'create'), 77, true)
    for (let i = 0; i < count; i++) index.append(i * 3, i * 100, Math.floor(i / 10))
    return index
  }
  const check = (index: SegmentIndex, entries: number): void => {
    t.equal(index.count, entries)
    for (const i of [0, 1, 511, 512, 513, 1023, 1024, entries - 1]) {
      if (i >= entries) continue
      t.same(
        [index.relativeOffset(i), index.position(i), index.timestampBefore(i)],
        [i * 3, i * 100, Math.floor(i / 10)],
      )
      t.same(
        [index.floorOfOffset(i * 3), index.floorOfOffset(i * 3 + 2), index.floorOfPosition(i * 100 + 99)],
        [i, i, i],
      )
    }
    t.equal(index.floorOfOffset(1_000_000), entries - 1)
    t.equal(index.floorOfTime(50), Math.min(499, entries - 1), 'the last entry before which all is older')
    t.equal(index.floorOfTime(0), -1)
  }
  const index = make()
  check(index, count)
  index.flush()
  check(new SegmentIndex(files.open(path, 'write'), 77, false), count)
  index.flush()
  index.append(count * 3, count * 100, 170)
  index.truncate((count - 1) * 3)
  for (const entries of [1600, 1537, 1536, 1025, 600, 512, 3]) {
    index.truncate(entries * 3 - 1)
    check(index, entries)
    index.flush()
    check(new SegmentIndex(files.open(path, 'write'), 77, false), entries)
  }
  index.truncate(0)
  t.equal(index.count, 1, 'the entry at the offset stays')
  make().flush()
  for (const at of [0, 8000, 8195, 20_000, 27_210]) {
    make().flush()
    disk.damage(path, (bytes) => bytes.fill(0x5a, at, at + 1))
    t.throws(() => {
      const damaged = new SegmentIndex(files.open(path, 'write'), 77, false)
      for (let i = 0; i < damaged.count; i++) damaged.position(i)
    }, IndexDamaged)
  }
  make().flush()
  t.throws(
    () => new SegmentIndex(files.open(path, 'write'), 78, false).count,
    IndexDamaged,
    'of another segment',
  )
  disk.damage(path, (bytes) => bytes.subarray(0, 8200))
  t.throws(() => new SegmentIndex(files.open(path, 'write'), 77, false).count, IndexDamaged, 'cut')
})
