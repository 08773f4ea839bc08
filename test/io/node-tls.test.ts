import { once } from 'node:events'
import { createSecureContext } from 'node:tls'
import { Worker } from 'node:worker_threads'
import t, { type Test } from 'tap'
import { acceptTls, connectTls, type HandshakeObserver, type TlsConnection } from '../../src/io/node-tls.ts'
import { nodeWorld } from '../../src/io/node-world.ts'
import type { Connection } from '../../src/io/world.ts'
import { CertificateAuthority } from '../support/certificates.ts'
import { whole } from '../support/whole.ts'

/** Sets the flag when it has sent its part of the handshake, and reports how the connection ends. */
const client = `
  const { parentPort, workerData: { port, ca, flag } } = require('node:worker_threads')
  const socket = require('node:tls').connect({ host: '127.0.0.1', port, ca }).resume()
  socket.on('secureConnect', () => setImmediate(() => { Atomics.store(flag, 0, 1); Atomics.notify(flag, 0) }))
  socket.on('error', ({ code }) => parentPort.postMessage(code))
  socket.on('close', () => parentPort.postMessage('closed without an alert'))`

t.test('a busy broker still sends the alert to a client without a certificate', async (t) => {
  const { key, cert, ca } = new CertificateAuthority().issue()
  const options = { secureContext: createSecureContext({ key, cert, ca }), clientAuth: 'required' } as const
  const flag = new Int32Array(new SharedArrayBuffer(4))
  const listening = await nodeWorld().net.listen({ host: '127.0.0.1', port: 0 }, (plain) => {
    plain.onData = (chunk) => {
      const firstBytes = Buffer.from(chunk)
      plain.pause()
      setImmediate(() => acceptTls(plain, firstBytes, options, { established: () => {}, failed: () => {} }))
      // The client's response arrives before the event loop has reported the broker's write.
      setImmediate(() => Atomics.wait(flag, 0, 0, 60_000))
    }
  })
  t.teardown(() => listening.close())
  const worker = new Worker(client, { eval: true, workerData: { port: listening.port, ca, flag } })
  t.match(await once(worker, 'message'), whole([/ALERT_CERTIFICATE_REQUIRED/]))
})

const authority = new CertificateAuthority()
const contextOf = (issuer: CertificateAuthority) =>
  createSecureContext({ ...issuer.issue(), ca: authority.issue().ca })

type Outcome = TlsConnection | Error | null

interface Handshake {
  readonly server: Outcome
  readonly client: Outcome
  /** The connection below the client's. */
  readonly plain: Connection
}

/** The client presents a certificate of `issuer`. */
async function handshake(t: Test, issuer: CertificateAuthority): Promise<Handshake> {
  const { net } = nodeWorld()
  const observed = (start: (observer: HandshakeObserver) => void) =>
    new Promise<Outcome>((resolve) => start({ established: resolve, failed: resolve }))
  const options = { secureContext: contextOf(authority), clientAuth: 'requested' } as const
  let accepted: Promise<Outcome> | null = null
  const listening = await net.listen({ host: '127.0.0.1', port: 0 }, (plain) => {
    t.teardown(() => plain.destroy())
    plain.onData = (chunk) => {
      const firstBytes = Buffer.from(chunk)
      plain.pause()
      accepted = observed((observer) => setImmediate(acceptTls, plain, firstBytes, options, observer))
    }
  })
  t.teardown(() => listening.close())
  const plain = await net.connect({ host: '127.0.0.1', port: listening.port, timeoutMs: 60_000 })
  t.teardown(() => plain.destroy())
  const client = await observed((observer) =>
    connectTls(plain, { secureContext: contextOf(issuer), host: '127.0.0.1', verifiesHost: true }, observer),
  )
  return { server: await accepted, client, plain }
}

function established(outcome: Outcome): TlsConnection {
  if (outcome === null || outcome instanceof Error) throw new Error('no connection', { cause: outcome })
  return outcome
}

t.test('both sides of a TLS connection read into the same memory', async (t) => {
  const outcomes = await handshake(t, authority)
  const [server, client] = [established(outcomes.server), established(outcomes.client)]
  const memoryOfRead = (from: TlsConnection, to: TlsConnection) =>
    new Promise<ArrayBufferLike>((resolve) => {
      to.onData = (chunk) => resolve(chunk.buffer)
      from.write([Buffer.from('x')])
    })
  t.ok((await memoryOfRead(client, server)) === (await memoryOfRead(server, client)))
})

t.test("the server accepts a client's certificate only if it is trusted", async (t) => {
  const { server: trusted } = await handshake(t, authority)
  t.ok(established(trusted).certificate)
  const { server: untrusted } = await handshake(t, new CertificateAuthority({ subject: 'CN=stranger' }))
  t.match(untrusted, { code: 'UNABLE_TO_VERIFY_LEAF_SIGNATURE' })
})

t.test('a damaged record closes the connection with its cause', async (t) => {
  const { server, plain } = await handshake(t, authority)
  const closed = new Promise((resolve) => {
    established(server).onClose = resolve
  })
  // The header of application data, and 32 bytes that were never encrypted.
  plain.write([Buffer.from([23, 3, 3, 0, 32]), Buffer.alloc(32)])
  t.match(await closed, { cause: { code: /^ERR_SSL_/ } })
})
