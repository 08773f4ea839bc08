// Turns each payment into exactly one receipt, although a broker and the processor both crash meanwhile.
// Run it with: node examples/exactly-once.js
import { startCluster } from 'lograft'
import { Client } from 'lograft/client'

// For a real cluster, drop `startCluster` and pass the addresses of your brokers as `bootstrap`.
const cluster = await startCluster({
  nodes: 3,
  topics: ['payments', 'receipts'].map((name) => ({ name, partitions: 1, replicationFactor: 3 })),
})
const client = new Client({ bootstrap: cluster.bootstrap })

/**
 * Processes the payments that have no receipt yet. Each batch is one transaction, which commits the receipts
 * together with the consumer's offsets: either both take effect, or neither does.
 * @param {(payment: string) => Promise<string>} receiptFor may be called again for a batch that was aborted
 */
async function processPayments(receiptFor) {
  // A new producer with the same id fences the previous one, and aborts the transaction that it left open.
  const producer = client.producer({ transactionalId: 'receipts-1' })
  const consumer = client.consumer({
    groupId: 'receipts',
    topics: ['payments'],
    autoCommit: false,
    batchRecordsMax: 10,
    stopAtEnd: true, // A service leaves this out, and runs until it is closed.
  })
  try {
    await producer.transform(consumer, async ({ records }, transaction) => {
      for (const { key, value } of records)
        await transaction.send({ topic: 'receipts', key, value: await receiptFor(`${value}`) })
    })
  } finally {
    await consumer.close()
    await producer.close()
  }
}

/**
 * Returns the keys of all receipts that a consumer with this isolation level sees.
 * @param {'read_committed' | 'read_uncommitted'} isolation
 */
async function readReceipts(isolation) {
  const keys = []
  const consumer = client.consumer({ topics: ['receipts'], from: 'beginning', stopAtEnd: true, isolation })
  for await (const { key } of consumer) keys.push(`${key}`)
  return keys
}

const payments = Array.from({ length: 50 }, (_, n) => ({ topic: 'payments', key: `${n}`, value: `${n}` }))
await client.producer().sendAll(payments)

// The first run loses the leader of its output in the middle of one transaction, and fails in another.
const crash = new Error('the processor crashed')
let isBrokerKilled = false
try {
  await processPayments(async (payment) => {
    if (payment === '15' && !isBrokerKilled) {
      isBrokerKilled = true
      await (await cluster.leader('receipts')).kill()
      console.log('payment 15: the leader of receipts was killed')
    }
    if (payment === '35') throw crash
    return `received ${payment}`
  })
} catch (error) {
  if (error !== crash) throw error
  console.log(`payment 35: ${crash.message}`)
}

// The second run continues at the offsets of the last committed transaction.
await processPayments(async (payment) => `received ${payment}`)

// Aborted records stay in the log. Only consumers with `read_committed` skip them.
const written = await readReceipts('read_uncommitted')
const committed = await readReceipts('read_committed')
console.log(
  `${written.length} receipts were written, and ${written.length - committed.length} of them aborted`,
)
console.log(`${committed.length} receipts are committed, for ${new Set(committed).size} different payments`)

await client.close()
await cluster.stop()
