/** Connections to brokers that move or are no longer needed. */
import t from 'tap'
import { parseBootstrap } from '../../../client/base/address.ts'
import { ClientClosed } from '../../../client/base/errors.ts'
import { settingsOf } from '../../../client/base/settings.ts'
import { nodeTransport, type Stream, type Transport } from '../../../client/base/transport.ts'
import { Cluster } from '../../../client/connection/cluster.ts'
import { ApiVersions } from '../../../src/protocol/apis/api-versions.ts'
import { Metadata } from '../../../src/protocol/apis/metadata.ts'
import { whole } from '../../support/whole.ts'
import { createClient } from '../create-client.ts'
import { failure } from '../failure.ts'
import { ScriptedBroker, stall } from '../scripted-broker.ts'

t.test('a connection that opens after its consumer was closed is closed', async (t) => {
  const broker = await ScriptedBroker.listen(t, { orders: 1 })
  const streams: Stream[] = []
  const destroyed = new Set<Stream>()
  const connectTo: Transport['net']['connect'] = async (options) => {
    const stream = await nodeTransport.net.connect(options)
    const destroy = stream.destroy
    stream.destroy = () => {
      destroyed.add(stream)
      destroy()
    }
    streams.push(stream)
    return stream
  }
  const transport = { ...nodeTransport, net: { connect: connectTo } }
  const cluster = new Cluster(settingsOf({ bootstrap: broker.bootstrap, transport }))
  t.teardown(() => cluster.close())
  await cluster.metadata.fetch([], false)
  const [nodeId = -1] = cluster.brokers.nodeIds
  const opening = failure(cluster.brokers.connection(nodeId, 'fetch-0'))
  cluster.brokers.closeConnections('fetch-0', new ClientClosed('consumer'))
  t.match(await opening, { code: 'NETWORK_EXCEPTION', message: /no longer needed/ })
  t.equal(streams.length, 2)
  t.same(
    [...destroyed],
    streams.slice(1),
    'the consumer that wanted it is closed: nobody would ever close it',
  )
})

t.test('when all known brokers have moved, the bootstrap addresses are used again', async (t) => {
  const old = await ScriptedBroker.listen(t, { orders: 1 })
  const front = await ScriptedBroker.listen(t, { orders: 1 })
  // Like a load balancer, the front names the broker behind it.
  let behind = old
  front.on(Metadata, (request) => behind.metadata(request))
  const client = createClient(t, front.bootstrap, { metadataMaxAgeMs: 50 })
  const producer = client.producer()
  await producer.send({ topic: 'orders', value: 'x' })
  t.equal(old.log('orders', 0).records.length, 1)
  behind = await ScriptedBroker.listen(t, { orders: 1 })
  await old.close()
  front.hangUp()
  await producer.send({ topic: 'orders', value: 'y' })
  t.equal(behind.log('orders', 0).records.length, 1)
})

t.test('a consumer in a single call has connections of its own', async (t) => {
  const cluster = new Cluster(settingsOf({ bootstrap: '127.0.0.1:1' }))
  t.teardown(() => cluster.close())
  const first = cluster.nextId()
  const second = await cluster.runInScope('list', { timeoutMs: 1_000 }, async (call) => call.nextId())
  t.not(second, first, 'or the end of the call would close the connections of another consumer')
})

t.test('a local broker gets all Metadata requests, even while another connection is idle', async (t) => {
  const local = await ScriptedBroker.listen(t, { orders: 1 })
  const remote = await ScriptedBroker.listen(t, { orders: 1 })
  const [localBroker] = parseBootstrap(local.bootstrap)
  const [remoteBroker] = parseBootstrap(remote.bootstrap)
  if (localBroker === undefined || remoteBroker === undefined) throw new Error('a broker has no address')
  const transport = { ...nodeTransport, localBroker }
  const cluster = new Cluster(settingsOf({ bootstrap: remote.bootstrap, transport }))
  t.teardown(() => cluster.close())
  cluster.brokers.add({ nodeId: 2, ...remoteBroker })
  await cluster.brokers.connection(2, 'main')
  const responses = await Promise.all([cluster.metadata.fetch([], false), cluster.metadata.fetch([], false)])
  for (const { brokers } of responses) t.match(brokers, whole([localBroker]))
})

t.test('an address that does not respond holds up the others only briefly', async (t) => {
  const broker = await ScriptedBroker.listen(t, { orders: 1 })
  const silent = await ScriptedBroker.listen(t, { orders: 1 })
  let attempts = 0
  silent.on(ApiVersions, () => {
    attempts++
    return stall
  })
  // These random numbers leave the addresses in their order.
  const transport = { ...nodeTransport, random: { float: () => 0.99 } }
  const bootstrap = [silent.bootstrap, broker.bootstrap].join()
  const client = createClient(t, bootstrap, { transport, connectTimeoutMs: 60_000 })
  t.match(await client.admin({ timeoutMs: 5_000 }).listTopics(), whole([{ name: 'orders' }]))
  t.equal(attempts, 1)
})
