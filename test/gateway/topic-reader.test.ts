/** A reader whose broker has not heard of an election yet. */
import t from 'tap'
import { CancellationScope } from '../../client/base/cancellation-scope.ts'
import { nodeTransport } from '../../client/base/transport.ts'
import { anonymous } from '../../src/base/request-origin.ts'
import { Gateway } from '../../src/gateway/gateway.ts'
import { GatewayClient } from '../../src/gateway/gateway-client.ts'
import { nodeWorld } from '../../src/io/node-world.ts'
import { RealTimeCluster } from '../support/real-time-cluster.ts'

t.test('a former leader does not serve it as a follower', async (t) => {
  const brokers = await RealTimeCluster.start(t, 2, {
    controllers: 1,
    settings: { 'lograft.election.timeout.ms': 1500 },
  })
  const direct = brokers.client()
  const admin = direct.admin()
  await admin.createTopics([{ name: 'orders', replicationFactor: 2 }])
  await direct.producer().send({ topic: 'orders', value: 'a' })
  const describe = async () => {
    const [topic] = await admin.describeTopics(['orders'])
    const { leader = -1, leaderEpoch = -1, inSync = [] } = topic?.partitions[0] ?? {}
    return { id: topic?.topicId ?? '', leaderId: leader, epoch: leaderEpoch, inSync }
  }
  await brokers.until(async () => (await describe()).inSync.length === 2)
  let view = await describe()
  const [from, to] = [view.leaderId, 3 - view.leaderId]
  await admin.transferLeadership([{ topic: 'orders', partition: 0, from, to, replicas: [from, to] }])
  await direct.producer().send({ topic: 'orders', value: 'b' })

  const world = nodeWorld()
  const addresses = new Map((await admin.describeCluster()).brokers.map((one) => [one.nodeId, one]))
  const gateway = new Gateway(
    {
      nodeId: 3,
      world,
      image: { brokers: addresses, topics: { byName: () => ({}) } },
      endpoint: (nodeId) => addresses.get(nodeId),
      forwarding: {
        forward: (peer) =>
          world.net.connect({ host: '127.0.0.1', port: addresses.get(peer)?.port ?? 0, timeoutMs: 5000 }),
      },
    },
    { acceptLocal: (connection) => connection.destroy() },
    {
      find: (name) => ({ name, id: view.id, partitionCount: 1 }),
      leaderOf: () => view,
      rulesOf: () => undefined,
    },
  )
  const origin = { listener: 'HTTP', principal: anonymous, address: '127.0.0.1' }
  const client = new GatewayClient(gateway, {
    origin,
    clientId: 'test',
    event: 'http.client',
    onEvent: () => {},
  })
  const scope = new CancellationScope(nodeTransport.clock)
  t.teardown(async () => {
    scope.cancel(new Error('the test has ended'))
    await client.close()
  })
  const reader = await client.openTopic('orders', 'read_uncommitted', scope)
  const part = { partition: 0, offset: 0, maxBytes: 1024 }
  const pollAtFormerLeader = async () => (await reader.poll(from, [part])).errors.get(part)?.code

  t.equal(await pollAtFormerLeader(), 'FENCED_LEADER_EPOCH')
  const fetched = reader.fetch([part])
  view = await describe()
  t.match((await fetched).get(part), { bytes: Buffer }, 'a fetch continues at the new leader')
  t.equal(await pollAtFormerLeader(), 'NOT_LEADER_OR_FOLLOWER', "the new leader's epoch is not sent to it")
})
