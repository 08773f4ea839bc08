import t from 'tap'
import { errorCode } from '../../../src/base/error-codes.ts'
import { Faulted } from '../../../src/base/errors.ts'
import { zeroUuid } from '../../../src/base/uuid.ts'
import { Fetch } from '../../../src/protocol/apis/fetch.ts'
import type { RequestInput, ResponseOf } from '../../../src/protocol/notation.ts'
import * as batch from '../../../src/records/batch.ts'
import { withoutRecords } from '../../../src/records/empty-batch.ts'
import { batchPositions } from '../../../src/records/scan.ts'
import { turns } from '../../server/world.ts'
import { whole } from '../../support/whole.ts'
import { batchOf, type HandlerFixture, startHandlers, topicId } from '../fixture.ts'

type Asked = Partial<RequestInput<typeof Fetch>['topics'][number]['partitions'][number]>

function request(partitions: readonly Asked[], rest: Partial<RequestInput<typeof Fetch>> = {}) {
  return {
    maxWaitMs: 500,
    minBytes: 1,
    topics: [
      {
        topic: 'events',
        topicId,
        partitions: partitions.map((asked, index) => ({
          partition: index,
          fetchOffset: 0,
          partitionMaxBytes: 1_000_000,
          ...asked,
        })),
      },
    ],
    ...rest,
  }
}

const rows = (response: ResponseOf<typeof Fetch> | undefined) => response?.responses[0]?.partitions ?? []
const recordsOf = (response: ResponseOf<typeof Fetch> | undefined) =>
  rows(response).map(({ records }) => Buffer.concat(records ?? []))

function watch<T>(promise: Promise<T>) {
  const seen: { value?: T; isSettled: boolean } = { isSettled: false }
  void promise.then((value) => Object.assign(seen, { value, isSettled: true }))
  return seen
}

function stored({ replicas }: HandlerFixture, index: 0 | 1, ...values: string[][]): Buffer[] {
  return values.map((some) => {
    const bytes = batchOf(some)
    replicas[index].propose(bytes)
    return bytes
  })
}

t.test('a fetch returns whole batches from the one with the offset up to the high watermark', async (t) => {
  const fixture = startHandlers()
  const [first, second, third] = stored(fixture, 0, ['a', 'b'], ['c', 'd', 'e'], ['f'])
  fixture.replicas[0].commit(5)
  for (const version of [4, 6, 11, 12, 13, 16, 18]) {
    const answer = await fixture.ask(Fetch, version, request([{ fetchOffset: 3 }]))
    t.match(rows(answer), whole([{ partitionIndex: 0, errorCode: 0, highWatermark: 5, lastStableOffset: 5 }]))
    t.same(recordsOf(answer), [second], `v${version}: the batch begins before the offset`)
    if (version >= 5) t.equal(rows(answer)[0]?.logStartOffset, 0)
    t.equal(answer?.sessionId, 0)
  }
  t.same(recordsOf(await fixture.ask(Fetch, 12, request([{}]))), [
    Buffer.concat([first ?? third, second ?? third] as Buffer[]),
  ])
  t.same(rows(await fixture.ask(Fetch, 12, request([{}])))[0]?.abortedTransactions, null)
  t.same(rows(await fixture.ask(Fetch, 12, request([{}], { isolationLevel: 1 })))[0]?.abortedTransactions, [])
})

t.test('a fetch at the end waits until records are committed', async (t) => {
  const fixture = startHandlers()
  const { ask, replicas, broker, clock } = fixture
  const answer = watch(ask(Fetch, 12, request([{}, {}])))
  await turns()
  t.equal(broker.purgatory.size, 1)
  const [bytes] = stored(fixture, 1, ['a'])
  replicas[1].advance()
  await turns()
  t.notOk(answer.isSettled, 'appended is not committed')
  replicas[1].commit()
  await turns()
  t.same(recordsOf(answer.value), [Buffer.alloc(0), bytes])
  t.same([broker.purgatory.size, clock.pendingTimers], [0, 0])

  const empty = watch(ask(Fetch, 12, request([{ fetchOffset: 0 }, { fetchOffset: 1 }], { maxWaitMs: 700 })))
  await clock.advance(699)
  t.notOk(empty.isSettled)
  await clock.advance(1)
  t.match(
    rows(empty.value),
    whole([{ errorCode: 0 }, { errorCode: 0, highWatermark: 1 }]),
    'empty when the time is over',
  )
  t.same(recordsOf(empty.value), [Buffer.alloc(0), Buffer.alloc(0)], 'and never null')
  t.same(rows(await ask(Fetch, 12, request([{}], { maxWaitMs: 0 })))[0]?.errorCode, 0, 'no time to wait')
})

t.test('minBytes counts all partitions, each up to its own limit', async (t) => {
  const fixture = startHandlers()
  const size = batchOf(['x'.repeat(100)]).length
  const answer = watch(
    fixture.ask(Fetch, 12, request([{ partitionMaxBytes: size + 10 }, {}], { minBytes: size * 2 + 11 })),
  )
  const add = async (index: 0 | 1) => {
    stored(fixture, index, ['x'.repeat(100)])
    fixture.replicas[index].commit()
    await turns()
  }
  await add(0)
  await add(0)
  await add(0)
  await add(1)
  t.notOk(answer.isSettled, 'one batch and ten bytes count of the first partition')
  await add(1)
  t.equal(recordsOf(answer.value)[1]?.length, 2 * size)
})

t.test('a fetch does not wait for more than its limits allow', async (t) => {
  const fixture = startHandlers({ settings: { 'fetch.max.bytes': 1024 } })
  stored(fixture, 0, ['x'.repeat(2000)])
  fixture.replicas[0].commit()
  const isAnswered = async (partitionMaxBytes: number, limits: Partial<RequestInput<typeof Fetch>>) => {
    const answer = watch(fixture.ask(Fetch, 12, request([{ partitionMaxBytes }], limits)))
    await turns()
    await fixture.clock.advance(0)
    return answer.isSettled
  }
  t.ok(await isAnswered(10_000, { minBytes: 5000 }), "the broker's fetch.max.bytes")
  t.ok(await isAnswered(10_000, { minBytes: 5000, maxBytes: 500 }), "the request's maxBytes")
  t.ok(await isAnswered(500, { minBytes: 1000 }), "the partitions' own limits")
})

t.test('a fetch keeps to its limits, but always returns a batch', async (t) => {
  const fixture = startHandlers()
  const size = batchOf(['x'.repeat(100)]).length
  stored(fixture, 0, ['x'.repeat(100)], ['x'.repeat(100)], ['x'.repeat(100)])
  stored(fixture, 1, ['x'.repeat(100)], ['x'.repeat(100)])
  for (const replica of fixture.replicas) replica.commit(15)
  const sizes = async (asked: Asked[], rest: Partial<RequestInput<typeof Fetch>>, reserved?: number) =>
    recordsOf(
      await fixture.ask(Fetch, 12, request(asked, rest), reserved === undefined ? {} : { reserved }),
    ).map(({ length }) => length / size)
  t.same(await sizes([{}, {}], {}), [3, 2])
  t.same(await sizes([{ partitionMaxBytes: size * 2.5 }, {}], {}), [2, 2], 'of a partition: whole batches')
  t.same(await sizes([{}, {}], { maxBytes: size * 4 }), [3, 1], 'of the request, in the order asked')
  t.same(await sizes([{}, {}], { maxBytes: 1 }), [1, 0], 'the first batch comes whatever the limits say')
  t.same(
    await sizes([{ fetchOffset: 3 }, { partitionMaxBytes: 0 }], { maxBytes: 0 }),
    [0, 1],
    'of the first that has any',
  )
  t.same(await sizes([{}, {}], {}, 0), [1, 0], 'when slow readers hold the memory: one batch')
  t.same(await sizes([{}, {}], {}, size * 3), [3, 0])
})

t.test('offsets below the start and beyond the end are out of range', async (t) => {
  const fixture = startHandlers()
  const { ask, replicas } = fixture
  stored(fixture, 0, ['a', 'b'], ['c', 'd'])
  replicas[0].commit(2)
  replicas[0].start = 1
  const error = async (fetchOffset: number) =>
    rows(await ask(Fetch, 12, request([{ fetchOffset }], { maxWaitMs: 0 })))[0]?.errorCode
  const out = errorCode('OFFSET_OUT_OF_RANGE')
  t.equal(await error(0), out, 'below the start')
  t.equal(await error(1), 0)
  t.equal(await error(3), 0, 'between the high watermark and the end: empty, no error')
  t.equal(await error(4), 0, 'at the end')
  t.equal(await error(5), out, 'above the end')
  t.equal(await error(2 ** 63), out)
  t.equal(await error(-1), out)
  const waits = watch(ask(Fetch, 12, request([{ fetchOffset: 3 }])))
  await turns()
  t.notOk(waits.isSettled)
  replicas[0].commit()
  await turns()
  t.equal(recordsOf(waits.value)[0]?.length, batchOf(['c', 'd']).length)
  const trimmed = watch(ask(Fetch, 12, request([{ fetchOffset: 4 }])))
  await turns()
  stored(fixture, 0, ['e'])
  replicas[0].start = 5
  replicas[0].commit()
  await turns()
  t.equal(rows(trimmed.value)[0]?.errorCode, out, 'its place was trimmed while it waited')
})

t.test('a new leader that is not ready never responds OFFSET_OUT_OF_RANGE', async (t) => {
  const fixture = startHandlers()
  const { ask, replicas, clock } = fixture
  stored(fixture, 0, ['a', 'b'])
  replicas[0].isReady = false
  const answer = watch(ask(Fetch, 12, request([{ fetchOffset: 2 }])))
  await turns()
  t.notOk(answer.isSettled)
  replicas[0].isReady = true
  replicas[0].commit()
  await turns()
  t.notOk(answer.isSettled, 'ready, and nothing new')
  await clock.advance(500)
  t.match(rows(answer.value), whole([{ errorCode: 0, highWatermark: 2 }]))
  replicas[0].isReady = false
  const unready = watch(ask(Fetch, 12, request([{ fetchOffset: 0 }])))
  await turns()
  t.notOk(unready.isSettled, 'nothing is served before')
  await clock.advance(500)
  t.match(rows(unready.value), whole([{ errorCode: errorCode('NOT_LEADER_OR_FOLLOWER'), highWatermark: -1 }]))
})

t.test('a waiting fetch gets an error as soon as it cannot succeed any more', async (t) => {
  const notLeader = errorCode('NOT_LEADER_OR_FOLLOWER')
  const cases: [string, (fixture: HandlerFixture) => void, number][] = [
    ['another leader', ({ replicas }) => replicas[0].resign(2, 9), notLeader],
    ['a deleted topic', ({ partitions }) => partitions[0].close(), notLeader],
    ['a failed disk', ({ replicas }) => replicas[0].fail(), errorCode('KAFKA_STORAGE_ERROR')],
  ]
  for (const [name, happen, code] of cases) {
    const fixture = startHandlers()
    const answer = watch(fixture.ask(Fetch, 16, request([{}, {}], { maxWaitMs: 60_000 })))
    await turns()
    happen(fixture)
    await turns()
    t.match(rows(answer.value), whole([{ errorCode: code }, { errorCode: 0 }]), name)
  }
  const fixture = startHandlers()
  const { ask, broker, clock } = fixture
  const gone = watch(ask(Fetch, 12, request([{}], { maxWaitMs: 60_000 }), { connection: 'gone' }))
  const stays = watch(ask(Fetch, 12, request([{}], { maxWaitMs: 60_000 }), { connection: 'stays' }))
  await turns()
  broker.purgatory.abandon('gone')
  await turns()
  t.same([gone.isSettled, gone.value, stays.isSettled], [true, undefined, false], 'its connection is gone')
  broker.purgatory.close()
  await turns()
  t.match(rows(stays.value), whole([{ errorCode: 0 }]), 'the broker stops')
  t.equal(clock.pendingTimers, 0)
  t.ok(await ask(Fetch, 12, request([{}], { maxWaitMs: 60_000 })), 'nobody waits any more')
})

t.test('an error of one partition ends the wait, and the others are returned as well', async (t) => {
  const fixture = startHandlers()
  const { ask, replicas } = fixture
  const [bytes] = stored(fixture, 1, ['a'])
  replicas[1].commit()
  const elsewhere = await ask(
    Fetch,
    12,
    request([{ partition: 2 }, { partition: 1 }, { partition: 8 }], { minBytes: 1e6 }),
  )
  t.same(
    rows(elsewhere).map((row) => row.errorCode),
    [errorCode('NOT_LEADER_OR_FOLLOWER'), 0, errorCode('UNKNOWN_TOPIC_OR_PARTITION')],
  )
  t.same(recordsOf(elsewhere)[1], bytes)
  const topics = (topic: string, id: string) => ({
    ...request([{}]),
    topics: [{ ...request([{}]).topics[0], topic, topicId: id } as never],
  })
  t.match(
    rows(await ask(Fetch, 12, topics('missing', topicId))),
    whole([{ errorCode: errorCode('UNKNOWN_TOPIC_OR_PARTITION') }]),
  )
  t.match(
    rows(await ask(Fetch, 13, topics('events', zeroUuid))),
    whole([{ errorCode: errorCode('UNKNOWN_TOPIC_ID') }]),
  )
  replicas[0].resign(2, 9)
  t.match(
    await ask(Fetch, 16, request([{}])),
    whole({
      responses: [{ partitions: [{ errorCode: 6, currentLeader: { leaderId: 2, leaderEpoch: 9 } }] }],
      nodeEndpoints: [{ nodeId: 2, host: 'two.example' }],
    }),
  )
  replicas[1].readFault = new Faulted('disk', 'read')
  t.match(
    rows(await ask(Fetch, 12, request([{ partition: 1 }]))),
    whole([{ errorCode: errorCode('KAFKA_STORAGE_ERROR') }]),
  )
  t.match(
    rows(await ask(Fetch, 5, request([{ partition: 1 }]))),
    whole([{ errorCode: errorCode('NOT_LEADER_OR_FOLLOWER') }]),
  )
  t.match(fixture.events, whole([{ event: 'partition.read.failed', partition: 'events-1' }]), 'told once')
  t.equal(fixture.events.length, 1)
  t.match(
    rows(await ask(Fetch, 12, request([{ partition: 1 }], { replicaId: 1 }))),
    whole([{ errorCode: errorCode('TOPIC_AUTHORIZATION_FAILED') }]),
    'nobody reads as a replica',
  )
})

t.test('another leader epoch is fenced, and a diverging log is reported', async (t) => {
  const fixture = startHandlers()
  const { ask, replicas } = fixture
  stored(fixture, 0, ['a', 'b'], ['c'])
  replicas[0].commit()
  replicas[0].epochs = [
    [1, 0],
    [3, 2],
  ]
  const row = async (asked: Asked) => rows(await ask(Fetch, 12, request([asked])))[0]
  t.match(await row({ currentLeaderEpoch: 2 }), { errorCode: errorCode('FENCED_LEADER_EPOCH') })
  t.match(await row({ currentLeaderEpoch: 4 }), { errorCode: errorCode('UNKNOWN_LEADER_EPOCH') })
  t.match(await row({ currentLeaderEpoch: 3 }), { errorCode: 0 })
  const none = { epoch: -1, endOffset: -1 }
  t.match(await row({ fetchOffset: 2, lastFetchedEpoch: 1 }), { errorCode: 0, divergingEpoch: none })
  const parted = await row({ fetchOffset: 3, lastFetchedEpoch: 1 })
  t.match(parted, { errorCode: 0, divergingEpoch: { epoch: 1, endOffset: 2 } }, 'epoch 1 ended at 2 here')
  t.equal(Buffer.concat(parted?.records ?? []).length, 0)
  t.match(await row({ fetchOffset: 2, lastFetchedEpoch: 2 }), { divergingEpoch: { epoch: 1, endOffset: 2 } })
  t.match(await row({ fetchOffset: 2, lastFetchedEpoch: 7 }), { errorCode: errorCode('OFFSET_OUT_OF_RANGE') })
})

t.test('without cache slots sessions are declined, and clients continue with full requests', async (t) => {
  const { ask } = startHandlers({ settings: { 'max.incremental.fetch.session.cache.slots': 0 } })
  const session = (sessionId: number, sessionEpoch: number) =>
    ask(Fetch, 12, request([{}], { sessionId, sessionEpoch, maxWaitMs: 0 }))
  for (const [id, epoch] of [
    [0, -1],
    [0, 0],
    [5, 0],
    [5, -1],
  ] as const) {
    const answer = await session(id, epoch)
    t.match(answer, { errorCode: 0, sessionId: 0 }, `${id}, ${epoch}: served in full`)
    t.equal(rows(answer).length, 1)
  }
  for (const [id, epoch] of [
    [5, 1],
    [0, 3],
  ] as const) {
    t.match(
      await session(id, epoch),
      whole({
        errorCode: errorCode('FETCH_SESSION_ID_NOT_FOUND'),
        sessionId: 0,
        responses: [],
      }),
    )
  }
  t.match(
    await ask(Fetch, 12, { ...request([]), topics: [] }),
    whole({ errorCode: 0, responses: [] }),
    'nothing asked, no waiting',
  )
})

t.test('a large response is read in parts, in several turns of the event loop', async (t) => {
  const fixture = startHandlers()
  const values = Array.from({ length: 7 }, (_, n) => [String(n).repeat(900_000)])
  const batches = stored(fixture, 0, ...values)
  fixture.replicas[0].commit(7)
  let others = 0
  let next = setImmediate(function turn() {
    others++
    next = setImmediate(turn)
  })
  t.teardown(() => clearImmediate(next))
  const large = { partitionMaxBytes: 8_000_000 }
  const answer = await fixture.ask(Fetch, 12, request([large], { maxBytes: 8_000_000 }))
  t.ok(recordsOf(answer)[0]?.equals(Buffer.concat(batches)), 'nothing is missing, nothing comes twice')
  t.ok(others >= 2, `${others} other turns`)

  others = 0
  await fixture.ask(Fetch, 12, request([{}]))
  t.ok(others <= 1, 'a small response takes a single turn')

  setImmediate(() => {
    fixture.replicas[0].readFault = new Faulted('disk', 'read')
  })
  const cut = await fixture.ask(Fetch, 12, request([large], { maxBytes: 8_000_000 }))
  t.match(rows(cut), whole([{ errorCode: 0 }]))
  const sound = recordsOf(cut)[0]?.length ?? 0
  t.ok(sound >= 1_800_000 && sound < 6_000_000, `what was read before the disk failed: ${sound} bytes`)
})

t.test('of many fetches that wait for a record a bounded number wakes in each turn', async (t) => {
  const fixture = startHandlers({ settings: { fetchesWokenMax: '20' } })
  const count = 200
  let answered = 0
  const asks = Array.from({ length: count }, async (_, n) => {
    const answer = await fixture.ask(Fetch, 12, request([{}]), { connection: `c${n}` })
    answered++
    return answer
  })
  await turns()
  t.equal(fixture.broker.purgatory.size, count)
  fixture.broker.purgatory.abandon('c150')
  const [batch] = stored(fixture, 0, ['a'])
  fixture.replicas[0].commit(1)
  let [before, most] = [answered, 0]
  for (let turn = 0; turn < 30; turn++) {
    await turns(1)
    most = Math.max(most, answered - before)
    before = answered
  }
  t.ok(most <= 2 * 20 + 1, `${most} in one turn, and the one that is gone`)
  const answers = await Promise.all(asks)
  t.same(
    answers.map((answer) => recordsOf(answer)[0] ?? null).filter((bytes) => bytes?.equals(batch as Buffer))
      .length,
    count - 1,
  )
  t.equal(answers[150], undefined, 'but for the one that is gone')
  t.equal(fixture.broker.purgatory.size, 0)
})

t.test('a response never has two empty batches in a row, on which kafka-go panics', async (t) => {
  const fixture = startHandlers()
  const [replica] = fixture.replicas
  // The response is read in parts of 2 MiB, and the first one ends between two empty batches.
  const large = batchOf(['x'.repeat(2 * 1024 * 1024 - 150)])
  const empty = () => withoutRecords(batchOf(['a', 'b']), 0)
  for (const bytes of [
    large,
    empty(),
    empty(),
    empty(),
    batchOf(['c']),
    empty(),
    batchOf(['d']),
    empty(),
    empty(),
  ])
    replica.propose(bytes)
  replica.commit(15)
  const maxBytes = 4 * 1024 * 1024
  const [records = Buffer.alloc(0)] = recordsOf(
    await fixture.ask(Fetch, 12, request([{ partitionMaxBytes: maxBytes }], { maxBytes })),
  )
  const batches = [...batchPositions(records)].map((at) => {
    t.ok(batch.verifyCrc(records, at))
    return `${batch.baseOffset(records, at)}-${batch.lastOffset(records, at)}: ${batch.recordCount(records, at)}`
  })
  t.strictSame(batches, ['0-0: 1', '1-6: 0', '7-7: 1', '8-9: 0', '10-10: 1', '11-14: 0'])
})

t.test('as in Kafka 4, versions that predate zstd get zstd batches as they are', async (t) => {
  const { ask, replicas } = startHandlers({ configs: { 'compression.type': 'zstd' } })
  const bytes = batchOf(['a'], { codec: 'zstd' })
  replicas[0].propose(bytes)
  replicas[0].commit()
  for (const version of [4, 9, 10]) t.same(recordsOf(await ask(Fetch, version, request([{}]))), [bytes])
})

t.test('the response keeps the order of the request, also where that returns to a topic', async (t) => {
  const fixture = startHandlers()
  stored(fixture, 1, ['a'])
  const requested = [
    ['events', 1],
    ['missing', 0],
    ['events', 2],
    ['events', 0],
  ] as const
  const topics = requested.map(([topic, partition]) => ({
    topic,
    partitions: [{ partition, fetchOffset: 0, partitionMaxBytes: 1000 }],
  }))
  for (const sessionEpoch of [-1, 0]) {
    const response = await fixture.ask(Fetch, 12, { maxWaitMs: 0, minBytes: 1, sessionEpoch, topics })
    t.same(
      response?.responses.map(
        ({ topic, partitions }) => `${topic} ${partitions.map((row) => row.partitionIndex)}`,
      ),
      ['events 1', 'missing 0', 'events 2,0'],
    )
  }
})
