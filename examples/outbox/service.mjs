// An order service: an HTTP API, a transactional outbox, and a consumer that charges each order once.
import { setTimeout as sleep } from 'node:timers/promises'
import Fastify from 'fastify'
import { Kafka, logLevel } from 'kafkajs'
import pg from 'pg'

// The id becomes the value of a header, so it must be valid there.
const idSchema = { type: 'object', properties: { id: { type: 'string', pattern: '^[\\w-]{1,64}$' } } }
const orderSchema = {
  type: 'object',
  required: ['cents'],
  properties: { cents: { type: 'integer', minimum: 1, maximum: 100_000_000 } },
}

/** Any number of instances can run, and each can be killed at any moment. */
export async function startService({ host, port, brokers, database, paymentsUrl, logger = false }) {
  const app = Fastify({ logger })
  const pool = new pg.Pool(database)
  // pg also reports a broken connection as an event, which would end the process without a listener.
  pool.on('connect', (client) => client.on('error', (error) => app.log.warn(error))).on('error', () => {})
  const kafka = new Kafka({
    clientId: 'orders',
    brokers,
    logLevel: logger ? logLevel.WARN : logLevel.NOTHING,
  })
  const producer = kafka.producer()
  const consumer = kafka.consumer({ groupId: 'billing', sessionTimeout: 10_000 })

  // The caller chooses the id, so it can repeat a request whose response was lost.
  app.put('/orders/:id', { schema: { params: idSchema, body: orderSchema } }, async (request, reply) => {
    const { id } = request.params
    const { cents } = request.body
    const value = JSON.stringify({ id, cents })
    const insert = 'INSERT INTO orders (id, cents) VALUES ($1, $2) ON CONFLICT DO NOTHING'
    await transaction(pool, async (client) => {
      const { rowCount } = await client.query(insert, [id, cents])
      if (rowCount > 0) await client.query('INSERT INTO outbox (key, value) VALUES ($1, $2)', [id, value])
    })
    // A different order with the same id has not been stored, so it must not be acknowledged.
    const { rows } = await pool.query('SELECT cents FROM orders WHERE id = $1', [id])
    return reply.code(rows[0].cents === cents ? 202 : 409).send()
  })

  app.get('/orders/:id', async ({ params: { id } }, reply) => {
    const { rows } = await pool.query('SELECT id, cents, status FROM orders WHERE id = $1', [id])
    return rows[0] ?? reply.code(404).send()
  })

  // The offset is committed after this has returned. An order can arrive twice, so both steps are idempotent.
  async function bill({ message }) {
    const order = JSON.parse(message.value)
    const status = await charge(paymentsUrl, order)
    await pool.query('UPDATE orders SET status = $2 WHERE id = $1', [order.id, status])
  }

  await app.listen({ host, port })
  await producer.connect()
  void relayOutbox(pool, producer, app.log)
  // When kafkajs gives up, the supervisor has to start a new process.
  consumer.on(consumer.events.CRASH, ({ payload }) => payload.restart || process.exit(1))
  await consumer.connect()
  await consumer.subscribe({ topic: 'orders', fromBeginning: true })
  await consumer.run({ eachMessage: bill })
}

/** Publishes each row at least once: its deletion is committed only after Kafka has acknowledged it. */
async function relayOutbox(pool, producer, log) {
  for (;;) {
    const published = await transaction(pool, async (client) => {
      const { rows } = await client.query(`
        DELETE FROM outbox WHERE id IN (SELECT id FROM outbox ORDER BY id LIMIT 100 FOR UPDATE SKIP LOCKED)
        RETURNING key, value`)
      if (rows.length > 0) await producer.send({ topic: 'orders', messages: rows })
      return rows.length
    }).catch((error) => log.warn(error))
    if (!published) await sleep(500)
  }
}

/** A request that has failed may still have charged. The key lets the provider recognize its repetition. */
async function charge(paymentsUrl, order) {
  for (let attempt = 1; ; attempt++) {
    try {
      const response = await fetch(`${paymentsUrl}/charges`, {
        method: 'POST',
        headers: { 'content-type': 'application/json', 'idempotency-key': order.id },
        body: JSON.stringify({ order: order.id, cents: order.cents }),
        signal: AbortSignal.timeout(5000),
      })
      const text = await response.text()
      if (response.ok) return 'paid'
      if (response.status === 402) return 'declined'
      throw new Error(`the payment provider responded with ${response.status}: ${text}`)
    } catch (error) {
      // After the last attempt, kafkajs delivers the order again.
      if (attempt === 3) throw error
      await sleep(200 * attempt)
    }
  }
}

async function transaction(pool, work) {
  const client = await pool.connect()
  try {
    await client.query('BEGIN')
    const result = await work(client)
    await client.query('COMMIT')
    client.release()
    return result
  } catch (error) {
    // This closes the connection, and PostgreSQL rolls back.
    client.release(true)
    throw error
  }
}
