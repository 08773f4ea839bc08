// @slow
/** Pages over logs with holes and batches of very different sizes, served by a reader that imitates Fetch. */
import t from 'tap'
import type { FetchPart, TopicReader } from '../../../src/gateway/topic-reader.ts'
import { readPage } from '../../../src/http/records/page.ts'
import { Positions } from '../../../src/http/records/positions.ts'
import type { ScanRange } from '../../../src/http/records/scan-results.ts'
import type { Scanner } from '../../../src/http/records/scanner.ts'
import { scan } from '../../../src/http/records/worker/scan.ts'
import type { RecordFormat } from '../../../src/notation/read-format.ts'
import { nextOffset, setBaseOffset } from '../../../src/records/batch.ts'
import { BatchBuilder } from '../../../src/records/records.ts'
import { SeededRandom } from '../../../src/testkit/world/seeded-random.ts'

const texts = { key: 'text', value: 'text', header: 'text' } as const

/** The timestamps count up across the partitions. Compaction has left holes of up to a billion offsets. */
function logsOf(random: SeededRandom, partitions: number) {
  const logs = Array.from({ length: partitions }, () => ({ batches: [] as Buffer[], end: 0 }))
  let count = 0
  for (let n = 0; n < 60; n++) {
    const log = logs[random.below(partitions)]
    if (log === undefined) continue
    const builder = new BatchBuilder({ codec: 'none' })
    for (let left = random.below(8); left >= 0; left--) {
      const key = Buffer.alloc(random.below(20) === 0 ? random.below(400_000) : 1)
      builder.append({ key, value: Buffer.from(`${count}`), timestamp: count++ })
    }
    const batch = builder.build()
    setBaseOffset(batch, 0, log.end + (random.below(4) === 0 ? 10 ** random.below(10) : 0))
    log.batches.push(batch)
    log.end = nextOffset(batch, 0)
  }
  const fetch = async (parts: readonly FetchPart[]) => {
    let isFirst = true
    const entries = parts.map((part) => {
      let bytes = 0
      const after = logs[part.partition]?.batches.filter((batch) => nextOffset(batch, 0) > part.offset) ?? []
      const fitting = after.filter(({ length }, at) => {
        bytes += length
        return bytes <= part.maxBytes || (isFirst && at === 0)
      })
      isFirst &&= fitting.length === 0
      return [part, { bytes: Buffer.concat(fitting), aborted: [] }] as const
    })
    return new Map(entries)
  }
  const starts = new Map(logs.map((_, at) => [at, 0]))
  return { count, fetch, bounds: { starts, ends: new Map(logs.map(({ end }, at) => [at, end])) } }
}

function scannerOf(order: 'oldest' | 'newest', search?: string): Scanner {
  const format: RecordFormat = {
    ...texts,
    details: false,
    maxValueBytes: 8,
    search,
    searchIn: 'value',
    filter: [],
    checkSchema: false,
  }
  return {
    isSearch: search !== undefined,
    async scan(ranges: readonly ScanRange[]) {
      const outcome = await scan({
        ranges,
        isForward: order === 'oldest',
        format,
        schemas: new Map(),
        subjects: {},
      })
      return 'results' in outcome ? outcome.results : []
    },
  } as unknown as Scanner
}

/** @param tickMs how much time passes whenever the clock is read */
async function readAll(seed: number, order: 'oldest' | 'newest', search: string | undefined, tickMs: number) {
  const random = new SeededRandom(seed)
  const partitionCount = 1 + random.below(12)
  const { count, fetch, bounds } = logsOf(random, partitionCount)
  const scanner = scannerOf(order, search)
  let nowMs = 0
  const monotonic = (): number => {
    nowMs += tickMs
    return nowMs
  }
  const source = { reader: { fetch } as unknown as TopicReader, scanner, clock: { monotonic } }
  const positions = new Positions({ name: 'orders', id: '0', partitionCount }, null)
  await positions.seek(source.reader, { order }, bounds)
  const seen: number[] = []
  for (let more = true, pages = 0; more && pages < 500; pages++) {
    const page = await readPage(source, positions, bounds, { order, limit: 1 + random.below(60) })
    seen.push(...page.records.map((json) => Number(JSON.parse(Buffer.from(json).toString()).value)))
    more = page.more
  }
  const expected = Array.from({ length: count }, (_, n) => n).filter((n) => `${n}`.includes(search ?? ''))
  return { seen: order === 'oldest' ? seen : seen.reverse(), expected }
}

for (const order of ['oldest', 'newest'] as const) {
  t.test(`${order} first: pages of a compacted topic are complete and ordered by timestamp`, async (t) => {
    for (let seed = 1; seed <= 8; seed++) {
      const { seen, expected } = await readAll(seed, order, seed % 2 === 0 ? '7' : undefined, 0)
      t.strictSame(seen, expected, `seed ${seed}`)
    }
  })

  t.test(`${order} first: a search that keeps running out of time is complete`, async (t) => {
    for (let seed = 1; seed <= 8; seed++) {
      const { seen, expected } = await readAll(seed, order, '7', seed % 2 === 0 ? 700 : 3000)
      t.strictSame(
        seen.sort((a, b) => a - b),
        expected,
        `seed ${seed}`,
      )
    }
  })
}

t.test('a large page renders few records that it does not return', async (t) => {
  const [partitionCount, limit] = [4, 4000]
  const scannedWith = async (timestampOf: (partition: number, offset: number) => number) => {
    const batches = Array.from({ length: partitionCount }, (_, partition) => {
      const builder = new BatchBuilder({ codec: 'none' })
      for (let offset = 0; offset < 2 * limit; offset++)
        builder.append({ key: null, value: null, timestamp: timestampOf(partition, offset) })
      return builder.build()
    })
    const fetch = async (parts: readonly FetchPart[]) =>
      new Map(parts.map((part) => [part, { bytes: batches[part.partition], aborted: [] }]))
    const reader = { fetch } as unknown as TopicReader
    const allAt = (offset: number) => new Map(batches.map((_, partition) => [partition, offset]))
    const bounds = { starts: allAt(0), ends: allAt(2 * limit) }
    const positions = new Positions({ name: 'orders', id: '0', partitionCount }, null)
    await positions.seek(reader, { order: 'oldest' }, bounds)
    const source = { reader, scanner: scannerOf('oldest'), clock: { monotonic: () => 0 } }
    const { records, scanned } = await readPage(source, positions, bounds, { order: 'oldest', limit })
    t.equal(records.length, limit)
    return scanned
  }
  t.ok((await scannedWith((_, offset) => offset)) < 1.2 * limit, 'if the partitions alternate')
  t.ok((await scannedWith((partition) => partition)) < 2 * limit, 'if one partition fills it')
})
