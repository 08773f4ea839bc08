/** Which records `deleteRecords` deletes, in virtual time, so that the pauses between its attempts are exact. */
import t from 'tap'
import { Client } from '../../../client/client.ts'
import { SimulatedCluster } from '../../support/simulated-cluster.ts'

const orders = { topic: 'orders', partition: 0 }
const late = { topic: 'late', partition: 0 }

async function createOrders(cluster: SimulatedCluster): Promise<void> {
  await cluster.createTopic('orders', 1)
  await cluster.produce('orders', ['a', 'b', 'c'])
}

for (const isRefreshed of [false, true]) {
  const when = isRefreshed ? 'after another call has refreshed the metadata' : 'while another has no leader'
  t.test(`a deletion spares a topic that is created again ${when}`, (t) =>
    SimulatedCluster.run({ brokers: 1 }, async (cluster) => {
      await cluster.start()
      await createOrders(cluster)
      const backoff = { retryBackoffMs: 20_000, retryBackoffMaxMs: 20_000 }
      await using client = new Client({ ...cluster.clientOptions(), ...backoff })
      const refused = t.rejects(
        client.admin().deleteRecords([orders, late].map((one) => ({ ...one, before: 'end' }))),
        { code: 'INCONSISTENT_TOPIC_ID', message: /topic orders/ },
      )
      await cluster.pass(100)
      await cluster.createTopic('late', 1)
      if (isRefreshed) await client.producer().send({ ...late, value: 'x' })
      await cluster.withClient((other) => other.admin().deleteTopics(['orders']))
      await createOrders(cluster)
      await refused
      t.equal((await cluster.consume('orders')).length, 3)
    }),
  )
}

t.test('the offset -1, which other calls return for an unknown one, deletes nothing', (t) =>
  SimulatedCluster.run({ brokers: 1 }, async (cluster) => {
    await cluster.start()
    await createOrders(cluster)
    await t.rejects(
      cluster.withClient((client) => client.admin().deleteRecords([{ ...orders, before: -1 }])),
      { name: 'InvalidArgument', message: /before must be a whole number from 0/ },
    )
    t.equal((await cluster.consume('orders')).length, 3)
  }),
)
