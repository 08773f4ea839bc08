/** The repair of an only replica that recovery refuses to open. */
import t from 'tap'
import { planSalvage, type SalvageOptions, salvageLog } from '../../../src/log/recovery/salvage.ts'
import { whole } from '../../support/whole.ts'
import { committedRecordsOf, KeyedLog } from '../compaction/keyed-log.ts'
import { append, Bench, directory, flush, readAll, segmentPath, startEpoch } from '../fixture.ts'

function optionsOf({ mount: disk, files, clock }: Bench, hasMachine = false): SalvageOptions {
  const walFiles = { recordsOf: async () => [] }
  return { disk, files, clock, walFiles, directory, hasMachine, member: 1, endOffsetMin: 0, onEvent() {} }
}

const salvage = (bench: Bench, hasMachine = false) => salvageLog(optionsOf(bench, hasMachine), () => {})

async function fiveRecords() {
  const bench = new Bench()
  const log = await bench.open()
  startEpoch(log)
  while (log.end < 5) append(log)
  await flush(log)
  return { bench, log, records: await readAll(log) }
}

t.test(
  'a log that has lost a durable control entry opens only after a salvage, with all its records',
  async (t) => {
    const { bench, log, records } = await fiveRecords()
    const controlLog = bench.disk.bytesOf(`${directory}/journal`)
    startEpoch(log)
    await flush(log)
    await log.close()
    bench.disk.damage(`${directory}/journal`, () => controlLog)
    await t.rejects(bench.open(), {
      source: 'bytes',
      message: /journal lacks 1 of its synced entries/,
    })
    t.strictSame((await salvage(bench)).lost, [])
    const salvaged = await bench.open()
    t.strictSame(await readAll(salvaged), records)
    t.ok(salvaged.lastEpoch > 2, 'the lost epoch is not used again')
  },
)

t.test('a damaged barrier is replaced, and the former end is reported as unknown', async (t) => {
  const { bench, records } = await fiveRecords()
  bench.kill()
  bench.disk.damage(`${directory}/barrier`, (bytes) => bytes.fill(7))
  t.has(await salvage(bench), { endOffset: 5, isEndKnown: false })
  bench.losePower()
  t.has(await planSalvage(optionsOf(bench)), { endOffset: 5, isEndKnown: true })
  t.strictSame(await readAll(await bench.open()), records)
})

t.test('the log of a machine starts over when no image reaches its log start offset', async (t) => {
  const { bench, log } = await fiveRecords()
  await log.advanceLogStart(3)
  await log.close()
  t.has(await salvage(bench, true), whole({ endOffset: 0, lost: [{ from: 3, to: 5 }] }))
  bench.losePower()
  const { start, end } = await bench.open()
  t.strictSame([start, end], [0, 0])
  t.equal(bench.mount.list(directory).filter((name) => name.endsWith('.cut')).length, 1, 'set aside')
})

/** Producers 1 and 2 have a transaction each. The segment with the marker of producer 1 is lost. */
async function withLostMarker(isAborted: boolean): Promise<Bench> {
  const keyed = await KeyedLog.open(new Bench({ settings: { segmentMs: 60_000 } }))
  const transactions = new Map([1, 2].map((id) => [id, { isAborted: isAborted && id === 1 }]))
  for (const [producerId, transaction] of transactions)
    keyed.append([['key', `${producerId}`]], { producerId, producerEpoch: 0, baseSequence: 0 }, transaction)
  for (const [producerId, transaction] of transactions) {
    await keyed.roll()
    keyed.endTransaction(transaction, producerId, 0)
  }
  await flush(keyed.log)
  await keyed.log.close()
  keyed.bench.mount.remove(segmentPath(2))
  return keyed.bench
}

t.test('a lost marker gets its former outcome, and a transaction that spans the gap gets none', async (t) => {
  for (const isAborted of [true, false]) {
    const bench = await withLostMarker(isAborted)
    const { markers } = await salvage(bench)
    t.strictSame(
      markers.map(({ producerId, offset, outcome }) => [producerId, offset, outcome]),
      [[1, 2, isAborted ? 'aborted' : 'committed']],
    )
    const values = (await committedRecordsOf(await bench.open(), 0)).map(({ value }) => value)
    t.strictSame(values, isAborted ? ['2'] : ['1', '2'])
  }
})

t.test('a gap with fewer offsets than transactions of unknown outcome is refused', async (t) => {
  const bench = await withLostMarker(true)
  for (const name of bench.mount.list(directory))
    if (name === 'clean' || name.endsWith('.producers')) bench.mount.remove(`${directory}/${name}`)
  const before = bench.contents()
  await t.rejects(salvage(bench), { source: 'bytes', message: /2 transactions .* too few for a marker each/ })
  t.strictSame(bench.contents(), before)
})

/** Producer 1 writes at offsets 0 and 2, and commits. Offset 1 is lost, and so are the producer snapshots. */
async function withGapInTransaction(lost: 'record' | 'marker'): Promise<Bench> {
  const keyed = await KeyedLog.open(new Bench({ settings: { segmentMs: 60_000 } }))
  const transaction = { isAborted: false }
  let baseSequence = 0
  const send = (value: string) =>
    keyed.append(
      [[value, value]],
      { producerId: 1, producerEpoch: 0, baseSequence: baseSequence++ },
      transaction,
    )
  send('debit')
  await keyed.roll()
  if (lost === 'record') send('fee')
  else keyed.endTransaction({ isAborted: true }, 1, 0)
  await keyed.roll()
  send('tax')
  keyed.endTransaction(transaction, 1, 0)
  await flush(keyed.log)
  await keyed.log.close()
  const { mount } = keyed.bench
  mount.remove(segmentPath(1))
  for (const name of mount.list(directory))
    if (name === 'clean' || name.endsWith('.producers')) mount.remove(`${directory}/${name}`)
  return keyed.bench
}

const committedValues = async (bench: Bench) =>
  (await committedRecordsOf(await bench.open(), 0)).map(({ value }) => value)

t.test('a transaction continues across a gap only if the sequences leave no room for a marker', async (t) => {
  const proven = await withGapInTransaction('record')
  t.strictSame((await salvage(proven)).markers, [])
  t.strictSame(await committedValues(proven), ['debit', 'tax'])
  const unproven = await withGapInTransaction('marker')
  t.match((await salvage(unproven)).markers, whole([{ outcome: 'unknown' }]))
  t.strictSame(await committedValues(unproven), ['tax'])
})

t.test(
  'the offsets of a lost first segment stay readable, and its aborts hide no later commit',
  async (t) => {
    const keyed = await KeyedLog.open(new Bench({ settings: { segmentMs: 60_000 } }))
    for (const [baseSequence, isAborted] of [true, false].entries()) {
      const transaction = { isAborted }
      keyed.append(
        [['key', `${baseSequence}`]],
        { producerId: 1, producerEpoch: 0, baseSequence },
        transaction,
      )
      keyed.endTransaction(transaction, 1, 0)
      await keyed.roll()
    }
    await flush(keyed.log)
    await keyed.log.close()
    keyed.bench.mount.remove(segmentPath(0))
    t.strictSame((await salvage(keyed.bench)).lost, [{ from: 0, to: 2 }])
    const log = await keyed.bench.open()
    t.equal(log.start, 0)
    t.match(await committedRecordsOf(log, 0), whole([{ value: '1' }]))
  },
)

t.test('a log with snapshots starts after its lost first records', async (t) => {
  const bench = await withGapInTransaction('record')
  bench.mount.remove(segmentPath(0))
  await salvageLog({ ...optionsOf(bench), hasSnapshots: true }, () => {})
  t.equal((await bench.open()).start, 2)
})
