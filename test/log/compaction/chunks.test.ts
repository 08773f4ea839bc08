/** Segments of several chunks, which compaction reads ahead. */
import t from 'tap'
import { OutOfResources } from '../../../src/base/errors.ts'
import type { DiskOperation, SimDiskOptions } from '../../../src/testkit/world/sim-disk.ts'
import { chance, noise } from '../../records/plain.ts'
import { Bench } from '../fixture.ts'
import { compactionOptions, KeyedLog, keyedRecordsOf, type NewRecord } from './keyed-log.ts'

const settings = { segmentMs: 60_000, segmentBytesMax: 16 << 20 }
const letters = noise(400_000).toString('hex')
const isSegmentRead = ({ kind, path }: DiskOperation) => kind === 'read' && path.endsWith('.log')

/** A segment of about 4 MB, whose batches stay wholly, partly or not at all. One is larger than a chunk. */
async function largeLog(seed: number, options: SimDiskOptions = {}): Promise<KeyedLog> {
  const keyed = await KeyedLog.open(new Bench({ settings, ...options }))
  const next = chance(seed)
  const record = (): NewRecord => [
    next() % 20 === 0 ? null : 'k'.repeat(next() % 150),
    next() % 10 === 0 ? null : letters.slice(next() % 100, next() % 20_000),
  ]
  for (let producerId = 0; producerId < 100; producerId++) {
    const records = Array.from({ length: 1 + (next() % 5) }, record)
    const transaction = next() % 5 === 0 ? { isAborted: next() % 2 === 0 } : null
    const codec = next() % 4 === 0 ? 'lz4' : 'none'
    keyed.append(records, { codec, producerId, producerEpoch: 0, baseSequence: 0 }, transaction)
    if (transaction !== null) keyed.endTransaction(transaction, producerId, 0)
    if (producerId === 70) keyed.append(Array.from({ length: 2 }, () => ['large', letters]))
  }
  await keyed.roll()
  return keyed
}

async function matchesModel(keyed: KeyedLog): Promise<boolean> {
  return JSON.stringify(await keyedRecordsOf(keyed.log, 1 << 20)) === JSON.stringify(keyed.expected())
}

t.test('the records of the model stay, also when the map fills up inside a segment', async (t) => {
  for (const keys of [70, 1000]) {
    const keyed = await largeLog(keys)
    let isComplete = false
    for (let round = 0; round < 10 && !isComplete; round++)
      isComplete = (await keyed.compact({ keyMapBytesMax: 32 * keys })).isComplete
    t.ok(isComplete)
    t.ok(await matchesModel(keyed))
  }
})

t.test('a full disk, or a failure of any read, leaves the segment to the next round', async (t) => {
  let left = Infinity
  const keyed = await largeLog(1, {
    onOperation: (operation) => (isSegmentRead(operation) && left-- <= 0 ? { code: 'EIO' } : undefined),
  })
  keyed.bench.disk.fill(500_000)
  await t.rejects(keyed.compact(), OutOfResources)
  keyed.bench.disk.fill(null)
  // A rejection that nothing awaits during this pause would end the process.
  const throttle = { wait: () => new Promise<void>((resolve) => setImmediate(resolve)) }
  let failures = 0
  for (; failures < 30; failures++) {
    left = failures
    const outcome = await keyed.compact({ throttle }).catch((error: unknown) => error)
    if (left >= 0) break
    t.match(outcome, { message: /EIO/ })
  }
  left = Infinity
  t.ok(failures >= 8)
  t.equal(keyed.log.cleanOffset, keyed.log.end)
  t.ok(await matchesModel(keyed))
})

t.test('a round that is stopped waits for the read in progress', async (t) => {
  let reads = 0
  const device = async (operation: DiskOperation) => {
    if (!isSegmentRead(operation)) return
    reads++
    await new Promise((resolve) => setImmediate(resolve))
    reads--
  }
  const { log } = await largeLog(2, { device })
  let closed = Promise.resolve()
  const wait = () => {
    t.equal(reads, 1, 'the next chunk is being read')
    closed = log.close()
    return closed
  }
  t.match(await log.compact({ ...compactionOptions, throttle: { wait } }), { isComplete: false })
  t.equal(reads, 0)
  await closed
})
