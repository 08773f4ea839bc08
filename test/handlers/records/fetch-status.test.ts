/** Which replica serves a fetch (KIP-392), on fake replicas. */
import t from 'tap'
import { rackAwareSelector } from '../../../src/config/table.ts'
import { batchOf, startHandlers, topicId } from '../fixture.ts'
import { type FetchOptions, SessionClient } from './session-client.ts'

/** The log has the offsets 1 to 3, of which the last is not committed. Broker 2 is in rack 'b' and has 1 and 2. */
function start(selector = rackAwareSelector) {
  const fixture = startHandlers({ settings: { 'replica.selector.class': selector } })
  const {
    broker,
    replicas: [replica],
  } = fixture
  for (const value of ['a', 'b', 'c', 'd']) replica.propose(batchOf([value]))
  replica.commit(3)
  const replicationStatus = () => [{ id: 2, durableOffset: 3 }]
  Object.assign(replica, { start: 1, inSync: [1, 2], replicationStatus })
  const session = new SessionClient((api, request, version) => fixture.ask(api, version, request))
  const fetch = async (offset: number, options: FetchOptions = {}) =>
    String(await session.fetch({ 'events-0': offset }, { rackId: 'b', sessionEpoch: -1, ...options })).slice(
      'events-0 '.length,
    )
  return { broker, replica, fetch }
}

t.test(
  "a leader names a follower only if it is in sync, in the client's rack and has the offset",
  async (t) => {
    t.equal(await start().fetch(2, { maxWaitMs: 3_600_000 }), 'read from 2')
    t.equal(await start().fetch(4), '1/3/3')
    t.equal(await start().fetch(0), 'OFFSET_OUT_OF_RANGE')
    const served = '1/3/3 c'
    for (const rackId of ['', 'c']) t.equal(await start().fetch(2, { rackId }), served)
    for (const selector of ['', 'com.example.Selector']) t.equal(await start(selector).fetch(2), served)
    const obstacles: Record<string, (fixture: ReturnType<typeof start>) => unknown> = {
      'out of sync': ({ replica }) => Object.assign(replica, { inSync: [1] }),
      'not alive': ({ broker }) => Object.assign(broker, { isAlive: () => false }),
      "without the client's listener": ({ broker }) => Object.assign(broker, { endpoint: () => undefined }),
      'in the rack of the leader': ({ broker: { image } }) =>
        Object.assign(image, { brokers: new Map([1, 2].map((id) => [id, { id, rack: 'b' }])) }),
    }
    for (const [name, prepare] of Object.entries(obstacles)) {
      const fixture = start()
      prepare(fixture)
      t.equal(await fixture.fetch(2), served, name)
    }
  },
)

t.test('a follower serves offsets below its high watermark, and tells the others apart', async (t) => {
  const { replica, fetch } = start('')
  replica.resign(2, 4)
  const expected = {
    complete: ['OFFSET_OUT_OF_RANGE', '1/3/3 c', '1/3/3', '1/3/3', 'OFFSET_OUT_OF_RANGE'],
    behind: ['OFFSET_OUT_OF_RANGE', '1/3/3 c', '1/3/3', '1/3/3', 'OFFSET_NOT_AVAILABLE'],
    'out-of-sync': Array.from({ length: 5 }, () => 'NOT_LEADER_OR_FOLLOWER'),
  }
  for (const [followerSync, responses] of Object.entries(expected)) {
    Object.assign(replica, { followerSync })
    t.same(await Promise.all([0, 2, 3, 4, 5].map((offset) => fetch(offset))), responses, followerSync)
  }
  t.equal(await fetch(2, { leaderEpoch: 5 }), 'NOT_LEADER_OR_FOLLOWER')
  replica.followerSync = 'complete'
  t.equal(await fetch(2, { leaderEpoch: 5 }), 'UNKNOWN_LEADER_EPOCH')
  t.equal(await fetch(2, { leaderEpoch: 3 }), 'FENCED_LEADER_EPOCH')
  t.equal(await fetch(2, { version: 10 }), 'NOT_LEADER_OR_FOLLOWER')
})

t.test('a replica that cannot serve names the leader of the same epoch', async (t) => {
  const { broker, replica, fetch } = start()
  replica.resign(2, 4)
  t.equal(await fetch(2), 'NOT_LEADER_OR_FOLLOWER', 'no leader is known')
  broker.leaders.update(topicId, 0, { leaderId: 2, epoch: 4, isr: [2] })
  for (const leaderEpoch of [-1, 4]) t.equal(await fetch(2, { leaderEpoch }), 'read from 2')
  for (const leaderEpoch of [3, 5]) t.equal(await fetch(2, { leaderEpoch }), 'NOT_LEADER_OR_FOLLOWER')
  t.equal(await fetch(2, { rackId: '' }), 'NOT_LEADER_OR_FOLLOWER')
  replica.fail()
  t.equal(await fetch(2), 'read from 2')
})

t.test(
  'a follower serves a client without a rack, and leaves an offset out of range to the leader',
  async (t) => {
    const { replica, fetch } = start('')
    replica.resign(2, 4)
    replica.followerSync = 'complete'
    const rackId = ''
    t.equal(await fetch(2, { rackId }), '1/3/3 c')
    t.equal(await fetch(2, { rackId, leaderEpoch: 3 }), 'FENCED_LEADER_EPOCH')
    t.equal(await fetch(2, { rackId, version: 10 }), 'NOT_LEADER_OR_FOLLOWER')
    for (const offset of [0, 5]) t.equal(await fetch(offset, { rackId }), 'NOT_LEADER_OR_FOLLOWER')
  },
)
