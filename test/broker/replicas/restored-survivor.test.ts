// @slow starts three brokers
/** A replica that continues alone may have forgotten epochs, and other brokers ignore a leader below those. */
import t from 'tap'
import { SimulatedCluster } from '../../support/simulated-cluster.ts'

const three = { brokers: 3, settings: { 'offsets.topic.num.partitions': 1 } }

t.test('a restored replica becomes the known leader when the only other one is lost', (t) =>
  SimulatedCluster.run(three, async (cluster) => {
    await cluster.start()
    await cluster.createTopic('orders', 2)
    await cluster.reassign('orders', [2, 3])
    await cluster.produce('orders', ['a'])
    await cluster.untilInSync()
    await cluster.stop(2)
    await cluster.stop(3)
    await cluster.start(3)
    await cluster.pass(5000)
    const snapshot = cluster.files(3)
    // The election after this start takes its epoch from the clock.
    await cluster.start(2)
    await cluster.produce('orders', ['lost'])

    await cluster.stop(3)
    await cluster.stop(2)
    await cluster.setFiles(3, snapshot)
    await cluster.setFiles(2, new Map())
    await cluster.pass(5000)
    await cluster.start(2, 3)
    await cluster.pass(30_000)
    t.not(await cluster.leaderNamedBy(1, 'orders'), -1)
    t.equal(await cluster.produce('orders', ['b']), 1)
  }),
)
