// @slow
/** Two brokers on a simulated network that delays, cuts and damages what they send. */
import t from 'tap'
import type { Net } from '../../src/io/world.ts'
import { batchOf } from '../replica/fixture.ts'
import { whole } from '../support/whole.ts'
import { append, connectAll, heartbeat, numbersOf, peerSettings, SimulatedPeers } from './fixture.ts'

t.test('messages arrive in order on each connection', async (t) => {
  const cluster = new SimulatedPeers(1, { delayMs: 1, jitterMs: 5 })
  const [one, two] = await cluster.pair()
  t.ok(one.network.isConnected(2) && two.network.isConnected(1))
  for (let i = 0; i < 50; i++) {
    one.network.send(2, [heartbeat(i), append(1000 + i), heartbeat(i + 100)])
    two.network.send(1, [heartbeat(i)])
    await cluster.clock.advance(i % 4)
  }
  await cluster.clock.advance(200)
  const numbers = numbersOf(two)
  t.same(
    numbers.filter((at) => at >= 1000),
    Array.from({ length: 50 }, (_, i) => 1000 + i),
  )
  t.same(
    numbers.filter((at) => at < 1000),
    Array.from({ length: 50 }, (_, i) => [i, i + 100]).flat(),
  )
  t.same(
    numbersOf(one),
    Array.from({ length: 50 }, (_, i) => i),
  )
  t.ok(two.received.every(({ from }) => from === 1))
  t.same(one.messagesOf('peer.connected'), ['connected to node 2'])
  t.equal(cluster.net.connections, 8, 'two connections from each broker, with two ends')
  await cluster.clock.advance(10_000)
  t.ok(one.network.isConnected(2), 'idle connections stay open')
  await cluster.close(one, two)
  t.equal(cluster.net.connections, 0)
  t.equal(cluster.clock.pendingTimers, 0, 'no timer is left')
  t.same(
    one.events.map(({ event }) => event),
    ['peer.connected'],
  )
})

t.test('a broken connection is opened again, and the replicas are told', async (t) => {
  for (let seed = 1; seed <= 20; seed++) {
    const cluster = new SimulatedPeers(seed, { delayMs: 1, jitterMs: 3, chunkBytesMax: 20_000 })
    const [one, two] = await cluster.pair()
    one.network.send(2, [append(1), append(2)])
    await cluster.clock.advance(seed % 4)
    cluster.net.reset('n1', 'n2')
    await cluster.clock.advance(300)
    t.ok(one.network.isConnected(2) && two.network.isConnected(1), `seed ${seed}`)
    t.ok(one.lost.includes(2) && two.lost.includes(1))
    t.equal(one.messagesOf('peer.disconnected').length, 1, 'reported once')
    two.received.length = 0
    one.network.send(2, [append(7), heartbeat(8)])
    await cluster.clock.advance(100)
    t.same(numbersOf(two).toSorted(), [7, 8])
    await cluster.close(one, two)
  }
})

t.test('a stopped process is reported as such, an unreachable one is not', async (t) => {
  const cluster = new SimulatedPeers()
  const [one, two] = await cluster.pair()
  cluster.net.cut('n1', 'n2')
  await cluster.clock.advance(10_000)
  t.same(one.refused, [], 'the process may still run')
  cluster.net.healAll()
  await cluster.clock.advance(3000)
  t.ok(one.network.isConnected(2))
  cluster.net.kill('n2')
  void two.network.close()
  await cluster.clock.advance(200)
  t.same(new Set(one.refused), new Set([2]), 'its address refuses connections')
  await cluster.close(one)
})

t.test('a link that fails in one direction closes the connections, which open again later', async (t) => {
  for (const directions of [
    [true, false],
    [false, true],
    [true, true],
  ]) {
    const cluster = new SimulatedPeers()
    const [one, two] = await cluster.pair()
    if (directions[0]) cluster.net.cut('n1', 'n2')
    if (directions[1]) cluster.net.cut('n2', 'n1')
    await cluster.clock.advance(2 * peerSettings.idleTimeoutMs)
    t.notOk(one.network.isConnected(2) || two.network.isConnected(1), 'TCP needs both directions')
    t.equal(one.messagesOf('peer.disconnected').length, 1)
    t.match(one.messagesOf('peer.disconnected')[0], /no response for 400 ms/)
    one.network.send(2, [heartbeat(1)])
    cluster.net.healAll()
    one.lost.length = 0
    await cluster.clock.advance(1500)
    t.ok(one.network.isConnected(2) && two.network.isConnected(1))
    t.same(one.lost, [2], 'the replicas can send again what was dropped')
    t.equal(two.received.length, 0)
    await cluster.close(one, two)
  }
})

t.test('a broker that comes back at another address is found again', async (t) => {
  const cluster = new SimulatedPeers()
  const [one, two] = await cluster.pair()
  cluster.net.powerOff('n2')
  void two.network.close()
  await cluster.clock.advance(2000)
  t.notOk(one.network.isConnected(2))
  t.match(one.messagesOf('peer.unreachable'), whole([/node 2 at n2:\d+ cannot be reached.*: ETIMEDOUT/]))
  cluster.net.powerOn('n2')
  const again = await cluster.node({ id: 2 })
  t.not(again.port, two.port)
  again.network.setPeers([one.peer])
  await cluster.clock.advance(500)
  t.ok(again.network.isConnected(1))
  t.ok(one.network.isConnected(2), 'the handshake has told its new address')
  one.network.setPeers([again.peer])
  await cluster.clock.advance(500)
  t.ok(one.network.isConnected(2), 'open connections stay')
  await cluster.close(one, again)
})

/** Changes one byte of what the connection with this number sends. */
function damaging(net: Net, at: { connection: number; byte: number }): Net {
  let connections = 0
  return {
    listen: (options, onConnection, onFault) => net.listen(options, onConnection, onFault),
    connect: async (options) => {
      const connection = await net.connect(options)
      if (connections++ !== at.connection) return connection
      let sent = 0
      const write = connection.write.bind(connection)
      connection.write = (buffers) => {
        const bytes = Buffer.concat(buffers)
        const index = at.byte - sent
        sent += bytes.length
        if (index >= 0 && index < bytes.length) bytes[index] = (bytes[index] ?? 0) ^ 0x10
        return write([bytes])
      }
      return connection
    },
  }
}

t.test('a damaged byte closes the connection, which is opened again', async (t) => {
  const small = append(1, [batchOf('one')])
  for (const connection of [0, 1]) {
    // After the handshake the bytes are those that message-codec.test.ts damages one by one.
    let byte = 0
    for (let wasDamaged = true; wasDamaged; byte += connection === 0 ? 1 : 5) {
      const cluster = new SimulatedPeers(byte + 1)
      const one = await cluster.node({ id: 1, net: damaging(cluster.net.at('n1'), { connection, byte }) })
      const two = await cluster.node({ id: 2 })
      connectAll([one, two])
      await cluster.clock.advance(10)
      for (let i = 1; i <= 3; i++) one.network.send(2, [heartbeat(i), small])
      await cluster.clock.advance(10)
      const reasons = [...one.messagesOf('peer.frame'), ...two.messagesOf('peer.frame')]
      wasDamaged = reasons.length > 0
      if (reasons.length > 1) t.fail(`connection ${connection}, byte ${byte}: ${reasons.join('; ')}`)
      if (wasDamaged) {
        await cluster.clock.advance(100)
        two.received.length = 0
        one.network.send(2, [heartbeat(9)])
        await cluster.clock.advance(10)
        if (numbersOf(two).join() !== '9')
          t.fail(`connection ${connection}, byte ${byte}: it is not opened again`)
      }
      await cluster.close(one, two)
    }
    t.ok(byte > 250, `${byte} bytes of connection ${connection}`)
  }
})
