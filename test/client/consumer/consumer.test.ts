/** The consumer against a scripted broker: truncated logs, groups, limits and signals. */
import t from 'tap'
import { LogTruncated, type Truncation } from '../../../client/base/errors.ts'
import { Client } from '../../../client/client.ts'
import { errorCode } from '../../../src/base/error-codes.ts'
import { Fetch } from '../../../src/protocol/apis/fetch.ts'
import { LeaveGroup } from '../../../src/protocol/apis/leave-group.ts'
import { OffsetCommit } from '../../../src/protocol/apis/offset-commit.ts'
import { until } from '../../support/until.ts'
import { failure } from '../failure.ts'
import { hangUp, ScriptedBroker } from '../scripted-broker.ts'
import { watch } from '../watch.ts'
import { fixture, Log, serveGroup, take } from './fixture.ts'

t.test(
  'when the leader has changed, the next fetch or batch goes to the new leader without delay',
  async (t) => {
    const log = new Log()
    const { broker, client } = await fixture(t, log)
    const successor = await ScriptedBroker.listen(t, { orders: 1 })
    log.serve(successor)
    const patient = new Client({
      bootstrap: broker.bootstrap,
      retryBackoffMs: 60_000,
      leaderBackoffMs: 60_000,
    })
    t.teardown(() => patient.close({ timeoutMs: 100 }))
    await client.close()
    const consumer = patient.consumer({ topics: ['orders'], from: 'beginning', prefetchBytesMax: 1 })
    t.same(await take(consumer, 1), [0])

    log.end = 20
    log.epoch = 4
    broker.on(Fetch, (request) => ({
      errorCode: 0,
      sessionId: 0,
      responses: request.topics.map(({ topic, topicId, partitions }) => ({
        topic,
        topicId,
        partitions: partitions.map(({ partition }) => ({
          partitionIndex: partition,
          errorCode: errorCode('NOT_LEADER_OR_FOLLOWER'),
          highWatermark: -1,
          abortedTransactions: null,
          records: [],
          currentLeader: { leaderId: 2, leaderEpoch: 4 },
        })),
      })),
      nodeEndpoints: [{ nodeId: 2, host: '127.0.0.1', port: successor.port, rack: null }],
    }))
    t.same(
      await take(consumer, 20),
      Array.from({ length: 20 }, (_, i) => i),
    )
    t.ok(
      successor.seen.some(({ api }) => api === 'Fetch'),
      'from the broker that was named',
    )
  },
)

for (const fetchVersionMax of [17, 11]) {
  t.test(`records that were read are lost in an unclean election (Fetch ${fetchVersionMax})`, async (t) => {
    const events = watch(t, 'truncated')
    // The record at which a loop is left stays unprocessed.
    const expected = { topic: 'orders', partition: 0, position: 9, divergedAt: 6 }
    const lose = (log: Log): void => {
      log.divergedAt = 6
      log.epoch = 4
      log.end = 12
    }

    const log = new Log()
    log.fetchVersionMax = fetchVersionMax
    const told: Truncation[] = []
    const { consumer } = await fixture(t, log, { onTruncated: (truncation) => told.push(truncation) })
    t.same(await take(consumer, 10), [0, 1, 2, 3, 4, 5, 6, 7, 8, 9])
    lose(log)
    const rest = take(consumer, 6)
    await until('the truncation is reported', () => told.length > 0)
    log.divergedAt = -1
    t.same(await rest, [6, 7, 8, 9, 10, 11], 'continues at the first lost offset')
    t.same(told, [expected])
    t.same(events, [expected])
    t.ok(
      log.fetches.every(({ epoch }) => epoch === -1),
      'the last fetched epoch is sent by followers only',
    )

    const strict = new Log()
    strict.fetchVersionMax = fetchVersionMax
    const other = await fixture(t, strict, { offsetReset: 'none' })
    await take(other.consumer, 10)
    lose(strict)
    const error = await take(other.consumer, 1).catch((thrown: unknown) => thrown)
    t.type(error, LogTruncated)
    t.match(error, {
      code: 'LOG_TRUNCATED',
      retriable: false,
      truncation: expected,
      advice: /seek to divergedAt/,
    })
    other.consumer.seek({ topic: 'orders', partition: 0 }, 6)
    strict.divergedAt = -1
    t.same(await take(other.consumer, 2), [6, 7], 'seek continues after the truncation')
  })
}

t.test('truncation below the position is distinguished from retention', async (t) => {
  const log = new Log()
  log.fetchVersionMax = 11
  log.valueBytes = 3
  const { consumer } = await fixture(t, log, { offsetReset: 'none' })
  await take(consumer, 10)
  log.end = 4
  log.divergedAt = 4
  t.match(await take(consumer, 1).catch((thrown: unknown) => thrown), { code: 'LOG_TRUNCATED' })

  const beyond = await fixture(t, new Log(), { from: 50 })
  t.match(await take(beyond.consumer, 1).catch((thrown: unknown) => thrown), { code: 'NO_OFFSET' })
  const byTime = await fixture(t, new Log(), { from: 50, offsetReset: { timestamp: 7 } })
  t.same(await take(byTime.consumer, 1), [7], 'offsetReset with a timestamp')
})

t.test('LeaveGroup is retried with the new coordinator', async (t) => {
  const { broker, consumer } = await fixture(t, new Log(), { groupId: 'g', autoCommit: false })
  serveGroup(broker)
  const left: string[] = []
  broker.on(LeaveGroup, ({ members }) => {
    left.push(...members.map(({ memberId }) => memberId))
    if (left.length === 1) return hangUp
    return { errorCode: left.length === 2 ? errorCode('NOT_COORDINATOR') : 0, members: [] }
  })
  await take(consumer, 1)
  await consumer.close()
  t.same(left, ['member', 'member', 'member'])
})

t.test('closing a consumer does not wait when no broker is reachable', async (t) => {
  const { broker, consumer } = await fixture(t, new Log(), { groupId: 'g', autoCommit: false })
  serveGroup(broker)
  const retries = watch(t, 'retried')
  await take(consumer, 1)
  await broker.close()
  await consumer.close()
  const attempts = retries.filter(({ what }) => what === 'leave group g').length
  t.ok(attempts <= 1, `retried ${attempts} times`)
})

t.test('fetched data are bounded', async (t) => {
  const log = new Log()
  log.end = 1_000
  log.valueBytes = 1_000
  const { clock, consumer } = await fixture(t, log, { partitionBytesMax: 10_000, prefetchBytesMax: 30_000 })
  const records = consumer[Symbol.asyncIterator]()
  await records.next()
  const { fetches } = log
  await clock.pass(100)
  const ahead = fetches[fetches.length - 1]?.offset ?? 0
  t.ok(ahead <= 40, `with one record read it has asked for ${ahead}`)
  for (let n = 1; n < 1_000; n++) await records.next()
  t.equal(consumer.positions[0]?.lag, 0)
  await records.return?.()
})

t.test('fetched data that nobody reads take no room from other partitions', async (t) => {
  const options = { partitionBytesMax: 10_000, prefetchBytesMax: 5_000 }
  const busy = new Log()
  busy.end = 30
  busy.valueBytes = 1_000
  busy.batchRecordsMax = 1
  await t.test('because they are paused', async (t) => {
    const { consumer } = await fixture(t, busy, { ...options, topics: ['orders', 'returns'] })
    const seen: string[] = []
    for await (const { topic, offset } of consumer) {
      if (seen.length === 0) {
        const others = consumer.assignment.filter((assigned) => assigned.topic !== topic)
        consumer.pause(others)
        t.equal(others.length, 1)
      }
      seen.push(topic)
      if (offset === 29 && seen.length === 30) consumer.resume(consumer.assignment)
      if (seen.length === 60) break
    }
    t.equal(new Set(seen.slice(0, 30)).size, 1)
    t.equal(new Set(seen.slice(30)).size, 1, 'after resume the other partition is read from its beginning')
  })
  await t.test('because they lie behind the end', async (t) => {
    busy.listedEnd = 30
    busy.end = 1_000
    const assignments = [
      { topic: 'orders', partition: 0 },
      { topic: 'returns', partition: 0, from: 27 },
    ]
    const { consumer } = await fixture(t, busy, { ...options, topics: [], assignments, stopAtEnd: true })
    let count = 0
    for await (const _ of consumer) count++
    t.equal(count, 33)
  })
})

t.test('a batch that cannot be read is never skipped silently, nor are the records before it', async (t) => {
  const log = new Log()
  log.batchRecordsMax = 2
  log.corruptAt = 4
  for (const isBatched of [false, true]) {
    const { consumer } = await fixture(t, log)
    const seen: number[] = []
    const loop = async (): Promise<void> => {
      if (!isBatched) for await (const { offset } of consumer) seen.push(offset)
      for await (const { records } of consumer.batches()) seen.push(...records.map(({ offset }) => offset))
    }
    const expected = {
      code: 'CORRUPT_MESSAGE',
      message: 'the batch at offset 4 of orders-0 cannot be read: its checksum is wrong',
      advice: 'seek to offset 6 to skip the batch',
    }
    t.match(await failure(loop), expected)
    t.match(await failure(loop), expected, 'the next loop tries again')
    t.same(seen, [0, 1, 2, 3])
    consumer.seek({ topic: 'orders', partition: 0 }, 6)
    t.same(await take(consumer, 4), [6, 7, 8, 9])
  }
})

t.test('a commit that is tried again does not undo a later one', async (t) => {
  const place = { topic: 'orders', partition: 0 }
  const options = { groupId: 'g', autoCommit: false, topics: [], assignments: [place] }
  const { broker, consumer } = await fixture(t, new Log(), options)
  serveGroup(broker)
  let committed = -1
  let later: Promise<void> | null = null
  broker.on(OffsetCommit, ({ topics }) => {
    // The first attempt fails, and the application goes on meanwhile.
    const code = later === null ? errorCode('COORDINATOR_LOAD_IN_PROGRESS') : 0
    later ??= consumer.commit([{ ...place, offset: 7 }])
    if (code === 0) committed = topics[0]?.partitions[0]?.committedOffset ?? -1
    const partitions = [{ partitionIndex: 0, errorCode: code }]
    return { topics: [{ name: 'orders', partitions }] }
  })
  await consumer.commit([{ ...place, offset: 3 }])
  await later
  t.equal(committed, 7)
})

t.test('aborting the signal of a consumer ends its loop', async (t) => {
  const stop = new AbortController()
  const { consumer, client } = await fixture(t, new Log(), { signal: stop.signal })
  const seen: number[] = []
  const done = (async () => {
    for await (const { offset } of consumer) seen.push(offset)
  })()
  await take(client.consumer({ topics: ['orders'], from: 'beginning' }), 10)
  await until('all records are read', () => seen.length === 10)
  stop.abort()
  await done
  t.same(seen.length, 10)
  const late = client.consumer({ topics: ['orders'], signal: stop.signal })
  t.same(
    await late[Symbol.asyncIterator]().next(),
    { value: undefined, done: true },
    'a signal that was aborted before',
  )
})
