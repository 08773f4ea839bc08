/** Reads go to the event loop or to the thread pool, by an estimate of what the page cache holds. */
import t from 'tap'
import type { Log } from '../../../src/log/log.ts'
import { CachedTail, PageCache } from '../../../src/log/read/page-cache.ts'
import type { DiskOperation } from '../../../src/testkit/world/sim-disk.ts'
import { VirtualClock } from '../../../src/testkit/world/virtual-clock.ts'
import { append, Bench, flush, openOn, startEpoch } from '../fixture.ts'

t.test(
  'the end of a log counts as cached until other logs have written as much as the cache holds',
  async (t) => {
    const cache = new PageCache(1600)
    const [quiet, busy] = [new CachedTail(cache), new CachedTail(cache)]
    t.equal(quiet.bytes, 0)
    quiet.write(500)
    for (let n = 0; n < 11; n++) busy.write(100)
    t.equal(quiet.bytes, 500)
    busy.write(100)
    t.equal(quiet.bytes, 0, 'others have written as much as there is room for')
    t.equal(busy.bytes, 1200)
    quiet.write(50)
    t.equal(quiet.bytes, 50, 'what it has written before is not there again')
    for (let n = 0; n < 100; n++) busy.write(100)
    t.ok(busy.bytes <= 1600 && busy.bytes >= 1500, `${busy.bytes}`)
    cache.add(2000)
    t.equal(busy.bytes, 0, 'as much was read from further back')
  },
)

t.test('one slow read changes nothing, three halve what counts as cached', async (t) => {
  const tail = new CachedTail(new PageCache(1600))
  for (let n = 0; n < 10; n++) tail.write(100)
  for (let n = 0; n < 10; n++) {
    tail.readSlowly(1000)
    for (let quick = 0; quick < 10; quick++) tail.readFast()
  }
  t.equal(tail.bytes, 1000)
  for (let n = 0; n < 3; n++) tail.readSlowly(1000)
  t.equal(tail.bytes, 500)
})

t.test('a slow partition is read in the thread pool when others have written much', async (t) => {
  let trips = 0
  const device = async ({ kind }: DiskOperation): Promise<void> => {
    if (kind === 'read') trips++
  }
  const bench = new Bench({ device, settings: { segmentBytesMax: 100_000 } })
  const pageCache = new PageCache(10_000)
  const [slow, other] = [
    await openOn(bench.mount, { ...bench, pageCache }),
    await openOn(bench.mount, { ...bench, pageCache }, '/data/other'),
  ]
  const fill = async (log: Log, batches: number) => {
    for (let n = 0; n < batches; n++) append(log, { count: 1, size: 100 })
    await flush(log)
  }
  const read = () => slow.read(0, { boundOffset: slow.end, maxBytes: 300, minOne: true })
  for (const log of [slow, other]) startEpoch(log)
  await fill(slow, 20)
  t.notOk(read() instanceof Promise, 'it is there at once')
  t.equal(trips, 0)
  await fill(other, 100)
  await read()
  t.equal(trips, 1)
  for (const log of [slow, other]) await log.close()
})

class Waiting extends VirtualClock {
  waitedMs = 0
  override monotonic(): number {
    return super.monotonic() + this.waitedMs
  }
}

t.test(
  'bytes that the page cache has lost block the event loop a few times, and not at each read',
  async (t) => {
    const clock = new Waiting()
    let [reads, trips] = [0, 0]
    const bench = new Bench({
      onOperation: ({ kind }) => {
        if (kind === 'read') reads++
        clock.waitedMs += 5
        return undefined
      },
      device: async ({ kind }) => {
        if (kind === 'read') trips++
      },
      settings: { segmentBytesMax: 100_000 },
      warmBytes: 1_000_000,
    })
    const log = await openOn(bench.mount, { ...bench, clock })
    startEpoch(log)
    const fill = async () => {
      for (let n = 0; n < 500; n++) append(log, { count: 1, size: 100 })
      await flush(log)
    }
    const read = (offset: number) => log.read(offset, { boundOffset: log.end, maxBytes: 300, minOne: true })
    await fill()
    for (let offset = 0; offset < 500;) offset = (await read(offset)).nextOffset
    t.ok(trips > 200, `${trips} of ${reads} reads were off the event loop`)
    t.ok(reads - trips <= 20, `${reads - trips} were not`)
    await fill()
    t.notOk(read(500) instanceof Promise, 'what is written from then on is there at once')
    await log.close()
  },
)
