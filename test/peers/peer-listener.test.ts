import t from 'tap'
import { Refused } from '../../src/base/errors.ts'
import type { Connection } from '../../src/io/world.ts'
import { emptyFrame } from '../../src/peers/frames.ts'
import { UnsupportedCall } from '../../src/peers/unsupported-call.ts'
import { frameKinds } from '../../src/protocol/peer/frame.ts'
import { whole } from '../support/whole.ts'
import { append, connectAll, heartbeat, SimulatedPeers } from './fixture.ts'

async function errorCodeOf(call: Promise<unknown>): Promise<string> {
  return await call.then(
    () => 'answered',
    (refused: Refused) => refused.code,
  )
}

t.test('messages for replicas that are not hosted are counted (R-33)', async (t) => {
  const cluster = new SimulatedPeers()
  const [one, two] = await cluster.pair()
  const other = '00000000-0000-4000-8000-000000000bad-0'
  one.network.send(2, [heartbeat(1), { ...heartbeat(2), replica: other }, { ...append(3), replica: other }])
  await cluster.clock.advance(50)
  t.equal(two.network.unknownReplicas, 2)
  t.equal(two.received.length, 3)
  one.network.send(9, [heartbeat(1)])
  await cluster.close(one, two)
})

t.test('an unknown broker may ask to join, and nothing else', async (t) => {
  const cluster = new SimulatedPeers()
  const one = await cluster.node({ id: 1 })
  const three = await cluster.node({ id: 3 })
  one.network.handle(1, async () => Buffer.from('welcome'), { allowUnknownPeers: true })
  one.network.handle(2, async () => Buffer.from('secret'))
  one.network.setPeers([])
  three.network.setPeers([one.peer])
  await cluster.clock.advance(1000)
  t.ok(three.network.isConnected(1))
  const asked = three.network.call(1, 1, Buffer.alloc(0), 1000)
  const refused = three.network.call(1, 2, Buffer.alloc(0), 1000).catch((error: unknown) => error)
  three.network.send(1, [heartbeat(1)])
  await cluster.clock.advance(100)
  t.equal(String(await asked), 'welcome')
  t.match(await refused, { code: 'UNSUPPORTED_VERSION', detail: 'requests of kind 2 are not served' })
  t.type(await refused, UnsupportedCall)
  t.same(one.received, [], 'messages of an unknown broker are not delivered')
  one.network.setPeers([three.peer])
  await cluster.clock.advance(1000)
  three.network.send(1, [heartbeat(2)])
  await cluster.clock.advance(100)
  t.equal(one.received.length, 1, 'once the broker is known, they are')
  await cluster.close(one, three)
})

t.test('connections with other protocols, too large frames or no handshake are closed', async (t) => {
  const cluster = new SimulatedPeers()
  const one = await cluster.node({ id: 1 })
  const connect = async (bytes: Buffer): Promise<{ connection: Connection; closedMs: () => number }> => {
    const connecting = cluster.net.at('n9').connect({ host: 'n1', port: one.port, timeoutMs: 100 })
    await cluster.clock.advance(5)
    const connection = await connecting
    let closedMs = -1
    connection.onClose = () => (closedMs = cluster.clock.monotonic())
    connection.write([bytes])
    return { connection, closedMs: () => closedMs }
  }
  const huge = Buffer.from(emptyFrame(frameKinds.hello).pieces[0] ?? [])
  huge.writeInt32BE(100 << 20, 0)
  const invalid = [
    await connect(Buffer.from('GET / HTTP/1.1\r\nHost: n1\r\n\r\n')),
    await connect(Buffer.alloc(5000)),
    await connect(huge),
    await connect(Buffer.from(emptyFrame(frameKinds.ping).pieces[0] ?? [])),
  ]
  await cluster.clock.advance(20)
  t.ok(invalid.every(({ closedMs }) => closedMs() > 0))
  t.equal(one.messagesOf('peer.frame').length, 2, one.messagesOf('peer.frame').join())
  const silent = await connect(Buffer.alloc(3))
  await cluster.clock.advance(300)
  t.equal(silent.closedMs(), -1)
  await cluster.clock.advance(400)
  t.ok(silent.closedMs() > 0)
  t.equal(one.network.accepted, 0)
  await cluster.close(one)
})

t.test('at the limit of connections, those without a handshake make room for brokers', async (t) => {
  const cluster = new SimulatedPeers()
  const one = await cluster.node({ id: 1, settings: { connectionsMax: 6, connectTimeoutMs: 60_000 } })
  const two = await cluster.node({ id: 2 })
  for (let i = 0; i < 20; i++) {
    void cluster.net.at('n9').connect({ host: 'n1', port: one.port, timeoutMs: 100 })
    await cluster.clock.advance(1)
  }
  t.equal(one.network.accepted, 6)
  connectAll([one, two])
  await cluster.clock.advance(200)
  t.ok(two.network.isConnected(1))
  t.equal(one.network.accepted, 6)
  await cluster.close(one, two)
})

t.test('requests are answered, refused, or time out', async (t) => {
  const cluster = new SimulatedPeers(1, { delayMs: 1 })
  const [one, two] = await cluster.pair({ settings: { callsMax: 3, frameBytesMax: 2 << 20 } })
  two.network.handle(1, async (from, payload) => Buffer.from(`${from}:${payload}`))
  two.network.handle(2, async (_, payload) => {
    if (payload.length === 0) throw new TypeError('a bug')
    throw new Refused('NOT_CONTROLLER', 'node 3 is')
  })
  const asked: Buffer[] = []
  two.network.handle(3, (_, payload) => {
    asked.push(payload)
    return new Promise<never>(() => {})
  })
  const ask = async (kind: number, payload: Buffer | string, timeoutMs = 500): Promise<Buffer> => {
    const answer = one.network.call(2, kind, Buffer.from(payload), timeoutMs)
    answer.catch(() => {})
    await cluster.clock.advance(50)
    return await answer
  }
  t.equal((await ask(1, 'hello')).toString(), '1:hello')
  const large = Buffer.alloc(1 << 20, 7)
  t.equal((await ask(1, large)).length, large.length + 2, 'in both directions')
  t.equal(await errorCodeOf(ask(2, 'x')), 'NOT_CONTROLLER')
  t.equal(await errorCodeOf(ask(2, '')), 'UNKNOWN_SERVER_ERROR')
  t.match(two.messagesOf('peer.call.failed'), whole([/a request of kind 2 from node 1 has failed .*: a bug/]))
  t.equal(await errorCodeOf(ask(7, '')), 'UNSUPPORTED_VERSION')
  two.network.handle(4, async () => Buffer.alloc(3 << 20))
  t.equal(await errorCodeOf(ask(4, '')), 'MESSAGE_TOO_LARGE')
  two.network.handle(5, () => {
    throw new RangeError('at once')
  })
  t.equal(await errorCodeOf(ask(5, '')), 'UNKNOWN_SERVER_ERROR')
  t.equal(await errorCodeOf(one.network.call(2, 1, Buffer.alloc(2 << 20), 500)), 'MESSAGE_TOO_LARGE')
  t.equal(await errorCodeOf(one.network.call(5, 1, Buffer.alloc(1), 500)), 'BROKER_NOT_AVAILABLE')

  const start = cluster.clock.monotonic()
  const late = one.network
    .call(2, 3, Buffer.from('late'), 200)
    .catch((refused: Refused) => `${refused.code} ${cluster.clock.monotonic() - start}`)
  await cluster.clock.advance(1000)
  t.match(await late, /REQUEST_TIMED_OUT 200/)
  t.equal(asked.length, 1)

  const waiting = [1, 2, 3].map(() => errorCodeOf(one.network.call(2, 3, Buffer.from('w'), 60_000)))
  t.equal(await errorCodeOf(one.network.call(2, 1, Buffer.alloc(1), 500)), 'THROTTLING_QUOTA_EXCEEDED')
  await cluster.clock.advance(50)
  t.equal(
    asked.length,
    3,
    'the other broker has a limit of its own, and the request that timed out still counts there',
  )
  cluster.net.reset('n1', 'n2')
  await cluster.clock.advance(10)
  t.same((await Promise.all(waiting)).toSorted(), [
    'REQUEST_TIMED_OUT',
    'REQUEST_TIMED_OUT',
    'THROTTLING_QUOTA_EXCEEDED',
  ])
  cluster.net.isolate('n2')
  await cluster.clock.advance(2000)
  t.equal(
    await errorCodeOf(one.network.call(2, 1, Buffer.alloc(1), 500)),
    'BROKER_NOT_AVAILABLE',
    'the request was not sent',
  )
  await cluster.close(one, two)
  t.equal(cluster.clock.pendingTimers, 0)
})
