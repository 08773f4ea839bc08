/** Brokers that share no quorum hardly ping each other, and still learn soon that one of them is gone. */
import t from 'tap'
import { TrafficMeter } from '../../bench/scale/traffic-meter.ts'
import { whole } from '../support/whole.ts'
import {
  connectAll,
  heartbeat,
  type Node,
  type NodeOptions,
  peerSettings,
  SimulatedPeers,
} from './fixture.ts'

const { idleTimeoutMs } = peerSettings
const quietMs = 20 * idleTimeoutMs

/** Three brokers, of which only 1 and 2 are neighbors. */
async function start(options: Partial<NodeOptions> = {}) {
  const peers = new SimulatedPeers()
  const meter = new TrafficMeter()
  const add = (id: number, neighbors: number[]) =>
    peers.node({
      id,
      settings: { quietMs },
      neighbors: () => new Set(neighbors),
      net: meter.metered(`n${id}`, peers.net.at(`n${id}`)),
      ...options,
    })
  const nodes = [await add(1, [2]), await add(2, [1]), await add(3, [])] as const
  connectAll(nodes)
  await peers.clock.advance(idleTimeoutMs)
  meter.reset()
  return { clock: peers.clock, net: peers.net, meter, nodes }
}

const lossesOf = (nodes: readonly Node[]) => nodes.flatMap((node) => node.messagesOf('peer.disconnected'))

t.test('a connection that nothing depends on stays open with one ping in a long while', async (t) => {
  const { clock, meter, nodes } = await start()
  await clock.advance(3 * quietMs)
  // Two peers, four connections with each, a ping and a pong.
  t.ok(meter.of('n3').messages <= 3 * 2 * 4 * 2, `${meter.of('n3').messages} frames`)
  t.strictSame(lossesOf(nodes), [])
})

t.test('a silent broker is noticed by its neighbor, which tells the others', async (t) => {
  const { clock, net, nodes } = await start()
  net.powerOff('n2')
  await clock.advance(2.5 * idleTimeoutMs)
  t.notOk(nodes[0].network.isConnected(2))
  t.notOk(nodes[2].network.isConnected(2))
})

t.test("without an active controller, a broker that is nobody's neighbor is watched too", async (t) => {
  const { clock, net, nodes } = await start({ hasController: () => false })
  net.powerOff('n3')
  await clock.advance(2 * idleTimeoutMs)
  t.notOk(nodes[0].network.isConnected(3))
})

t.test('a suspicion alone disconnects nobody', async (t) => {
  const { clock, net, nodes } = await start()
  net.cut('n1', 'n2')
  await clock.advance(5 * idleTimeoutMs)
  t.notOk(nodes[0].network.isConnected(2))
  t.strictSame(lossesOf([nodes[2]]), [])
})

t.test('a broker that is cut off finds out that it has lost all others', async (t) => {
  const { clock, net, nodes } = await start()
  net.isolate('n2')
  await clock.advance(2.5 * idleTimeoutMs)
  t.notOk(nodes[1].network.isConnected(3))
})

t.test('a broken quiet connection is found when it is used, or else by its rare ping', async (t) => {
  const { clock, net, nodes } = await start()
  net.powerOff('n3')
  nodes[0].network.send(3, [heartbeat(1)])
  await clock.advance(2 * idleTimeoutMs)
  t.notOk(nodes[0].network.isConnected(3))
  t.ok(nodes[1].network.isConnected(3))
  await clock.advance(quietMs)
  t.notOk(nodes[1].network.isConnected(3))
})

t.test('when one connection turns out to be half-open, the other is checked too', async (t) => {
  const { clock, net, nodes } = await start()
  net.powerOff('n3')
  net.powerOn('n3')
  nodes[0].network.send(3, [heartbeat(1)])
  await clock.advance(idleTimeoutMs)
  t.strictSame(nodes[0].lost, [3, 3])
})

t.test('the others are also told of a neighbor whose connections are reset', async (t) => {
  const { clock, net, nodes } = await start()
  net.powerOff('n2')
  net.powerOn('n2')
  await clock.advance(2.5 * idleTimeoutMs)
  t.notOk(nodes[0].network.isConnected(2))
  t.notOk(nodes[2].network.isConnected(2))
})

t.test('a connection is not quiet while a call waits for its response', async (t) => {
  const { clock, net, nodes } = await start()
  const kind = 9999
  nodes[2].network.handle(kind, () => new Promise(() => {}))
  const errors: unknown[] = []
  nodes[0].network.call(3, kind, Buffer.alloc(0), quietMs).catch((error: unknown) => errors.push(error))
  await clock.advance(idleTimeoutMs)
  net.cut('n1', 'n3')
  await clock.advance(2 * idleTimeoutMs)
  t.match(errors, whole([{ code: 'REQUEST_TIMED_OUT', detail: /connection was lost/ }]))
})

t.test('nor while a forwarded connection depends on it', async (t) => {
  const { clock, net, nodes } = await start()
  nodes[2].network.serveForwarded({ acceptForwarded() {} })
  const opening = nodes[0].network.forward(3, {
    listener: 'HTTP',
    principal: 'User:alice',
    address: 'client',
  })
  await clock.advance(idleTimeoutMs)
  const forwarded = await opening
  const faults: unknown[] = []
  forwarded.onClose = (fault) => void faults.push(fault)
  net.cut('n1', 'n3')
  await clock.advance(2 * idleTimeoutMs)
  t.match(faults, whole([{ source: 'net', message: /no response for/ }]))
})
