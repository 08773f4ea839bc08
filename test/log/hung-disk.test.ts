/** A log on a disk that hangs in the middle of a change. Unlike a full disk, that one also refuses reads. */
import t from 'tap'
import { DiskHung } from '../../src/base/errors.ts'
import { DeadlineDisk } from '../../src/io/deadline-disk.ts'
import { FilePool } from '../../src/log/files/file-pool.ts'
import { HangingDisk } from '../support/hanging-disk.ts'
import {
  append,
  Bench,
  directory,
  flush,
  openOn,
  readAll,
  startEpoch,
  votersControlEntry,
} from './fixture.ts'

/** Opens the log on a disk that hangs once `device.callsLeft` is used up. */
async function openHanging(bench: Bench) {
  const device = {
    callsLeft: Infinity,
    isHung: () => device.callsLeft < 0,
    isLate: () => false,
    blocks: () => --device.callsLeft < 0,
    block() {},
  }
  const disk = new DeadlineDisk(new HangingDisk(bench.mount, device), bench.clock, directory)
  disk.start(500, () => {})
  bench.files = new FilePool({ disk, openMax: 32 })
  return { device, log: await openOn(disk, bench) }
}

t.test('an interrupted truncation leaves the whole log, with its control entries', async (t) => {
  for (let calls = 0, isInterrupted = true; isInterrupted; calls++) {
    const bench = new Bench()
    const first = await bench.open()
    startEpoch(first)
    for (let baseSequence = 0; baseSequence < 10; baseSequence++) {
      if (baseSequence === 7) first.appendControlEntry(votersControlEntry([1, 2]), 1)
      append(first, { producerId: 7, producerEpoch: 0, baseSequence })
    }
    await flush(first)
    await first.close()

    const { device, log } = await openHanging(bench)
    device.callsLeft = calls
    try {
      log.truncate(log.positionOf(5))
      isInterrupted = false
    } catch (error) {
      t.type(error, DiskHung)
    }
    device.callsLeft = Infinity
    await bench.clock.advance(500)
    await log.close()

    const reopened = await bench.open()
    const records = await readAll(reopened)
    t.strictSame(
      [records.length, reopened.endPosition, reopened.producers.lastOffset(7)],
      isInterrupted ? [10, 12, 9] : [5, 6, 4],
      `the disk hangs after ${calls} calls`,
    )
  }
})
