/** The look at what is free, and a disk that does not answer. */
import t from 'tap'
import { Faulted } from '../../../src/base/errors.ts'
import { DiskSpace } from '../../../src/broker/storage/disk-space.ts'
import { VirtualClock } from '../../../src/testkit/world/virtual-clock.ts'

t.test('a disk that cannot say what is free is told of once, and what was known goes on', async (t) => {
  const clock = new VirtualClock()
  const events: string[] = []
  let free: number | null = 600
  let unwritten = 0
  const space = new DiskSpace({
    clock,
    disk: {
      totalBytes: () => 16_000,
      freeBytes: () => {
        if (free === null) throw new Faulted('disk', 'statfs /data')
        return free
      },
    },
    path: '/data',
    freeBytesMin: 500,
    onEvent: ({ event }) => events.push(event),
  })
  space.start({ diskHasSpace: () => {}, unwrittenBytes: () => unwritten, isWriteRefused: () => false })
  free = null
  await clock.advance(3000)
  t.same(events, ['disk.unknown'])
  t.equal(space.refusal(), null)
  space.take(200)
  t.equal(space.refusal()?.code, 'KAFKA_STORAGE_ERROR', 'what is taken meanwhile is counted')
  free = 600
  unwritten = 200
  await clock.advance(1000)
  t.equal(space.refusal()?.code, 'KAFKA_STORAGE_ERROR', 'so is what was accepted and is not on the disk yet')
  unwritten = 0
  await clock.advance(1000)
  t.equal(space.refusal(), null)
  free = null
  await clock.advance(1000)
  t.equal(events.filter((event) => event === 'disk.unknown').length, 2)
  space.stop()
})

t.test('records leave half of the reserve to journals, which deletions need', async (t) => {
  let free = 600
  const space = new DiskSpace({
    clock: new VirtualClock(),
    disk: { totalBytes: () => 16_000, freeBytes: () => free },
    path: '/data',
    freeBytesMin: 500,
    onEvent: () => {},
  })
  space.take(300)
  t.equal(space.refusal()?.code, 'KAFKA_STORAGE_ERROR')
  t.ok(space.isForRecords(300), 'what was accepted before is written')
  space.take(100)
  t.ok(space.isForRecords(350), 'of what waits, a part may find room')
  t.notOk(space.isForRecords(351))
  free = 1000
  t.ok(space.isForRecords(351), 'there is room again')
})

/** A started check of a disk with a reserve of 1,600 bytes. */
function watch(free: number) {
  const clock = new VirtualClock()
  const disk = { free, isWriteRefused: false }
  const events: string[] = []
  const space = new DiskSpace({
    clock,
    disk: { totalBytes: () => 160_000, freeBytes: () => disk.free },
    path: '/data',
    freeBytesMin: 1600,
    onEvent: ({ event }) => events.push(event),
  })
  space.start({ diskHasSpace: () => {}, unwrittenBytes: () => 0, isWriteRefused: () => disk.isWriteRefused })
  return { clock, disk, events, space }
}

t.test('a disk that hovers at the reserve stays low until it has a margin', async (t) => {
  const { clock, disk, events, space } = watch(1600)
  const announced: boolean[] = []
  space.onChecked = () => announced.push(space.isOutOfSpace)
  t.equal(space.refusal(), null)
  space.take(70)
  t.same(announced, [true], 'it does not wait for the next check')
  for (const free of [1700, 1500, 1799]) {
    disk.free = free
    await clock.advance(1000)
    t.equal(space.refusal()?.code, 'KAFKA_STORAGE_ERROR')
  }
  disk.free = 1800
  await clock.advance(1000)
  t.equal(space.refusal(), null)
  t.same(events, ['disk.low', 'disk.room'])
  space.stop()
})

t.test('a file system that refuses writes is out of space, whatever it reports as free', async (t) => {
  const { clock, disk, events, space } = watch(100_000)
  disk.isWriteRefused = true
  await clock.advance(1000)
  t.ok(space.isOutOfSpace)
  t.equal(space.refusal(), null, 'other logs may still be writable')
  disk.isWriteRefused = false
  await clock.advance(1000)
  t.same(events, ['disk.low', 'disk.room'])
  space.stop()
})

t.test('brokers that share a disk divide the space above the reserve', async (t) => {
  const space = new DiskSpace({
    clock: new VirtualClock(),
    disk: { totalBytes: () => 16_000, freeBytes: () => 1400 },
    path: '/data',
    freeBytesMin: 500,
    brokers: 4,
    onEvent: () => {},
  })
  t.equal(space.spareBytes, 100)
  space.take(225)
  t.equal(space.refusal(), null)
  space.take(1)
  t.equal(space.refusal()?.code, 'KAFKA_STORAGE_ERROR')
})
