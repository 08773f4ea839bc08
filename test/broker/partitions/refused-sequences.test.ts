/** What an idempotent producer hears of the batches that it sent behind a refused one. */
import t from 'tap'
import { errorCode } from '../../../src/base/error-codes.ts'
import { Partition } from '../../../src/broker/partitions/partition.ts'
import { RefusedSequences } from '../../../src/broker/partitions/refused-sequences.ts'
import { Produce } from '../../../src/protocol/apis/produce.ts'
import { batchOf, type HandlerFixture, startHandlers } from '../../handlers/fixture.ts'
import { FakeReplica } from '../fake-replica.ts'

const moved = { errorCode: errorCode('NOT_LEADER_OR_FOLLOWER') }
const outOfOrder = { refused: 'OUT_OF_ORDER_SEQUENCE_NUMBER', detail: 'a batch is missing' } as const

/** Sends one record with this sequence number. */
async function send({ ask }: HandlerFixture, baseSequence: number) {
  const records = [batchOf([`${baseSequence}`], { producerId: 7, producerEpoch: 0, baseSequence })]
  const topicData = [{ name: 'events', partitionData: [{ index: 0, records }] }]
  const answer = await ask(Produce, 9, { acks: -1, timeoutMs: 60_000, topicData })
  return answer?.responses[0]?.partitionResponses[0]
}

function leadAgain({ replicas: [replica] }: HandlerFixture): void {
  replica.epoch++
  replica.role = 'leader'
  replica.isReady = true
}

t.test('a batch behind a refused one is refused alike, however late it is handled', async (t) => {
  const broker = startHandlers()
  const [replica] = broker.replicas
  replica.resign(2, 4)
  t.match(await send(broker, 1), moved)
  await broker.clock.advance(3_600_000)
  leadAgain(broker)
  replica.verdict = outOfOrder
  t.match(await send(broker, 2), moved)
  t.match(await send(broker, 3), moved)
  replica.verdict = 'append'
  for (const sequence of [1, 2, 3, 4]) {
    const response = send(broker, sequence)
    replica.commit()
    t.match(await response, { errorCode: 0, baseOffset: sequence - 1 })
  }
})

t.test('so is a batch behind one that was appended and not committed by its leader', async (t) => {
  const broker = startHandlers()
  const [replica] = broker.replicas
  const first = send(broker, 1)
  replica.resign(2, 4)
  t.match(await first, moved)
  replica.batches.length = 0 // The other leader did not have it.
  leadAgain(broker)
  replica.verdict = outOfOrder
  t.match(await send(broker, 2), moved)
})

t.test('so is a batch behind one that found the partition not open yet', async (t) => {
  const replica = new FakeReplica()
  let partition: Partition | undefined
  let isOpen = false
  const broker = startHandlers({
    hosted: (topic, index, settings) => {
      partition ??= new Partition({ topic, index, settings, replica, onEvent: () => {} })
      return isOpen ? partition : undefined
    },
  })
  t.match(await send(broker, 0), moved)
  isOpen = true
  t.match(await send(broker, 1), moved)
  t.equal(replica.end, 0, 'although an empty log accepts any first sequence')
})

t.test('a broker forgets the oldest of more than 50,000 refusals', async (t) => {
  const order = new RefusedSequences()
  const batchFrom = (producerId: number, baseSequence: number) => ({
    topicId: 'topic',
    index: producerId % 3,
    checksum: 0,
    sequence: { producerId, producerEpoch: 0, baseSequence, nextSequence: baseSequence + 1 },
  })
  for (let id = 0; id <= 50_000; id++) order.refused(batchFrom(id, 0), { code: 'NOT_ENOUGH_REPLICAS' })
  t.strictSame(
    [0, 1, 50_000].map((id) => order.check(batchFrom(id, 1))?.code),
    [undefined, 'NOT_ENOUGH_REPLICAS', 'NOT_ENOUGH_REPLICAS'],
  )
})

t.test('a producer that has given up the refused batch hears that it is missing', async (t) => {
  const broker = startHandlers()
  const [replica] = broker.replicas
  replica.resign(2, 4)
  t.match(await send(broker, 1), moved)
  t.match(await send(broker, 2), moved)
  leadAgain(broker)
  replica.verdict = outOfOrder
  t.match(await send(broker, 2), { errorCode: errorCode('OUT_OF_ORDER_SEQUENCE_NUMBER') })
})

t.test('a producer that has sent the refused batch to another leader goes on here', async (t) => {
  const broker = startHandlers()
  const [replica] = broker.replicas
  replica.resign(2, 4)
  t.match(await send(broker, 1), moved)
  leadAgain(broker)
  t.match(await send(broker, 2), moved, 'this one may have been sent before the refusal arrived')
  const again = send(broker, 2)
  replica.commit()
  t.match(await again, { errorCode: 0 })
})

const sendAgain = { errorCode: errorCode('NOT_ENOUGH_REPLICAS') }

function sendAndCommit(broker: HandlerFixture, baseSequence: number) {
  const response = send(broker, baseSequence)
  broker.replicas[0].commit()
  return response
}

t.test('after a failover, later batches wait for a first one that went to the former leader', async (t) => {
  const broker = startHandlers()
  broker.replicas[0].sinceFailoverMs = 1000
  for (const sequence of [1, 2]) t.match(await sendAndCommit(broker, sequence), sendAgain)
  for (const sequence of [0, 1, 2])
    t.match(await sendAndCommit(broker, sequence), { errorCode: 0, baseOffset: sequence })
})

t.test(
  'a producer that the log has forgotten continues after one retry, or at once without a failover',
  async (t) => {
    const broker = startHandlers()
    broker.replicas[0].sinceFailoverMs = 1000
    for (const sequence of [40, 41]) t.match(await sendAndCommit(broker, sequence), sendAgain)
    for (const sequence of [40, 41]) t.match(await sendAndCommit(broker, sequence), { errorCode: 0 })
    t.match(await sendAndCommit(startHandlers(), 40), { errorCode: 0 })
  },
)
