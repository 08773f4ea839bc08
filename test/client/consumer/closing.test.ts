/** Closing a consumer ends all that it does, whatever it was doing. */
import t from 'tap'
import { errorCode } from '../../../src/base/error-codes.ts'
import { Heartbeat } from '../../../src/protocol/apis/heartbeat.ts'
import { JoinGroup } from '../../../src/protocol/apis/join-group.ts'
import { LeaveGroup } from '../../../src/protocol/apis/leave-group.ts'
import { ListOffsets } from '../../../src/protocol/apis/list-offsets.ts'
import { Metadata } from '../../../src/protocol/apis/metadata.ts'
import { until } from '../../support/until.ts'
import type { LoopClock } from '../loop-transport.ts'
import { hangUp, stall } from '../scripted-broker.ts'
import { fixture, Log, serveGroup, take } from './fixture.ts'

/** Resolves with 'too long' if closing takes two seconds on the client's clock. */
function duration(clock: LoopClock, closed: Promise<void>): Promise<string> {
  return Promise.race([closed.then(() => 'short'), clock.pass(2_000).then(() => 'too long')])
}

t.test('a consumer that is closed while it joins does not join any more', async (t) => {
  const { broker, clock, consumer } = await fixture(t, new Log(), { groupId: 'g' })
  serveGroup(broker)
  let joins = 0
  let closed: Promise<string> | undefined
  broker.on(JoinGroup, () => {
    // At any other moment a request may be in flight, and arrive after the close.
    if (++joins === 2) closed = duration(clock, consumer.close())
    return {
      ...{ errorCode: errorCode('COORDINATOR_LOAD_IN_PROGRESS'), generationId: -1, memberId: '', leader: '' },
      ...{ protocolName: null, skipAssignment: false, members: [] },
    }
  })
  const loop = take(consumer, 1)
  await until('the consumer joins', () => joins > 1)
  t.equal(await closed, 'short')
  t.same(await loop, [])
  await clock.pass(100)
  t.equal(joins, 2)
})

t.test('a consumer that is closed while it checks the access to its topics does not join', async (t) => {
  const { broker, clock, consumer } = await fixture(t, new Log(), { groupId: 'g' })
  serveGroup(broker)
  let joins = 0
  broker.on(JoinGroup, () => {
    joins++
    return stall
  })
  broker.on(Metadata, (request) => {
    if (request.topics?.length) void consumer.close()
    return broker.metadata(request)
  })
  t.same(await take(consumer, 1), [])
  await clock.pass(100)
  t.equal(joins, 0)
})

t.test('a consumer can be closed while its coordinator does not answer', async (t) => {
  const { broker, clock, consumer } = await fixture(t, new Log(), {
    groupId: 'g',
    autoCommit: false,
    heartbeatIntervalMs: 10,
  })
  serveGroup(broker)
  await take(consumer, 1)
  let heartbeats = 0
  broker.on(Heartbeat, () => {
    heartbeats++
    return stall
  })
  broker.on(LeaveGroup, () => stall)
  await until('the consumer sends a heartbeat', () => heartbeats > 0)
  t.equal(await duration(clock, consumer.close({ timeoutMs: 50 })), 'short')
})

t.test('a consumer can be closed by its own rebalance hook', async (t) => {
  const { broker, clock, consumer } = await fixture(t, new Log(), {
    groupId: 'g',
    autoCommit: false,
    heartbeatIntervalMs: 10,
    rebalance: { lost: () => consumer.close() },
  })
  serveGroup(broker)
  broker.on(LeaveGroup, () => ({ errorCode: 0, members: [] }))
  const loop = take(consumer, 100)
  await until('the consumer has read the log', () => consumer.positions[0]?.lag === 0)
  broker.on(Heartbeat, () => ({ errorCode: errorCode('UNKNOWN_MEMBER_ID') }))
  t.equal((await loop).length, 10)
  t.equal(await duration(clock, consumer.close()), 'short')
})

t.test('a closed consumer does not look for its position any more', async (t) => {
  const { broker, clock, consumer } = await fixture(t, new Log())
  let asked = 0
  broker.on(ListOffsets, () => {
    if (++asked === 2) void consumer.close()
    return hangUp
  })
  t.same(await take(consumer, 1), [])
  await clock.pass(100)
  t.equal(asked, 2)
})

t.test(
  'a consumer that is closed at any moment completes at most one attempt to find its position',
  async (t) => {
    for (let delayMs = 1; delayMs <= 12; delayMs++) {
      const { broker, clock, consumer } = await fixture(t, new Log())
      let asked = 0
      let askedAtClose = 0
      broker.on(ListOffsets, () => {
        if (++asked === 1)
          clock.setTimer(delayMs, () => {
            askedAtClose = asked
            void consumer.close()
          })
        return hangUp
      })
      await take(consumer, 1)
      await clock.pass(100)
      t.ok(asked <= askedAtClose + 1, `closed after ${delayMs} ms`)
    }
  },
)
