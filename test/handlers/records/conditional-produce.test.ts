import t from 'tap'
import { errorName } from '../../../src/base/error-codes.ts'
import { PeerCalls } from '../../../src/broker/cluster/peer-calls.ts'
import { serveAppendIf } from '../../../src/handlers/records/conditional-produce.ts'
import { UnsupportedCall } from '../../../src/peers/unsupported-call.ts'
import { ConditionalProduce } from '../../../src/protocol/apis/conditional-produce.ts'
import { peerCalls } from '../../../src/protocol/peer/call-kinds.ts'
import { batchOf, startHandlers, topicId } from '../fixture.ts'

const internalId = '22222222-2222-4222-8222-222222222222'
const append = (expectedEnd: number, more = {}) => ({
  ...{ topicId, index: 0, expectedEnd, timeoutMs: 1000, records: batchOf(['x']) },
  ...more,
})

t.test('of two batches for the same end, the first is appended even before it is committed', async (t) => {
  const { ask, replicas } = startHandlers()
  const first = ask(ConditionalProduce, 0, append(0))
  const second = await ask(ConditionalProduce, 0, append(0))
  t.match(second, { errorCode: 1, errorMessage: 'events-0 ends at offset 1, not at 0' })
  replicas[0].commit()
  t.match(await first, { errorCode: 0 })
  t.equal(
    errorName((await ask(ConditionalProduce, 0, append(5, { index: 2 })))?.errorCode ?? 0),
    'NOT_LEADER_OR_FOLLOWER',
  )
})

t.test('the peer call of an earlier release passes the same admission', async (t) => {
  const { broker, replicas } = startHandlers({ configs: { 'max.message.bytes': '200' } })
  const calls = new PeerCalls({ nodeId: 1, network: null, leaders: broker.leaders })
  serveAppendIf(Object.assign(broker, { calls }))
  const call = (more: object) => calls.call(1, peerCalls.appendIf, append(0, more))
  await t.rejects(call({ topicId: internalId }), { code: 'INVALID_TOPIC_EXCEPTION' })
  await t.rejects(call({ records: batchOf(['x'.repeat(200)]) }), { code: 'MESSAGE_TOO_LARGE' })
  await t.rejects(call({ expectedEnd: 1 }), { code: 'OFFSET_OUT_OF_RANGE' })
  await t.rejects(call({ index: 7 }), { code: 'NOT_LEADER_OR_FOLLOWER' }, 'which the caller retries')
  const appended = call({})
  replicas[0].commit()
  t.strictSame(await appended, { baseOffset: 0 })
})

t.test('a leader of an earlier release gets the peer call, but never for an internal topic', async (t) => {
  const { broker, ask } = startHandlers()
  const sent: unknown[] = []
  const call = async (to: number, { kind }: { kind: number }, request: object) =>
    void sent.push({ to, kind, ...request })
  Object.assign(broker, { calls: { call }, forwarding: { isUnsupportedBy: (id: number) => id === 2 } })
  broker.leaders.update(topicId, 2, { leaderId: 2, epoch: 1, isr: [2] })
  broker.leaders.update(internalId, 0, { leaderId: 2, epoch: 1, isr: [2] })
  t.match(await ask(ConditionalProduce, 0, append(0, { topicId: internalId })), {
    errorMessage: /is internal/,
  })
  t.match(await ask(ConditionalProduce, 0, append(4, { index: 2 })), { errorCode: 0 })
  t.match(sent, [{ to: 2, kind: peerCalls.appendIf.kind, topicId, index: 2, expectedEnd: 4 }])
  t.equal(sent.length, 1)
})

t.test('a leader whose release has no conditional appends must be upgraded', async (t) => {
  const { broker, ask } = startHandlers()
  const call = () => Promise.reject(new UnsupportedCall(peerCalls.appendIf.kind))
  Object.assign(broker, { calls: { call }, forwarding: { isUnsupportedBy: () => true } })
  broker.leaders.update(topicId, 2, { leaderId: 2, epoch: 1, isr: [2] })
  const response = await ask(ConditionalProduce, 0, append(0, { index: 2 }))
  t.equal(errorName(response?.errorCode ?? 0), 'UNSUPPORTED_VERSION')
  t.match(response?.errorMessage, /broker 2, the leader of events-2, must be upgraded/)
})
