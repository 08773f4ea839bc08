/** A server that closes waits until its responses are delivered, but not until its clients close their sides. */
import { once } from 'node:events'
import { connect } from 'node:net'
import { buffer } from 'node:stream/consumers'
import t, { type Test } from 'tap'
import { unrestricted } from '../../src/handlers/access.ts'
import { handler } from '../../src/handlers/handler.ts'
import { NodeNet } from '../../src/io/node-net.ts'
import { SyncGroup } from '../../src/protocol/apis/sync-group.ts'
import { frameOf, startServer } from './fixture.ts'
import { ManualClock, turns } from './world.ts'

const graceMs = 8000
const mebibyte = 1024 * 1024
/** Responds with as many bytes as the request's generation says. */
const bytesAsked = handler(SyncGroup, unrestricted, ({ generationId }) => ({
  errorCode: 0,
  assignment: Buffer.alloc(generationId),
}))
const requestFor = (bytes: number) =>
  frameOf(SyncGroup, 3, { groupId: 'g', generationId: bytes, memberId: 'm', assignments: [] })

/** Returns how long a close takes with a client that has had its response, and never notices the end. */
async function closingMs(responseBytes: number, { keepsSending = false, idleMs = 0 } = {}): Promise<number> {
  const { client, server, clock } = await startServer([bytesAsked])
  const one = await client()
  one.write(requestFor(responseBytes))
  await one.frame()
  one.pause()
  await clock.advance(idleMs)
  let isClosed = false
  void server.close(graceMs).then(() => (isClosed = true))
  await turns()
  let ms = 0
  for (; !isClosed; ms += 50) {
    if (keepsSending) one.write(requestFor(1))
    await turns()
    await clock.advance(50)
    await turns()
  }
  return ms
}

t.test('a client that never closes its side delays a close only briefly', async (t) => {
  t.equal(await closingMs(10), 100)
  t.equal(await closingMs(mebibyte), 2000, 'a large response may still be in the kernel')
  t.equal(await closingMs(mebibyte, { idleMs: 5000 }), 100, 'unless the client has been silent since')
  t.equal(await closingMs(10, { keepsSending: true }), 2000)
  t.equal(await closingMs(mebibyte, { keepsSending: true }), graceMs, 'a reset could drop the response')
})

/** A client on a real socket that has asked for a response, and has not read it. */
async function withUnreadResponse(t: Test, bytes: number) {
  const net = new NodeNet()
  const { server, clock } = await startServer([bytesAsked], {}, { net, clock: new ManualClock() })
  const { port } = await server.listen({ name: 'RAW', protocol: 'PLAINTEXT', host: '127.0.0.1', port: 0 })
  const socket = connect({ host: '127.0.0.1', port, allowHalfOpen: true })
  t.teardown(() => void socket.destroy())
  socket.write(requestFor(bytes))
  await once(socket, 'readable')
  return { server, clock, socket }
}

t.test('a response reaches a client that reads only after the server has closed', async (t) => {
  const bytes = 40_000
  const { server, clock, socket } = await withUnreadResponse(t, bytes)
  let isClosed = false
  void server.close(graceMs).then(() => (isClosed = true))
  while (!isClosed) await clock.advance(50).then(() => turns())
  t.equal((await buffer(socket)).length, bytes + 18)
})

t.test('a large response reaches a client whose further requests were not read', async (t) => {
  const bytes = 16 * mebibyte
  const { server, clock, socket } = await withUnreadResponse(t, bytes)
  const closed = server.close(graceMs)
  await turns()
  socket.write(Buffer.alloc(4 * mebibyte))
  await clock.advance(3000)
  let received = 0
  socket.on('data', (chunk: Buffer) => (received += chunk.length)).resume()
  await once(socket, 'end')
  socket.end()
  await Promise.all([closed, once(socket, 'close')])
  t.equal(received, bytes + 18)
})
