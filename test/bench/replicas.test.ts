import t from 'tap'
import { restoreLeaders } from '../../bench/production/replicas.ts'
import { type Admin, BrokerRefused, type KafkaError, PartialFailure } from '../../client/client.ts'

/** Broker 2 leads in place of broker 1, and the first election fails with `refusal`. */
function clusterThatRefusesOnce(refusal: KafkaError) {
  const partition = { index: 0, leader: 2, replicas: [1, 2] }
  let elections = 0
  const admin = {
    listTopics: async () => [{ name: 'orders', partitions: [partition] }],
    electLeaders: async () => {
      if (elections++ === 0) throw new PartialFailure([refusal])
      partition.leader = 1
    },
  }
  return { admin: admin as unknown as Admin, partition }
}

t.test('an election is repeated when the partition is between two leaders', async (t) => {
  const { admin, partition } = clusterThatRefusesOnce(
    new BrokerRefused('PREFERRED_LEADER_NOT_AVAILABLE', 'orders-0'),
  )
  await restoreLeaders(admin)
  t.equal(partition.leader, 1)
})

t.test('any other failure of an election ends the benchmark', async (t) => {
  const { admin } = clusterThatRefusesOnce(new BrokerRefused('CLUSTER_AUTHORIZATION_FAILED', 'orders-0'))
  await t.rejects(restoreLeaders(admin), { code: 'CLUSTER_AUTHORIZATION_FAILED' })
})
