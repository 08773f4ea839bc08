/** Brokers that fail in the middle of a reassignment. */
import t from 'tap'
import { RealTimeCluster } from '../../support/real-time-cluster.ts'
import { whole } from '../../support/whole.ts'

t.test('a broker starts while its move to a single replica needs a broker that is away', async (t) => {
  const brokers = await RealTimeCluster.start(t, 3)
  const admin = brokers.client(1).admin()
  const partition = { topic: 'orders', partition: 0 }
  await admin.createTopics([{ name: partition.topic, partitions: 1, replicationFactor: 1 }])
  await admin.alterPartitionReassignments([{ ...partition, replicas: [3] }])
  await admin.awaitReassignments([partition])
  await brokers.stop(2)
  let isJoint = false
  await brokers.start(2, {
    onEvent: ({ event, message }) => {
      if (event !== 'replica.voters' || !/^3\S* to 2/.test(message)) return
      brokers.net.isolate('n3')
      isJoint = true
    },
  })
  await admin.alterPartitionReassignments([{ ...partition, replicas: [2] }])
  await brokers.until(() => isJoint)
  await brokers.stop(2)

  const starting = brokers.start(2)
  await t.resolves(brokers.until(() => brokers.running.has(2)))
  brokers.net.healAll()
  await starting
  await admin.awaitReassignments([partition])
  t.match(await admin.describeTopics([partition.topic]), whole([{ partitions: [{ replicas: [2] }] }]))
})
