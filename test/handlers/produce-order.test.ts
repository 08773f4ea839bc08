/** The batches of a producer without idempotence are stored in the order of its connection. */
import t from 'tap'
import { errorName } from '../../src/base/error-codes.ts'
import { Partition } from '../../src/broker/partitions/partition.ts'
import type { ApiHandler } from '../../src/handlers/handler.ts'
import { produceHandler } from '../../src/handlers/records/produce.ts'
import { Produce } from '../../src/protocol/apis/produce.ts'
import { readRecords } from '../../src/records/records.ts'
import { SeededRandom } from '../../src/testkit/world/seeded-random.ts'
import { FakeReplica } from '../broker/fake-replica.ts'
import { startServer } from '../server/fixture.ts'
import { MemoryNet, turns } from '../server/world.ts'
import { batchOf, startHandlers } from './fixture.ts'

/** Starts a listener for two partitions, whose replicas, disk and schema registry the test controls. */
async function start(configs: Record<string, string> = {}) {
  const replicas = [new FakeReplica(), new FakeReplica()] as const
  const [replica] = replicas
  replica.voters = [1, 2, 3]
  const state = { isOpen: true, isDiskFull: false, startedRequests: 0 }
  const space = { allowance: () => (state.isDiskFull ? 0 : Infinity) }
  const lookups: ((isRegistered: boolean | Promise<boolean>) => void)[] = []
  const schemas = {
    isKnown: (id: number) => id === 1,
    isRegistered: () => new Promise<boolean>((resolve) => lookups.push(resolve)),
    fitsInHeap: () => Promise.resolve(true),
  }
  const partitions: Partition[] = []
  const { broker, clock } = startHandlers({
    configs,
    hosted: (topic, index, settings) => {
      const options = { topic, index, settings, space, schemas, onEvent: () => {} }
      partitions[index] ??= new Partition({ replica: replicas[index] ?? replica, ...options })
      return state.isOpen ? partitions[index] : undefined
    },
  })
  const handle: ApiHandler['handle'] = (request, context) => {
    state.startedRequests++
    return produceHandler.handle(request, { ...context, broker })
  }
  const server = await startServer([{ ...produceHandler, handle }], {}, { net: new MemoryNet(), clock })

  const connect = async ({ acks = 1, index = 0 } = {}) => {
    const client = await server.client()
    return {
      client,
      acks,
      /** Sends a request for each value, without waiting for the responses. */
      async send(...values: string[]): Promise<void> {
        for (const value of values) {
          const topicData = [{ name: 'events', partitionData: [{ index, records: [batchOf([value])] }] }]
          client.ask(Produce, 9, { acks: this.acks, timeoutMs: 1500, topicData })
        }
        await turns()
      },
      /** The errors of the responses that have arrived since the last call. */
      async errors(): Promise<string[]> {
        await turns()
        const names = []
        while (client.unread > 0) {
          const answer = await client.answer(Produce, 9)
          names.push(errorName(answer?.response.responses[0]?.partitionResponses[0]?.errorCode ?? -1))
        }
        return names
      },
    }
  }
  // The fake replica does not retain pooled memory, so it gets copies.
  const propose = replica.propose.bind(replica)
  replica.propose = (bytes) => propose(Buffer.from(bytes))
  const stored = () =>
    replica.batches.map((bytes) =>
      String(readRecords(bytes, 0, { maxExpandedBytes: 1 << 20 })[0]?.value).trim(),
    )
  const commit = async (): Promise<void> => {
    replica.commit()
    await turns()
  }
  return { replica, partitions, state, lookups, clock, connect, stored, commit }
}

type Fixture = Awaited<ReturnType<typeof start>>

/** Two of these exceed `limitBytes`. */
const large = (value: string) => value.padEnd(6000)
const limitBytes = 10_000
const withSchema = (id: number, value: string) => `\0\0\0\0${String.fromCharCode(id)}${value}`
const validated = { 'lograft.value.schema.validation': 'true' }

for (const acks of [-1, 1, 0]) {
  t.test(`acks=${acks}: at the limit of uncommitted bytes the connection waits`, async (t) => {
    const { replica, state, connect, stored, commit, clock } = await start()
    replica.uncommittedBytesMax = limitBytes
    const producer = await connect({ acks })
    const timers = clock.pendingTimers
    await producer.send(large('a'), large('b'), 'c', large('d'))
    t.same([stored(), state.startedRequests], [['a'], 2], 'later requests are not started')
    const other = await connect({ index: 1 })
    await other.send('x')
    t.same(await other.errors(), ['NONE'], 'other connections are served')
    for (let i = 0; i < 3; i++) await commit()
    t.same(stored(), ['a', 'b', 'c', 'd'])
    t.same(await producer.errors(), acks === 0 ? [] : Array(4).fill('NONE'))
    t.equal(clock.pendingTimers, timers)
  })

  t.test(`acks=${acks}: batches wait behind one whose schema is being loaded`, async (t) => {
    const { lookups, connect, stored } = await start(validated)
    const [a, b, other] = [withSchema(2, 'a'), withSchema(1, 'b'), withSchema(1, 'other')]
    await (await connect({ acks })).send(a, b)
    await (await connect({ acks })).send(other)
    lookups[0]?.(true)
    await turns()
    t.same(stored(), [other, a, b])
  })
}

t.test('an unregistered schema fails only its own batch', async (t) => {
  const { lookups, connect } = await start(validated)
  const producer = await connect()
  await producer.send(withSchema(2, 'a'), withSchema(1, 'b'))
  lookups[0]?.(false)
  t.same(await producer.errors(), ['INVALID_RECORD', 'NONE'])
})

t.test('while the registry is unreadable, a batch with a known schema does not overtake', async (t) => {
  const { lookups, connect, stored } = await start(validated)
  const producer = await connect()
  await producer.send(withSchema(2, 'a'), withSchema(1, 'b'))
  lookups[0]?.(Promise.reject(new Error('no leader')))
  t.same([await producer.errors(), stored()], [Array(2).fill('NOT_ENOUGH_REPLICAS'), []])
})

t.test('small batches of other connections do not starve a large one', async (t) => {
  const { replica, connect, stored, commit } = await start()
  replica.uncommittedBytesMax = limitBytes
  for (const value of [large('a'), large('b'), 'c']) await (await connect()).send(value)
  await commit()
  t.same(stored(), ['a', 'b', 'c'])
})

t.test('a batch that times out while it waits is neither stored later nor overtaken', async (t) => {
  const { replica, connect, stored, commit, clock } = await start()
  replica.uncommittedBytesMax = limitBytes
  const [producer, other] = [await connect({ acks: -1 }), await connect()]
  await other.send(large('x'))
  await producer.send(large('a'), 'b', 'c')
  await other.send('y')
  await clock.advance(1500)
  t.same(await producer.errors(), ['REQUEST_TIMED_OUT', 'NOT_ENOUGH_REPLICAS'])
  t.ok(producer.client.isClosed)
  t.same(stored(), ['x', 'y'], 'its place in the queue is free')
  await commit()
  t.same(stored(), ['x', 'y'])
})

const endsOfWaiting: [string, (fixture: Fixture) => unknown, string][] = [
  ['it is ready', ({ replica }) => Object.assign(replica, { isReady: true }).advance(), 'NONE'],
  ['it resigns', ({ replica }) => replica.resign(2, 4), 'NOT_LEADER_OR_FOLLOWER'],
  ['the partition closes', ({ partitions }) => partitions[0]?.close(), 'NOT_LEADER_OR_FOLLOWER'],
  ['30 s have passed', ({ clock }) => clock.advance(1), 'REQUEST_TIMED_OUT'],
]
for (const [name, end, error] of endsOfWaiting) {
  t.test(`a batch with acks=1 waits for a new leader until ${name}`, async (t) => {
    const fixture = await start()
    fixture.replica.isReady = false
    const producer = await fixture.connect()
    await producer.send('a')
    await fixture.clock.advance(29_999)
    t.same(await producer.errors(), [])
    await end(fixture)
    t.same(await producer.errors(), [error])
  })
}

const outages: Record<string, (fixture: Fixture, isActive: boolean) => unknown> = {
  'a full disk': ({ state }, isActive) => Object.assign(state, { isDiskFull: isActive }),
  'a partition that is opening': ({ state }, isActive) => Object.assign(state, { isOpen: !isActive }),
  'an election': ({ replica }, isActive) =>
    Object.assign(replica, { role: isActive ? 'candidate' : 'leader' }),
}
for (const [name, setOutage] of Object.entries(outages)) {
  t.test(`after refusals for ${name}, a batch in flight does not overtake the retries`, async (t) => {
    const fixture = await start()
    const { connect, stored, clock } = fixture
    const [overtaking, retrying, sequential, idle] = [
      await connect(),
      await connect(),
      await connect(),
      await connect(),
    ]
    setOutage(fixture, true)
    for (const producer of [overtaking, retrying, idle]) await producer.send('a', 'b')
    await sequential.send('a')
    t.notOk(overtaking.client.isClosed, 'the client gets the real error while the outage lasts')
    setOutage(fixture, false)
    await overtaking.send('c')
    t.same([stored(), overtaking.client.isClosed], [[], true])
    await retrying.send('a', 'b', 'c')
    await sequential.send('was not in flight')
    await clock.advance(120_000)
    await idle.send('much later')
    t.same(stored(), ['a', 'b', 'c', 'was not in flight', 'much later'])
  })
}

for (const count of [2, 17, 20]) {
  t.test(`a batch in flight does not overtake the last of ${count} retries`, async (t) => {
    const { state, connect, stored } = await start()
    const producer = await connect()
    const refused = Array.from({ length: count }, (_, i) => String(i))
    state.isDiskFull = true
    await producer.send(...refused)
    state.isDiskFull = false
    await producer.send(...refused.slice(0, -1), 'new')
    t.same([stored(), producer.client.isClosed], [refused.slice(0, Math.min(count - 1, 16)), true])
  })
}

t.test('a batch with acks=0 is stored while its connection has retries outstanding', async (t) => {
  const { state, connect, stored } = await start()
  const producer = await connect()
  state.isDiskFull = true
  await producer.send('a', 'b')
  state.isDiskFull = false
  await { ...producer, acks: 0 }.send('never retried')
  await producer.send('c')
  t.same(stored(), ['never retried'])
})

t.test('under random outages, commits and timeouts, the log has a prefix of what was sent', async (t) => {
  const setters = Object.values(outages)
  for (let seed = 0; seed < 40; seed++) {
    const random = new SeededRandom(seed)
    const pick = (count: number) => Math.floor(random.float() * count)
    const fixture = await start()
    fixture.replica.uncommittedBytesMax = limitBytes
    const producer = await fixture.connect({ acks: seed % 2 === 0 ? -1 : 1 })
    let sent = 0
    const next = () => String(sent++).padEnd(pick(7000))
    for (let step = 0; step < 20 && !producer.client.isClosed; step++) {
      await producer.send(next(), next())
      setters[pick(setters.length)]?.(fixture, pick(6) === 0)
      await (pick(4) === 0 ? fixture.clock.advance(1000) : fixture.commit())
    }
    const stored = fixture.stored().map(Number)
    t.same(stored, [...stored.keys()], `seed ${seed}`)
  }
})
