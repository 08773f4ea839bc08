/** Brokers that move, start late or do not respond. */
import t from 'tap'
import { settingsOf } from '../../../client/base/settings.ts'
import { Cluster } from '../../../client/connection/cluster.ts'
import { Metadata as MetadataCache } from '../../../client/connection/metadata.ts'
import { ApiVersions } from '../../../src/protocol/apis/api-versions.ts'
import { ListGroups } from '../../../src/protocol/apis/list-groups.ts'
import { Metadata } from '../../../src/protocol/apis/metadata.ts'
import { until } from '../../support/until.ts'
import { createClient, createImpatientClient } from '../create-client.ts'
import { failure } from '../failure.ts'
import { loopTransport } from '../loop-transport.ts'
import { ScriptedBroker, stall } from '../scripted-broker.ts'

/** Two brokers, whose node ids follow their order in `nodes`. */
async function twoBrokers(t: Parameters<typeof createClient>[0]) {
  const [a, b] = [
    await ScriptedBroker.listen(t, { orders: 1 }),
    await ScriptedBroker.listen(t, { orders: 1 }),
  ]
  const nodes = [a, b]
  for (const broker of nodes) {
    broker.on(ListGroups, () => ({ errorCode: 0, groups: [] }))
    broker.on(Metadata, (request) => ({
      ...broker.metadata(request),
      brokers: nodes.map(({ port }, i) => ({ nodeId: i + 1, host: '127.0.0.1', port, rack: null })),
    }))
  }
  const cluster = new Cluster(settingsOf({ bootstrap: a.bootstrap, transport: loopTransport(t) }))
  t.teardown(() => cluster.close())
  await cluster.metadata.refresh(['orders'])
  return { a, b, nodes, cluster }
}

t.test('a connection is closed when its broker gets another address', async (t) => {
  const { b, nodes, cluster } = await twoBrokers(t)
  const former = await cluster.connection(1, 'fetch-0')
  nodes.reverse()
  await cluster.metadata.refresh()
  t.equal(former.isOpen, false)
  t.equal((await cluster.connection(1, 'fetch-0')).address, b.bootstrap)
})

t.test(
  'after a lost connection, a request for one broker does not reach the next owner of its address',
  async (t) => {
    const { a, b, nodes, cluster } = await twoBrokers(t)
    const former = await cluster.connection(2, 'main')
    nodes.reverse()
    b.hangUp()
    await until('the connection is lost', () => !former.isOpen)
    await cluster.request(2, ListGroups, {})
    t.strictSame(
      [a, b].map(({ seen }) => seen.some(({ api }) => api === 'ListGroups')),
      [true, false],
    )
  },
)

t.test('a broker that does not respond to Metadata holds up the look-up only briefly', async (t) => {
  const { a, cluster } = await twoBrokers(t)
  a.on(Metadata, () => stall)
  await cluster.metadata.refresh()
  t.ok(cluster.clock.monotonic() < cluster.settings.requestTimeoutMs)
})

t.test('routes stay usable while old metadata are refreshed', async (t) => {
  const broker = await ScriptedBroker.listen(t, { orders: 1 })
  const transport = loopTransport(t)
  const producer = createClient(t, broker.bootstrap, { transport, metadataMaxAgeMs: 50 }).producer()
  await producer.send({ topic: 'orders', value: 'a' })
  // A response would wait behind the stalled one, so the refresh itself is made to hang.
  const refreshes = t.capture(MetadataCache.prototype, 'refresh', () => new Promise(() => {}))
  await transport.clock.pass(60)
  await producer.send({ topic: 'orders', value: 'b' })
  t.equal(refreshes.calls.length, 1)
})

t.test('a first connection that is accepted and closed is retried', async (t) => {
  for (let closes = 1; closes <= 5; closes++) {
    const broker = await ScriptedBroker.listen(t)
    const finalizedFeatures = [{ name: 'transaction.version', minVersionLevel: 2, maxVersionLevel: 2 }]
    broker.on(ApiVersions, (_, { version }) => ({
      ...broker.apiVersions(),
      ...(version >= 3 && { finalizedFeatures }),
    }))
    let left = closes
    broker.onSocket = (socket) => {
      socket.destroy()
      if (--left === 0) broker.onSocket = null
    }
    const cluster = new Cluster(settingsOf({ bootstrap: broker.bootstrap, retryBackoffMs: 1 }))
    t.teardown(() => cluster.close())
    const { features } = await cluster.retry('connect', () => cluster.brokers.anyConnection())
    t.equal(
      features.get('transaction.version'),
      2,
      `the features are known after ${closes} closed connections`,
    )
  }
})

t.test('a port that always closes connections is given up after bootstrapTimeoutMs', async (t) => {
  const broker = await ScriptedBroker.listen(t)
  broker.onSocket = (socket) => socket.once('data', () => socket.destroy())
  const error = await failure(createImpatientClient(t, broker.bootstrap).admin().describeCluster())
  t.match(error, { retriable: true, message: /closed it without responding to the first request/ })
})
