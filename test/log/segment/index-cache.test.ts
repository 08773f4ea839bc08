import t from 'tap'
import { IndexCache } from '../../../src/log/segment/index-cache.ts'
import { SegmentIndex } from '../../../src/log/segment/segment-index.ts'
import { append, Bench, flush, readAll, startEpoch } from '../fixture.ts'

t.test('a log whose indexes exceed the cache is read, truncated and continued', async (t) => {
  const bench = new Bench()
  const indexes = new IndexCache(2000)
  bench.memory = { indexes }
  const log = await bench.open()
  const write = async (count: number) => {
    for (let left = count; left > 0; left--) append(log, { size: 150 })
    await flush(log)
  }
  startEpoch(log)
  await write(60)
  t.equal((await readAll(log)).length, 60)
  t.ok(indexes.bytes > 0 && indexes.bytes <= indexes.bytesMax)
  log.truncate(log.positionOf(9))
  await write(30)
  t.equal((await readAll(log)).length, 39)
  t.notOk(bench.events.some(({ event }) => event === 'log.index.rebuilt'))
  await log.close()
  t.equal(indexes.bytes, 0)
})

t.test('only an index that is written and not active is unloaded', async (t) => {
  const { mount } = new Bench()
  const owner = { indexCache: new IndexCache(0), active: { baseOffset: 2 } }
  const filled = (baseOffset: number): SegmentIndex => {
    const index = new SegmentIndex(mount.open(`/data/${baseOffset}`, 'create'), baseOffset, true).ownedBy(
      owner,
    )
    for (let entry = 0; entry < 600; entry++) index.append(entry, 10 * entry, entry)
    index.flush()
    return index
  }
  const [old, unwritten] = [filled(0), filled(1)]
  unwritten.append(600, 6000, 600)
  const active = filled(2)
  t.strictSame([old.position(599), old.position(3), old.floorOfTime(300)], [5990, 30, 299])
  filled(3)
  // Without its file, an index has only the entries in memory.
  for (const { file } of [old, unwritten, active]) file.truncate(0)
  t.strictSame([old.count, unwritten.count, active.count], [0, 601, 600])
})
