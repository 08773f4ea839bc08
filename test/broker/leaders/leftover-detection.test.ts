// @slow takes more than five seconds
/** A leftover replica is found even if its broker has not restarted, and however long its log is. */
import t from 'tap'
import { hostOf } from '../../support/machine.ts'
import { SimulatedCluster } from '../../support/simulated-cluster.ts'

const topic = 'table'
const options = {
  brokers: 4,
  controllers: 1,
  settings: { appendBytesMax: 1024, 'log.cleaner.backoff.ms': 100, 'auto.leader.rebalance.enable': false },
}
const configs = {
  'cleanup.policy': 'compact',
  'segment.bytes': '1024',
  'delete.retention.ms': '0',
  'min.cleanable.dirty.ratio': '0',
}

async function send(cluster: SimulatedCluster, key: string, value: string | null): Promise<void> {
  await cluster.withClient((client) => client.producer().send({ topic, key, value }))
}

/** The values in the log, without the filler; 'null' for a tombstone. */
async function stored(cluster: SimulatedCluster): Promise<string[]> {
  const values = (await cluster.consume(topic)).map((record) => record.replace(/^\d+ /, ''))
  return values.filter((value) => !value.startsWith('x'))
}

/** Broker 3 leads brokers 1 and 2, and all have the key `gone`. */
async function startLedBy3(cluster: SimulatedCluster): Promise<void> {
  await cluster.start()
  await cluster.createTopic(topic, 1, configs)
  await cluster.reassign(topic, [3])
  await cluster.reassign(topic, [3, 1, 2])
  await send(cluster, 'kept', 'kept')
  await send(cluster, 'gone', 'gone')
  await cluster.pass(500)
}

/** Moves the partition off broker 3, deletes `gone`, and moves it back once the tombstone is removed. */
async function deleteWithout3(cluster: SimulatedCluster): Promise<void> {
  await cluster.reassign(topic, [1, 2])
  await send(cluster, 'gone', null)
  await cluster.until(async () => {
    await send(cluster, 'filler', 'x'.repeat(900))
    return (await stored(cluster)).join() === 'kept'
  })
  await cluster.startReassignment(topic, [1, 2, 3])
}

async function storedOn3(cluster: SimulatedCluster): Promise<string[]> {
  await cluster.withClient((client) => client.admin().awaitReassignments([{ topic, partition: 0 }]))
  await cluster.reassign(topic, [3])
  return await stored(cluster)
}

t.test('a broker that learns of its removal and its return at once copies the whole log', (t) =>
  SimulatedCluster.run(options, async (cluster) => {
    await startLedBy3(cluster)
    cluster.machine(3).pause()
    await cluster.pass(3000)
    await deleteWithout3(cluster)
    cluster.machine(3).resume()
    t.strictSame(await storedOn3(cluster), ['kept'])
  }),
)

t.test('uncommitted records do not make a leftover replica look complete', (t) =>
  SimulatedCluster.run(options, async (cluster) => {
    await startLedBy3(cluster)
    await cluster.withClient(async (client) => {
      const producer = client.producer({ acks: 1, idempotent: false })
      await producer.send({ topic, key: 'filler', value: 'x' })
      for (const id of [1, 2]) cluster.net.cut(hostOf(3), hostOf(id))
      await Promise.all(
        Array.from({ length: 200 }, () => producer.send({ topic, key: 'filler', value: 'x' })),
      )
    })
    await cluster.stop(3)
    await deleteWithout3(cluster)
    cluster.net.healAll()
    await cluster.start(3)
    t.strictSame(await storedOn3(cluster), ['kept'])
  }),
)

t.test('a new replica keeps its partial copy when the leader changes', (t) =>
  SimulatedCluster.run(options, async (cluster) => {
    await startLedBy3(cluster)
    for (let n = 0; n < 20; n++) await send(cluster, `key-${n}`, 'x'.repeat(900))
    await cluster.withClient(async (client) => {
      const admin = client.admin()
      await admin.alterConfigs(
        { type: 'topic', name: topic },
        { 'leader.replication.throttled.replicas': '*' },
      )
      await admin.alterConfigs({ type: 'broker', name: '' }, { 'leader.replication.throttled.rate': '2000' })
    })
    await cluster.startReassignment(topic, [3, 1, 2, 4])
    await cluster.pass(2000)
    cluster.events.length = 0
    cluster.machine(3).kill()
    await cluster.until(() => [1, 2].some((id) => cluster.eventsOf(id, 'partition.moved').length > 0))
    t.strictSame(cluster.eventsOf(4, 'partition.leftover.removed'), [])
  }),
)
