// @slow
/** Brokers inside the process that uses them. */

import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import library from 'kafkajs'
import t from 'tap'
import { Client as LograftClient } from '../../../client/client.ts'
import { NodeNet } from '../../../src/io/node-net.ts'
import { zeroUuid } from '../../../src/protocol/notation.ts'
import { type BrokerEvent, type Cluster, startCluster } from '../../../src/testkit/embedded/embedded.ts'
import { SimDisk } from '../../../src/testkit/world/sim-disk.ts'
import { runExample } from '../../client/pages.ts'
import { Client } from '../../server/fixture.ts'
import { newDirectory } from '../../support/directory.ts'
import { NodeClient } from '../../support/node.ts'
import { whole } from '../../support/whole.ts'

async function connect(cluster: Cluster): Promise<NodeClient> {
  const [host = '', port] = (cluster.bootstrap[0] ?? '').split(':')
  return new NodeClient(
    new Client(await new NodeNet().connect({ host, port: Number(port), timeoutMs: 5000 })),
  )
}

t.test('a process ends by itself once its client and its cluster are closed', async (t) => {
  const program = `
    import { startCluster } from 'lograft'
    import { Client } from 'lograft/client'
    const cluster = await startCluster({ topics: ['orders'] })
    const client = new Client({ bootstrap: cluster.bootstrap })
    await client.producer().send({ topic: 'orders', value: 'paid' })
    for await (const { value } of client.consumer({ topics: ['orders'], from: 'beginning', stopAtEnd: true }))
      console.log(value.toString())
    const stock = await client.table('stock', { initial: () => 0, evolve: (count, event) => count + event })
    console.log(await stock.update('lamp', () => [10]))
    await client.close().then(cluster.stop)`
  t.equal(await runExample(program), 'paid\n10\n')
})

t.test('kafkajs: a consumer group, on a cluster that stops with its block', async (t) => {
  const events: BrokerEvent[] = []
  const onEvent = (event: BrokerEvent) => void events.push(event)
  const cluster = await startCluster({ settings: { 'num.partitions': 3 }, onEvent })
  const kafka = new library.Kafka({ brokers: cluster.bootstrap, logLevel: library.logLevel.NOTHING })
  const producer = kafka.producer({ createPartitioner: library.Partitioners.DefaultPartitioner })
  const consumer = kafka.consumer({ groupId: 'billing', maxWaitTimeInMs: 100 })
  await Promise.all([producer.connect(), consumer.connect()])
  const sent = Array.from({ length: 30 }, (_, n) => `order ${n}`)
  await producer.send({ topic: 'orders', messages: sent.map((value) => ({ key: value, value })) })
  await consumer.subscribe({ topic: 'orders', fromBeginning: true })
  const received: string[] = []
  await new Promise<void>((resolve, reject) => {
    const eachMessage = async ({ message }: { message: { value: Buffer | null } }) => {
      received.push(message.value?.toString() ?? '')
      if (received.length === sent.length) resolve()
    }
    consumer.run({ eachMessage }).catch(reject)
  })
  t.strictSame(received.sort(), sent.sort())
  t.match(
    await kafka.admin().fetchTopicMetadata({ topics: ['orders'] }),
    whole({
      topics: [{ partitions: [{}, {}, {}] }],
    }),
  )
  await Promise.all([producer.disconnect(), consumer.disconnect()])
  await cluster[Symbol.asyncDispose]()
  t.strictSame(
    events.filter(({ level }) => level === 'warn' || level === 'error'),
    [],
  )
})

t.test('clusters are independent, and data in memory is gone after a stop', async (t) => {
  const [one, other] = await Promise.all([startCluster(), startCluster()])
  t.not(one.clusterId, other.clusterId)
  t.not(one.bootstrap[0], other.bootstrap[0])
  const [a, b] = [await connect(one), await connect(other)]
  t.match(await a.createTopic('orders'), /-/)
  t.strictSame((await b.metadata(null)).topics, [])
  t.equal(await a.produce('orders', ['x']), 0)
  await one.stop()
  await one.stop()
  await a.frames.closed
  t.match(await b.createTopic('orders'), /-/, 'the other goes on')
  const third = await startCluster()
  t.strictSame((await (await connect(third)).metadata(null)).topics, [])
  await Promise.all([other.stop(), third.stop()])
})

t.test('dataDir keeps the data', async (t) => {
  const dataDir = newDirectory(t)
  const first = await startCluster({ dataDir })
  const client = await connect(first)
  await client.createTopic('orders')
  await client.produce('orders', ['kept'])
  client.frames.end()
  await t.rejects(startCluster({ dataDir }), { name: 'DataFolderRefused', message: /in use/ })
  await first.stop()
  const second = await startCluster({ dataDir })
  t.equal(second.clusterId, first.clusterId)
  t.match(await (await connect(second)).fetch('orders'), whole({ values: ['kept'] }))
  await second.stop()
})

t.test('invalid options are refused by name', async (t) => {
  await t.rejects(startCluster({ nodes: 0 }), { name: 'RangeError' })
  await t.rejects(startCluster({ nodes: 0 }), { name: 'RangeError', message: /nodes/ })
  await t.rejects(startCluster({ nodes: Number.NaN }), { name: 'RangeError' })
  for (const port of [-1, 1.5, 65_535]) {
    await t.rejects(startCluster({ nodes: 2, port }), { name: 'RangeError', message: /port/ })
  }
  await t.rejects(startCluster({ settings: { 'num.partitons': 3 } }), {
    name: 'Refused',
    message: /'num.partitons' is not a setting; did you mean 'num.partitions'/,
  })
  await t.rejects(startCluster({ settings: { 'num.partitions': 0 } }), { message: /at least 1/ })
})

t.test('a broker whose disk fails stops, and can be started again in the same process', async (t) => {
  let isFailing = false
  const disk = new SimDisk({
    onOperation: ({ kind }) => (isFailing && kind === 'sync' ? { code: 'EIO' } : undefined),
  })
  const cluster = await startCluster({ world: { disk: disk.mount() } })
  const client = await connect(cluster)
  await client.createTopic('orders')
  isFailing = true
  t.equal(await client.produce('orders', ['x']), 'KAFKA_STORAGE_ERROR')
  const [broker] = cluster.brokers
  // A cluster does not keep a test's process alive.
  const keepAlive = setInterval(() => {}, 1000)
  t.teardown(() => clearInterval(keepAlive))
  t.match(await broker?.failed, /^orders-0 has failed/)
  t.equal(broker?.isRunning, false)
  isFailing = false
  await broker?.restart()
  t.type(await (await connect(cluster)).produce('orders', ['x']), 'number')
  await cluster.stop()
})

t.test('deleted data in memory is released', async (t) => {
  setFlagsFromString('--expose-gc')
  const collect = runInNewContext('gc') as () => void
  const cluster = await startCluster()
  const client = await connect(cluster)
  const value = 'x'.repeat(1_000_000)
  const heldBytes = async () => {
    await new Promise((resolve) => setImmediate(resolve))
    collect()
    return process.memoryUsage().arrayBuffers
  }
  const before = await heldBytes()
  for (let round = 0; round < 15; round++) {
    await client.createTopic('brief')
    for (let i = 0; i < 2; i++) await client.produce('brief', [value])
    await client.deleteTopic({ name: 'brief', topicId: zeroUuid })
  }
  // Sockets and pending turns may still hold memory. It is released soon, unlike a leak.
  let grown = (await heldBytes()) - before
  for (let turn = 0; turn < 50 && grown >= 10_000_000; turn++) grown = (await heldBytes()) - before
  t.ok(grown < 10_000_000, `${grown} bytes more after 30 MB`)
  await cluster.stop()
})

t.test('new topics have a replica on each of up to three brokers', async (t) => {
  for (const [nodes, replicas] of [
    [1, 1],
    [2, 2],
    [4, 3],
  ] as const) {
    await using cluster = await startCluster({ nodes })
    await using client = new LograftClient({ bootstrap: cluster.bootstrap })
    await client.producer().send({ topic: 'made-by-its-first-record', value: 'x' })
    await client.admin().createTopics([{ name: 'created' }])
    const topics = await client.admin().listTopics()
    t.strictSame(
      topics.map(({ partitions }) => partitions[0]?.replicas.length),
      [replicas, replicas],
      `${nodes} brokers`,
    )
  }
})
