/** The bounds of handshakes, and the connection that results from one. */
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import t, { type Test } from 'tap'
import { NodeDisk } from '../../../src/io/node-disk.ts'
import { NodeNet } from '../../../src/io/node-net.ts'
import type { Connection } from '../../../src/io/world.ts'
import { Handshakes, handshakeTimeoutMs } from '../../../src/security/tls/handshakes.ts'
import { TlsContext } from '../../../src/security/tls/tls-context.ts'
import { ResponseMemory } from '../../../src/server/response-memory.ts'
import { ResponseQueue } from '../../../src/server/response-queue.ts'
import { ManualClock, turns } from '../../server/world.ts'
import { CertificateAuthority } from '../../support/certificates.ts'
import { isPoisoned, PoisonedBuffers } from '../../support/poisoned-buffers.ts'
import { settingsOf } from '../../support/settings.ts'
import { whole } from '../../support/whole.ts'
import { Events, inlineStores, plainSocket, tlsSocket, whenClosed } from './fixture.ts'

const ca = new CertificateAuthority()
const properties = settingsOf(inlineStores(ca.issue())).ofListener('SSL')

async function listen(t: Test, established: (connection: Connection) => void = () => {}) {
  const clock = new ManualClock()
  const events = new Events()
  const world = { clock, disk: new NodeDisk() }
  const context = new TlsContext({ name: 'SSL', properties, clientAuth: 'none', world, onEvent: () => {} })
  const handshakes = new Handshakes({ context, clock, handshakesMax: 2 })
  const report = (event: string, message: string) => events.add({ level: 'info', event, message })
  const port = await new NodeNet().listen({ host: '127.0.0.1', port: 0 }, (plain) => {
    handshakes.accept(plain, {
      established,
      plaintext: () => t.fail('plaintext'),
      failed: (reason) => report('failed', reason ?? 'nothing'),
    })
    report('accepted', plain.remote)
  })
  t.teardown(() => port.close())
  return { clock, events, address: `127.0.0.1:${port.port}` }
}

t.test('incomplete handshakes are bounded in number and time', async (t) => {
  const { clock, events, address } = await listen(t)
  const begin = async (bytes: number[]) => {
    const socket = await plainSocket(t, address)
    socket.write(Buffer.from(bytes))
    await events.next('accepted')
    return socket
  }
  const incomplete = [0x16, 3, 1, 2, 0, 1]
  const sockets = [await begin(incomplete), await begin([]), await begin(incomplete)]
  t.match(await events.next('failed'), /oldest of 2 incomplete handshakes/)
  await turns()
  await clock.advance(handshakeTimeoutMs)
  await Promise.all(sockets.map(whenClosed))
  t.match(events.named('failed'), whole([/oldest/, /not complete after 10000 ms/, /not complete/]))
  await whenClosed(await begin([0x16, 3, 1, 0, 4, 99, 0, 0, 0]))
  t.match(await events.next('failed', /unexpected/), /unexpected message/)
  t.equal(events.named('failed').length, 4)
})

t.test(
  'a paused connection delivers nothing, and the end of the stream does not overtake its data',
  async (t) => {
    const chunks: Buffer[] = []
    let [isPaused, whilePaused] = [false, 0]
    let onClose: (fault: unknown) => void = () => {}
    const closed = new Promise((resolve) => (onClose = resolve))
    const { address } = await listen(t, (connection) => {
      connection.onClose = onClose
      connection.onData = (chunk) => {
        if (isPaused) whilePaused++
        chunks.push(Buffer.from(chunk))
        isPaused = true
        connection.pause()
        setImmediate(() => {
          isPaused = false
          connection.resume()
        })
      }
    })
    const sent = randomBytes(1_000_000)
    const socket = await tlsSocket(t, address, { ca: ca.cert })
    socket.setMaxSendFragment(2000)
    socket.resume().end(sent)
    t.equal(await closed, null)
    t.equal(whilePaused, 0)
    t.ok(Buffer.concat(chunks).equals(sent))
  },
)

async function pair(t: Test) {
  let established: (connection: Connection) => void = () => {}
  const accepted = new Promise<Connection>((resolve) => (established = resolve))
  const { address } = await listen(t, established)
  const socket = await tlsSocket(t, address, { ca: ca.cert })
  return { socket, connection: await accepted }
}

t.test('a paused connection slows the client down, and a client that does not read the broker', async (t) => {
  const { socket, connection } = await pair(t)
  const piece = Buffer.alloc(32 * 1024 * 1024)
  let received = 0
  connection.onData = (chunk) => (received += chunk.length)
  connection.pause()
  socket.pause().write(piece)
  t.equal(connection.write([piece]), false)
  await turns(200)
  t.strictSame([received, socket.writableLength, connection.pendingBytes], [0, piece.length, piece.length])
  const drained = new Promise<void>((resolve) => (connection.onDrain = resolve))
  connection.resume()
  await Promise.all([once(socket.resume(), 'drain'), drained])
  t.equal(connection.pendingBytes, 0)
})

t.test('the buffers of small responses are released, although a write never completes at once', async (t) => {
  const { socket, connection } = await pair(t)
  const pool = new PoisonedBuffers()
  const queue = new ResponseQueue(connection, new ResponseMemory(Infinity, new ManualClock()), pool)
  const responses = [1, 2, 3].map((fill) => pool.take(100).fill(fill))
  for (const [index, response] of responses.entries()) {
    queue.add([response], [response])
    queue.flush(0)
    t.strictSame(await once(socket, 'data'), [Buffer.alloc(100, index + 1)])
    await turns()
  }
  t.strictSame(responses.slice(0, 2).map(isPoisoned), [true, true])
})
