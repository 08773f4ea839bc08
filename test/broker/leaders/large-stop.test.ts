// @slow opens over 9,000 replicas
// @release
import t from 'tap'
import { SimulatedCluster } from '../../support/simulated-cluster.ts'
import { keepBusy, startWithTopic, stopMs } from './stopping-cluster.ts'

t.test('a paced stop hands over 1,000 partitions as quickly as a few', (t) =>
  SimulatedCluster.run({ brokers: 3 }, async (cluster) => {
    const { led } = await startWithTopic(cluster, 3100)
    await keepBusy(cluster, 1)
    const ms = await stopMs(cluster, 1)
    t.ok(led.length >= 1000 && ms < 6000, `${led.length} partitions in ${ms} ms`)
    t.same(cluster.eventsOf(1, 'leadership.kept'), [])
    const topics = await cluster.withClient((client) => client.admin().listTopics())
    const leaders = new Set(topics.flatMap(({ partitions }) => partitions.map(({ leader }) => leader)))
    t.same([...leaders].sort(), [2, 3])
  }),
)
