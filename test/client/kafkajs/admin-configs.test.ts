import t from 'tap'
import { startCluster } from '../../../src/testkit/embedded/embedded.ts'
import { adapter } from './libraries.ts'

t.test('a topic that has grown lists its initial number of partitions', async (t) => {
  const name = 'ledger'
  await using cluster = await startCluster({
    topics: [{ name, partitions: 2, configs: { 'cleanup.policy': 'snapshot' } }],
  })
  const admin = new adapter.Kafka({ ...cluster.clientConfig('kafkajs'), logLevel: 0 }).admin()
  await admin.createPartitions({ topicPartitions: [{ topic: name, count: 4 }] })
  const { resources } = await admin.describeConfigs({
    resources: [{ type: adapter.ConfigResourceTypes.TOPIC, name }],
    includeSynonyms: false,
  })
  await admin.disconnect()
  t.match(
    resources[0]?.configEntries.find(({ configName }) => configName === 'lograft.initial.partitions'),
    { configValue: '2', configSource: adapter.ConfigSource.TOPIC_CONFIG },
  )
})
