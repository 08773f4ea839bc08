/**
 * Tests when a broker counts as out of space. Also tests the reserve, the space that a broker sets aside for a full
 * disk: how it grows, and which writes may use it.
 */
import { deflateRawSync } from 'node:zlib'
import t from 'tap'
import { Faulted, isDiskFull } from '../../../src/base/errors.ts'
import { clusterLogName, logKindOfDirectory } from '../../../src/broker/partitions/internal-topics.ts'
import { DiskSpace, type DiskSpaceOptions } from '../../../src/broker/storage/disk-space.ts'
import { Reserve } from '../../../src/broker/storage/reserve.ts'
import { ReserveDisk } from '../../../src/broker/storage/reserve-disk.ts'
import { type DiskFault, type DiskOperation, SimDisk } from '../../../src/testkit/world/sim-disk.ts'
import { VirtualClock } from '../../../src/testkit/world/virtual-clock.ts'

const minBytes = 1_600_000
const topics = ['orders', '__snapshots.orders', '__consumer_offsets']
const [orders = '', snapshots = '', groups = ''] = topics.map(
  (_, at) => `partitions/${`${at + 1}`.repeat(36)}-0`,
)
const segment = '00000000000000000000.log'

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
  space!: DiskSpace

  constructor() {
    for (const directory of [orders, snapshots, groups, `partitions/${clusterLogName}`, 'wal'])
      this.mount.mkdir(`/data/${directory}`)
  }

  async start(options: Partial<DiskSpaceOptions> = {}): Promise<this> {
    this.space?.stop()
    this.disk.source = this.space = new DiskSpace({
      clock: this.clock,
      disk: this.mount,
      dataDir: '/data',
      freeBytesMin: minBytes,
      logKinds: (name) => logKindOfDirectory(name, (id) => topics[Number(id[0]) - 1]),
      onEvent: ({ event }) => this.events.push(event),
      ...options,
    })
    this.space.start({
      diskHasSpace: () => {},
      diskLacksSpace: () => {},
      unwrittenBytes: () => this.unwrittenBytes,
      stored: () => ({ logs: 1, bytes: this.storedBytes }),
      isWriteRefused: () => this.isWriteRefused,
    })
    await this.clock.advance(100)
    return this
  }

  get reserveBytes(): number {
    return new Reserve(this.mount, '/data', Infinity).bytes
  }

  get isLow(): boolean {
    return this.space.refusal() !== null
  }

  /** Fills the disk until `leftBytes` are free, and waits for the next check of the free space. */
  async fill(leftBytes: number | null): Promise<void> {
    this.device.fill(leftBytes)
    await this.clock.advance(1100)
  }

  /** Appends to a file until the disk is full. Returns the file's size. */
  exhaust(path: string): number {
    const file = this.disk.open(`/data/${path}`, 'create')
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
  t.equal(scene.space.refusal()?.code, 'KAFKA_STORAGE_ERROR', 'appends are still counted')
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
  t.equal(scene.space.spareBytes, 100)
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
  t.ok(new Reserve(mount, '/data', 4 * 65_536).grow(4 * 65_536))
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
  t.equal(scene.space.refusal('upload', 1_000_000), null)
  t.match(scene.space.refusal('upload', 1_000_001)?.message, 'too little space left for this snapshot')
  t.ok(scene.space.allowsAppend(`/data/${orders}`, 800_000))
  t.notOk(scene.space.allowsAppend(`/data/${orders}`, 800_001))
  t.equal(scene.space.rewriteBytesMax(), 1_400_000)
  const paths = [
    'wal/1.wal',
    `${orders}/${segment}`,
    `${snapshots}/${segment}`,
    `${groups}/${segment}`,
    `${orders}/${segment}.cleaned.tmp`,
    `partitions/${clusterLogName}/${segment}`,
    `${orders}/journal`,
  ]
  t.same(
    paths.map((path) => scene.exhaust(path)),
    [0, 800_000, 400_000, 100_000, 100_000, 100_000, 100_000],
  )
})

t.test('the reserve is refilled before records are accepted again, also after a restart', async (t) => {
  const scene = await new Scene().start()
  await scene.fill(0)
  scene.exhaust(`${orders}/${segment}`)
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
    scene.disk.open(`/data/${orders}/${segment}`, 'create').write([Buffer.alloc(100_000)], 0)
    await scene.clock.advance(5000)
    t.ok(scene.isLow)
    t.equal(scene.space.refusal('upload', 500_000), null)
    t.not(scene.space.refusal('upload', 1_000_000), null)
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
  t.ok(scene.exhaust(`${orders}/${segment}`) >= 800_000)
  t.ok(scene.reserveBytes > 800_000 - 65_536)
})
