// A service that produces orders, and two workers that share them through a consumer group.
// Run it with: node examples/order-service.js
import { startCluster } from 'lograft'
import { Client, json, RejectRecord, string } from 'lograft/client'

/** @typedef {{ item: string, quantity: number }} Order */

// For a real cluster, drop `startCluster` and pass the addresses of your brokers as `bootstrap`.
const cluster = await startCluster({ topics: [{ name: 'orders', partitions: 4 }, 'orders-failed'] })
const client = new Client({ bootstrap: cluster.bootstrap })
const shop = client.typed({
  orders: { key: string, value: /** @type {import('lograft/client').Serde<Order>} */ (json()) },
})

/** @type {Map<string, string[]>} */
const shipments = new Map()

/** Members of one group divide the partitions among themselves, and take over from one that stops. */
function startWorker() {
  const consumer = shop.consumer({
    groupId: 'shipping',
    topics: ['orders'],
    // Up to 16 orders are handled at once, but those of one customer one after the other.
    concurrency: 16,
    order: 'key',
    // A handler that throws is retried. After three deliveries its record moves to this topic.
    deadLetter: { topic: 'orders-failed', deliveriesMax: 3 },
    // The default is 5 s. A crash repeats the orders since the last commit, so real work must be idempotent.
    autoCommitIntervalMs: 100,
    // The default is 3 s. Members learn from a heartbeat that another one has joined.
    heartbeatIntervalMs: 100,
  })
  return consumer.run(async ({ key: customer, value: { item, quantity } }) => {
    // No retry can fix this order, so it becomes a dead letter at once.
    if (quantity < 1) throw new RejectRecord(`cannot ship ${quantity} of ${item}`)
    shipments.set(customer, [...(shipments.get(customer) ?? []), `${quantity} ${item}`])
  })
}

const workers = [startWorker(), startWorker()]

// The key chooses the partition, which keeps the orders of a customer in sequence.
// `sendAll` resolves when every record is on disk.
await shop.producer().sendAll([
  { topic: 'orders', key: 'ada', value: { item: 'desk', quantity: 1 } },
  { topic: 'orders', key: 'bob', value: { item: 'lamps', quantity: 2 } },
  { topic: 'orders', key: 'bob', value: { item: 'sofas', quantity: 0 } },
  { topic: 'orders', key: 'ada', value: { item: 'chairs', quantity: 4 } },
  { topic: 'orders', key: 'eve', value: { item: 'shelf', quantity: 1 } },
])

// A service would run until SIGTERM. This one stops when the group has committed every order.
await cluster.settled({ groups: ['shipping'] })
for (const customer of [...shipments.keys()].sort())
  console.log(`shipped to ${customer}: ${shipments.get(customer)?.join(', ')}`)
const failed = client.consumer({ topics: ['orders-failed'], from: 'beginning', stopAtEnd: true })
for await (const { key, value } of failed) console.log(`failed for ${key}: ${value}`)

// Closing waits for running handlers, commits their offsets and leaves the group, which ends `run`.
await client.close()
await Promise.all(workers)
await cluster.stop()
