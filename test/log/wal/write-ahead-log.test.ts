import t from 'tap'
import { verify } from '../../../src/log/recovery/verify.ts'
import { whole } from '../../support/whole.ts'
import { compactionOptions } from '../compaction/keyed-log.ts'
import { fixedSpace } from '../fixed-space.ts'
import { LogModel } from '../model.ts'
import { Store, type StoreOptions } from './fixture.ts'

const syncsIn = ({ operations }: Store) =>
  operations.filter(({ kind }) => kind.startsWith('sync')).map(({ path }) => path.replace(/.*[./]/, ''))
const eventsOf = ({ events }: Store, name: string) => events.filter(({ event }) => event === name)

/** Each log has its first batch, and the write-ahead log its first file. */
async function withStore(options: StoreOptions, work: (store: Store) => Promise<void>): Promise<void> {
  const store = new Store(options)
  await store.prepare()
  await store.rounds(1)
  store.operations = []
  await work(store)
}

/** As if no page of a segment had been written since its last sync. */
function loseTail(store: Store, bytes: number): void {
  const path = `${store.first.directory}/${'0'.repeat(20)}.log`
  store.bench.disk.damage(path, (content) => content.subarray(0, bytes))
  store.bench.disk.syncAll()
}

t.test('a commit round takes one sync, for any number of logs', async (t) => {
  for (const partitions of [1, 10, 200]) {
    await withStore({ partitions, ringBytes: 1 << 20 }, async (store) => {
      await store.rounds(3)
      t.same(syncsIn(store), ['wal', 'wal', 'wal'], `${partitions} logs`)
    })
  }
})

t.test('a large write is synced in its segment, and is not written twice', (t) =>
  withStore({ partitions: 1 }, async (store) => {
    store.first.append({ size: 600 })
    await store.first.commit()
    t.same(syncsIn(store), ['log'])
    t.notOk(store.operations.some(({ path }) => path.endsWith('.wal')))
    await store.rounds(1)
    t.same(syncsIn(store), ['log', 'wal'])
  }),
)

t.test(
  'it is not used below its feature level, or for a log that is not synced after every write',
  async (t) => {
    const store = new Store({ partitions: 1 })
    store.isEnabled = false
    await store.prepare()
    await store.rounds(2)
    store.isEnabled = true
    store.first.log.configure({ ...store.bench.settings, syncsEveryWrite: false })
    await store.rounds(2)
    t.same(store.walPaths, [])
  },
)

t.test('it is not created on a disk that is nearly full', async (t) => {
  const store = new Store({ partitions: 1 })
  store.bench.space = fixedSpace({ optional: () => 3 << 20 })
  await store.prepare()
  await store.rounds(2)
  t.same(store.walPaths, [])
})

t.test('replay restores what a segment has lost, with its producer states, and reports it', (t) =>
  withStore({}, async (store) => {
    await store.rounds(2)
    loseTail(store, store.first.log.sizeBytes / 4)
    t.same(await store.problemsAfterPowerLoss(), [])
    t.match(
      eventsOf(store, 'log.replayed'),
      whole(['t-0', 't-1'].map((folder) => ({ folder, fromOffset: 2, endOffset: 8 }))),
    )
    t.same(store.walPaths, [], 'and the file is removed')
  }),
)

t.test('replay does not undo a compaction', (t) =>
  withStore({ partitions: 1, segmentBytesMax: 500 }, async (store) => {
    const { first } = store
    await store.rounds(9)
    const before = first.log.sizeBytes
    await first.log.compact({ ...compactionOptions, boundOffset: first.log.end })
    t.ok(first.log.sizeBytes < before)
    await store.rounds(1)
    const { sizeBytes, end } = first.log
    store.bench.losePower()
    await store.start()
    t.has(first.log, { sizeBytes, end })
  }),
)

t.test('checkpoints bound its size', (t) =>
  withStore({ fileBytes: 16_384 }, async (store) => {
    await store.rounds(100)
    t.equal(store.walPaths.length, 2)
    for (const path of store.walPaths) t.ok(store.bench.disk.bytesOf(path).length <= 2 * 16_384)
    t.equal(
      syncsIn(store).filter((kind) => kind === 'log').length,
      2 * 25,
      'each log is synced once per file',
    )
  }),
)

t.test(
  'a file grows with the number of its logs, up to four times and within the spare disk space',
  async (t) => {
    const fileBytes = 65_536
    /** The size of the first file when it is full, in multiples of `fileBytes`. */
    const growthOf = async (partitions: number, spareBytes = Infinity) => {
      const store = new Store({ partitions, fileBytes })
      store.bench.space = fixedSpace({ optional: () => spareBytes })
      await store.prepare()
      await store.rounds(1)
      const [first] = store.walPaths
      let bytes = 0
      while (store.walPaths.at(-1) === first) {
        bytes = store.metrics.bytes
        await store.rounds(1, [store.first])
      }
      t.same(await store.problemsAfterPowerLoss(), [])
      return bytes / fileBytes
    }
    t.equal(await growthOf(2), 1)
    t.equal(await growthOf(50), 2)
    t.equal(await growthOf(120), 4)
    t.equal(await growthOf(50, 5 * fileBytes), 1.25, 'four files fit into the spare disk space')
  },
)

t.test('a file that has grown is replayed whole', async (t) => {
  const store = new Store({ partitions: 256, fileBytes: 65_536 })
  await store.prepare()
  await store.rounds(2)
  t.ok(store.metrics.bytes > 65_536)
  t.equal(store.walPaths.length, 1)
  loseTail(store, store.first.log.sizeBytes / 3)
  t.same(await store.problemsAfterPowerLoss(), [])
  t.equal(store.first.log.end, 6)
})

t.test('a clean stop leaves nothing to replay', (t) =>
  withStore({ fileBytes: 16_384 }, async (store) => {
    await store.rounds(6)
    await store.stop()
    t.same(store.walPaths, [])
    t.same(await store.problemsAfterPowerLoss(), [])
  }),
)

t.test('after a failed sync of the write-ahead log, logs sync their segments until it works again', (t) =>
  withStore({}, async (store) => {
    const [failed] = store.walPaths
    store.fault = ({ kind, path }) => (kind === 'sync' && path === failed ? { code: 'EIO' } : undefined)
    await store.rounds(2)
    t.same(syncsIn(store), ['wal', 'log', 'log', 'log', 'log'])
    t.match(eventsOf(store, 'wal.failed'), whole([{ level: 'warn', message: /EIO.*nothing is lost/ }]))
    await store.bench.clock.advance(1000)
    await store.rounds(1)
    await store.settle()
    store.operations = []
    await store.rounds(1)
    t.same(syncsIn(store), ['wal'])
    t.same(store.metrics, { rounds: 3, bytes: 3 * 4096, fallbacks: 1 })
    t.notOk(store.walPaths.includes(failed ?? ''), 'the file is not reused')
    t.same(await store.problemsAfterPowerLoss(), [])
  }),
)

t.test('a log whose checkpoint fails keeps its records, and the others continue', (t) =>
  withStore({ fileBytes: 8192 }, async (store) => {
    const { first, partitions } = store
    store.fault = ({ kind, path }) =>
      kind === 'sync' && path.startsWith(first.directory) ? { code: 'EIO' } : undefined
    await store.rounds(1)
    await store.rounds(20, partitions.slice(1))
    t.match(first.log.fault, { message: /EIO/ })
    t.equal(syncsIn(store).filter((kind) => kind === 'wal').length > 20, true)
    store.fault = () => undefined
    await store.stop()
    t.equal(store.walPaths.length, 1)
    loseTail(store, first.log.sizeBytes / 3)
    t.same(await store.problemsAfterPowerLoss(), [])
    t.equal(first.log.end, 6)
  }),
)

t.test('a deleted log holds no file', (t) =>
  withStore({}, async (store) => {
    const { first } = store
    await first.log.discard()
    await store.bench.mount.removeFolder(first.directory)
    first.model = new LogModel()
    await store.stop()
    t.same(store.walPaths, [])
  }),
)

t.test('a corrupt frame before an intact one is refused; a torn last frame is not', (t) =>
  withStore({ partitions: 1 }, async (store) => {
    await store.rounds(2)
    const [path = ''] = store.walPaths
    const flip = (at: number) => {
      store.bench.kill()
      store.bench.disk.damage(path, (bytes) => bytes.fill(~(bytes[at] ?? 0), at, at + 1))
    }
    flip(4096 + 100)
    const { findings } = await verify({ disk: store.bench.mount, path: '/data', expandedBytesMax: 1 << 20 })
    t.match(findings, whole([{ kind: 'damage', path: '/data/wal' }]), 'log verify reports it')
    await t.rejects(store.start(), {
      source: 'bytes',
      message: /\.wal is corrupt at byte 4096.*docs\/recovery\.md/,
    })
    flip(4096 + 100)
    flip(2 * 4096 + 100)
    await store.start()
    t.equal(store.first.log.end, 6)
  }),
)

t.test('its removal is noticed after a crash, and does no harm after a clean stop', (t) =>
  withStore({}, async (store) => {
    const { bench } = store
    bench.losePower()
    bench.mount.rename('/data/wal', '/data/away')
    await t.rejects(store.start(), { source: 'bytes', message: /\.wal is missing after a crash/ })
    bench.mount.rename('/data/away', '/data/wal')
    await store.start()
    await store.stop()
    t.same(bench.mount.list('/data/wal'), [])
    await bench.mount.removeFolder('/data/wal')
    t.same(await store.problemsAfterPowerLoss(), [])
  }),
)

for (const how of ['removed', 'emptied', 'zeroed'] as const) {
  t.test(`a single file that is ${how} after a crash is refused, until the loss is accepted`, (t) =>
    withStore({ fileBytes: 16_384 }, async (store) => {
      const { bench } = store
      await store.rounds(9)
      store.first.log.flush()
      bench.kill()
      const path = store.walPaths.at(-1) ?? ''
      if (how === 'removed') bench.mount.remove(path)
      else bench.disk.damage(path, (bytes) => Buffer.alloc(how === 'zeroed' ? bytes.length : 0))
      await t.rejects(store.start(), { source: 'bytes', message: new RegExp(`${path} is (missing|empty)`) })
      await bench.mount.removeFolder('/data/wal-in-use')
      await store.start()
      t.equal(store.first.log.end, 22, 'what was flushed is kept')
    }),
  )
}

t.test('the number of files is bounded while their markers cannot be synced', (t) =>
  withStore({ fileBytes: 8192 }, async (store) => {
    store.fault = ({ kind, path }) =>
      kind.startsWith('sync') && path.endsWith('wal-in-use') ? { code: 'EIO' } : undefined
    for (let second = 0; second < 10; second++) {
      await store.rounds(3)
      await store.bench.clock.advance(1000)
    }
    t.equal(store.walPaths.length, 4)
    store.fault = () => undefined
    t.same(await store.problemsAfterPowerLoss(), [])
  }),
)

t.test('a checkpoint during a start does not make each remaining log read the files again', (t) =>
  withStore({ partitions: 30, fileBytes: 16_384 }, async (store) => {
    const { first, partitions } = store
    store.bench.losePower()
    await store.start([first])
    await store.rounds(20, [first])
    await store.settle()
    store.walReads = 0
    for (const partition of partitions.slice(1)) await store.open(partition)
    t.equal(store.walReads, 29, 'each log reads its last record')
    t.ok(partitions.every(({ log, model }) => log.end === model.end))
  }),
)

t.test('nothing is written to a file whose name could not be synced', (t) =>
  withStore({ fileBytes: 4096 }, async (store) => {
    store.fault = ({ kind, path }) =>
      kind === 'syncFolder' && path === '/data/wal' ? { code: 'EIO' } : undefined
    for (let second = 0; second < 3; second++) {
      await store.rounds(2)
      await store.bench.clock.advance(1000)
    }
    t.equal(store.metrics.rounds, 1)
    t.match(eventsOf(store, 'wal.failed')[0], { message: /EIO/ })
    store.fault = () => undefined
    t.same(await store.problemsAfterPowerLoss(), [])
  }),
)

t.test('a log keeps its records while its deletion is not durable', (t) =>
  withStore({}, async (store) => {
    await store.first.log.discard()
    await store.bench.mount.removeFolder(store.first.directory)
    store.fault = ({ path }) => (path === '/data/partitions' ? { code: 'EIO' } : undefined)
    await store.stop()
    t.equal(store.walPaths.length, 1)
  }),
)

t.test('a file that cannot be removed fails neither the stop nor the next start', (t) =>
  withStore({}, async (store) => {
    store.fault = ({ kind, path }) =>
      kind === 'remove' && path.startsWith('/data/wal/') ? { code: 'EIO' } : undefined
    await store.stop()
    t.equal(store.walPaths.length, 1)
    t.same(await store.problemsAfterPowerLoss(), [])
  }),
)

t.test(
  'the id of a spare file is not predictable, because 0.4 searches its records for frames',
  async (t) => {
    const ids = new Set<string | undefined>()
    for (const seed of [1, 2]) {
      await withStore({ seed }, async (store) => {
        await store.rest()
        ids.add(store.walPaths[0]?.split('-')[1])
        store.bench.kill()
        await store.start()
        t.equal(store.walReads, 0)
      })
    }
    t.equal(ids.size, 2)
  },
)

for (const file of ['active', 'spare']) {
  t.test(`deleted records leave the ${file} file, and newer ones stay durable`, (t) =>
    withStore({}, async (store) => {
      const { bench, first, partitions } = store
      const isOnDisk = () => store.walPaths.some((path) => bench.disk.bytesOf(path).includes('secret'))
      first.append({ key: Buffer.from('secret') })
      await first.commit()
      if (file === 'spare') await store.rest()
      else await store.rounds(2, partitions.slice(1))
      t.ok(isOnDisk())
      const { end } = first.log
      first.controlEntry()
      await first.commit()
      await first.advanceLogStart(end)
      await bench.clock.advance(2000)
      await store.settle()
      t.notOk(isOnDisk())
      await store.rounds(2)
      t.same(await store.problemsAfterPowerLoss(), [])
    }),
  )
}
