// @slow waits for throttled copies in real time
/** Reassignments under the throttles that `kafka-reassign-partitions --throttle` sets. */
import t from 'tap'
import { ReplicationThrottle } from '../../../src/broker/leaders/replication-throttle.ts'
import { emptyClusterState } from '../../../src/machines/cluster/state.ts'
import { RealTimeCluster } from '../../support/real-time-cluster.ts'
import { settingsOf } from '../../support/settings.ts'
import { SimulatedCluster } from '../../support/simulated-cluster.ts'

const topic = 'orders'
const bytesPerSecond = 1_000_000

t.test('listed replicas share the rate, and others have none', async (t) => {
  const image = emptyClusterState()
  const configs = new Map([['leader.replication.throttled.replicas', '0:1,1:1']])
  const added = {
    name: topic,
    id: 'id',
    configs,
    placements: [[1], [1], [1]],
    reassignments: new Map(),
    histories: new Map(),
  }
  image.topics.add(added)
  const settings = settingsOf({ 'leader.replication.throttled.rate': 1000 })
  let nowMs = 0
  const throttle = new ReplicationThrottle({
    nodeId: 1,
    clock: { monotonic: () => nowMs },
    settings,
    image,
    leaders: { leaderOf: () => 1 },
  })
  t.equal(throttle.delayMs('id-0', 2), 0)
  throttle.sent('id-0', 2, 500)
  throttle.sent('id-2', 2, 1_000_000)
  t.same([throttle.delayMs('id-1', 3), throttle.delayMs('id-2', 2)], [500, 0])
  nowMs = 400
  t.equal(throttle.delayMs('id-0', 2), 100)
})

t.test('a reassignment copies no faster than the throttle of either side allows', async (t) => {
  const brokers = await RealTimeCluster.start(t, 3, { settings: { appendBytesMax: 100_000 } })
  const client = brokers.client()
  const admin = client.admin()
  await admin.createTopics([{ name: topic, partitions: 1, replicationFactor: 1 }])
  const producer = client.producer({ batchBytesMax: 50_000 })
  const value = Buffer.alloc(50_000)
  await producer.sendAll(Array.from({ length: 40 }, () => ({ topic, partition: 0, value })))

  const move = async (): Promise<number> => {
    const [found] = await admin.describeTopics([topic])
    const from = found?.partitions[0]?.leader ?? 0
    const beganMs = brokers.clock.monotonic()
    await admin.alterPartitionReassignments([{ topic, partition: 0, replicas: [(from % 3) + 1] }])
    await admin.awaitReassignments([{ topic, partition: 0 }])
    return brokers.clock.monotonic() - beganMs
  }
  for (const side of ['leader', 'follower']) {
    await admin.alterConfigs(
      { type: 'broker', name: '' },
      { [`${side}.replication.throttled.rate`]: String(bytesPerSecond) },
    )
    await admin.alterConfigs(
      { type: 'topic', name: topic },
      { [`${side}.replication.throttled.replicas`]: '0:1,0:2,0:3' },
    )
    const tookMs = await move()
    t.ok(tookMs > 1700, `2 MB took ${tookMs} ms (${side})`)
    await admin.alterConfigs(
      { type: 'topic', name: topic },
      { [`${side}.replication.throttled.replicas`]: null },
    )
  }
})

for (const [side, leaders] of [
  ['leader', [1]],
  ['follower', [1, 2]],
] as const) {
  t.test(
    `concurrent moves of small partitions share the ${side}'s rate (${leaders.length} leaders)`,
    async (t) => {
      const brokers = await RealTimeCluster.start(t, 3)
      const client = brokers.client()
      const admin = client.admin()
      const partitions = Array.from({ length: 10 }, (_, partition) => ({ topic, partition }))
      const moveTo = async (targets: readonly number[]): Promise<void> => {
        await admin.alterPartitionReassignments(
          partitions.map((one, at) => ({ ...one, replicas: [targets[at % targets.length] ?? 0] })),
        )
        await admin.awaitReassignments(partitions)
      }
      await admin.createTopics([{ name: topic, partitions: partitions.length, replicationFactor: 1 }])
      await moveTo(leaders)
      const value = Buffer.alloc(20_000)
      await client
        .producer({ batchBytesMax: 25_000 })
        .sendAll(partitions.flatMap((one) => Array.from({ length: 8 }, () => ({ ...one, value }))))
      const prefix = `${side}.replication.throttled`
      await admin.alterConfigs({ type: 'broker', name: '' }, { [`${prefix}.rate`]: String(bytesPerSecond) })
      await admin.alterConfigs({ type: 'topic', name: topic }, { [`${prefix}.replicas`]: '*' })
      const beganMs = brokers.clock.monotonic()
      await moveTo([3])
      const tookMs = brokers.clock.monotonic() - beganMs
      t.ok(tookMs > 1300, `1.6 MB took ${tookMs} ms`)
    },
  )
}

t.test('a voter is not throttled while commits wait for it', (t) =>
  SimulatedCluster.run({ brokers: 3 }, async (cluster) => {
    await cluster.start()
    await cluster.createTopic(topic, 3, { 'leader.replication.throttled.replicas': '*' })
    await cluster.withClient((client) =>
      client
        .admin()
        .alterConfigs({ type: 'broker', name: '' }, { 'leader.replication.throttled.rate': '1000' }),
    )
    await cluster.stop(3)
    await cluster.produce(topic, Array(20).fill('.'.repeat(1000)))
    await cluster.pass(1000)
    await cluster.start(3)
    await cluster.pass(1500)
    cluster.machine(2).kill()
    const beganMs = cluster.clock.monotonic()
    await cluster.produce(topic, ['a'])
    const tookMs = cluster.clock.monotonic() - beganMs
    t.ok(tookMs < 5000, `the commit took ${tookMs} ms; 40 kB take 40 s at the throttled rate`)
  }),
)
