/** The adapter's producer is idempotent by default, and still accepts all that kafkajs' producer does. */
import type { ProducerConfig } from 'kafkajs'
import t from 'tap'
import { whole } from '../../support/whole.ts'
import { adapter } from './libraries.ts'
import { type KafkaStage, simulatedWith } from './simulated-kafka.ts'

async function connect({ kafka, cluster }: KafkaStage, config?: ProducerConfig) {
  const producer = kafka.producer(config)
  await producer.connect()
  return {
    send: (value: string, options = {}, message = {}) =>
      producer.send({ topic: 'jobs', messages: [{ value, ...message }], ...options }),
    loseResponse: () => cluster.faults.dropResponses({ api: 'Produce', topic: 'jobs', times: 1 }),
    stored: async () => (await cluster.records('jobs', { encoding: 'utf8' })).map(({ value }) => value),
  }
}

t.test('a retry stores a message once, unless idempotence is turned off', async (t) => {
  for (const [config, expected] of [
    [undefined, ['a']],
    [{ idempotent: false }, ['a', 'a']],
  ] as const) {
    await simulatedWith(adapter, {}, async (stage) => {
      const { send, loseResponse, stored } = await connect(stage, config)
      loseResponse()
      await send('a')
      t.same(await stored(), expected)
    })
  }
})

t.test('sends with any acks keep their order, and those with -1 stay idempotent', async (t) => {
  await simulatedWith(adapter, {}, async (stage) => {
    const { send, loseResponse, stored } = await connect(stage)
    const acks = [1, -1, 0, -1, 1, 0, -1]
    for (const [i, one] of acks.entries()) await send(`${i}`, { acks: one })
    await Promise.all(acks.map((one, i) => send(`${i}`, { acks: one })))
    loseResponse()
    await send('last')
    t.same(await stored(), [...acks.keys(), ...acks.keys(), 'last'].map(String))
  })
})

t.test('a producer without retries sends once, and needs no producer id', async (t) => {
  await simulatedWith(adapter, {}, async (stage) => {
    const requests = stage.cluster.faults.failRequests({
      api: 'InitProducerId',
      error: 'UNKNOWN_SERVER_ERROR',
    })
    const { send, loseResponse, stored } = await connect(stage, { retry: { retries: 0 } })
    await send('a')
    loseResponse()
    await t.rejects(send('b'))
    t.same([await stored(), requests.fired], [['a', 'b'], 0])
  })
})

t.test(
  'a cluster that denies a producer id fails only a producer that has asked for idempotence',
  async (t) => {
    await simulatedWith(adapter, {}, async (stage) => {
      stage.cluster.faults.failRequests({ api: 'InitProducerId', error: 'CLUSTER_AUTHORIZATION_FAILED' })
      const { send, stored } = await connect(stage)
      await send('a')
      await t.rejects((await connect(stage, { idempotent: true })).send('b'), /producer id/)
      t.same(await stored(), ['a'])
    })
  },
)

t.test('a bad timestamp fails only its own send, also in a compressed batch', async (t) => {
  await simulatedWith(adapter, {}, async (stage) => {
    const { send, stored } = await connect(stage)
    await send('first')
    for (const compression of [adapter.CompressionTypes.None, adapter.CompressionTypes.LZ4]) {
      const outcomes = await Promise.allSettled(
        ['a', 'bad', 'b'].map((value) =>
          send(value, { compression }, value === 'bad' ? { timestamp: '4000000000000' } : {}),
        ),
      )
      t.match(
        outcomes,
        whole([{ status: 'fulfilled' }, { reason: { type: 'INVALID_TIMESTAMP' } }, { status: 'fulfilled' }]),
      )
    }
    t.same(await stored(), ['first', 'a', 'b', 'a', 'b'])
  })
})
