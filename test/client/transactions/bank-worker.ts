/**
 * A process that carries out transfers: it reads them from the topic `transfers` and writes what they change to the topic
 * `accounts`, in transactions. Some it aborts.
 *
 *     node bank-worker.ts BOOTSTRAP NAME
 */
import { Client } from '../../../client/client.ts'
import { accountPartitions, type Change, type Transfer } from './bank.ts'

const [bootstrap = '', name = ''] = process.argv.slice(2)

class SecondThoughts extends Error {}

const client = new Client({ bootstrap, requestTimeoutMs: 3000, connectTimeoutMs: 1000 })
const producer = client.producer({ transactionalId: name, transactionTimeoutMs: 10_000 })
const consumer = client.consumer({
  topics: ['transfers'],
  // A static member: after its process was killed, the next one goes on at once.
  ...{ groupId: 'bank', groupInstanceId: name, sessionTimeoutMs: 30_000 },
  ...{ from: 'beginning', isolation: 'read_committed', autoCommit: false, batchRecordsMax: 20 },
})
let batches = 0
for (let isOver = false; !isOver;) {
  try {
    await producer.transform(consumer, ({ records }, transaction) => {
      for (const { value } of records) {
        const { id, from, to, amount } = JSON.parse(String(value)) as Transfer
        const changes: Change[] = [
          { id, account: from, by: -amount },
          { id, account: to, by: amount },
        ]
        for (const change of changes) {
          const partition = change.account % accountPartitions
          void transaction.send({ topic: 'accounts', partition, value: JSON.stringify(change) })
        }
      }
      // The first abort comes early, because a worker is soon killed.
      if (++batches % 20 === 3) throw new SecondThoughts()
    })
    isOver = true
  } catch (error) {
    if (!(error instanceof SecondThoughts)) throw error
  }
}
await client.close()
