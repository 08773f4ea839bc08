// @slow
/** Large responses, whose records are read while they are sent. */
import { isDeepStrictEqual } from 'node:util'
import t, { type Test } from 'tap'
import { sizeOf } from '../../../src/base/bytes.ts'
import { errorName } from '../../../src/base/error-codes.ts'
import { ApiVersions } from '../../../src/protocol/apis/api-versions.ts'
import { DeleteRecords } from '../../../src/protocol/apis/delete-records.ts'
import { Fetch } from '../../../src/protocol/apis/fetch.ts'
import type { RequestInput, ResponseOf } from '../../../src/protocol/notation.ts'
import { baseOffset, nextOffset } from '../../../src/records/batch.ts'
import { batchPositions } from '../../../src/records/scan.ts'
import { SeededRandom } from '../../../src/testkit/world/seeded-random.ts'
import { turns } from '../../server/world.ts'
import type { Node } from '../../support/node.ts'
import { type BacklogOptions, fetchFrom, fetchVersion, startWithBacklog, topic } from './backlog-fixture.ts'

const batchCount = 12
const valueBytes = 50_000
const fromStart = fetchFrom([0, 0, 0, 0])

/** Four partitions of 600 kB. Only the first is read before the response. */
const start = (t: Test, options: Partial<BacklogOptions> = {}) =>
  startWithBacklog(t, {
    partitions: 4,
    batches: Array.from({ length: batchCount }, () => [valueBytes]),
    ...options,
  })

/** For each partition, its error or the offset after its records. */
function endsOf({ responses }: ResponseOf<typeof Fetch>): (number | string)[] {
  return (responses[0]?.partitions ?? []).map(({ errorCode, records: [run] }) => {
    if (errorCode !== 0) return errorName(errorCode)
    return run === undefined ? 0 : nextOffset(run, [...batchPositions(run)].at(-1) ?? 0)
  })
}

const fetchEnds = async (node: Node, request = fromStart) =>
  endsOf(await node.ask(Fetch, request, fetchVersion))

/** Sends a fetch and reads none of the response. `finish` resolves with the ends, or null if the connection closes. */
async function halfSent(node: Node, request = fromStart) {
  const { frames } = await node.connect()
  frames.pause()
  frames.ask(Fetch, fetchVersion, request)
  await turns()
  const finish = async () => {
    frames.resume()
    const answer = await frames.answer(Fetch, fetchVersion)
    return answer && endsOf(answer.response)
  }
  return { frames, finish }
}

const aborted = (node: Node) => node.events.filter(({ event }) => event === 'response.aborted').length
const complete = [batchCount, batchCount, batchCount, batchCount]

t.test(
  'from any offset and with any limits, a response has the bytes of the log and keeps the limits',
  async (t) => {
    const random = new SeededRandom(7)
    const batches = Array.from({ length: 120 }, () =>
      Array.from({ length: 1 + random.below(3) }, () => random.below(random.below(5) === 0 ? 4000 : 200)),
    )
    const end = batches.flat().length
    const settings = { fetchImmediateBytes: 0, fetchDeferredBytesMin: 1 }
    const configs = { 'segment.bytes': '20000', 'index.interval.bytes': '1000' }
    const { node, topicId } = await start(t, { partitions: 2, batches, settings, configs })
    const logs = [0, 1].map((index) => {
      const files = node.files(new RegExp(`${topicId}-${index}/.*log$`))
      return Buffer.concat(
        files.map((file) =>
          node.disk.bytesOf(`${node.directoryOf(topicId, index)}/${file.split('/').at(-1)}`),
        ),
      )
    })
    const problems: string[] = []
    for (let round = 0; round < 100; round++) {
      const offsets = [random.below(end), random.below(end)]
      const limits = {
        partitionMaxBytes: 12_500 + random.below(60_000),
        maxBytes: 12_500 + random.below(120_000),
      }
      const { responses } = await node.ask(Fetch, fetchFrom(offsets, limits), fetchVersion)
      const rows = responses[0]?.partitions ?? []
      const isRight = rows.every(({ partitionIndex, records: [run] }) => {
        if (run === undefined) return partitionIndex > 0
        const offset = offsets[partitionIndex] ?? -1
        const last = [...batchPositions(run)].at(-1) ?? 0
        const isWhole = last + 12 + run.readInt32BE(last + 8) === run.length
        const holdsOffset = baseOffset(run, 0) <= offset && offset < nextOffset(run, 0)
        return (
          isWhole &&
          holdsOffset &&
          run.length <= limits.partitionMaxBytes &&
          logs[partitionIndex]?.includes(run)
        )
      })
      if (!isRight || sizeOf(rows.flatMap(({ records }) => records)) > limits.maxBytes)
        problems.push(JSON.stringify({ offsets, limits }))
    }
    t.strictSame(problems, [])
    t.equal(aborted(node), 0)
  },
)

t.test('a client that does not read holds one piece, and later responses keep their order', async (t) => {
  const { node } = await start(t)
  const { frames, finish } = await halfSent(node)
  frames.ask(ApiVersions, 0, {}, 1)
  frames.ask(Fetch, fetchVersion, fetchFrom([1, 2, 3, 4]), 2)
  await turns()
  t.ok(node.broker.figures().outboundBytes < 1_700_000, 'of two responses of over 2 MB each')
  t.strictSame(await finish(), complete)
  t.equal((await frames.answer(ApiVersions, 0))?.correlationId, 1)
  t.equal((await frames.answer(Fetch, fetchVersion))?.correlationId, 2)
  await turns()
  t.equal(node.broker.figures().outboundBytes, 0)
})

t.test(
  'stalled clients that fill the memory for responses do not shorten the response of another',
  async (t) => {
    const { node } = await start(t, { settings: { 'lograft.responses.bytes.max': 1_048_576 } })
    const stalled = []
    for (let count = 0; count < 8; count++) stalled.push(await halfSent(node))
    t.ok(node.broker.figures().outboundBytes >= 1_048_576 / 4, 'memory is short')
    t.ok(node.broker.figures().outboundBytes < 1_048_576)
    t.strictSame(await fetchEnds(node), complete)
    await node.clock.advance(70_000)
    for (const { finish } of stalled) t.equal(await finish(), null, 'they are disconnected in the end')
    t.equal(node.broker.figures().outboundBytes, 0)
  },
)

const deleteRecords = (node: Node, offset: number) =>
  node.ask(DeleteRecords, {
    topics: [{ name: topic, partitions: [1, 2, 3].map((partitionIndex) => ({ partitionIndex, offset })) }],
    timeoutMs: 1000,
  })

const removals: Record<string, (node: Node) => Promise<unknown>> = {
  DeleteRecords: (node) => deleteRecords(node, 10),
  retention: async (node) => {
    await node.alter({ topic }, { 'retention.ms': '1' })
    await node.clock.advance(2000)
  },
  compaction: async (node) => {
    await node.alter({ topic }, { 'cleanup.policy': 'compact', 'segment.bytes': '2000000' })
    for (let round = 0; round < 10; round++) await node.clock.advance(1000)
  },
  're-creating the topic': async (node) => {
    await node.deleteTopic(topic)
    await node.createTopic(topic, 4)
  },
}

const smallSegments = { 'segment.bytes': '200000' }

for (const [what, remove] of Object.entries(removals)) {
  t.test(`a response is completed although ${what} removes its segments`, async (t) => {
    // The pool has pins for two of the three partitions that could be deferred.
    const settings = {
      'lograft.files.open.max': 36,
      'log.retention.check.interval.ms': 1000,
      'log.cleaner.backoff.ms': 1000,
    }
    const { node, topicId } = await start(t, { configs: smallSegments, settings })
    const expected = await node.ask(Fetch, fromStart, fetchVersion)
    const segmentCount = () => node.files(new RegExp(`${topicId}-2/.*log$`)).length
    const before = segmentCount()
    const { frames } = await halfSent(node)
    await remove(node)
    await turns()
    t.ok(segmentCount() < before, 'the files are deleted at once')
    frames.resume()
    t.ok(isDeepStrictEqual((await frames.answer(Fetch, fetchVersion))?.response, expected))
    t.strictSame(node.eventNames('error'), [])
  })
}

const endings: Record<string, (node: Node, client: Awaited<ReturnType<typeof halfSent>>) => unknown> = {
  'the response is complete': (_, { finish }) => finish(),
  'the client disconnects': (_, { frames }) => frames.destroy(),
  'a minute has passed': (node) => node.clock.advance(60_000),
}

for (const [when, end] of Object.entries(endings)) {
  t.test(`deleted segments are closed when ${when}`, async (t) => {
    const { node } = await start(t, {
      configs: smallSegments,
      // The deletion would also close a file of the write-ahead log.
      settings: { 'lograft.connection.stalled.ms': 600_000, walRecordBytesMax: 0 },
    })
    const client = await halfSent(node, fetchFrom([0, 0]))
    await node.deleteTopic(topic)
    await turns()
    const before = node.disk.openFiles
    await end(node, client)
    await turns()
    t.equal(before - node.disk.openFiles, 4)
    client.frames.destroy()
    await turns()
  })
}

t.test('a client that needs deleted segments for over a minute is disconnected', async (t) => {
  const { node } = await start(t, {
    configs: smallSegments,
    settings: { 'lograft.connection.stalled.ms': 600_000 },
  })
  const { finish } = await halfSent(node)
  await deleteRecords(node, 9)
  await node.clock.advance(61_000)
  t.equal(await finish(), null)
  t.equal(aborted(node), 1)
  t.equal((await fetchEnds(node)).at(-1), 'OFFSET_OUT_OF_RANGE')
  t.strictSame(node.eventNames('error'), [])
  t.equal(node.broker.figures().outboundBytes, 0)
})

t.test('a batch that fails its checksum is not sent, and the next fetch gets all before it', async (t) => {
  const { node, topicId } = await start(t)
  await node.stop()
  const at = 5.5 * valueBytes
  node.disk.damage(`${node.directoryOf(topicId, 2)}/${'0'.repeat(20)}.log`, (bytes) =>
    bytes.fill(0, at, at + 1),
  )
  await node.start()
  t.equal(await (await halfSent(node)).finish(), null)
  t.ok(node.eventNames('error').includes('partition.read.failed'))
  const ends = await fetchEnds(node)
  t.strictSame(ends.toSpliced(2, 1), complete.slice(1), 'other partitions are served')
  t.ok(ends[2] === 'KAFKA_STORAGE_ERROR' || Number(ends[2]) <= 5)
  t.equal(aborted(node), 1)
})

t.test('nor is a batch that was damaged after the running broker wrote and served it', async (t) => {
  for (const partition of [0, 2]) {
    const { node, topicId } = await start(t)
    t.strictSame(await fetchEnds(node), complete)
    const at = 5.5 * valueBytes
    node.disk.damage(`${node.directoryOf(topicId, partition)}/${'0'.repeat(20)}.log`, (bytes) =>
      bytes.fill(0, at, at + 1),
    )
    const ends = await (await halfSent(node)).finish()
    if (partition === 2) t.equal(ends, null, 'a deferred part aborts the response')
    else t.ok(Number(ends?.[0]) <= 5, 'a part that is read at once ends before the batch')
    t.equal((await fetchEnds(node, fetchFrom([5, 5, 5, 5])))[partition], 'KAFKA_STORAGE_ERROR')
  }
})

t.test('a read error closes the connection once, and is then reported for its partition', async (t) => {
  const { node, topicId } = await start(t)
  const { finish } = await halfSent(node)
  const file = `${node.directoryOf(topicId, 2)}/${'0'.repeat(20)}.log`
  node.onDisk = ({ kind, path }) => (kind === 'read' && path === file ? { code: 'EIO' } : undefined)
  t.equal(await finish(), null)
  t.strictSame(
    await fetchEnds(node),
    complete.map((end, index) => (index === 2 ? 'KAFKA_STORAGE_ERROR' : end)),
  )
  node.onDisk = null
  t.strictSame(await fetchEnds(node), complete)
})

t.test('compacted topics are read before the response, up to what may wait for one client', async (t) => {
  const { node } = await start(t, { settings: { connectionOutboundBytesMax: 1_500_000 } })
  await node.alter({ topic }, { 'cleanup.policy': 'compact' })
  const { finish } = await halfSent(node)
  const large: RequestInput<typeof Fetch> = { ...fromStart, minBytes: 3_000_000 }
  t.strictSame(await fetchEnds(node, large), complete, 'unless the client asks for a larger minimum')
  await node.deleteTopic(topic)
  t.strictSame(await finish(), [batchCount, batchCount, 5, 0])
})

t.test('a broker that stops completes the response first', async (t) => {
  const { node } = await start(t)
  const { finish } = await halfSent(node)
  const stopped = node.stop()
  await turns()
  t.strictSame(await finish(), complete)
  await node.inTime(stopped)
})
