// @slow
/** A leader hangs with a producer's first batch, and the producer sends more after the failover. */
import t from 'tap'
import { SimulatedCluster } from '../../support/simulated-cluster.ts'

t.test("a failover does not reorder the first batches of lograft's producer", (t) =>
  SimulatedCluster.run({ brokers: 3 }, async (cluster) => {
    await cluster.start()
    await cluster.withClient(async (client) => {
      await client.admin().createTopics([{ name: 'orders', partitions: 3, replicationFactor: 3 }])
      await cluster.createTopic('fresh', 3)
      const producer = client.producer()
      await producer.sendAll(
        [0, 1, 2].map((partition) => ({ topic: 'orders', partition, value: 'connects' })),
      )
      const [fresh] = await client.admin().describeTopics(['fresh'])
      const leader = cluster.machine(fresh?.partitions[0]?.leader ?? 0)
      leader.pause()
      const sends: Promise<unknown>[] = []
      for (const value of ['first', 'second', 'third']) {
        sends.push(producer.send({ topic: 'fresh', value }))
        await cluster.pass(2000)
      }
      leader.kill()
      await Promise.all(sends)
    })
    t.same(await cluster.consume('fresh'), ['0 first', '1 second', '2 third'])
  }),
)
