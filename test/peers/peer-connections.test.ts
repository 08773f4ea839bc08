import t from 'tap'
import { whole } from '../support/whole.ts'
import { append, batch, connectAll, heartbeat, numbersOf, SimulatedPeers } from './fixture.ts'

t.test('messages to a slow peer are dropped beyond a bound, and sent again when there is room', async (t) => {
  const cluster = new SimulatedPeers()
  const bound = 1 << 20
  const [one, two] = await cluster.pair({ settings: { dataQueueBytesMax: bound, idleTimeoutMs: 60_000 } })
  cluster.net.clog('n1', 'n2', 5000)
  let waitingMax = 0
  for (let i = 0; i < 2000; i++) {
    one.network.send(2, [append(i), heartbeat(i)])
    waitingMax = Math.max(waitingMax, one.network.peers[0]?.waitingBytes ?? 0)
    if (i % 20 === 0) await cluster.clock.advance(1)
  }
  t.ok(
    waitingMax > bound / 2 && waitingMax < bound + 200_000,
    `${waitingMax} bytes of ${2000 * batch.length}`,
  )
  t.equal(one.lost.length, 0, 'the replicas are not told before there is room')
  t.match(one.messagesOf('peer.slow'), whole([/node 2 is too slow/]))
  await cluster.clock.advance(6000)
  t.same(one.lost, [2])
  const dropped = one.network.peers[0]?.droppedMessages ?? 0
  t.equal(two.received.length, 4000 - dropped, 'all others have arrived')
  const appends = two.received.flatMap(({ message }) =>
    message.type === 'appendRequest' ? [message.from] : [],
  )
  t.same(
    appends,
    appends.toSorted((a, b) => a - b),
  )
  t.equal(two.received.length - appends.length, 2000, 'heartbeats have a queue of their own')
  one.network.send(2, [append(7777)])
  await cluster.clock.advance(10)
  t.equal(numbersOf(two).at(-1), 7777)
  await cluster.close(one, two)
})

t.test('heartbeats overtake megabytes of appends (R-28)', async (t) => {
  const cluster = new SimulatedPeers(1, { bytesPerMs: 1000, windowBytes: 65_536 })
  const [one, two] = await cluster.pair({ settings: { idleTimeoutMs: 400 } })
  one.network.send(
    2,
    Array.from({ length: 100 }, (_, i) => append(1000 + i)),
  )
  await cluster.clock.advance(10)
  one.network.send(2, [heartbeat(1)])
  await cluster.clock.advance(250)
  t.ok(numbersOf(two).includes(1), 'it waits for one window of the link at most')
  const some = numbersOf(two).length
  t.ok(some < 50, `after ${some} of 100 appends`)
  await cluster.clock.advance(10_000)
  t.equal(numbersOf(two).length, 101, 'a slow link is not taken for a broken one')
  t.same(one.messagesOf('peer.disconnected'), [])
  await cluster.close(one, two)
})

t.test('a batch that is too large for the peer is reported, and others are sent', async (t) => {
  const cluster = new SimulatedPeers()
  const one = await cluster.node({ id: 1 })
  const two = await cluster.node({ id: 2, settings: { frameBytesMax: 1 << 20 } })
  connectAll([one, two])
  await cluster.clock.advance(100)
  const large = Array.from({ length: 30 }, () => batch)
  for (let i = 0; i < 3; i++) one.network.send(2, [append(1, large), append(2)])
  await cluster.clock.advance(500)
  t.match(one.messagesOf('peer.oversized'), whole([/larger than node 2 accepts/]))
  t.same(numbersOf(two), [2, 2, 2])
  t.ok(one.network.isConnected(2))
  await cluster.close(one, two)
})
