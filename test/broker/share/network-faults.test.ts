// @slow
/** Share groups whose controller, partition leader and coordinator are three brokers that lose contact. */
import t from 'tap'
import { hostOf } from '../../support/machine.ts'
import { SimulatedCluster } from '../../support/simulated-cluster.ts'
import { readAll, workUntil } from './workers.ts'

const [controller, leader, coordinator] = [1, 2, 3]

/** The topic 'jobs' has the record 'a'. */
function run(scenario: (cluster: SimulatedCluster) => Promise<void>): Promise<void> {
  const settings = { 'offsets.topic.num.partitions': 1 }
  return SimulatedCluster.run({ brokers: 3, controllers: 1, settings }, async (cluster) => {
    await cluster.start()
    await cluster.createTopic('jobs', 1)
    await cluster.produce('jobs', ['a'])
    await cluster.withClient(readAll)
    await cluster.reassign('jobs', [leader])
    await cluster.reassign('__consumer_offsets', [coordinator])
    await scenario(cluster)
  })
}

t.test('a new group starts where its config says, although the leader learns of the config late', (t) =>
  run(async (cluster) => {
    cluster.net.cut(hostOf(controller), hostOf(leader))
    const working = cluster.withClient((client) => workUntil(client, 'b'), [coordinator])
    await cluster.pass(20_000)
    cluster.net.healAll()
    await cluster.produce('jobs', ['b'])
    t.strictSame(await working, ['a', 'b'])
  }),
)

t.test('a worker that was cut off from its group during a reset gets the records again', (t) =>
  run(async (cluster) => {
    let deliveries = 0
    const working = cluster.withClient(
      async (client) => {
        const worker = client.shareConsumer({
          groupId: 'workers',
          discardFailed: true,
          topics: ['jobs'],
          from: 'beginning',
        })
        await worker.run(() => {
          if (++deliveries === 2) void worker.close()
        })
      },
      [leader],
      'worker',
    )
    await cluster.until(() => deliveries === 1)
    cluster.net.cut('worker', hostOf(coordinator))
    await cluster.pass(50_000)
    await cluster.withClient((client) => client.admin().resetOffsets('workers', { topics: ['jobs'], to: 0 }))
    cluster.net.healAll()
    await working
    t.equal(deliveries, 2)
  }),
)
