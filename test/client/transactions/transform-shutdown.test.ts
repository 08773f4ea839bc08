/** `transform` resolves when a signal handler closes its client, whatever it is doing then. */
import t from 'tap'
import type { Client, Transform } from '../../../client/client.ts'
import { simulated } from '../simulated.ts'

const topics = ['jobs', 'bills']
const group = {
  topics: ['jobs'],
  groupId: 'g',
  from: 'beginning',
  autoCommit: false,
  stopAtEnd: true,
} as const
const transform = (client: Client, work: Transform) =>
  client.producer({ transactionalId: 'id' }).transform(client.consumer(group), work)
const bill: Transform = (_, transaction) => void transaction.send({ topic: 'bills', value: 'bill' })

t.test('a close at the start ends transform, and a later call is refused', async (t) => {
  await simulated({ topics }, async ({ connect }) => {
    const client = connect()
    const [producer, consumer] = [client.producer({ transactionalId: 'id' }), client.consumer(group)]
    await Promise.all([t.resolves(producer.transform(consumer, bill)), client.close()])
    await t.rejects(producer.transform(consumer, bill), { code: 'CLIENT_CLOSED' })
  })
})

t.test('a batch that outlasts the close is left to the next instance', async (t) => {
  await simulated({ topics }, async ({ cluster, client: next, connect, send, sleep }) => {
    await send(1)
    const client = connect()
    const transformed = transform(client, async (batch, transaction) => {
      void client.close()
      await sleep('5s')
      await bill(batch, transaction)
    })
    await t.resolves(transformed)
    await transform(next, bill)
    t.equal((await cluster.records('bills')).length, 1)
  })
})

t.test("a close does not hide the application's own error", async (t) => {
  await simulated({ topics }, async ({ connect, send }) => {
    await send(1)
    const client = connect()
    const transformed = transform(client, async () => {
      await client.close()
      throw new Error('no such customer')
    })
    await t.rejects(transformed, { message: 'no such customer' })
  })
})
