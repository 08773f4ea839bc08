import t from 'tap'
import { beginFrame, endFrame } from '../../src/peers/frames.ts'
import { frameKinds, peerVersions, prefixBytes } from '../../src/protocol/peer/frame.ts'
import { hello, refusalReasons } from '../../src/protocol/peer/handshake.ts'
import { whole } from '../support/whole.ts'
import { clusterId, diskIdOf, heartbeat, SimulatedPeers } from './fixture.ts'

t.test(
  'a broker that another cluster dials by its node id reports that it may have lost its data',
  async (t) => {
    const cluster = new SimulatedPeers()
    const one = await cluster.node({ id: 1 })
    const two = await cluster.node({ id: 2, clusterId: 'c2' })
    one.network.setPeers([two.peer])
    await cluster.clock.advance(1000)
    t.match(
      two.events,
      whole([{ level: 'error', event: 'peer.refused', message: /started without --voters.*stop it/ }]),
    )
  },
)

t.test('a broker with another cluster, disk or secret is refused, and both sides report it', async (t) => {
  const cases: [string, Partial<Parameters<SimulatedPeers['node']>[0]>, RegExp, RegExp][] = [
    [
      'of another cluster',
      { clusterId: 'c2' },
      /it belongs to cluster c2, and this broker to c1/,
      /a different cluster/,
    ],
    [
      'with a different disk (R-32)',
      { diskId: diskIdOf(7) },
      /has disk .*7, but is registered with disk .*2/,
      /a different disk/,
    ],
    ['with another secret', { secret: 'guess' }, /does not know the secret/, /does not know the secret/],
    ['without a secret', {}, /./, /./],
  ]
  for (const [name, options, ours, theirs] of cases) {
    const secret = name.includes('secret') ? 'the secret' : undefined
    const cluster = new SimulatedPeers()
    const one = await cluster.node({ id: 1, ...(secret === undefined ? {} : { secret }) })
    const two = await cluster.node({ id: 2, ...options })
    one.network.setPeers([{ ...two.peer, diskId: diskIdOf(2) }])
    two.network.setPeers([one.peer])
    await cluster.clock.advance(1000)
    one.network.send(2, [heartbeat(1)])
    two.network.send(1, [heartbeat(1)])
    await cluster.clock.advance(1000)
    t.notOk(one.network.isConnected(2) || two.network.isConnected(1), name)
    t.equal(one.received.length + two.received.length, 0)
    t.match(one.messagesOf('peer.refused').join(), ours, name)
    t.match(two.messagesOf('peer.refused').join(), theirs, name)
    for (const node of [one, two]) {
      const all = node.events.map(({ event }) => event)
      t.ok(
        all.length >= 1 && all.length <= 2 && all.every((event) => event === 'peer.refused'),
        `${name}: ${all}`,
      )
    }
    await cluster.close(one, two)
  }
})

t.test('a broker at the address of another one is refused', async (t) => {
  const cluster = new SimulatedPeers()
  const one = await cluster.node({ id: 1 })
  const two = await cluster.node({ id: 2 })
  one.network.setPeers([two.peer, { ...two.peer, id: 5 }])
  two.network.setPeers([one.peer])
  await cluster.clock.advance(3000)
  t.match(
    one.messagesOf('peer.refused'),
    whole([/refuses a broker at n2|node 5 at n2:\d+ refuses this broker: it is not the broker/]),
  )
  t.match(two.messagesOf('peer.refused'), whole([/node 1 expects node 5, and this is 2/]))
  t.ok(one.network.isConnected(2))
  await cluster.close(one, two)
})

t.test('an unknown disk is learned from the first connection, and then required', async (t) => {
  const cluster = new SimulatedPeers()
  const one = await cluster.node({ id: 1, clusterId: '' })
  const two = await cluster.node({ id: 2 })
  one.network.setPeers([{ ...two.peer, diskId: null }])
  two.network.setPeers([one.peer])
  await cluster.clock.advance(100)
  t.ok(one.network.isConnected(2), 'a cluster that has not formed has no id yet')
  t.equal(one.network.diskIdOf(2), diskIdOf(2))
  cluster.net.kill('n2')
  void two.network.close()
  const wiped = await cluster.node({ id: 2, diskId: diskIdOf(8) })
  wiped.network.setPeers([one.peer])
  await cluster.clock.advance(1000)
  t.notOk(one.network.isConnected(2))
  t.match(one.messagesOf('peer.refused').join(), /is registered with disk .*2/)
  one.network.setPeers([wiped.peer])
  await cluster.clock.advance(1000)
  t.ok(one.network.isConnected(2), 'the cluster has told another disk')
  one.network.setPeers([{ ...wiped.peer, diskId: diskIdOf(9) }])
  await cluster.clock.advance(1000)
  t.notOk(one.network.isConnected(2), 'open connections with the wrong disk are closed')
  t.notOk(wiped.network.isConnected(1))
  one.network.setPeers([])
  await cluster.clock.advance(1000)
  t.equal(one.network.peers.length, 0)
  await cluster.close(one, wiped)
})

t.test('brokers with the same secret connect', async (t) => {
  const cluster = new SimulatedPeers()
  const [one, two] = await cluster.pair({ secret: 'correct horse battery staple' })
  t.ok(one.network.isConnected(2) && two.network.isConnected(1))
  await cluster.close(one, two)
})

t.test('two releases use the newest version that both support, or none', async (t) => {
  const cluster = new SimulatedPeers()
  const one = await cluster.node({ id: 1 })
  one.network.setPeers([{ id: 2, host: 'n2', port: 1, diskId: null }])
  const sendHello = async (minVersion: number, maxVersion: number): Promise<Buffer> => {
    const connecting = cluster.net.at('n2').connect({ host: 'n1', port: one.port, timeoutMs: 100 })
    await cluster.clock.advance(5)
    const connection = await connecting
    let answer = Buffer.alloc(0)
    connection.onData = (chunk) => (answer = Buffer.concat([answer, chunk]))
    const writer = beginFrame(frameKinds.hello)
    const versions = { minVersion, maxVersion }
    const ids = { clusterId, nodeId: 2, diskId: diskIdOf(2), to: 1, connectionKind: 0 }
    hello.encode(
      writer,
      {
        ...versions,
        ...ids,
        level: 9,
        maxLevel: 9,
        frameBytesMax: 1 << 20,
        nonce: Buffer.alloc(32),
        host: null,
        port: 0,
      },
      0,
    )
    connection.write(endFrame(writer).pieces)
    await cluster.clock.advance(20)
    return answer
  }
  const welcomed = await sendHello(0, 9)
  t.equal(welcomed[prefixBytes], frameKinds.welcome)
  t.equal(welcomed.readInt16BE(prefixBytes + 1), peerVersions[1])
  const refused = await sendHello(8, 9)
  t.equal(refused[prefixBytes], frameKinds.refusal)
  t.equal(refused[prefixBytes + 1], refusalReasons.version)
  t.match(
    one.messagesOf('peer.refused'),
    whole([/it supports versions 8 to 9 of the peer protocol, and this broker/]),
  )
  await cluster.close(one)
})
