// @needs debian
// @release
/** A compacted topic as its users see it: other clients read the latest value of each key, and reach the end. */
import library from 'kafkajs'
import t, { type Test } from 'tap'
import { Client } from '../../../client/client.ts'
import { type BrokerEvent, type Cluster, startCluster } from '../../../src/testkit/embedded/embedded.ts'
import { until } from '../../support/until.ts'
import { whole } from '../../support/whole.ts'
import { kcat, missing } from '../../wire/clients.ts'

const topic = 'accounts'
const keys = 40
const rounds = 50
/** A key that is written in every round, one that is deleted in the end, and one that is written only once. */
const latest: readonly (readonly [key: string, value: string | null])[] = [
  ['once', 'first'],
  ...Array.from({ length: keys }, (_, n) => [`key-${n}`, n === 7 ? null : `${rounds - 1}`] as const),
  ['end', 'x'],
]

/** A cluster in which every replica has compacted the topic at least once. */
async function startCompacted(t: Test, nodes: number): Promise<{ cluster: Cluster; client: Client }> {
  const compactedBy = new Set<number>()
  const cluster = await startCluster({
    nodes,
    settings: { 'log.cleaner.backoff.ms': 20, 'auto.leader.rebalance.enable': false },
    onEvent: ({ event, partition }: BrokerEvent, nodeId) => {
      if (event === 'log.compacted' && partition === `${topic}-0`) compactedBy.add(nodeId)
    },
  })
  t.teardown(() => cluster.stop())
  const client = new Client({ bootstrap: cluster.bootstrap.join(',') })
  t.teardown(() => client.close())
  const configs = { 'cleanup.policy': 'compact', 'min.cleanable.dirty.ratio': '0', 'segment.bytes': '8192' }
  await client.admin().createTopics([{ name: topic, partitions: 1, configs }])
  const producer = client.producer({ lingerMs: 0 })
  await producer.send({ topic, key: 'once', value: 'first' })
  for (let round = 0; round < rounds; round++) {
    const value = (n: number) => (n === 7 && round === rounds - 1 ? null : String(round))
    await Promise.all(
      Array.from({ length: keys }, (_, n) => producer.send({ topic, key: `key-${n}`, value: value(n) })),
    )
  }
  // The active segment is not compacted, so a large last record gets one of its own.
  await producer.send({ topic, key: 'end', value: 'x', headers: { padding: 'x'.repeat(8192) } })
  await until('every replica has compacted its log', () => compactedBy.size === nodes)
  return { cluster, client }
}

t.test('kafkajs and kcat read the latest value of each key', { skip: missing('kcat') }, async (t) => {
  const { cluster } = await startCompacted(t, 1)
  await until('only those are left', async () => (await readWithKafkajs(cluster)).length === latest.length)
  t.strictSame(await readWithKafkajs(cluster), latest)
  const { stdout } = await kcat(cluster.bootstrap[0] ?? '', [
    '-C',
    '-e',
    '-q',
    '-t',
    topic,
    '-Z',
    '-f',
    '%k=%s\n',
  ])
  const lines = latest.map(([key, value]) => `${key}=${value ?? 'NULL'}`)
  t.strictSame(stdout.toString().trimEnd().split('\n'), lines)
})

t.test('every replica serves the same records, although each compacts its own log', async (t) => {
  const { cluster, client } = await startCompacted(t, 3)
  const admin = client.admin()
  const partitionOf = async () => {
    const [partition] = (await admin.describeTopics([topic]))[0]?.partitions ?? []
    if (partition === undefined) throw new Error('the topic has a partition')
    return partition
  }
  for (const to of [1, 2, 3]) {
    const { leader: from, replicas } = await partitionOf()
    if (from !== to) await admin.transferLeadership([{ topic, partition: 0, from, to, replicas }])
    await until('it leads', async () => (await partitionOf()).leader === to)
    await until('only those are left', async () => (await readWithKafkajs(cluster)).length === latest.length)
    t.strictSame(await readWithKafkajs(cluster), latest, `broker ${to}`)
    t.match(
      await admin.listOffsets([{ topic, partition: 0, at: 'end' }]),
      whole([{ offset: keys * rounds + 2 }]),
    )
  }
})

async function readWithKafkajs(cluster: Cluster): Promise<(readonly [string, string | null])[]> {
  const kafka = new library.Kafka({ brokers: cluster.bootstrap, logLevel: library.logLevel.NOTHING })
  const consumer = kafka.consumer({ groupId: `reader-${Math.random()}`, maxWaitTimeInMs: 50 })
  await consumer.connect()
  await consumer.subscribe({ topic, fromBeginning: true })
  const received: (readonly [string, string | null])[] = []
  await new Promise<void>((resolve, reject) => {
    const eachMessage = async ({
      message: { key, value },
    }: {
      message: { key: Buffer | null; value: Buffer | null }
    }) => {
      received.push([key?.toString() ?? '', value?.toString() ?? null])
      if (key?.toString() === 'end') resolve()
    }
    consumer.run({ eachMessage }).catch(reject)
  })
  await consumer.disconnect()
  return received
}
