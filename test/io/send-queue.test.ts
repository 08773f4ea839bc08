/**
 * Memory that a socket has been given is not used again before the socket has sent it: responses to clients,
 * frames to other brokers.
 */
import t, { type Test } from 'tap'
import { NodeClock } from '../../src/io/node-clock.ts'
import { NodeNet } from '../../src/io/node-net.ts'
import type { Connection } from '../../src/io/world.ts'
import { Channel } from '../../src/peers/channel.ts'
import { ResponseMemory } from '../../src/server/response-memory.ts'
import { ResponseQueue } from '../../src/server/response-queue.ts'
import { ManualClock } from '../server/world.ts'
import { PoisonedBuffers } from '../support/poisoned-buffers.ts'

const host = '127.0.0.1'
const pieces = 40
const pieceBytes = 300_000
const clock = new NodeClock()

async function pair(t: Test): Promise<{ near: Connection; far: Connection }> {
  const net = new NodeNet()
  let onFar = (_far: Connection): void => {}
  const accepted = new Promise<Connection>((resolve) => (onFar = resolve))
  const listener = await net.listen({ host, port: 0 }, (far) => onFar(far))
  const near = await net.connect({ host, port: listener.port, timeoutMs: 5000 })
  const far = await accepted
  t.teardown(async () => {
    near.destroy()
    far.destroy()
    await listener.close()
  })
  return { near, far }
}

/** Whether all bytes arrive as they were sent. */
function arriveAsSent(far: Connection): Promise<boolean> {
  let at = 0
  let isAsSent = true
  return new Promise((resolve) => {
    far.onData = (chunk) => {
      for (const byte of chunk) isAsSent &&= byte === 1 + Math.floor(at++ / pieceBytes)
      if (!isAsSent || at === pieces * pieceBytes) resolve(isAsSent)
    }
    far.resume()
  })
}

/** More than a socket takes at once, so that memory is released and used again on the way. */
function* numbered(buffers: PoisonedBuffers): Generator<Buffer> {
  for (let piece = 1; piece <= pieces; piece++) yield buffers.take(pieceBytes).fill(piece)
}

t.test('responses are sent unchanged to a slow client', async (t) => {
  const { near, far } = await pair(t)
  far.pause()
  const buffers = new PoisonedBuffers()
  const outbound = new ResponseQueue(near, new ResponseMemory(2 ** 30, new ManualClock()), buffers)
  near.onDrain = () => {
    outbound.drained(clock.monotonic())
    outbound.flush(clock.monotonic())
  }
  for (const piece of numbered(buffers)) {
    outbound.add([piece], [piece])
    outbound.flush(clock.monotonic())
  }
  t.ok(outbound.waitingBytes > 0, 'the reader is behind')
  t.ok(await arriveAsSent(far))
  t.ok(buffers.freeBytes > 0, 'sent memory is used again')
})

t.test('frames are sent unchanged to a slow broker', async (t) => {
  const { near, far } = await pair(t)
  far.pause()
  const buffers = new PoisonedBuffers()
  const owner = { frameReceived: () => {}, channelClosed: () => {} }
  const channel = new Channel(near, { owner, clock, queueBytesMax: 2 ** 30 })
  for (const piece of numbered(buffers))
    channel.send({ pieces: [piece], bytes: pieceBytes, payload: [piece] })
  t.ok(channel.waitingBytes > 0, 'the reader is behind')
  t.ok(await arriveAsSent(far))
  t.ok(buffers.freeBytes > 0, 'sent memory is used again')
})
