// Customers place orders with two instances of the service. Each order has to be paid, and charged once.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import pg from 'pg'
import { createDatabase } from './postgres.mjs'
import { createProvider } from './provider.mjs'
import { startService } from './service.mjs'

const schema = readFileSync(new URL('schema.sql', import.meta.url), 'utf8')

export async function scenario({ cluster, start, stopFaults }) {
  const database = await createDatabase(schema)
  const charged = []
  createProvider(({ order }) => charged.push(order)).listen(443, 'payments.example')
  const paymentsUrl = 'https://payments.example'
  const main = () =>
    startService({ host: '0.0.0.0', port: 3000, brokers: ['kafka:9092'], database, paymentsUrl })
  await Promise.all([start('orders-1', main), start('orders-2', main)])

  const ids = Array.from({ length: 20 }, (_, n) => `order-${n}`)
  const customers = ids.map((id, n) => sleep(1000 * n).then(() => placeOrder(id)))
  await sleep(25_000)
  await stopFaults()
  await Promise.all(customers)

  const pool = new pg.Pool(database)
  while ((await pool.query('SELECT FROM outbox')).rowCount > 0) await sleep(500)
  await cluster.settled({ groups: ['billing'] })
  // A write that is merely late is no bug.
  await sleep(1000)

  const { rows: paid } = await pool.query("SELECT id FROM orders WHERE status = 'paid'")
  for (const id of ids) {
    const charges = charged.filter((order) => order === id).length
    const isPaid = paid.some((order) => order.id === id)
    assert.ok(charges > 0, `${id} was accepted, but never charged`)
    assert.ok(charges < 2, `${id} was charged more than once`)
    assert.ok(isPaid, `${id} was charged, but is not marked as paid`)
  }
}

/** Repeats the request until one of the instances has accepted it. */
async function placeOrder(id) {
  const request = { method: 'PUT', headers: { 'content-type': 'application/json' }, body: '{"cents":1999}' }
  for (;;) {
    const response = await fetch(`http://orders:3000/orders/${id}`, request).catch(() => null)
    if (response?.ok) return
    await sleep(1000)
  }
}
