// @slow
/** Producers and consumers that idle or are dropped in a service. test/slopes measures what they leave in the heap. */
import { getEventListeners } from 'node:events'
import t from 'tap'
import type { Consumer } from '../../client/client.ts'
import { whole } from '../support/whole.ts'
import { adapter } from './kafkajs/libraries.ts'
import { simulatedWith } from './kafkajs/simulated-kafka.ts'
import { simulated } from './simulated.ts'

const wholeTopic = { topics: ['jobs'], from: 'beginning', stopAtEnd: true } as const
const partition = { topic: 'jobs', partition: 0 }

async function valuesOf(consumer: Consumer): Promise<string[]> {
  const values: string[] = []
  for await (const { value } of consumer) values.push(`${value}`)
  return values
}

t.test('a finished loop releases its connection and signal, and the consumer stays usable', async (t) => {
  await simulated({}, async ({ connect, send, sleep, until }) => {
    await send(3)
    let connections = 0
    const debug = (_: object, message: string) => {
      connections += Number(message.startsWith('connected')) - Number(message.startsWith('disconnected'))
    }
    const warn = (_: object, message: string) => void t.fail(message)
    const client = connect('reader', { logger: { debug, info() {}, warn, error: warn } })
    const { signal } = new AbortController()
    const held = () => ({ connections, listeners: getEventListeners(signal, 'abort').length })
    const released = { connections: 1, listeners: 0 }
    const consumer = client.consumer({ ...wholeTopic, signal })
    t.same(await valuesOf(consumer), ['0', '1', '2'])
    t.same(held(), released)
    await consumer.commit()
    t.has(consumer.positions[0], { position: 3, lag: 0 })
    consumer.seek(partition, 'beginning')
    await until(() => consumer.positions[0]?.position === 0)
    t.same(held(), released, 'a seek needs no connection')
    for await (const _ of consumer) break
    t.same(held(), { connections: 2, listeners: 1 }, 'another loop may follow a break')
    await sleep(5_000)
    t.same(held(), released)
    t.same(await valuesOf(consumer), ['0', '1', '2'])
  })
})

t.test('the client and the signal also close what is idle', async (t) => {
  await simulated({}, async ({ client, connect, sleep }) => {
    const [idle, busy] = [client.producer(), client.producer({ lingerMs: 1_000 })]
    for (const producer of [idle, busy]) await producer.send({ topic: 'jobs', value: 'early' })
    const controller = new AbortController()
    const [aborted, closed] = [
      client.consumer({ ...wholeTopic, signal: controller.signal }),
      client.consumer(wholeTopic),
    ]
    for (const consumer of [aborted, closed]) {
      await valuesOf(consumer)
      consumer.seek(partition, 0)
    }
    await sleep(5_000)
    controller.abort()
    t.same(await valuesOf(aborted), [])
    await Promise.all([busy.send({ topic: 'jobs', value: 'flushed' }), client.close()])
    t.same(await valuesOf(closed), [])
    await t.rejects(idle.send({ topic: 'jobs', value: 'late' }), { code: 'CLIENT_CLOSED' })
    t.same(await valuesOf(connect().consumer(wholeTopic)), ['early', 'early', 'flushed'])
  })
})

t.test('a consumer that must keep something after its loop warns once', async (t) => {
  await simulated({}, async ({ client, send, sleep, logged }) => {
    await send(3)
    const closed = client.consumer({ ...wholeTopic, groupId: 'closed' })
    await valuesOf(closed)
    await closed.close()
    const member = client.consumer({ ...wholeTopic, groupId: 'billing', autoCommit: false })
    const endless = client.consumer({ ...wholeTopic, stopAtEnd: false })
    for (let round = 0; round < 2; round++) {
      await valuesOf(member)
      for await (const _ of endless) break
      await sleep(40_000)
    }
    t.equal(logged.length, 2)
    t.match(
      logged,
      whole([/other members of group billing cannot read/, /still holds connections: close\(\)/]),
    )
    await member.commit()
    t.has(member.positions[0], { committed: 3 })
  })
})

t.test('a forgotten member is reported as soon as its successor joins the group', async (t) => {
  await simulated({}, async ({ client, send, sleep, logged }) => {
    await send(3)
    await valuesOf(client.consumer({ ...wholeTopic, groupId: 'billing' }))
    const unrelated = client.consumer({ ...wholeTopic, groupId: 'shipping' })
    await valuesOf(unrelated)
    await unrelated.close()
    t.strictSame(logged, [])
    const successor = valuesOf(client.consumer({ ...wholeTopic, groupId: 'billing' }))
    await sleep(1)
    t.match(logged, whole([/other members of group billing cannot read: close\(\)/]))
    await successor
  })
})

t.test('a client warns once of a producer for each record', async (t) => {
  await simulated({}, async ({ client, logged }) => {
    for (let n = 0; n < 2_500; n++) client.producer()
    t.match(logged.join('\n'), /^this client has created 1000 producers.*$/)
  })
})

t.test('the kafkajs adapter warns once of producers that stay connected', async (t) => {
  await simulatedWith(adapter, {}, async ({ kafkaWith }) => {
    const logged: string[] = []
    const kafka = kafkaWith({
      logLevel: 2,
      logCreator:
        () =>
        ({ log }) =>
          logged.push(log.message),
    })
    const producers = Array.from({ length: 110 }, () => kafka.producer())
    for (const producer of producers) await producer.connect().then(() => producer.disconnect())
    t.same(logged, [])
    for (const producer of producers) await producer.connect()
    t.match(logged.join('\n'), /^100 producers, consumers and admin clients are connected.*$/)
  })
})

t.test('a transactional producer outlives the expiry of its id, but not a successor', async (t) => {
  const settings = { 'transactional.id.expiration.ms': 100_000 }
  await simulated({ settings }, async ({ client, sleep }) => {
    const producer = client.producer({ transactionalId: 'rare' })
    const write = (value: string, by = producer) =>
      by.transaction((open) => open.send({ topic: 'jobs', value }))
    await write('first')
    while ((await client.admin().listTransactions()).length > 0) await sleep(50_000)
    await write('second')
    const successor = client.producer({ transactionalId: 'rare' })
    await successor.initTransactions()
    await sleep(70_000)
    await t.rejects(write('zombie'), { code: 'PRODUCER_FENCED' })
    await write('third', successor)
    t.same(await valuesOf(client.consumer(wholeTopic)), ['first', 'second', 'third'])
  })
})

for (const isTransactional of [false, true]) {
  t.test(
    `a record for a forgotten topic is no duplicate${isTransactional ? ' in its transaction' : ''}`,
    async (t) => {
      await simulated({}, async ({ client, sleep }) => {
        const options = { transactionalId: 'long', transactionTimeoutMs: 900_000 }
        const transaction = isTransactional ? client.producer(options).transaction() : null
        const sender = transaction ?? client.producer()
        await sender.send({ topic: 'jobs', value: 'before' })
        await sleep(310_000)
        for (let n = 0; n < 20; n++) await sender.send({ topic: `other-${n}`, value: '' })
        await sender.send({ topic: 'jobs', value: 'after' })
        await transaction?.commit()
        t.same(await valuesOf(client.consumer(wholeTopic)), ['before', 'after'])
      })
    },
  )
}
