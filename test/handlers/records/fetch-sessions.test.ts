/** Fetch sessions (KIP-227), on fake replicas and on a whole broker. */
import t, { type Test } from 'tap'
import { Partition } from '../../../src/broker/partitions/partition.ts'
import { encodeAclFilter } from '../../../src/protocol/acl-codes.ts'
import { AlterClientQuotas } from '../../../src/protocol/apis/alter-client-quotas.ts'
import { DeleteAcls } from '../../../src/protocol/apis/delete-acls.ts'
import { DeleteRecords } from '../../../src/protocol/apis/delete-records.ts'
import { zeroUuid } from '../../../src/protocol/notation.ts'
import { FakeReplica } from '../../broker/fake-replica.ts'
import { turns } from '../../server/world.ts'
import { Node, type NodeClient } from '../../support/node.ts'
import type { SettingValues } from '../../support/settings.ts'
import { batchOf, startHandlers } from '../fixture.ts'
import { entryOf } from '../security/quota-cases.ts'
import { grant, startSecured } from '../security/secured.ts'
import { type FetchOptions, SessionClient } from './session-client.ts'

function onFakes(settings: SettingValues = {}) {
  const fixture = startHandlers({ settings })
  const connect = () => new SessionClient((api, request, version) => fixture.ask(api, version, request))
  return { ...fixture, connect, session: connect() }
}

function write(replica: FakeReplica | undefined, ...values: string[]): void {
  for (const value of values) replica?.propose(batchOf([value]))
  replica?.commit()
}

const sessionOf = (client: NodeClient, topicIds: Record<string, string> | null = null) =>
  new SessionClient((api, request, version) => client.ask(api, request, version), topicIds)

async function onNode(t: Test) {
  const node = await Node.start(t)
  return { node, a: await node.createTopic('a', 2), client: await node.connect() }
}

const both = { 'events-0': 0, 'events-1': 0 }
const forever = { maxWaitMs: 3_600_000 }

/** A broker with 1,000 partitions, which counts what fetches do with them. */
function counted(settings: SettingValues = {}) {
  const { broker, partitions, session, connect } = onFakes(settings)
  const work = { lookups: 0, authorizations: 0, watches: 0, reads: 0 }
  class Counted extends Partition {
    override watch(...args: Parameters<Partition['watch']>): void {
      work.watches++
      super.watch(...args)
    }
    override bytesFrom(...args: Parameters<Partition['bytesFrom']>): number {
      work.reads++
      return super.bytesFrom(...args)
    }
  }
  const hosted = new Map<string, Partition>()
  const replicas = new Map<string, FakeReplica>()
  for (let at = 0; at < 100; at++) {
    const placements = Array.from({ length: 10 }, () => [1])
    const topic = { ...partitions[0].topic, name: `t${at}`, id: `t${at}`, placements }
    broker.image.topics.add(topic)
    for (const index of placements.keys()) {
      const replica = new FakeReplica()
      const partition = new Counted({
        topic,
        index,
        replica,
        settings: partitions[0].settings,
        onEvent: () => {},
      })
      hosted.set(partition.name, partition)
      replicas.set(partition.name, replica)
    }
  }
  Object.assign(broker, {
    partition: (id: string, index: number) => {
      work.lookups++
      return hosted.get(`${id}-${index}`)
    },
    authorizer: { isLoaded: true, permissionsOf: () => ({ check: () => ++work.authorizations > 0 }) },
  })
  const takeWork = () => {
    const done = { ...work }
    Object.assign(work, { lookups: 0, authorizations: 0, watches: 0, reads: 0 })
    return done
  }
  const all = Object.fromEntries([...hosted.keys()].map((name) => [name, 0]))
  return { broker, session, connect, replicas, all, takeWork }
}

t.test('an incremental fetch does no work for 1,000 idle partitions', async (t) => {
  const { session, replicas, all, takeWork } = counted()
  t.equal((await session.fetch(all)).length, 1000)
  t.same(takeWork(), { lookups: 1000, authorizations: 200, watches: 1000, reads: 1000 }, 'the full request')

  t.same(await session.fetch(), [])
  t.same(takeWork(), { lookups: 0, authorizations: 0, watches: 0, reads: 0 })

  const waiting = session.fetch({}, forever)
  await turns()
  write(replicas.get('t42-7'), 'x')
  t.same(await waiting, ['t42-7 0/1/1 x'])
  t.same(
    takeWork(),
    { lookups: 2, authorizations: 2, watches: 0, reads: 2 },
    'on waking, and for the response',
  )

  t.same(await session.fetch({ 't42-7': 1 }), [])
  t.same(takeWork(), { lookups: 1, authorizations: 1, watches: 0, reads: 1 })
})

const implicit = { sessionEpoch: -1, maxWaitMs: 500, minBytes: 0 }

t.test('a repeated fetch without a session does not look at 1,000 idle partitions', async (t) => {
  const { session, replicas, all, takeWork } = counted()
  const rows = await session.fetch(all, implicit)
  t.has(takeWork(), { lookups: 1000, watches: 1000, reads: 1000 })
  const reversed = Object.fromEntries(Object.entries(all).reverse())
  t.same(await session.fetch(reversed, implicit), [...rows].reverse(), 'all, in the order of the request')
  t.same(takeWork(), { lookups: 0, authorizations: 100, watches: 0, reads: 0 })

  const waiting = session.fetch(all, { ...implicit, minBytes: 1 })
  await turns()
  write(replicas.get('t42-7'), 'x')
  t.same(
    await waiting,
    [...rows].map((row) => (row.startsWith('t42-7') ? 't42-7 0/1/1 x' : row)),
  )
  t.has(takeWork(), { lookups: 2, watches: 0, reads: 2 })
})

t.test('an implicit session gives its memory to a real one', async (t) => {
  const { broker, session, connect, all, takeWork } = counted({
    'lograft.fetch.session.partitions.max': 1500,
  })
  await session.fetch(all, implicit)
  await connect().fetch(all)
  t.same(broker.fetchSessions.metrics, { sessions: 1, partitions: 1000, evictions: 0, declined: 0 })
  takeWork()
  for (const message of ['evicted', 'and not kept again']) {
    t.equal((await session.fetch(all, implicit)).length, 1000)
    t.equal(takeWork().lookups, 1000, message)
  }
})

t.test('an implicit session never changes a response', async (t) => {
  const { session, replicas, partitions } = onFakes()
  const compare = async (message: string, offsets: Record<string, number>, options: FetchOptions = {}) => {
    const expected = await session.fetch(offsets, { ...implicit, ...options, maxWaitMs: 0 })
    for (const round of [1, 2])
      t.same(await session.fetch(offsets, { ...implicit, ...options }), expected, `${message}, ${round}`)
  }
  const ends = { 'events-0': 1, 'events-1': 1 }
  await compare('empty', both)
  await compare('a partition less', { 'events-0': 0 })
  write(replicas[1], 'b')
  await compare('records in that partition', { 'events-0': 0 })
  write(replicas[0], 'a')
  await compare('records between two requests', both)
  await compare('the first partition fills the response', both, { maxBytes: 1 })
  await compare('the other order', { 'events-1': 0, 'events-0': 0 }, { maxBytes: 1 })
  await compare('at the end', ends)
  await compare('a seek', { 'events-0': 0, 'events-1': 9 })
  await compare('a partition twice, and unknown ones', {
    ...ends,
    'events-01': 1,
    'events-7': 0,
    'other-0': 0,
  })
  await compare('a later epoch', ends, { leaderEpoch: 99 })
  await compare('no error any more', ends)
  replicas[0].resign(2, 9)
  partitions[1].close()
  await compare('a lost leadership and a closed partition', ends)
  await compare('no partitions', {})
})

t.test('records are returned until the client moves on, and partitions come and go', async (t) => {
  const { replicas, session, broker } = onFakes()
  t.same(await session.fetch({ 'events-0': 0 }), ['events-0 0/0/0'])
  write(replicas[0], 'a')
  write(replicas[1], 'b')
  t.same(await session.fetch(), ['events-0 0/1/1 a'])
  t.same(await session.fetch(), ['events-0 0/1/1 a'])
  t.same(await session.fetch({ 'events-0': 1, 'events-1': 1 }), ['events-1 0/1/1'])
  t.same(await session.fetch({ 'events-1': 0 }), ['events-1 0/1/1 b'], 'a seek in an idle partition')
  write(replicas[0], 'c')
  t.same(await session.fetch({ 'events-1': 1 }, { forget: ['events-0', 'events-9', 'other-0'] }), [])
  t.match(broker.fetchSessions.metrics, { sessions: 1, partitions: 1 })
  t.same(await session.fetch({}, { forget: ['events-1'] }), [])
  t.equal(session.id, 0, 'an empty session is closed')
  t.match(broker.fetchSessions.metrics, { sessions: 0, partitions: 0 })
})

t.test('each change of an idle partition reaches the client, between fetches and during one', async (t) => {
  const changes: [string, (fixture: ReturnType<typeof onFakes>) => unknown][] = [
    ['1/1/1', ({ replicas }) => replicas[0].advanceLogStart(1)],
    ['0/2/2 b', ({ replicas }) => write(replicas[0], 'b')],
    ['NOT_LEADER_OR_FOLLOWER', ({ replicas }) => replicas[0].resign(2, 3)],
    ['FENCED_LEADER_EPOCH', ({ replicas }) => replicas[0].resign(2, 4)],
    ['KAFKA_STORAGE_ERROR', ({ replicas }) => replicas[0].fail()],
    ['NOT_LEADER_OR_FOLLOWER', ({ partitions }) => partitions[0].close()],
  ]
  for (const [expected, change] of changes) {
    for (const isWaiting of [false, true]) {
      const fixture = onFakes()
      const { replicas, session, clock } = fixture
      write(replicas[0], 'a')
      await session.fetch({ ...both, 'events-0': 1 }, { leaderEpoch: 3 })
      if (!isWaiting) change(fixture)
      const response = session.fetch({}, { maxWaitMs: 500 })
      if (isWaiting) change(fixture)
      // Only new offsets alone are worth no response before the timeout.
      if (expected === '1/1/1') await clock.advance(500)
      t.same(await response, [`events-0 ${expected}`])
    }
  }
})

t.test('with read_committed, both the high watermark and the last stable offset are reported', async (t) => {
  const { replicas, partitions, session } = onFakes()
  let stable = 0
  Object.defineProperty(partitions[0], 'lastStableOffset', { get: () => stable })
  const committed = { isolationLevel: 1 }
  await session.fetch(both, committed)
  write(replicas[0], 'a')
  t.same(await session.fetch({}, committed), ['events-0 0/0/1'])
  t.same(await session.fetch({}, committed), [])
  t.same(await session.fetch(), ['events-0 0/0/1 a', 'events-1 0/0/0'], 'a different isolation level')
  await session.fetch({}, committed)
  stable = 1
  replicas[0].advance()
  t.same(await session.fetch({}, committed), ['events-0 0/1/1 a'])
})

t.test('an error is repeated while it lasts, and its end is reported', async (t) => {
  const { replicas, session } = onFakes()
  await session.fetch(both)
  replicas[0].resign(2, 4)
  for (const _ of [1, 2]) t.same(await session.fetch({}, forever), ['events-0 NOT_LEADER_OR_FOLLOWER'])
  Object.assign(replicas[0], { role: 'leader', isReady: true })
  t.same(await session.fetch(), ['events-0 0/0/0'])
  t.same(await session.fetch(), [])
})

t.test('minBytes counts partitions that were idle when the wait began', async (t) => {
  const { replicas, session, broker } = onFakes()
  await session.fetch(both)
  const response = session.fetch({}, { ...forever, minBytes: 3 * batchOf(['a']).length })
  write(replicas[0], 'a')
  write(replicas[1], 'b')
  await turns()
  t.equal(broker.purgatory.size, 1)
  write(replicas[0], 'c')
  t.same(await response, ['events-0 0/2/2 a c', 'events-1 0/1/1 b'])
})

t.test('partitions take turns when the response has room for one batch', async (t) => {
  const { replicas, session } = onFakes()
  write(replicas[0], 'a', 'b')
  write(replicas[1], 'x', 'y')
  const small = { maxBytes: 1 }
  t.same(await session.fetch(both, small), ['events-0 0/2/2 a', 'events-1 0/2/2'])
  t.same(await session.fetch({ 'events-0': 1 }, small), ['events-1 0/2/2 x'])
  t.same(await session.fetch({ 'events-1': 1 }, small), ['events-0 0/2/2 b'])
  t.same(await session.fetch({ 'events-0': 2 }, small), ['events-1 0/2/2 y'])
})

t.test("a request that does not continue its session gets Kafka's error and changes nothing", async (t) => {
  const { session, replicas } = onFakes()
  await session.fetch(both)
  const forget = ['events-0']
  t.equal(await session.fetch({}, { forget, sessionId: session.id ^ 1 }), 'FETCH_SESSION_ID_NOT_FOUND')
  for (const sessionEpoch of [2, -2])
    t.equal(await session.fetch({}, { forget, sessionEpoch }), 'INVALID_FETCH_SESSION_EPOCH')
  t.equal(await session.fetch({}, { version: 13 }), 'FETCH_SESSION_TOPIC_ID_ERROR')
  const waiting = session.fetch({}, forever)
  t.equal(
    await session.fetch({}, { forget, sessionEpoch: 2 }),
    'INVALID_FETCH_SESSION_EPOCH',
    'while it is in use',
  )
  write(replicas[0], 'a')
  t.same(await waiting, ['events-0 0/1/1 a'])
})

t.test(
  'a full request closes its session, and so does a connection that is lost during a wait',
  async (t) => {
    const { session, broker } = onFakes()
    const sessions = () => broker.fetchSessions.metrics.sessions
    await session.fetch(both)
    const replaced = session.fetch({}, forever)
    t.equal((await session.fetch(both, { sessionEpoch: 0 })).length, 2)
    t.equal(await replaced, 'FETCH_SESSION_ID_NOT_FOUND')
    t.equal(sessions(), 1)
    await session.fetch({}, { sessionEpoch: -1 })
    t.same([session.id, sessions()], [0, 0])
    await session.fetch(both)
    const abandoned = session.fetch({}, forever)
    broker.purgatory.abandon('c')
    t.same([await abandoned, sessions()], ['no response', 0])
  },
)

t.test('the epoch wraps around to 1', async (t) => {
  const { session, broker } = onFakes()
  await session.fetch(both)
  Object.assign(broker.fetchSessions.get(session.id, 'User:ANONYMOUS') ?? {}, { epoch: 2 ** 31 - 1 })
  t.same(await session.fetch({}, { sessionEpoch: 2 ** 31 - 1 }), [])
  t.same(await session.fetch({}, { sessionEpoch: 1 }), [])
})

t.test('a full cache evicts unused sessions, and older ones for larger ones', async (t) => {
  const { connect, clock, broker } = onFakes({ 'max.incremental.fetch.session.cache.slots': 2 })
  const open = async (offsets: Record<string, number>) => {
    const session = connect()
    t.equal((await session.fetch(offsets)).length, Object.keys(offsets).length)
    return session
  }
  const one = { 'events-0': 0 }
  const [small, large] = [await open(one), await open(both)]
  t.equal((await open(both)).id, 0, 'new sessions are safe')
  await clock.advance(100_000)
  await large.fetch()
  const waiting = small.fetch({}, forever)
  await clock.advance(21_000)
  t.equal((await open(one)).id, 0, 'the same size evicts nothing')
  const newer = await open(both)
  t.equal(await waiting, 'FETCH_SESSION_ID_NOT_FOUND')
  await clock.advance(100_000)
  t.not((await open(one)).id, 0)
  t.same([await large.fetch(), await newer.fetch()], ['FETCH_SESSION_ID_NOT_FOUND', []])
  t.same(broker.fetchSessions.metrics, { sessions: 2, partitions: 3, evictions: 2, declined: 2 })
})

t.test('a client that asks for a new session with every fetch does not fill the cache', async (t) => {
  const { connect, broker, session } = onFakes()
  await session.fetch(both)
  await session.fetch()
  for (let i = 0; i < 20; i++) await connect().fetch(both)
  t.match(broker.fetchSessions.metrics, { sessions: 5, partitions: 10 })
  t.same(await session.fetch(), [])
})

t.test('the partitions of all sessions are bounded, and so are their names', async (t) => {
  const { connect, broker, session } = onFakes({ 'lograft.fetch.session.partitions.max': 3 })
  const other = connect()
  await other.fetch({ [`${'x'.repeat(250)}-0`]: 0 })
  t.equal(other.id, 0)
  await session.fetch(both)
  await other.fetch(both)
  t.equal(other.id, 0)
  await other.fetch({ 'events-0': 0 })
  t.equal(await other.fetch({ 'events-1': 0 }), 'FETCH_SESSION_ID_NOT_FOUND')
  t.same(await session.fetch(), [])
  t.match(broker.fetchSessions.metrics, { sessions: 1, partitions: 2 })
})

t.test('a small heap lowers the default limit on the partitions of all sessions', async (t) => {
  // The sessions get 1/64 of the heap, which is three partitions of 400 bytes.
  const { connect, broker, session } = onFakes({ heapBytesMax: 64 * 3 * 400 })
  const other = connect()
  await session.fetch(both)
  await other.fetch(both)
  t.equal(other.id, 0)
  t.match(broker.fetchSessions.metrics, { sessions: 1, partitions: 2, declined: 1 })
})

t.test('sessions by name and by id learn of trimming, deletion and re-creation', async (t) => {
  const { node, a, client } = await onNode(t)
  const [byName, byId] = [sessionOf(client), sessionOf(client, { a })]
  const fetchBoth = async () => [await byName.fetch(), await byId.fetch()]
  await node.produce('a', ['x'])
  for (const session of [byName, byId]) t.same(await session.fetch({ 'a-0': 1 }), ['a-0 0/1/1'])
  const topics = [{ name: 'a', partitions: [{ partitionIndex: 0, offset: 1 }] }]
  await node.ask(DeleteRecords, { topics, timeoutMs: 1000 })
  t.same(await fetchBoth(), [['a-0 1/1/1'], ['a-0 1/1/1']])
  await node.deleteTopic('a')
  t.same(await fetchBoth(), [['a-0 UNKNOWN_TOPIC_OR_PARTITION'], ['a-0 UNKNOWN_TOPIC_ID']])
  await node.createTopic('a')
  t.same(await fetchBoth(), [['a-0 OFFSET_OUT_OF_RANGE'], ['a-0 UNKNOWN_TOPIC_ID']])
  t.same(await byName.fetch({ 'a-0': 0 }), ['a-0 0/0/0'])
  await node.deleteTopic('a')
  await node.createTopic('a')
  await node.produce('a', ['new'])
  t.same(await byName.fetch(), ['a-0 0/1/1 new'], 'without a fetch in between')
})

t.test(
  'a session follows the ACLs of its principal, and no other principal can use or close it',
  async (t) => {
    const { admin, as } = await startSecured(t)
    for (const name of ['a', 'b']) await admin.createTopic(name)
    await admin.produce('b', ['x', 'y'])
    await grant(admin, { resourceName: 'a' })
    const session = sessionOf(await as('ann'))
    const denied = 'TOPIC_AUTHORIZATION_FAILED'
    t.same(await session.fetch({ 'a-0': 0, 'b-0': 0, 'c-0': 0 }), [
      'a-0 0/0/0',
      `b-0 ${denied}`,
      `c-0 ${denied}`,
    ])
    t.same(await session.fetch({ 'b-0': 2 }, { forget: ['c-0'] }), [`b-0 ${denied}`])

    const other = Object.assign(sessionOf(admin), { id: session.id, epoch: session.epoch })
    t.equal(await other.fetch(), 'FETCH_SESSION_ID_NOT_FOUND')
    await other.fetch({}, { sessionEpoch: -1 })

    await grant(admin, { resourceName: 'b' })
    t.same(
      await session.fetch(),
      ['b-0 0/2/2', 'a-0 0/0/0'],
      'from the offset that was sent while it was denied',
    )
    await admin.ask(DeleteAcls, { filters: [encodeAclFilter({ resourceName: 'a' })] })
    t.same(await session.fetch(), [`a-0 ${denied}`, 'b-0 0/2/2'])

    const waiting = session.fetch({}, { ...forever, forget: ['a-0'] })
    await turns()
    await admin.ask(DeleteAcls, { filters: [encodeAclFilter({ resourceName: 'b' })] })
    await admin.produce('b', ['secret'])
    await turns()
    t.same(await waiting, [`b-0 ${denied}`])
  },
)

t.test('a throttled fetch returns nothing, and its changes to the session count', async (t) => {
  const { node, client } = await onNode(t)
  await node.produce('a', ['x'.repeat(50_000)])
  await node.produce('a', ['y'], { partition: 1 })
  const entries = [entryOf('user=ANONYMOUS', { consumer_byte_rate: 1000 })]
  await node.ask(AlterClientQuotas, { entries, validateOnly: false })
  const session = sessionOf(client)
  await session.fetch({ 'a-0': 0 })
  const { id } = session
  t.same(await session.fetch({ 'a-0': 1, 'a-1': 0 }), [])
  t.ok(session.throttleTimeMs > 0)
  t.equal(session.id, id)
  const response = session.fetch()
  await node.clock.advance(session.throttleTimeMs + 1)
  t.same(await response, ['a-1 0/1/1 y'])
})

t.test('an implicit session learns of a re-created topic and of a revoked permission', async (t) => {
  const { admin, as } = await startSecured(t)
  await admin.createTopic('a')
  await grant(admin, { resourceName: 'a' })
  const session = sessionOf(await as('ann'))
  t.same(await session.fetch({ 'a-0': 0 }, implicit), ['a-0 0/0/0'])
  await admin.deleteTopic({ name: 'a', topicId: zeroUuid })
  await admin.createTopic('a')
  await admin.produce('a', ['new'])
  t.same(await session.fetch({ 'a-0': 0 }, implicit), ['a-0 0/1/1 new'])
  t.same(await session.fetch({ 'a-0': 1 }, implicit), ['a-0 0/1/1'])
  await admin.ask(DeleteAcls, { filters: [encodeAclFilter({ resourceName: 'a' })] })
  t.same(await session.fetch({ 'a-0': 1 }, implicit), ['a-0 TOPIC_AUTHORIZATION_FAILED'])
})
