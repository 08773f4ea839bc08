/**
 * Tests that recovery scans a log only from the last checkpoint of its producer state. The earlier batches must still
 * be verified before they are served.
 */
import t from 'tap'
import type { Log } from '../../../src/log/log.ts'
import { encodeSnapshot } from '../../../src/log/state/producer-snapshots.ts'
import type { DiskOperation } from '../../../src/testkit/world/sim-disk.ts'
import { KeyedLog } from '../compaction/keyed-log.ts'
import {
  append,
  Bench,
  batchAt,
  directory,
  flush,
  readAll,
  scrubAll,
  segmentPath,
  startEpoch,
} from '../fixture.ts'

const recoveryPointBytes = 16_384
const settings = { segmentBytesMax: 1 << 30, preallocatedBytesMax: 0, recoveryPointBytes }
const batches = 1220
const producer = { producerId: 7, producerEpoch: 0, baseSequence: 0 }
const [segment, index] = [segmentPath(0), segmentPath(0, '.index')]

/** One segment of 330 kB with three blocks in its index. Its first batch has a producer and the largest timestamp. */
async function filled(seed = 1) {
  const operations: DiskOperation[] = []
  const bench = new Bench({ seed, settings, onOperation: (operation) => void operations.push(operation) })
  const log = await bench.open()
  startEpoch(log)
  append(log, { ...producer, timestamp: 1e6 })
  while (log.end < batches) {
    append(log, { size: 200 })
    if (log.end % 20 === 0) await flush(log)
  }
  const reopen = async () => {
    operations.length = 0
    const opened = await bench.open()
    const reads = operations.filter(({ kind, path }) => kind === 'read' && path === segment)
    return { log: opened, readBytes: reads.reduce((sum, { bytes }) => sum + bytes, 0) }
  }
  return { bench, log, reopen, operations }
}

async function stateOf(log: Log) {
  return {
    records: (await readAll(log, 0, 1 << 20)).length,
    retry: log.producers.check(batchAt(0, 1, producer)),
    latest: (await log.offsetOfMaxTimestamp(log.end))?.offset,
  }
}
const whole = { records: batches, retry: { baseOffset: 0 }, latest: 0 }

t.test('each start after a crash reads only the batches after the last producer checkpoint', async (t) => {
  for (const [seed, crash] of (['kill', 'losePower', 'losePower'] as const).entries()) {
    const { bench, reopen } = await filled(seed)
    for (const bytesMax of [recoveryPointBytes, 1000, 1000]) {
      bench[crash]()
      const { log, readBytes } = await reopen()
      t.ok(readBytes < bytesMax, `${crash}: ${readBytes} bytes`)
      t.match(await stateOf(log), whole)
    }
    t.notOk(bench.events.some(({ level }) => level !== 'info'))
    t.equal(bench.mount.list(directory).filter((name) => name.endsWith('.producers')).length, 2)
  }
})

t.test('recovery does not write a segment or a journal again that the barrier covers', async (t) => {
  const { bench, reopen, operations } = await filled()
  bench.kill()
  await reopen()
  t.notOk(operations.some(({ kind, path }) => kind === 'write' && path === segment))
  t.notOk(operations.some(({ kind, path }) => kind !== 'read' && path.endsWith('journal')))
})

t.test(
  'a producer checkpoint costs four syncs, and other syncs cost what they would without it',
  async (t) => {
    const { log, operations } = await filled()
    const counts: number[] = []
    for (let round = 0; round < 4; round++) {
      operations.length = 0
      append(log, { size: recoveryPointBytes / 4 })
      await flush(log)
      counts.push(operations.filter(({ kind }) => kind.startsWith('sync')).length)
    }
    t.strictSame(counts, [1, 1, 5, 1])
  },
)

t.test('damage to the files of a producer checkpoint only makes recovery read more', async (t) => {
  const damages: Record<string, [suffix: string, damage: (bytes: Buffer) => Buffer, bytesMax: number]> = {
    'a torn end of the index': ['.index', (bytes) => bytes.subarray(0, -7), 60_000],
    'a hole in the index': ['.index', (bytes) => bytes.fill(0, 9000, 9500), 200_000],
    'an empty index': ['.index', () => Buffer.alloc(0), 340_000],
    'snapshots of a different log': [
      '.producers',
      () => Buffer.concat(encodeSnapshot({ offset: 5, epoch: 1, entries: [] })),
      340_000,
    ],
    'torn snapshots': ['.producers', (bytes) => bytes.subarray(0, 9), 340_000],
  }
  for (const [name, [suffix, damage, bytesMax]] of Object.entries(damages)) {
    const { bench, reopen } = await filled()
    bench.kill()
    for (const file of bench.mount.list(directory))
      if (file.endsWith(suffix)) bench.disk.damage(`${directory}/${file}`, damage)
    const { log, readBytes } = await reopen()
    t.ok(readBytes < bytesMax, `${name}: ${readBytes} bytes`)
    t.match(await stateOf(log), whole)
    bench.losePower()
    t.ok((await reopen()).readBytes < 1000, 'the producer checkpoint is restored')
  }
})

t.test('a corrupt batch that recovery has skipped is not served, and the scrubber finds it', async (t) => {
  const { bench } = await filled()
  bench.kill()
  bench.disk.damage(segment, (bytes) => bytes.fill('!', bytes.indexOf('v600.'), bytes.indexOf('v600.') + 1))
  const log = await bench.open()
  const corrupt = { source: 'bytes', message: /checksum/ }
  await t.rejects(readAll(log, 600), corrupt)
  await t.rejects(async () => {
    await scrubAll(log)
  }, corrupt)
})

t.test('a segment that ends below its producer checkpoint is refused after a power loss', async (t) => {
  const { bench } = await filled()
  bench.losePower()
  for (const last of ['v1199.', 'v600.', 'v0.']) {
    bench.disk.damage(segment, (bytes) => bytes.subarray(0, bytes.indexOf(last)))
    const before = JSON.stringify(bench.contents())
    await t.rejects(bench.open(), { source: 'bytes', message: /below the durable end/ })
    t.ok(JSON.stringify(bench.contents()) === before, 'no file has changed')
  }
})

t.test('an older copy of a segment is refused, even with its clean marker', async (t) => {
  const { bench, log } = await filled()
  await log.shortenRecovery(true)
  const copies = [segment, index, `${directory}/clean`].map(
    (path) => [path, bench.disk.bytesOf(path)] as const,
  )
  append(log)
  await log.close()
  for (const [path, bytes] of copies) bench.disk.damage(path, () => bytes)
  await t.rejects(bench.open(), { source: 'bytes', message: /below the durable end/ })
})

t.test('the index entries of truncated batches do not outlive the next sync', async (t) => {
  const { bench, log } = await filled()
  log.configure({ ...bench.settings, recoveryPointBytes: Infinity })
  log.truncate(log.positionOf(100))
  await flush(log)
  bench.losePower()
  t.equal(bench.disk.bytesOf(index).length, 0)
})

t.test(
  'transactions below a producer checkpoint stay aborted or open, also when the log starts above it',
  async (t) => {
    const bench = new Bench({ settings: { ...settings, segmentMs: 60_000 } })
    const keyed = await KeyedLog.open(bench)
    const entries = [['key', 'v'.repeat(recoveryPointBytes)]] as const
    keyed.append(entries)
    await keyed.roll()
    for (const producerId of [0, 1, 2, 3]) {
      const transaction = { isAborted: true }
      keyed.append(entries, { ...producer, producerId }, transaction)
      if (producerId < 3) keyed.endTransaction(transaction, producerId, 0)
      await flush(keyed.log)
    }
    bench.losePower()
    const log = await bench.open()
    const aborted = [0, 1, 2].map((producerId) => ({ producerId, firstOffset: 1 + 2 * producerId }))
    t.strictSame(log.abortedTransactions(0, log.end), aborted, 'they are in memory')
    t.equal(log.producers.lastStableOffset(log.end), 7)
    await log.advanceLogStart(7)
    t.ok(bench.mount.stat(segmentPath(1, '.producers')), 'the snapshot at the start of the segment is kept')
  },
)
