/** What `log dump` and `log verify` see of records that only the write-ahead log has. */
import t from 'tap'
import { ForwardingDisk } from '../../../src/io/forwarding-disk.ts'
import type { Disk, File } from '../../../src/io/world.ts'
import { batchesOf, segmentFiles } from '../../../src/log/recovery/dump.ts'
import { OfflineWal } from '../../../src/log/recovery/offline-wal.ts'
import { verify } from '../../../src/log/recovery/verify.ts'
import { whole } from '../../support/whole.ts'
import { Store } from './fixture.ts'

const directory = '/data/partitions/t-0'
const segment = `${directory}/${'0'.repeat(20)}.log`
const check = (disk: Disk, path = '/data') => verify({ disk, path, expandedBytesMax: 1 << 20 })

async function dump(disk: Disk, path: string) {
  const wal = new OfflineWal({ disk })
  const lines: object[] = []
  for (const file of segmentFiles(disk, path)) {
    const batches = batchesOf(disk, file, wal)
    let next = await batches.next()
    for (; next.done !== true; next = await batches.next())
      lines.push({ file: file.path, ...next.value.summary })
    if (next.value !== null) lines.push(next.value)
  }
  wal.close()
  return [...lines, ...wal.faults.values()]
}

/** Two logs of five batches. The segment of the first has synced two, and has `kept` after the crash. */
async function crashed(kept: number): Promise<Store> {
  const store = new Store()
  await store.prepare()
  await store.rounds(1)
  await store.first.log.sync()
  await store.rounds(3)
  const batchBytes = store.first.log.sizeBytes / 5
  store.bench.kill()
  store.bench.disk.damage(segment, (bytes) => bytes.subarray(0, Math.floor(kept * batchBytes)))
  return store
}

for (const path of ['/data', directory, segment]) {
  t.test(`after a crash, ${path} is dumped and verified as it is after the replay`, async (t) => {
    for (const kept of [2, 2.5]) {
      const store = await crashed(kept)
      store.operations = []
      const before = [await dump(store.bench.mount, path), await check(store.bench.mount, path)]
      t.same(store.operations, [], 'nothing is changed')
      await store.start()
      await store.stop()
      const after = [await dump(store.bench.mount, path), await check(store.bench.mount, path)]
      t.match(after[1], { batches: path === '/data' ? 10 : 5, findings: { length: 0 } })
      // The first batch of a log is followed by preallocated zeros, which count as bytes.
      t.same([before[0], { ...before[1], bytes: 0 }], [after[0], { ...after[1], bytes: 0 }])
    }
  })
}

t.test('the write-ahead log does not hide the loss of synced batches', async (t) => {
  const { findings } = await check((await crashed(1)).bench.mount)
  t.match(findings, whole([{ kind: 'damage', detail: /ends at offset 2, and was durable up to 4/ }]))
})

t.test('a log without its journal is dumped whole', async (t) => {
  const { mount } = (await crashed(2)).bench
  mount.remove(`${directory}/journal`)
  t.equal((await dump(mount, directory)).length, 5)
})

t.test('truncated batches are not dumped', async (t) => {
  const store = new Store({ partitions: 1 })
  await store.prepare()
  await store.rounds(4)
  store.first.truncate(2)
  store.first.epoch()
  await store.first.commit()
  store.bench.kill()
  t.equal((await dump(store.bench.mount, directory)).length, 3)
})

t.test('a missing write-ahead log is reported for a single segment, too', async (t) => {
  const { mount } = (await crashed(2)).bench
  await mount.removeFolder('/data/wal')
  t.match((await dump(mount, segment)).at(-1), { message: /\.wal is missing/ })
  t.match((await check(mount, segment)).findings, whole([{ kind: 'damage', path: '/data/wal' }]))
})

/** A disk on which the broker continues its work after each asynchronous read. */
class BusyDisk extends ForwardingDisk {
  readonly work: () => Promise<void>

  constructor(disk: Disk, work: () => Promise<void>) {
    super(disk)
    this.work = work
  }

  override open(path: string, mode: 'read' | 'write' | 'create'): File {
    const file = super.open(path, mode)
    const read = file.readAsync.bind(file)
    return Object.assign(file, {
      readAsync: async (into: Buffer, position: number) => {
        const bytes = await read(into, position)
        await this.work()
        return bytes
      },
    })
  }
}

t.test('a running broker has no findings, and all that it had committed is read', async (t) => {
  for (const rounds of [1, 3, 5]) {
    const store = new Store({ fileBytes: 4 * 4096, segmentBytesMax: 4000 })
    await store.prepare()
    const disk = new BusyDisk(store.bench.mount, () => store.rounds(rounds))
    for (let run = 0; run < 2; run++) {
      await store.rounds(2)
      const { end } = store.first.log
      const offsets = (await dump(disk, directory)).map(
        (line) => (line as { baseOffset?: number }).baseOffset,
      )
      t.same(
        offsets,
        [...offsets.keys()].map((index) => 2 * index),
      )
      t.ok(2 * offsets.length >= end)
      const committed = 2 * store.first.log.end
      const { findings, records } = await check(disk)
      t.same(findings, [])
      t.ok(records >= committed)
    }
  }
})

t.test('frames that a running broker writes during the scan are no corruption', async (t) => {
  const store = new Store({ partitions: 1, fileBytes: 2 << 20 })
  await store.prepare()
  await store.rounds(250)
  const [path = ''] = store.walPaths
  store.bench.disk.damage(path, (bytes) => Buffer.concat([bytes], 2 << 20))
  // The first read ends at frame 256, and finds none after 250. The second one finds frames.
  const disk = new BusyDisk(store.bench.mount, () => store.rounds(20))
  t.same((await check(disk)).findings, [])
})

t.test('segments that a running broker deletes during the check are no finding', async (t) => {
  const store = new Store({ partitions: 1, segmentBytesMax: 500 })
  await store.prepare()
  await store.rounds(12)
  const { first } = store
  await store.rest()
  const disk = new BusyDisk(store.bench.mount, () => first.advanceLogStart(20))
  t.match(await check(disk), { findings: { length: 0 } })
})
