import t from 'tap'
import { DiskHung } from '../../src/base/errors.ts'
import type { SmallWrite } from '../../src/io/world.ts'
import { FilePool } from '../../src/log/files/file-pool.ts'
import { WatermarkFile } from '../../src/replica/watermark-file.ts'
import { WatermarkWriter } from '../../src/replica/watermark-writer.ts'
import { SimDisk } from '../../src/testkit/world/sim-disk.ts'
import { VirtualClock } from '../../src/testkit/world/virtual-clock.ts'

/** Replica `n` has the high watermark `n + 1`. */
function setUp(count: number, { isHung = false, writeMs = 0 } = {}) {
  const [clock, disk] = [new VirtualClock(), new SimDisk().mount()]
  const files = new FilePool({ disk, openMax: 2 })
  const calls: number[] = []
  const failed: number[] = []
  let blockedMs = 0
  const overwrite = (writes: readonly SmallWrite[]) => {
    if (isHung) throw new DiskHung('write')
    calls.push(writes.length)
    blockedMs += writes.length * writeMs
    for (const { path, bytes, position } of writes) disk.open(path, 'create').write([bytes], position)
    return true
  }
  const writer = new WatermarkWriter({
    clock: {
      monotonic: () => clock.monotonic() + blockedMs,
      // A write delays the next turn of the event loop.
      setTimer: (delayMs, callback) => clock.setTimer(delayMs + writeMs, callback),
    },
    disk: { overwrite },
  })
  const fileOf = (at: number) => new WatermarkFile({ disk, files, directory: `/${at}` })
  const watermarks = Array.from({ length: count }, (_, at) => {
    disk.mkdir(`/${at}`)
    return { file: fileOf(at), position: at + 1, replica: { isOpen: true, fail: () => failed.push(at) } }
  })
  const runRound = () => {
    for (const watermark of watermarks) writer.storeLater(watermark)
    return clock.advance(6000)
  }
  const stored = () => watermarks.map((_, at) => fileOf(at).read())
  return { clock, disk, writer, watermarks, calls, failed, runRound, stored }
}

t.test('many files share a call to the disk, and unchanged ones are not written again', async (t) => {
  const { watermarks, calls, runRound, stored } = setUp(70)
  await runRound()
  await runRound()
  t.same(calls, [1, 32, 32, 5])
  t.same(
    stored(),
    watermarks.map(({ position }) => position),
  )
})

t.test('nothing is written for a replica that has closed in the meantime', async (t) => {
  const { writer, watermarks, runRound, stored } = setUp(2)
  for (const watermark of watermarks) {
    writer.storeLater(watermark)
    watermark.replica.isOpen = watermark.position > 1
  }
  await runRound()
  t.same(stored(), [0, 2])
})

t.test('after a failed call, only the replica whose own write fails goes offline', async (t) => {
  const { disk, failed, runRound, stored } = setUp(3, { isHung: true })
  await disk.removeFolder('/1')
  await runRound()
  t.same(failed, [1])
  t.same(stored(), [1, 0, 3])
})

t.test('a slow disk gets one file in a call, because 32 would make it count as hung', async (t) => {
  const { calls, runRound } = setUp(32, { writeMs: 25 })
  await runRound()
  t.same(calls, Array(32).fill(1))
})

t.test('rounds that last longer than their interval do not pile up', async (t) => {
  const { clock, watermarks, runRound, stored } = setUp(400, { writeMs: 700 })
  for (let count = 0; count < 3; count++) {
    for (const watermark of watermarks) watermark.position++
    await runRound()
  }
  t.equal(clock.pendingTimers, 1)
  await clock.advance(600_000)
  t.same(
    stored(),
    watermarks.map(({ position }) => position),
  )
  t.equal(clock.pendingTimers, 0)
})
