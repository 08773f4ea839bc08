// @slow
/** A list of groups or transactions is complete, or it is an error. */
import t from 'tap'
import { SimulatedCluster } from '../support/simulated-cluster.ts'
import { whole } from '../support/whole.ts'

/** Commits an offset of group `billing` and starts transactional id `pay`. Resolves with the internal topics. */
async function useCoordinators(cluster: SimulatedCluster) {
  await cluster.start()
  await cluster.createTopic('orders', cluster.ids.length)
  return await cluster.withClient(async (client) => {
    const admin = client.admin()
    await admin.resetOffsets('billing', { topics: ['orders'], to: 'beginning' })
    await client.producer({ transactionalId: 'pay' }).transaction(async (transaction) => {
      await transaction.send({ topic: 'orders', value: 'a' })
    })
    const topics = await admin.listTopics({ internal: true })
    return topics.filter(({ name }) => name.startsWith('__'))
  })
}

t.test('listings fail while a partition of the coordinators is offline', (t) =>
  SimulatedCluster.run({ brokers: 1 }, async (cluster) => {
    const topics = await useCoordinators(cluster)
    await cluster.stop()
    for (const { topicId, partitions } of topics)
      await cluster.remove(1, ...partitions.map((_, index) => `partitions/${topicId}-${index}`))
    await cluster.start()
    await cluster.withClient(async (client) => {
      const unavailable = { message: /COORDINATOR_NOT_AVAILABLE|no coordinator/ }
      await t.rejects(client.admin().listGroups(), unavailable)
      await t.rejects(client.admin().listTransactions(), unavailable)
    })
  }),
)

t.test('listings are complete right after any one of three brokers has crashed', (t) =>
  SimulatedCluster.run({ brokers: 3 }, async (cluster) => {
    await useCoordinators(cluster)
    for (const id of cluster.ids) {
      await cluster.untilInSync()
      cluster.machine(id).kill()
      await cluster.pass(20)
      await cluster.withClient(async (client) => {
        const admin = client.admin()
        const [groups, transactions] = await Promise.all([admin.listGroups(), admin.listTransactions()])
        t.match(groups, whole([{ groupId: 'billing' }]))
        t.match(transactions, whole([{ transactionalId: 'pay' }]))
      })
      await cluster.start(id)
    }
  }),
)
