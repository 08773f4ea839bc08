import t from 'tap'
import { SimulatedCluster } from '../storage/simulated-cluster.ts'

const settings = {
  'offsets.topic.num.partitions': 1,
  'offsets.retention.minutes': 1,
  'offsets.retention.check.interval.ms': 1000,
}

t.test('the retention of an offset that is committed right after a stall does not include the stall', (t) =>
  SimulatedCluster.run({ brokers: 1, settings }, async (cluster) => {
    await cluster.start()
    await cluster.createTopic('orders', 1)
    const commit = (groupId: string) =>
      cluster.withClient((client) => client.admin().resetOffsets(groupId, { topics: ['orders'], to: 'end' }))
    const isKept = async (groupId: string) =>
      (await cluster.withClient((client) => client.admin().committedOffsets(groupId))).length > 0
    await commit('before')
    cluster.machine(1).pause()
    await cluster.pass(120_000)
    cluster.machine(1).resume()
    await commit('after')
    await cluster.pass(10_000)
    t.strictSame([await isKept('before'), await isKept('after')], [false, true])
  }),
)
