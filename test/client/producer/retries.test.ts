/** Retries of the producer: every record is stored once and in order, whatever the broker does. */
import t from 'tap'
import { type KafkaError, TimedOut } from '../../../client/base/errors.ts'
import { Client } from '../../../client/client.ts'
import { errorCode } from '../../../src/base/error-codes.ts'
import { InitProducerId } from '../../../src/protocol/apis/init-producer-id.ts'
import { Produce } from '../../../src/protocol/apis/produce.ts'
import { baseSequence, producerEpoch } from '../../../src/records/batch.ts'
import { hangUp, ScriptedBroker, stall } from '../scripted-broker.ts'
import { fixture, numbers, values } from './fixture.ts'

t.test('a retry after a lost response stores no duplicate', async (t) => {
  const { broker, producer } = await fixture(t)
  let calls = 0
  broker.on(Produce, (request) => {
    const answer = broker.produce(request)
    return ++calls <= 2 ? hangUp : answer
  })
  t.match(await producer.send({ topic: 'orders', value: 'once' }), { offset: 0 })
  t.equal(calls, 3)
  t.same(values(broker), ['once'])
})

t.test('a record that follows an unreadable response is not taken for a duplicate', async (t) => {
  const { broker, producer } = await fixture(t)
  broker.on(Produce, (request, { socket }) => {
    const response = broker.produce(request)
    broker.on(Produce, (next) => broker.produce(next))
    socket.write(Buffer.from([0, 0, 0, 1, 0]))
    return response
  })
  await t.rejects(producer.send({ topic: 'orders', value: 'first' }), { name: 'NotKafka' })
  await producer.send({ topic: 'orders', value: 'second' })
  t.same(values(broker), ['first', 'second'])
})

t.test('a failed batch and those in flight behind it are stored in order', async (t) => {
  const { broker, producer } = await fixture(t, { orders: 1 }, { batchBytesMax: 200 })
  let calls = 0
  // One of several pipelined requests fails, so the broker finds a sequence gap in those behind it.
  broker.on(Produce, (request) =>
    ++calls === 3 ? broker.refuse(request, 'NOT_ENOUGH_REPLICAS') : broker.produce(request),
  )
  const places = await producer.sendAll(numbers(200).map((value) => ({ topic: 'orders', value })))
  t.same(values(broker), numbers(200))
  t.same(
    places.map(({ offset }) => String(offset)),
    numbers(200),
    'each with its own offset',
  )
})

t.test(
  'when the leader has changed, the next fetch or batch goes to the new leader without delay',
  async (t) => {
    const successor = await ScriptedBroker.listen(t, { orders: 1 })
    const earlier = await ScriptedBroker.listen(t, { orders: 1 })
    // The back-off is longer than the timeout of the test: a client that waits would fail it.
    const client = new Client({
      bootstrap: earlier.bootstrap,
      retryBackoffMs: 60_000,
      leaderBackoffMs: 60_000,
    })
    t.teardown(() => client.close({ timeoutMs: 100 }))
    const producer = client.producer({ batchBytesMax: 200 })
    await producer.sendAll(numbers(10).map((value) => ({ topic: 'orders', value })))

    const currentLeader = { leaderId: 2, leaderEpoch: 1 }
    earlier.on(Produce, (request) => {
      const { responses } = earlier.refuse(request, 'NOT_LEADER_OR_FOLLOWER')
      const told = responses.map((topic) => ({
        ...topic,
        partitionResponses: topic.partitionResponses.map((row) => ({ ...row, currentLeader })),
      }))
      const nodeEndpoints = [{ nodeId: 2, host: '127.0.0.1', port: successor.port, rack: null }]
      return { responses: told, nodeEndpoints }
    })
    // The new leader has the same log and the same producer state.
    successor.logs.set('orders-0', earlier.log('orders', 0))
    const asked = earlier.seen.filter(({ api }) => api === 'Metadata').length
    await producer.sendAll(numbers(200).map((value) => ({ topic: 'orders', value })))
    t.same(values(successor), [...numbers(10), ...numbers(200)], 'the batches in flight are in order')
    t.equal(earlier.seen.filter(({ api }) => api === 'Metadata').length, asked)
  },
)

t.test('random faults: every record is stored once and in order', async (t) => {
  const { broker, producer } = await fixture(t, { orders: 4 }, { batchBytesMax: 500, requestBytesMax: 1_500 })
  let seed = 20_261_121
  const random = (): number => {
    seed = (Math.imul(seed, 1_103_515_245) + 12_345) & 0x7fffffff
    return seed / 0x80000000
  }
  const faults = { drop: 0, lost: 0, stalled: 0, refused: 0 }
  // The number of requests depends on timing, so the first ones get one fault of each kind, with a success after each.
  const firstDice = [0, 1, 0.1, 1, 0.16, 1, 0.2, 1]
  broker.on(Produce, (request) => {
    const dice = firstDice.shift() ?? random()
    if (dice < 0.08) {
      faults.drop++
      return hangUp
    }
    if (dice < 0.16) {
      faults.lost++
      broker.produce(request)
      return hangUp
    }
    if (dice < 0.165) {
      faults.stalled++
      broker.produce(request)
      return stall
    }
    if (dice < 0.3) {
      faults.refused++
      return broker.refuse(request, random() < 0.5 ? 'NOT_LEADER_OR_FOLLOWER' : 'REQUEST_TIMED_OUT')
    }
    return broker.produce(request)
  })
  const wanted = numbers(3_000)
  let left = wanted.length
  await new Promise<void>((resolve, reject) => {
    const next = async (): Promise<void> => {
      for (const value of wanted) {
        const room = producer.enqueue({ topic: 'orders', partition: Number(value) % 4, value }, (error) => {
          if (error !== null) reject(error)
          else if (--left === 0) resolve()
        })
        if (room !== undefined) await room
        if (random() < 0.02) await new Promise((soon) => setImmediate(soon))
      }
    }
    next().catch(reject)
  })
  for (let partition = 0; partition < 4; partition++) {
    t.same(
      values(broker, 'orders', partition),
      wanted.filter((value) => Number(value) % 4 === partition),
      `partition ${partition}`,
    )
  }
  t.ok(
    Object.values(faults).every((count) => count > 0),
    JSON.stringify(faults),
  )
})

t.test('records behind a timed-out record are still stored', async (t) => {
  const { broker, producer } = await fixture(t, { orders: 1 }, { deliveryTimeoutMs: 1000 })
  await producer.send({ topic: 'orders', value: 'first' })
  broker.on(Produce, () => stall)
  const lost = await producer.send({ topic: 'orders', value: 'lost' }).catch((error: unknown) => error)
  t.type(lost, TimedOut)
  t.match((lost as KafkaError).message, /delivery to partition orders-0: no success within 1000 ms/)

  const named: string[] = []
  broker.on(Produce, (request) => {
    const [bytes] = request.topicData[0]?.partitionData[0]?.records ?? []
    if (bytes !== undefined) named.push(`epoch ${producerEpoch(bytes, 0)} sequence ${baseSequence(bytes, 0)}`)
    return broker.produce(request)
  })
  broker.hangUp()
  await producer.send({ topic: 'orders', value: 'next' })
  await producer.send({ topic: 'orders', value: 'last' })
  t.same(values(broker), ['first', 'next', 'last'])
  t.same(
    named,
    ['epoch 1 sequence 0', 'epoch 1 sequence 1'],
    'the lost record may have left a gap, so a new epoch begins',
  )
})

t.test('an error that is not retriable', async (t) => {
  const { broker, producer } = await fixture(t)
  broker.on(Produce, (request) => broker.refuse(request, 'INVALID_RECORD'))
  await t.rejects(producer.send({ topic: 'orders', value: 'x' }), {
    code: 'INVALID_RECORD',
    retriable: false,
  })
  broker.on(Produce, (request) => broker.produce(request))
  t.match(await producer.send({ topic: 'orders', value: 'y' }), { offset: 0 })
})

t.test('a batch that is too large for its topic is split', async (t) => {
  const { broker, producer } = await fixture(t)
  broker.on(Produce, (request) => {
    const [bytes] = request.topicData[0]?.partitionData[0]?.records ?? []
    return (bytes?.length ?? 0) > 300 ? broker.refuse(request, 'MESSAGE_TOO_LARGE') : broker.produce(request)
  })
  const places = await producer.sendAll(numbers(100).map((value) => ({ topic: 'orders', value })))
  t.same(values(broker), numbers(100))
  t.same(
    places.map(({ offset }) => String(offset)),
    numbers(100),
  )
  await t.rejects(producer.send({ topic: 'orders', value: 'x'.repeat(400) }), { code: 'MESSAGE_TOO_LARGE' })
})

t.test('flush and close wait for both parts of a batch that was split', async (t) => {
  for (const end of ['flush', 'close'] as const) {
    const { broker, producer } = await fixture(t, { orders: 1 }, { idempotent: false })
    const refusals = ['MESSAGE_TOO_LARGE', 'NOT_ENOUGH_REPLICAS'] as const
    let calls = 0
    broker.on(Produce, (request) => {
      const refusal = refusals[calls++]
      return refusal === undefined ? broker.produce(request) : broker.refuse(request, refusal)
    })
    const outcomes: string[] = []
    const send = (value: string): Promise<void> =>
      new Promise((resolve) => {
        void producer.enqueue({ topic: 'orders', value }, (error) => {
          outcomes.push(error?.code ?? value)
          resolve()
        })
      })
    const first = send('a')
    void send('b')
    if (end === 'close') await first
    await producer[end]()
    t.same(outcomes, ['a', 'b'], end)
  }
})

t.test('a producer whose epochs are used up continues with a new id', async (t) => {
  const { broker, producer } = await fixture(t)
  let producerId = 0
  broker.on(InitProducerId, () => ({ errorCode: 0, producerId: ++producerId, producerEpoch: 32766 }))
  let calls = 0
  broker.on(Produce, (request) =>
    ++calls % 2 === 0 ? broker.refuse(request, 'INVALID_RECORD') : broker.produce(request),
  )
  for (const value of numbers(9)) await producer.send({ topic: 'orders', value }).catch(() => {})
  t.same(values(broker), ['0', '2', '4', '6', '8'])
  t.equal(producerId, 3)
})

t.test('close fails the records that wait for the buffer', async (t) => {
  const { broker, producer } = await fixture(t, { orders: 1 }, { bufferBytesMax: 100 })
  await producer.send({ topic: 'orders', value: 'first' })
  broker.on(Produce, () => stall)
  const codes: unknown[] = []
  for (const value of numbers(50))
    void producer.enqueue({ topic: 'orders', value }, (error) => codes.push(error?.code))
  await producer.close({ timeoutMs: 1 })
  t.same(codes, Array(50).fill('CLIENT_CLOSED'))
})

t.test('a response that omits the partition leaves the outcome unknown', async (t) => {
  const { broker, producer } = await fixture(t)
  broker.on(Produce, (request) => ({ ...broker.produce(request), responses: [] }))
  await t.rejects(producer.send({ topic: 'orders', value: 'first' }), {
    message: /missing from the response/,
    mayHaveSucceeded: true,
  })
  broker.on(Produce, (request) => broker.produce(request))
  await producer.send({ topic: 'orders', value: 'second' })
  t.same(values(broker), ['first', 'second'])
})

t.test('records wait in order for a producer id that the broker cannot issue yet', async (t) => {
  const { broker, producer } = await fixture(t, { orders: 1 }, { batchBytesMax: 200 })
  let calls = 0
  broker.on(InitProducerId, () => ({
    errorCode: ++calls <= 3 ? errorCode('COORDINATOR_LOAD_IN_PROGRESS') : 0,
    producerId: 7,
    producerEpoch: 0,
  }))
  await producer.sendAll(numbers(50).map((value) => ({ topic: 'orders', value })))
  t.equal(calls, 4)
  t.same(values(broker), numbers(50))
})
