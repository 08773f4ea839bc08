/** Consumers end before the producers of their client, which loops, handlers and hooks may still need. */
import { getEventListeners } from 'node:events'
import t from 'tap'
import { simulated } from '../simulated.ts'

const topics = ['jobs', 'slow', 'out']
const group = { topics: ['jobs'], groupId: 'g', from: 'beginning' } as const

t.test(
  'an idle loop takes no record while the client waits for the handler of another consumer',
  async (t) => {
    await simulated({ topics }, async ({ client: other, connect, send, sleep }) => {
      const client = connect()
      const producer = client.producer()
      const steps: string[] = []
      const loop = (async () => {
        for await (const { value } of client.consumer(group)) {
          steps.push('begun')
          await sleep('3s')
          await producer.send({ topic: 'out', value })
        }
      })()
      await sleep('10s')
      await other.producer().send({ topic: 'slow', value: 'a' })
      const handled = client.consumer({ topics: ['slow'], from: 'beginning' }).run(async () => {
        void client.close()
        await send(1)
        await sleep('1s')
      })
      await Promise.all([handled, t.resolves(loop)])
      t.same(steps, [])
    })
  },
)

t.test('the revoked hook of an idle loop can still send what the loop has collected', async (t) => {
  await simulated({ topics }, async ({ cluster, connect, send, until }) => {
    await send(2)
    const client = connect()
    const producer = client.producer()
    const collected: { topic: string; value: Buffer | null }[] = []
    const revoked = async (): Promise<void> => void (await producer.sendAll(collected))
    const loop = (async () => {
      for await (const { value } of client.consumer({ ...group, rebalance: { revoked } }))
        collected.push({ topic: 'out', value })
    })()
    await until(() => collected.length === 2)
    await Promise.all([client.close(), t.resolves(loop)])
    t.equal((await cluster.records('out')).length, 2)
  })
})

t.test('any number of consumers close on one signal, without a warning of too many listeners', async (t) => {
  await simulated({}, async ({ client }) => {
    const stop = new AbortController()
    const options = { ...group, signal: stop.signal }
    const pairs = Array.from({ length: 6 }, () => [client.consumer(options), client.shareConsumer(options)])
    t.equal(getEventListeners(stop.signal, 'abort').length, 1)
    stop.abort()
    await t.resolves(Promise.all(pairs.flat().map((consumer) => consumer.run(() => {}))))
  })
})
