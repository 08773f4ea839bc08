// @slow starts four brokers for each seed
/** A replica that has missed a reassignment does not know all voters, but its election must not overlook them. */
import t from 'tap'
import { segmentPath } from '../../../src/log/files/names.ts'
import { SimulatedCluster } from '../../support/simulated-cluster.ts'

const four = { brokers: 4, settings: { 'offsets.topic.num.partitions': 1 } }

t.test('an accepted loss keeps the records of a voter that one replica does not know', async (t) => {
  for (let seed = 1; seed <= 6; seed++) {
    await SimulatedCluster.run({ ...four, seed }, async (cluster) => {
      await cluster.start()
      const directory = await cluster.createTopic('orders', 3)
      await cluster.produce('orders', ['a'])
      await cluster.untilInSync()
      await cluster.stop(2)
      await cluster.reassign('orders', [1, 2, 4])
      await cluster.produce('orders', ['b'])
      await cluster.stop()

      // Broker 4 needs the vote of broker 2, which is in doubt, so it waits for the replica that cannot open.
      const { disk, dataDir } = cluster.machine(2)
      disk.damage(segmentPath(`${dataDir}/${directory}`, 0), (bytes) =>
        Buffer.concat([bytes, Buffer.alloc(1024), Buffer.alloc(512, 1)]),
      )
      await cluster.remove(2, `${directory}/clean`)
      await cluster.remove(1, `${directory}/vote`)
      await cluster.start(1, 2, 4)
      await cluster.pass(10_000)

      // Broker 2 still has the voters 1, 2 and 3, so the vote of broker 1 gives it a majority too.
      await cluster.stop(1)
      cluster.acceptLoss(1, directory)
      await cluster.start(1)
      t.strictSame(await cluster.consume('orders'), ['0 a', '1 b'], `seed ${seed}`)
    })
  }
})
