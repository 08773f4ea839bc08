/** The age of segments after an unclean stop, which retention and rolling go by (docs/internals/storage.md#retention). */
import t from 'tap'
import { append, Bench, flush, startEpoch } from '../fixture.ts'

t.test('the time of the last append to each segment survives a copy of the directory', async (t) => {
  const bench = new Bench()
  const log = await bench.open()
  startEpoch(log)
  while (log.segmentSummaries.length < 4) {
    append(log, { size: 200 })
    log.stage()
    await Promise.all([log.sync(), bench.clock.advance(60_000)])
  }
  const before = log.segmentSummaries.map(({ lastAppendMs }) => lastAppendMs)
  t.equal(new Set(before).size, 4)
  bench.kill()
  const { mount } = bench
  const stat = mount.stat.bind(mount)
  mount.stat = (path) => {
    const found = stat(path)
    return found && { ...found, modifiedMs: 0 } // as in an archive that is built reproducibly
  }
  const copy = await bench.open()
  t.same(
    copy.segmentSummaries.map(({ lastAppendMs }) => lastAppendMs),
    before,
  )
})

const turns = async (): Promise<void> => {
  for (let i = 0; i < 10; i++) await new Promise((resolve) => setImmediate(resolve))
}

t.test('a segment that has begun does not make the one before look old', async (t) => {
  // What a power failure keeps of the last writes is up to the seed.
  for (let seed = 0; seed < 20; seed++) {
    let endSync = (): void => {}
    const sync = new Promise<void>((resolve) => {
      endSync = resolve
    })
    let isHeld = false
    const bench = new Bench({
      seed,
      threadPoolWriteBytesMin: 1,
      device: ({ kind }) => {
        if (!isHeld) return Promise.resolve()
        return kind === 'write' ? new Promise(() => {}) : sync
      },
    })
    const log = await bench.open()
    startEpoch(log)
    await flush(log)
    append(log, { size: 200 })
    log.stage()
    await turns()
    isHeld = true
    void log.sync().catch(() => {})
    await turns()
    append(log, { size: bench.settings.segmentBytesMax })
    log.stage()
    endSync()
    await turns()
    bench.losePower()
    isHeld = false
    for (const { bytes, lastAppendMs } of (await bench.open()).segmentSummaries)
      t.ok(bytes === 0 || lastAppendMs === bench.clock.now(), `seed ${seed}`)
  }
})
