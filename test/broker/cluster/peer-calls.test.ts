import t from 'tap'
import { DiskHung, Refused } from '../../../src/base/errors.ts'
import { commandCall } from '../../../src/broker/controller/controller-calls.ts'
import { peerCalls } from '../../../src/protocol/peer/call-kinds.ts'
import { linkedCalls } from './linked-calls.ts'

const topicId = '11111111-1111-4111-8111-111111111111'

t.test('callLeader reaches the leader, or this broker while no leader is known', async (t) => {
  const leaders = [2, 1, undefined]
  const callsOf = linkedCalls({ leaderOf: (_, index) => leaders[index] })
  const [here, there] = [callsOf(1), callsOf(2)]
  for (const [id, calls] of [here, there].entries()) {
    calls.serve(peerCalls.endAtTime, ({ wallMs }, from) => {
      if (wallMs < 0) throw new Refused('OFFSET_OUT_OF_RANGE')
      return { endOffset: 10 * (id + 1) + from }
    })
  }
  const call = (index: number, wallMs = 0) =>
    here.callLeader({ topicId, index }, peerCalls.endAtTime, { topicId, index, wallMs })
  for (const [index, handledBy] of [2, 1, 1].entries()) {
    t.same(await call(index), { endOffset: 10 * handledBy + 1 })
    await t.rejects(call(index, -1), { code: 'OFFSET_OUT_OF_RANGE' })
  }
})

t.test('a shortage in a handler is a retriable refusal, also for a call to the same broker', async (t) => {
  const callsOf = linkedCalls({ leaderOf: () => undefined })
  const [here, there] = [callsOf(1), callsOf(2)]
  there.serve(peerCalls.logCopies, () => {
    throw new DiskHung('list')
  })
  for (const calls of [here, there])
    await t.rejects(calls.call(2, peerCalls.logCopies, { topicId, index: 0 }), {
      code: 'KAFKA_STORAGE_ERROR',
      detail: /the disk does not respond/,
    })
})

t.test('each call has a kind of its own', async (t) => {
  const kinds = [commandCall, ...Object.values(peerCalls)].map(({ kind }) => kind)
  t.equal(new Set(kinds).size, kinds.length)
})

t.test('payloads have the layout that released brokers read', async (t) => {
  const request = { topicId, index: 2, wallMs: 3 }
  const hex = (payload: Buffer) => payload.toString('hex')
  t.equal(
    hex(peerCalls.endAtTime.encodeRequest(request)),
    `${topicId.replaceAll('-', '')}000000020000000000000003`,
  )
  t.equal(hex(peerCalls.stopping.encodeRequest({})), '')
  t.equal(hex(peerCalls.stopping.encodeResponse(undefined, {})), '')
  const response = { offset: 7, reply: { first: 1, count: 2 } }
  const command = { type: 'allocateProducerIds', count: 2 } as const
  const payload = commandCall.encodeResponse(response, command)
  t.equal(hex(payload), '000000000000000700000000000000010000000200')
  t.same(commandCall.decodeResponse(payload, command), response)
})
