/** The batches of a transaction wait until its coordinator agrees to the first one in a partition. */
import t from 'tap'
import { type ErrorName, errorName } from '../../../src/base/error-codes.ts'
import { Refused } from '../../../src/base/errors.ts'
import type { JoiningPartition } from '../../../src/broker/transactions/transaction-coordinators.ts'
import { Produce } from '../../../src/protocol/apis/produce.ts'
import * as batch from '../../../src/records/batch.ts'
import { buildEndTransactionMarker } from '../../../src/records/end-transaction-marker.ts'
import { turns } from '../../server/world.ts'
import { whole } from '../../support/whole.ts'
import { batchOf, startHandlers } from '../fixture.ts'

function start() {
  const fixture = startHandlers()
  /** What the coordinator was asked and has not answered. */
  const asked: (JoiningPartition & { answer: (refused?: ErrorName) => void })[] = []
  const join = (partition: JoiningPartition): Promise<void> =>
    new Promise((resolve, reject) => {
      const answer = (refused?: ErrorName) =>
        refused === undefined ? resolve() : reject(new Refused(refused))
      asked.push({ ...partition, answer })
    })
  Object.assign(fixture.broker, { transactions: { join } })
  const [replica] = fixture.replicas
  /** Names of errors, in the order of the answers. */
  const answers: string[] = []
  const send = (baseSequence: number, version = 12): void => {
    const options = { producerId: 7, producerEpoch: 1, baseSequence, isTransactional: true }
    const partitionData = [{ index: 0, records: [batchOf(['a'], options)] }]
    const request = { transactionalId: 'tx', acks: -1, timeoutMs: 1500 }
    void fixture
      .ask(Produce, version, { ...request, topicData: [{ name: 'events', partitionData }] })
      .then((answer) => {
        answers.push(errorName(answer?.responses[0]?.partitionResponses[0]?.errorCode ?? -1))
      })
  }
  const stored = () => replica.batches.map((bytes) => batch.baseSequence(bytes, 0))
  return { ...fixture, replica, asked, answers, send, stored }
}

t.test('batches that are pipelined behind the first keep their order', async (t) => {
  const { replica, asked, answers, send, stored } = start()
  for (const sequence of [0, 1, 2]) send(sequence)
  await turns()
  t.match(
    asked,
    whole([
      {
        transactionalId: 'tx',
        producerId: 7,
        producerEpoch: 1,
        topic: 'events',
        index: 0,
        transactionVersion: 2,
      },
    ]),
  )
  t.equal(asked.length, 1, 'one question for all')
  t.same(stored(), [])
  asked[0]?.answer()
  await turns()
  t.same(stored(), [0, 1, 2])
  t.same(answers, [])
  replica.commit()
  await turns()
  t.same(answers, ['NONE', 'NONE', 'NONE'])
})

for (const [when, before] of [
  ['after', 2],
  ['between', 1],
] as const) {
  t.test(`the marker of the transaction before may come ${when} the batches that wait`, async (t) => {
    const { replica, asked, answers, send, stored } = start()
    for (let sequence = 0; sequence < before; sequence++) send(sequence)
    await turns()
    const marker = { producerId: 7, producerEpoch: 1, coordinatorEpoch: 1, isCommit: true }
    replica.propose(buildEndTransactionMarker(marker, 0))
    for (let sequence = before; sequence < 2; sequence++) send(sequence)
    await turns()
    asked[0]?.answer()
    await turns()
    t.equal(asked.length, 2, 'the coordinator is asked again')
    t.equal(stored().length, 1)
    asked[1]?.answer()
    await turns()
    replica.commit()
    await turns()
    t.same(stored().slice(1), [0, 1])
    t.same(answers, ['NONE', 'NONE'])
  })
}

t.test('clients get errors that they know', async (t) => {
  const answerOf = async (refused: ErrorName, version: number) => {
    const { asked, answers, send, stored } = start()
    send(0, version)
    await turns()
    t.equal(asked[0]?.transactionVersion, version < 12 ? 0 : 2)
    asked[0]?.answer(refused)
    await turns()
    t.same(stored(), [])
    return answers
  }
  t.same(await answerOf('NOT_COORDINATOR', 9), ['NOT_ENOUGH_REPLICAS'])
  t.same(await answerOf('CONCURRENT_TRANSACTIONS', 12), ['NOT_ENOUGH_REPLICAS'])
  t.same(await answerOf('PRODUCER_FENCED', 12), ['INVALID_PRODUCER_EPOCH'])
  t.same(await answerOf('TRANSACTION_ABORTABLE', 11), ['TRANSACTION_ABORTABLE'])
  t.same(await answerOf('TRANSACTION_ABORTABLE', 10), ['INVALID_TXN_STATE'])
})

t.test(
  'a refused batch, or one that came too late, is followed by no other before it is sent again',
  async (t) => {
    const { clock, replica, asked, answers, send, stored } = start()
    send(0)
    send(1)
    await turns()
    await clock.advance(30_000)
    t.same(answers, ['REQUEST_TIMED_OUT', 'REQUEST_TIMED_OUT'])
    for (const { answer } of asked) answer()
    await turns()
    t.same(stored(), [], 'the memory of the request is released')
    send(2)
    await turns()
    asked.at(-1)?.answer()
    await turns()
    t.same(stored(), [])
    t.equal(answers[2], 'NOT_ENOUGH_REPLICAS')
    for (const sequence of [0, 1, 2]) send(sequence)
    await turns()
    asked.at(-1)?.answer()
    await turns()
    replica.commit()
    await turns()
    t.same(stored(), [0, 1, 2])
    t.same(answers.slice(3), ['NONE', 'NONE', 'NONE'])
  },
)
