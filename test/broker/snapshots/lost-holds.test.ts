// @slow starts a cluster for each case
/** A name that is not running keeps its records when the partition that stores the holds is lost. */
import t from 'tap'
import { LogRepair } from '../../../src/tools/recovery/log-repair.ts'
import { carts, logStart, snapshot, storage } from '../../client/snapshots/carts.ts'
import { SimulatedCluster, values } from '../../support/simulated-cluster.ts'
import { recover, withStopped } from '../../tools/recovery/offline.ts'

async function removeDirectory(cluster: SimulatedCluster): Promise<string> {
  const [described] = await cluster.withClient((client) => client.admin().describeTopics([storage.topic]))
  const directory = `partitions/${described?.topicId}-0`
  await cluster.stop()
  await cluster.remove(1, directory)
  return directory
}

const losses: [name: string, brokers: number, lose: (cluster: SimulatedCluster) => Promise<unknown>][] = [
  [
    'DeleteRecords',
    1,
    (cluster) =>
      cluster.withClient((client) => client.admin().deleteRecords([{ ...storage, before: 'end' }])),
  ],
  [
    'an accepted loss',
    1,
    async (cluster) => {
      cluster.acceptLoss(1, await removeDirectory(cluster))
      await cluster.start()
    },
  ],
  [
    'log repair',
    1,
    async (cluster) => {
      await removeDirectory(cluster)
      await withStopped(cluster.clock, cluster.machines, async ([broker]) => {
        const topic = (await broker!.clusterState()).topics.byName(storage.topic)
        await new LogRepair(broker!, topic!, 0, 0).apply()
      })
      await cluster.start()
    },
  ],
  [
    'cluster recover',
    3,
    async (cluster) => {
      await cluster.reassign(carts.topic, [1])
      await cluster.reassign(storage.topic, [2])
      await cluster.pass(1000)
      await cluster.stop()
      await recover(cluster.clock, [cluster.machine(1)])
      await cluster.start(1)
    },
  ],
]

for (const [name, brokers, lose] of losses) {
  t.test(`after ${name}, no snapshot deletes records until an operator retires lost-holds`, (t) =>
    SimulatedCluster.run({ brokers }, async (cluster) => {
      await cluster.start()
      await cluster.createTopic(carts.topic, 1, snapshot)
      await cluster.produce(carts.topic, values('event', 5))
      const state = { ...carts, content: 'state' }
      await cluster.withClient(({ snapshots }) =>
        snapshots.save({ ...state, name: 'audit', offset: 1, keepHistory: true }),
      )
      await lose(cluster)
      await cluster.withClient(async (client) => {
        await client.snapshots.save({ ...state, offset: 4 })
        t.equal(await logStart(client), 0)
        await client.admin().retireSnapshots({ topic: carts.topic, name: 'lost-holds' })
        t.equal(await logStart(client), 4)
      })
    }),
  )
}
