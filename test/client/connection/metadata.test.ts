/** The cached metadata, when brokers answer with different leader epochs. */
import t from 'tap'
import { settingsOf } from '../../../client/base/settings.ts'
import { nodeTransport } from '../../../client/base/transport.ts'
import { Cluster } from '../../../client/connection/cluster.ts'
import { Metadata } from '../../../src/protocol/apis/metadata.ts'
import { ScriptedBroker } from '../scripted-broker.ts'

t.test('the hint of a leader of a deleted topic does not last', async (t) => {
  const broker = await ScriptedBroker.listen(t, { orders: 1 })
  broker.on(Metadata, (request) => broker.metadata(request))
  let passedMs = 0
  const clock = { ...nodeTransport.clock, monotonic: () => nodeTransport.clock.monotonic() + passedMs }
  const cluster = new Cluster(
    settingsOf({ bootstrap: broker.bootstrap, transport: { ...nodeTransport, clock } }),
  )
  t.teardown(() => cluster.close())
  const { metadata } = cluster
  await metadata.refresh(['orders'])
  const endpoints = [{ nodeId: 2, host: '127.0.0.1', port: broker.port }]
  t.ok(metadata.applyLeaderHint('orders', 0, 1, { leaderId: 2, leaderEpoch: 7, endpoints }))
  await metadata.refresh()
  t.equal(metadata.cachedLeader('orders', 0), 2, 'the response may come from a broker that lags behind')
  passedMs = 5_000
  await metadata.refresh()
  t.equal(metadata.cachedLeader('orders', 0), 1)
})

t.test('a hint that names a different leader of the cached epoch allows no immediate retry', async (t) => {
  const broker = await ScriptedBroker.listen(t, { orders: 1 })
  broker.on(Metadata, (request) => broker.metadata(request))
  const cluster = new Cluster(settingsOf({ bootstrap: broker.bootstrap }))
  t.teardown(() => cluster.close())
  const { metadata } = cluster
  await metadata.refresh(['orders'])
  const endpoints = [2, 3].map((nodeId) => ({ nodeId, host: '127.0.0.1', port: broker.port }))
  t.ok(metadata.applyLeaderHint('orders', 0, 1, { leaderId: 2, leaderEpoch: 7, endpoints }))
  t.ok(metadata.applyLeaderHint('orders', 0, 1, { leaderId: 2, leaderEpoch: 7, endpoints }), 'the same hint')
  t.notOk(metadata.applyLeaderHint('orders', 0, 2, { leaderId: 3, leaderEpoch: 7, endpoints }))
})

t.test('a leader that is not among the brokers is none', async (t) => {
  const broker = await ScriptedBroker.listen(t, { orders: 1 })
  broker.on(Metadata, (request) => broker.metadata(request, 9))
  const cluster = new Cluster(settingsOf({ bootstrap: broker.bootstrap }))
  t.teardown(() => cluster.close())
  await cluster.metadata.refresh(['orders'])
  t.equal(cluster.metadata.cachedLeader('orders', 0), -1)
  await t.rejects(cluster.metadata.leader('orders', 0), { code: 'LEADER_NOT_AVAILABLE', retriable: true })
})

t.test('requests to a listed broker fail at once when its replicas are reported offline', async (t) => {
  const [live, frozen] = [await ScriptedBroker.listen(t, { orders: 1 }), await ScriptedBroker.listen(t, {})]
  let offlineReplicas: number[] = []
  live.on(Metadata, (request) => {
    const { brokers, topics, ...rest } = live.metadata(request)
    return {
      ...rest,
      brokers: [...brokers, { nodeId: 2, host: '127.0.0.1', port: frozen.port, rack: null }],
      topics: topics.map((topic) => ({
        ...topic,
        partitions: topic.partitions.map((partition) => ({ ...partition, offlineReplicas })),
      })),
    }
  })
  const cluster = new Cluster(settingsOf({ bootstrap: live.bootstrap }))
  t.teardown(() => cluster.close())
  await cluster.metadata.refresh(['orders'])
  const connection = await cluster.brokers.connection(2, 'fetch-1')
  offlineReplicas = [2]
  await cluster.metadata.refresh()
  t.equal(connection.isOpen, false)
  const reopened = await cluster.brokers.connection(2, 'fetch-1')
  await cluster.metadata.refresh()
  t.equal(reopened.isOpen, true, 'a broker with one failed disk stays usable')
})
