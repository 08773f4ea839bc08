import t from 'tap'
import { SimulatedCluster } from '../../support/simulated-cluster.ts'

t.test('moves that wait for a dead broker give up their turns, and finish when it returns', (t) =>
  SimulatedCluster.run({ brokers: 3, settings: { 'lograft.reassignments.max': 1 } }, async (cluster) => {
    await cluster.start()
    for (const topic of ['half-copied', 'stalled', 'orders']) {
      await cluster.createTopic(topic, 1)
      await cluster.reassign(topic, [1])
      await cluster.produce(topic, ['a'])
    }
    await cluster.stop(3)
    await cluster.startReassignment('half-copied', [1, 2, 3])
    await cluster.startReassignment('stalled', [1, 3])
    await t.resolves(cluster.reassign('orders', [1, 2]))
    await cluster.start(3)
    await t.resolves(cluster.untilInSync())
  }),
)
