import { pathToFileURL } from 'node:url'
import t, { type Test } from 'tap'
import { type Cluster, type ClusterOptions, startCluster } from '../../../src/testkit/embedded/embedded.ts'
import { untilEvicted } from '../../remote/until-evicted.ts'
import { newDirectory } from '../../support/directory.ts'
import { until } from '../../support/until.ts'
import { whole } from '../../support/whole.ts'
import { clientFor, clusterFor } from './fixture.ts'

const topics = [{ name: 'orders', configs: { 'remote.storage.enable': true, 'local.retention.ms': 0 } }]

async function tieredCluster(t: Test, options: ClusterOptions = { tieredStorage: true }) {
  const cluster = await clusterFor(t, { topics, ...options })
  const client = clientFor(t, cluster)
  const producer = client.producer()
  const send = (value: string) => producer.send({ topic: 'orders', value })
  const read = async (): Promise<string[]> => {
    const values: string[] = []
    for await (const { value } of client.consumer({ topics: ['orders'], from: 'beginning', stopAtEnd: true }))
      values.push(String(value))
    return values
  }
  const evicted = () => untilEvicted(cluster.bootstrap.join(), 'orders', 1)
  return { cluster, send, read, evicted }
}

const uploads = (cluster: Cluster) => cluster.storedObjects().filter(({ key }) => key.endsWith('.log')).length

t.test('an outage holds uploads back, and consumers outlast failed and slow downloads', async (t) => {
  const { cluster, send, read, evicted } = await tieredCluster(t)
  const outage = cluster.faults.failStore()
  await send('a')
  await outage.whenFired()
  t.equal(uploads(cluster), 0)
  outage.undo()
  await evicted()
  t.equal(uploads(cluster), 1)
  const failing = cluster.faults.failStore({ operation: 'get', times: 1 })
  const held = cluster.faults.delayStore({ operation: 'get', ms: Infinity })
  const reading = read()
  await held.whenFired()
  held.undo()
  t.strictSame(await reading, ['a'])
  t.equal(failing.fired, 1)
})

t.test('a checkpoint includes the store', async (t) => {
  const { cluster, send, read, evicted } = await tieredCluster(t)
  await send('a')
  await evicted()
  const checkpoint = await cluster.checkpoint()
  await clientFor(t, cluster).admin().deleteTopics(['orders'])
  await until('the objects are deleted', () => uploads(cluster) === 0)
  await checkpoint.restore()
  t.strictSame(await read(), ['a'])
  t.match(await cluster.records('orders', { encoding: 'utf8' }), whole([{ value: 'a' }]))
})

t.test('brokers in memory share a real directory', async (t) => {
  const settings = {
    'remote.log.storage.system.enable': true,
    'remote.log.manager.task.interval.ms': 20,
    'lograft.remote.url': pathToFileURL(newDirectory(t)).href,
  }
  const { cluster, send, read, evicted } = await tieredCluster(t, { nodes: 3, settings })
  await send('a')
  await evicted()
  await (await cluster.leader('orders')).stop()
  t.strictSame(await read(), ['a'])
  await t.rejects(cluster.checkpoint(), /cannot bring back the objects/)
  t.throws(() => cluster.faults.failStore(), /start it with tieredStorage: true/)
})

t.test('options that cannot be honoured are rejected', async (t) => {
  await t.rejects(startCluster({ tieredStorage: true, dataDir: '/nonexistent' }), /excludes dataDir/)
  const { cluster } = await tieredCluster(t)
  t.throws(() => cluster.faults.failStore({ error: 'missing', operation: 'put' }), /'get' only/)
})
