/** A cluster that began with one controller gets more. */
import t from 'tap'
import { peerPort } from '../../support/machine.ts'
import { SimulatedCluster } from '../../support/simulated-cluster.ts'
import { whole } from '../../support/whole.ts'

const name = (cluster: SimulatedCluster, ids: string, broker = '') =>
  cluster.withClient((client) =>
    client.admin().alterConfigs({ type: 'broker', name: broker }, { 'lograft.controllers': ids }),
  )

t.test('the named brokers become controllers, and each of them may lose its disk', (t) =>
  SimulatedCluster.run({ brokers: 4, controllers: 1 }, async (cluster) => {
    await cluster.start()
    await cluster.untilControllers(1)
    await name(cluster, '1,3,4')
    await cluster.untilControllers(1, 3, 4)
    await cluster.pass(500)
    await cluster.stop(1)
    cluster.machine(1).join = [3, 4]
    await t.resolves(cluster.start(1), 'the first controller accepts --join')
    for (const id of [1, 3, 4]) {
      cluster.machine(id).kill()
      await cluster.pass(2000)
      await cluster.createTopic(`without-${id}`, 3)
      cluster.machine(id).wipeDisk()
      cluster.machine(id).join = [2]
      await cluster.start(id)
      await cluster.untilControllers(1, 3, 4)
      await cluster.untilInSync()
      // Until the change of voters is complete, it needs both of the other controllers.
      await cluster.pass(500)
    }
    await cluster.stop()
    await cluster.start()
    const topics = await cluster.withClient((client) => client.admin().listTopics())
    t.equal(topics.length, 3)
  }),
)

t.test('the first controller records that it is no longer the only one', (t) =>
  SimulatedCluster.run({ brokers: 3, controllers: 1 }, async (cluster) => {
    const seeds = (): unknown[] => JSON.parse(String(cluster.files(1).get('identity.json'))).seeds ?? []
    await cluster.start()
    t.equal(seeds().length, 0)
    await name(cluster, '1,2,3')
    await cluster.untilControllers(1, 2, 3)
    await cluster.pass(500)
    t.equal(seeds().length, 3)
  }),
)

t.test('an unknown broker and a setting for one broker are refused', async (t) => {
  await SimulatedCluster.run({ brokers: 1 }, async (cluster) => {
    await cluster.start()
    await t.rejects(name(cluster, '1,2,3'), { code: 'INVALID_CONFIG', message: /there is no broker 2/ })
    await t.rejects(name(cluster, '1', '1'), { code: 'INVALID_CONFIG', message: /applies to the cluster/ })
    await t.rejects(name(cluster, 'one'), { code: 'INVALID_CONFIG' })
  })
})

t.test('a broker that has joined a single one does not take itself for a controller', (t) =>
  SimulatedCluster.run({ brokers: 2, controllers: 0 }, async (cluster) => {
    await cluster.machine(1).serve({ peerPort })
    cluster.machine(2).join = [1]
    await cluster.machine(2).serve({ peerPort })
    await cluster.stop(1)
    const { brokers } = await cluster.withClient((client) => client.admin().describeBalancer())
    t.match(brokers, whole([{ nodeId: 1 }, { nodeId: 2, shouldVote: false }]))
  }),
)
