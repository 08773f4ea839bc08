import t from 'tap'
import type { RequestOrigin } from '../../src/base/request-origin.ts'
import type { Connection } from '../../src/io/world.ts'
import { whole } from '../support/whole.ts'
import { heartbeat, type Node, numbersOf, SimulatedPeers } from './fixture.ts'

const origin = { listener: 'HTTP', principal: 'User:alice', address: '192.0.2.7' }

function serve({ network }: Node) {
  const accepted: { connection: Connection; origin: RequestOrigin }[] = []
  network.serveForwarded({
    acceptForwarded: (connection, origin) => void accepted.push({ connection, origin }),
  })
  return accepted
}

/** Resolves with the connection, or with the error. */
async function forward({ clock }: SimulatedPeers, from: Node, to: number): Promise<unknown> {
  const outcome = from.network.forward(to, origin).catch((error: unknown) => error)
  await clock.advance(50)
  return await outcome
}

t.test(
  'a forwarded connection carries its origin, then plain bytes, and outlasts the idle timeout',
  async (t) => {
    const cluster = new SimulatedPeers()
    const [one, two] = await cluster.pair({ secret: 'shared' })
    const accepted = serve(two)
    const near = (await forward(cluster, one, 2)) as Connection
    await forward(cluster, one, 2)
    t.match(accepted, whole([{ origin }, { origin }]))
    const far = accepted[0]?.connection as Connection
    far.onData = (chunk) => void far.write([Buffer.from(String(chunk).toUpperCase())])
    const received: string[] = []
    near.onData = (chunk) => void received.push(String(chunk))
    await cluster.clock.advance(5000)
    near.write([Buffer.from('request')])
    await cluster.clock.advance(50)
    t.equal(received.join(''), 'REQUEST')
    t.equal(two.network.accepted, 2, 'only the connections for replication remain with the peer listener')
    t.strictSame([one.lost, two.lost], [[], []])
    await cluster.close(one, two)
  },
)

t.test('a forwarded connection that nobody reads does not delay replication', async (t) => {
  const cluster = new SimulatedPeers()
  const [one, two] = await cluster.pair()
  const accepted = serve(two)
  const near = (await forward(cluster, one, 2)) as Connection
  accepted[0]?.connection.pause()
  t.equal(near.write([Buffer.alloc(16 << 20)]), false)
  await cluster.clock.advance(2000)
  one.network.send(2, [heartbeat(7)])
  await cluster.clock.advance(50)
  t.strictSame(numbersOf(two), [7])
  t.ok(near.pendingBytes > 0, 'the writer is held back')
  await cluster.close(one, two)
})

t.test('only a broker of the cluster may forward, and only to one that serves requests', async (t) => {
  const cluster = new SimulatedPeers()
  const [one, two] = await cluster.pair({ secret: 'shared' })
  const refused = { name: 'Faulted', source: 'net' }
  t.match(await forward(cluster, one, 2), refused, 'the peer is still starting')
  t.match(await forward(cluster, one, 9), refused, 'there is no such peer')
  const accepted = serve(two)
  const unregistered = await cluster.node({ id: 3, secret: 'shared' })
  const stranger = await cluster.node({ id: 4, secret: 'guessed' })
  for (const { network } of [unregistered, stranger]) network.setPeers([two.peer])
  await cluster.clock.advance(200)
  t.ok(unregistered.network.isConnected(2))
  t.match(await forward(cluster, unregistered, 2), refused)
  t.match(await forward(cluster, stranger, 2), refused)
  t.strictSame(accepted, [])
  await cluster.close(one, two, unregistered, stranger)
})

t.test('forwarded connections close when the peer is lost', async (t) => {
  const cluster = new SimulatedPeers()
  const [one, two] = await cluster.pair()
  serve(two)
  const near = (await forward(cluster, one, 2)) as Connection
  const faults: unknown[] = []
  near.onClose = (fault) => void faults.push(fault)
  cluster.net.isolate(two.peer.host)
  await cluster.clock.advance(5000)
  t.match(faults, whole([{ source: 'net', message: /no response for/ }]))
  t.equal(faults.length, 1)
  await cluster.close(one, two)
})
