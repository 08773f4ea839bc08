/**
 * Tests when a broker counts as out of space. Also tests the reserve, the space that a broker sets aside for a full
 * disk: how it grows, and which writes may use it.
 */
import { deflateRawSync } from 'node:zlib'
import t from 'tap'
import { Faulted, isDiskFull } from '../../../src/base/errors.ts'
import { DiskSpace } from '../../../src/broker/storage/disk-space.ts'
import { Reserve } from '../../../src/broker/storage/reserve.ts'
import { ReserveDisk } from '../../../src/broker/storage/reserve-disk.ts'
import type { SpaceSettings } from '../../../src/broker/storage/space-plan.ts'
import type { WritePurpose } from '../../../src/io/world.ts'
import { type DiskFault, type DiskOperation, SimDisk } from '../../../src/testkit/world/sim-disk.ts'
import { VirtualClock } from '../../../src/testkit/world/virtual-clock.ts'

const minBytes = 1_600_000

/** One broker's simulated disk. The broker's logs are assumed to hold `storedBytes`. */
class Scene {
  readonly clock = new VirtualClock()
  readonly device = new SimDisk({
    capacityBytes: 16 * minBytes,
    onOperation: (one) => this.onOperation?.(one),
  })
  readonly mount = this.device.mount()
  readonly disk = new ReserveDisk(this.mount)
  readonly events: string[] = []
  onOperation: ((operation: DiskOperation) => DiskFault | undefined) | null = null
  storedBytes = 10_000_000
  unwrittenBytes = 0
  isWriteRefused = false
  segmentLimitChanges = 0
  space!: DiskSpace

  constructor() {
    this.mount.mkdir('/data')
  }

  /** The part of a start before the logs are open. */
  open(settings: Partial<SpaceSettings> = {}): void {
    this.space?.stop()
    this.disk.source = this.space = new DiskSpace({
      clock: this.clock,
      disk: this.mount,
      dataDir: '/data',
      settings: { freeBytesMin: minBytes, reserveBytesMax: Infinity, brokers: 1, ...settings },
      onEvent: ({ event }) => this.events.push(event),
    })
  }

  async start(settings: Partial<SpaceSettings> = {}): Promise<this> {
    this.open(settings)
    this.space.start({
      diskHasSpace: () => {},
      diskLacksSpace: () => {},
      segmentLimitChanged: () => this.segmentLimitChanges++,
      logUsage: () => ({
        count: 1,
        bytes: this.storedBytes,
        unwrittenBytes: this.unwrittenBytes,
        isStalled: this.isWriteRefused,
      }),
    })
    await this.clock.advance(100)
    return this
  }

  get reserveBytes(): number {
    return new Reserve(this.mount, '/data').bytes
  }

  get isLow(): boolean {
    return this.space.allowance('records') === 0
  }

  /** Fills the disk until `leftBytes` are free, and waits for the next check of the free space. */
  async fill(leftBytes: number | null): Promise<void> {
    this.device.fill(leftBytes)
    await this.clock.advance(1100)
  }

  /** Appends to a file until the disk is full. Returns the file's size. */
  exhaust(purpose?: WritePurpose): number {
    const file = this.disk.open(`/data/${purpose}`, 'create', purpose)
    try {
      for (;;) file.write([Buffer.alloc(10_000)], file.size())
    } catch (error) {
      if (!isDiskFull(error)) throw error
      return file.size()
    }
  }
}

t.test('a disk that cannot report its free space is reported once, and the last value is used', async (t) => {
  const scene = await new Scene().start()
  await scene.fill(minBytes + 100)
  scene.mount.freeBytes = () => {
    throw new Faulted('disk', 'statfs /data')
  }
  await scene.clock.advance(3000)
  t.same(scene.events, ['disk.unknown'])
  t.notOk(scene.isLow)
  scene.space.take(200)
  t.ok(scene.isLow, 'appends are still counted')
})

t.test('records that are accepted and not written yet count as used space', async (t) => {
  const scene = await new Scene().start()
  scene.unwrittenBytes = 200
  await scene.fill(minBytes + 100)
  t.ok(scene.isLow)
})

t.test('a disk that hovers at the minimum stays low until it has a margin', async (t) => {
  const scene = await new Scene().start()
  await scene.fill(minBytes)
  const announced: boolean[] = []
  scene.space.onChecked = () => announced.push(scene.space.isOutOfSpace)
  scene.space.take(70)
  t.same(announced, [true], 'it does not wait for the next check')
  for (const free of [1_700_000, 1_500_000, 1_799_999]) {
    await scene.fill(free)
    t.ok(scene.isLow)
  }
  await scene.fill(1_800_000)
  t.same(scene.events, ['disk.low', 'disk.room'])
})

t.test('a log that cannot write makes the broker out of space, whatever is free', async (t) => {
  const scene = await new Scene().start()
  scene.isWriteRefused = true
  await scene.fill(null)
  t.ok(scene.space.isOutOfSpace)
  t.notOk(scene.isLow, 'other logs may still be writable')
  scene.isWriteRefused = false
  await scene.fill(null)
  t.same(scene.events, ['disk.low', 'disk.room'])
})

t.test('brokers that share a disk divide the reserve and the spare space', async (t) => {
  const scene = await new Scene().start({ brokers: 4 })
  t.equal(scene.reserveBytes, minBytes / 4)
  await scene.fill(2 * minBytes + 400)
  t.equal(scene.space.allowance('optional'), 100)
  scene.space.take(minBytes / 4 + 100)
  t.notOk(scene.isLow)
  scene.space.take(1)
  t.ok(scene.isLow)
})

t.test(
  'the reserve starts small, grows with the logs between two checks, and cannot be compressed',
  async (t) => {
    const scene = new Scene()
    scene.storedBytes = 0
    await scene.start()
    t.equal(scene.reserveBytes, 65_536)
    scene.storedBytes = 10_000_000
    scene.space.take(10_000_000)
    await scene.clock.advance(100)
    t.equal(scene.reserveBytes, minBytes)
    t.ok(deflateRawSync(scene.device.bytesOf('/data/reserve/0')).length > 65_000)
    await scene.start({ freeBytesMin: 100_000 })
    t.equal(scene.reserveBytes, 100_000, 'a lower setting shrinks it')
  },
)

t.test('the reserve writes different bytes to each file, from the same memory', async (t) => {
  const { mount, device } = new Scene()
  const memories = new Set<ArrayBufferLike>()
  const open = mount.open.bind(mount)
  mount.open = (path, mode) => {
    const file = open(path, mode)
    const write = file.write.bind(file)
    file.write = (buffers, position) => {
      for (const { buffer } of buffers) memories.add(buffer)
      write(buffers, position)
    }
    return file
  }
  t.ok(new Reserve(mount, '/data').grow(4 * 65_536))
  t.equal(memories.size, 1)
  const contents = [0, 1, 2, 3].map((number) => device.bytesOf(`/data/reserve/${number}`).toString('hex'))
  t.equal(new Set(contents).size, 4)
})

t.test('a data directory without a reserve does not run out of space by getting one', async (t) => {
  for (const [freeBytes, reserveBytes] of [
    [0, 0],
    [1.5 * minBytes, 65_536],
    [2.5 * minBytes, 0.5 * minBytes],
  ] as const) {
    const scene = new Scene()
    scene.device.fill(freeBytes)
    await scene.start()
    await scene.clock.advance(3000)
    t.equal(scene.reserveBytes, reserveBytes)
    t.equal(scene.isLow, freeBytes === 0)
  }
})

t.test('each purpose leaves a part of the reserve to those below it', async (t) => {
  const scene = await new Scene().start()
  await scene.fill(0)
  t.equal(scene.reserveBytes, minBytes, 'nothing is released before a write needs it')
  t.equal(scene.space.allowance('upload'), 1_000_000)
  t.equal(scene.space.allowance('progress'), 800_000)
  t.equal(scene.space.allowance('rewrite'), 1_400_000)
  const purposes = [undefined, 'progress', 'snapshot', 'coordinator', 'rewrite', 'control'] as const
  t.same(
    purposes.map((purpose) => scene.exhaust(purpose)),
    [0, 800_000, 400_000, 100_000, 100_000, 200_000],
  )
})

t.test('the reserve is refilled before records are accepted again, also after a restart', async (t) => {
  const scene = await new Scene().start()
  await scene.fill(0)
  scene.exhaust('progress')
  await scene.start()
  await scene.fill(1.2 * minBytes)
  t.equal(scene.reserveBytes, minBytes)
  t.ok(scene.isLow)
  await scene.fill(1.2 * minBytes)
  t.notOk(scene.isLow)
})

t.test(
  'a quota that the file system does not report is a full disk until the reserve can grow',
  async (t) => {
    const scene = await new Scene().start()
    const usedBytes = () => scene.device.totalBytes() - scene.device.freeBytes()
    let quotaBytes = usedBytes()
    scene.onOperation = ({ growth = 0 }) =>
      growth > 0 && usedBytes() + growth > quotaBytes ? { code: 'EDQUOT' } : undefined
    scene.disk.open('/data/segment', 'create', 'progress').write([Buffer.alloc(100_000)], 0)
    await scene.clock.advance(5000)
    t.ok(scene.isLow)
    t.ok(scene.space.allowance('upload') >= 500_000)
    t.ok(scene.space.allowance('upload') < 1_000_000)
    quotaBytes += 1_000_000
    await scene.clock.advance(2000)
    t.same(scene.events, ['disk.low', 'disk.room'])
    t.equal(scene.reserveBytes, minBytes)
  },
)

t.test('a file system that cannot truncate a file gets whole files of the reserve', async (t) => {
  const scene = await new Scene().start()
  await scene.fill(0)
  scene.onOperation = ({ kind }) => (kind === 'truncate' ? { code: 'EDQUOT' } : undefined)
  t.ok(scene.exhaust('progress') >= 800_000)
  t.ok(scene.reserveBytes > 800_000 - 65_536)
})

t.test('the reserve shrinks after a deletion, and follows the size of the disk', async (t) => {
  const scene = await new Scene().start({ freeBytesMin: 2 * minBytes })
  t.equal(scene.reserveBytes, minBytes)
  scene.mount.totalBytes = () => 20 * minBytes
  await scene.clock.advance(1100)
  t.equal(scene.reserveBytes, 1.25 * minBytes)
  scene.storedBytes = 0
  await scene.clock.advance(1100)
  t.equal(scene.reserveBytes, 65_536)
})

t.test('the reserve is not written again after each deletion while the disk has ample space', async (t) => {
  const scene = await new Scene().start()
  const { reserveBytes } = scene
  scene.mount.freeBytes = () => 100 * reserveBytes
  scene.storedBytes = 0
  await scene.clock.advance(1100)
  t.equal(scene.reserveBytes, reserveBytes)
  scene.mount.freeBytes = () => 10 * reserveBytes
  await scene.clock.advance(1100)
  t.equal(scene.reserveBytes, 65_536)
})

t.test('a file system that keeps freed blocks is reported, and does not drain the reserve', async (t) => {
  const scene = await new Scene().start()
  scene.onOperation = ({ growth = 0 }) => (growth > 0 ? { code: 'ENOSPC' } : undefined)
  scene.exhaust('control')
  const { reserveBytes } = scene
  t.ok(reserveBytes > 500_000)
  for (let retry = 0; retry < 20; retry++) {
    scene.exhaust('control')
    await scene.clock.advance(500)
  }
  t.equal(scene.reserveBytes, reserveBytes)
  t.ok(scene.space.createFromReserve('/data/small', [Buffer.from('state')]))
  t.equal(scene.device.bytesOf('/data/small').toString(), 'state')
  scene.onOperation = null
  await scene.clock.advance(2000)
  t.same(scene.events, ['disk.low', 'disk.withheld', 'disk.room'])
  t.equal(scene.reserveBytes, minBytes)
})

t.test('failed attempts to create a file from the reserve leave it unchanged', async (t) => {
  for (const refused of ['write', 'rename']) {
    const scene = await new Scene().start()
    scene.onOperation = ({ kind }) => (kind === refused ? { code: 'ENOSPC' } : undefined)
    for (let retry = 0; retry < 5; retry++)
      t.notOk(scene.space.createFromReserve('/data/small', [Buffer.from('state')]))
    t.equal(scene.reserveBytes, minBytes)
    const contents = scene.mount
      .list('/data/reserve')
      .map((name) => scene.device.bytesOf(`/data/reserve/${name}`))
    t.notOk(
      contents.some((bytes) => bytes.includes('state')),
      'a power loss could reveal it in a different log',
    )
  }
})

t.test('records that are replayed at a start leave half of the reserve', async (t) => {
  const scene = await new Scene().start()
  await scene.fill(0)
  scene.open()
  t.equal(scene.exhaust('progress'), minBytes / 2)
})

t.test('the reserve is kept for logs that cannot open for lack of space', async (t) => {
  const scene = await new Scene().start()
  await scene.fill(4096)
  scene.storedBytes = 0
  scene.isWriteRefused = true
  await scene.start()
  t.equal(scene.reserveBytes, minBytes)
})

t.test('a disk whose reported size fluctuates does not reconfigure the logs', async (t) => {
  const scene = await new Scene().start()
  for (const change of [-131_072, 4096, -8192]) {
    scene.mount.totalBytes = () => 16 * minBytes + change
    await scene.clock.advance(1000)
  }
  t.equal(scene.segmentLimitChanges, 0)
})
