// @slow waits for real elections
/**
 * A transaction whose outcome is decided ends so in every partition, whichever broker fails before the
 * markers.
 */
import t, { type Test } from 'tap'
import { RealTimeCluster } from '../../support/real-time-cluster.ts'
import { ClusterClient } from './cluster-client.ts'
import { TransactionalProducer } from './producer.ts'

const topic = 'events'
const partitions = [0, 1, 2]

const addressesOf = ({ running }: RealTimeCluster, except?: number): string[] =>
  [...running.values()].filter(({ nodeId }) => nodeId !== except).map(({ bootstrap }) => bootstrap)

async function start(t: Test, version: 0 | 2) {
  const brokers = await RealTimeCluster.start(t, 3)
  const admin = brokers.client().admin()
  await admin.createTopics([{ name: topic, partitions: 3, replicationFactor: 3 }])
  const client = new ClusterClient(addressesOf(brokers))
  t.teardown(() => client.close())
  const producer = new TransactionalProducer(client, version)
  t.equal(await producer.init(), 'NONE')
  for (const partition of partitions)
    t.equal(await producer.produce(topic, ['a', 'b'], { partition }), 'NONE')
  const coordinator = await client.coordinator()
  const leaders = await Promise.all(partitions.map((partition) => client.leader(topic, partition)))
  const [leader = 0] = leaders.filter((id) => id !== coordinator)
  return { brokers, client, producer, coordinator, leader, partition: leaders.indexOf(leader) }
}

async function isEnded(client: ClusterClient): Promise<boolean> {
  for (const partition of partitions) if (await client.hasOpenTransaction(topic, partition)) return false
  return true
}

for (const version of [0, 2] as const) {
  t.test(`transaction.version ${version}: the coordinator fails`, async (t) => {
    const { brokers, client, producer, coordinator, leader, partition } = await start(t, version)
    const [from, to] = [`n${coordinator}`, `n${leader}`]
    brokers.net.cut(from, to)
    brokers.net.cut(to, from)
    t.equal(await producer.end(true), 'NONE')
    t.ok(await client.hasOpenTransaction(topic, partition), 'the leader does not get the marker')
    brokers.net.isolate(from)
    const others = new ClusterClient(addressesOf(brokers, coordinator))
    t.teardown(() => others.close())
    await brokers.until(async () => (await others.phase()) === 'CompleteCommit')
    t.not(await others.coordinator(), coordinator)
    brokers.net.healAll()
    await brokers.until(() => isEnded(client))
  })

  t.test(`transaction.version ${version}: the leader of a partition fails`, async (t) => {
    const { brokers, client, producer, leader, partition } = await start(t, version)
    brokers.net.isolate(`n${leader}`)
    t.equal(await producer.end(false), 'NONE')
    const others = new ClusterClient(addressesOf(brokers, leader))
    t.teardown(() => others.close())
    await brokers.until(async () => (await others.phase()) === 'CompleteAbort')
    t.notOk(await others.hasOpenTransaction(topic, partition))
    brokers.net.healAll()
    t.equal(await producer.produce(topic, ['next'], { partition }), 'NONE')
    t.equal(await producer.end(true), 'NONE')
    await brokers.until(() => isEnded(client))
  })
}
