// @slow opens over 9,000 replicas
import t from 'tap'
import { ReplicaHost } from '../../../src/replica/replica-host.ts'
import { SimulatedCluster } from '../../support/simulated-cluster.ts'
import { keepBusy, startWithTopic, stopMs } from './stopping-cluster.ts'

t.test('a paced stop hands over 1,000 partitions as quickly as a few', (t) =>
  SimulatedCluster.run({ brokers: 3 }, async (cluster) => {
    const { led } = await startWithTopic(cluster, 3100)
    await keepBusy(cluster, 1)
    const steps = t.capture(
      ReplicaHost.prototype,
      'stepLiveness',
      Reflect.get(ReplicaHost.prototype, 'stepLiveness'),
    )
    const ms = await stopMs(cluster, 1)
    const wakings = steps().filter(({ args: [{ type }] }) => type === 'sessionEnded').length
    t.equal(wakings, 0, 'no broker has woken all its idle partitions')
    t.ok(led.length >= 1000 && ms < 6000, `${led.length} partitions in ${ms} ms`)
    t.same(cluster.eventsOf(1, 'leadership.kept'), [])
    const topics = await cluster.withClient((client) => client.admin().listTopics())
    const leaders = new Set(topics.flatMap(({ partitions }) => partitions.map(({ leader }) => leader)))
    t.same([...leaders].sort(), [2, 3])
  }),
)
