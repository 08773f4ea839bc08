/** Many clients that begin their TLS handshakes at the same moment. */
import { once } from 'node:events'
import type { Socket } from 'node:net'
import { Duplex } from 'node:stream'
import { connect } from 'node:tls'
import t, { type Test } from 'tap'
import { CertificateAuthority } from '../../support/certificates.ts'
import { freePort } from '../../support/ports.ts'
import { bootstrapOf, inlineStores, plainSocket, start, tlsSocket, whenClosed } from './fixture.ts'

const ca = new CertificateAuthority()
const clients = 30

const clientHello = await new Promise<Buffer>((resolve) => {
  const client = connect({
    socket: new Duplex({
      read() {},
      write(chunk: Buffer) {
        resolve(Buffer.from(chunk))
        setImmediate(() => client.destroy())
      },
    }),
  })
})

/** Opens connections that have sent nothing, and waits until the broker has accepted them. */
async function accepted(t: Test, address: string): Promise<Socket[]> {
  const sockets = await Promise.all(Array.from({ length: clients }, () => plainSocket(t, address)))
  await tlsSocket(t, address, { ca: ca.cert })
  return sockets
}

async function iterationsUntil(done: Promise<unknown>): Promise<number> {
  let iterations = 0
  let immediate = setImmediate(function count() {
    iterations++
    immediate = setImmediate(count)
  })
  await done.finally(() => clearImmediate(immediate))
  return iterations
}

async function listen(t: Test): Promise<string> {
  const { broker } = await start(t, { listeners: 'SSL://127.0.0.1:0', ...inlineStores(ca.issue()) })
  return bootstrapOf(broker, 'SSL')
}

t.test('a listener starts one handshake in each iteration of the event loop', async (t) => {
  const sockets = await accepted(t, await listen(t))
  for (const socket of sockets) socket.write(clientHello)
  const iterations = await iterationsUntil(Promise.all(sockets.map((socket) => once(socket, 'data'))))
  t.ok(iterations >= clients, `${clients} handshakes have started in ${iterations} iterations`)
})

t.test('clients that stall or leave in their handshake keep nobody out', async (t) => {
  const address = await listen(t)
  const misbehaviors: ((socket: Socket) => void)[] = [
    () => {},
    (socket) => socket.write(clientHello.subarray(0, 20)),
    (socket) => socket.write(clientHello),
    (socket) => socket.end(),
    (socket) => socket.end(clientHello),
    (socket) => socket.write(clientHello, () => socket.resetAndDestroy()),
  ]
  const sockets = await accepted(t, address)
  for (const [index, socket] of sockets.entries()) misbehaviors[index % misbehaviors.length]?.(socket)
  t.ok((await tlsSocket(t, address, { ca: ca.cert })).authorized)
  const left = sockets.filter(({ writableEnded }) => writableEnded)
  await Promise.all(left.map(whenClosed))
})

t.test("the handshake of another broker does not wait for the clients' handshakes", async (t) => {
  const port = await freePort()
  const settings = {
    listeners: 'SSL://127.0.0.1:0',
    'listener.security.protocol.map': 'SSL:SSL,CONTROLLER:SSL',
    ...inlineStores(ca.issue()),
  }
  const { broker } = await start(t, settings, { voters: [{ id: 1, host: '127.0.0.1', port }] })
  const peer = await plainSocket(t, `127.0.0.1:${port}`)
  const sockets = await accepted(t, bootstrapOf(broker, 'SSL'))
  for (const socket of sockets) socket.write(clientHello)
  await Promise.race(sockets.map((socket) => once(socket, 'data')))
  peer.write(clientHello)
  await once(peer, 'data')
  const served = sockets.filter(({ bytesRead }) => bytesRead > 0).length
  t.ok(served < clients / 2, `${served} of ${clients} clients came first`)
})
