import Fastify from 'fastify'
import { Client } from 'lograft/client'
import { config } from '@/config.js'
import { Orders } from './orders.js'

const client = new Client({ bootstrap: config.KAFKA_BROKERS })
const producer = client.producer()
const orders = new Orders()
const app = Fastify()

app.put<{ Params: { id: string } }>('/orders/:id', async ({ params: { id } }, reply) => {
  await producer.send({ topic: 'orders', key: id, value: id })
  return reply.code(202).send()
})
app.get('/shipped', async () => orders.shipped)
await app.listen({ port: config.PORT, host: '0.0.0.0' })

process.on('SIGTERM', async () => {
  await app.close()
  await client.close()
  process.exit(0)
})

await client
  .consumer({ topics: ['orders'], from: 'beginning' })
  .run(({ value }) => orders.ship(String(value)))
