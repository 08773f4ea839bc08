// @slow starts three brokers for each case
/** Records without a key, which a topic has accepted before its compaction was turned on. */
import t from 'tap'
import { SimulatedCluster } from '../../support/simulated-cluster.ts'

const settings = { 'offsets.topic.num.partitions': 1, 'log.cleaner.backoff.ms': 50 }

/** Compacts a new topic, and returns for each broker whether its segments still have the record without a key. */
async function keptAfterCompaction(cluster: SimulatedCluster, topic: string): Promise<boolean[]> {
  const directory = await cluster.createTopic(topic, 3, { 'segment.ms': '50' })
  await cluster.withClient(async (client) => {
    const producer = client.producer()
    await producer.send({ topic, value: 'keyless' })
    for (const value of ['replaced', 'latest']) await producer.send({ topic, key: 'key', value })
    await client.admin().alterConfigs({ type: 'topic', name: topic }, { 'cleanup.policy': 'compact' })
  })
  const has = (id: number, value: string): boolean =>
    [...cluster.files(id)].some(([path, bytes]) => path.startsWith(directory) && bytes?.includes(value))
  await cluster.until(() => cluster.ids.every((id) => has(id, 'latest') && !has(id, 'replaced')))
  return cluster.ids.map((id) => has(id, 'keyless'))
}

t.test('every replica keeps them', (t) =>
  SimulatedCluster.run({ brokers: 3, settings }, async (cluster) => {
    await cluster.start()
    t.strictSame(await keptAfterCompaction(cluster, 'orders'), [true, true, true])
    t.strictSame(await cluster.consume('orders'), ['0 keyless', '2 latest'])
  }),
)

t.test('DeleteRecords removes them only if the policy includes delete', (t) =>
  SimulatedCluster.run({ brokers: 3, settings }, async (cluster) => {
    await cluster.start()
    await keptAfterCompaction(cluster, 'orders')
    await cluster.withClient(async (client) => {
      const admin = client.admin()
      const trim = () => admin.deleteRecords([{ topic: 'orders', partition: 0, before: 1 }])
      await t.rejects(trim(), { code: 'POLICY_VIOLATION' })
      const configs = { 'cleanup.policy': 'compact,delete', 'retention.ms': -1, 'retention.bytes': -1 }
      await admin.alterConfigs({ type: 'topic', name: 'orders' }, configs)
      await trim()
    })
    t.strictSame(await cluster.consume('orders'), ['2 latest'])
  }),
)
