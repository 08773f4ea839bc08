import t from 'tap'
import { SimulatedCluster } from '../../support/simulated-cluster.ts'

void t.test('a broker remembers one deleted replica of each partition that exists', (t) =>
  SimulatedCluster.run({ brokers: 2, controllers: 1 }, async (cluster) => {
    for (const topic of ['first', 'second']) {
      await cluster.start()
      const directory = await cluster.createTopic(topic, 2)
      for (const broker of [1, 2, 1]) await cluster.reassign(topic, [broker])
      await cluster.pass(500)
      const names = String(cluster.files(2).get('released')).match(/^\S+/gm)
      t.strictSame(
        names?.map((name) => `partitions/${name}`),
        [`${directory}.2`],
      )
      await cluster.withClient((client) => client.admin().deleteTopics([topic]))
      await cluster.stop()
    }
    t.strictSame(
      cluster.events.filter(({ event }) => event === 'partition.replica.replaced'),
      [],
    )
  }),
)
