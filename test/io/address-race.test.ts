// @slow
// @isolated replaces dns.lookup, and delays every TCP connection
/** Every kind of outbound connection reaches a host whose only working address is slower than Node's limit for it. */
import dns from 'node:dns'
import { once } from 'node:events'
import http from 'node:http'
import https from 'node:https'
import net from 'node:net'
import { constants } from 'node:os'
import t from 'tap'
import { TlsSettings } from '../../client/base/tls.ts'
import { nodeTransport } from '../../client/base/transport.ts'
import { connectSocket } from '../../client/kafkajs/platform.ts'
import { SchemaRegistry } from '../../client/registry/schema-registry.ts'
import { nodeDownload } from '../../src/io/node-download.ts'
import { boundPortOf } from '../../src/io/node-listen.ts'
import { nodeWorld } from '../../src/io/node-world.ts'
import { Connections } from '../../src/remote/stores/s3/connections.ts'
import { openS3Store } from '../../src/remote/stores/s3/open-s3.ts'
import { clientCredentials } from '../../src/tools/cli/command-config/client-credentials.ts'
import { CertificateAuthority } from '../support/certificates.ts'

const [unroutable, silent] = ['unroutable.test', 'silent.test']
const { key, cert, ca } = new CertificateAuthority().issue({ hosts: [unroutable, silent] })
const body = '{"compatibilityLevel":"FULL","access_token":"token"}'
let requests = 0
let defaultDuringRequestMs = 0
const respond: http.RequestListener = (request, response) => {
  requests++
  defaultDuringRequestMs = net.getDefaultAutoSelectFamilyAttemptTimeout()
  request.resume().on('end', () => response.setHeader('connection', 'close').end(body))
}
const servers = [http.createServer(respond), https.createServer({ key, cert }, respond)] as const
for (const server of servers) await once(server.listen(0, '127.0.0.1'), 'listening')
t.teardown(() => {
  for (const server of servers) server.close()
})
const [port, tlsPort] = [boundPortOf(servers[0]), boundPortOf(servers[1])]

net.setDefaultAutoSelectFamilyAttemptTimeout(10)
Reflect.set(dns, 'lookup', (host: string, _: object, done: (error: null, all: object[]) => void) => {
  const addresses = ['127.0.0.1', host === silent ? '127.0.0.2' : '127.0.0.3']
  setImmediate(
    done,
    null,
    addresses.map((address) => ({ address, family: 4 })),
  )
})
const tcp = Object.getPrototypeOf(Reflect.get(servers[0], '_handle'))
const { connect } = tcp
tcp.connect = function (this: { isClosed?: true }, request: object, address: string, to: number) {
  if (address === '127.0.0.1')
    setTimeout(() => this.isClosed ?? connect.call(this, request, address, to), 100)
  return address === '127.0.0.3' ? -constants.errno.ENETUNREACH : 0
}
const { close } = tcp
tcp.close = function (this: object, ...rest: unknown[]) {
  close.apply(Object.assign(this, { isClosed: true }), rest)
}

const world = nodeWorld()
const { signal } = new AbortController()
/** Node would shorten a timer of this length to 1 ms. */
const timeoutMs = 2 ** 32

for (const host of [unroutable, silent]) {
  const [url, tlsUrl] = [`http://${host}:${port}`, `https://${host}:${tlsPort}`]
  const [plain, secure] = [
    { host, port, timeoutMs },
    { host, port: tlsPort, timeoutMs },
  ]

  t.test(`sockets to ${host}`, async (t) => {
    const store = new Connections({ ca, silenceMsMax: 60_000 }, {})
    const kinds = {
      peer: () => world.net.connect(plain),
      client: () => nodeTransport.net.connect(plain),
      tls: () => nodeTransport.net.connect({ ...secure, tls: new TlsSettings({ ca }) }),
      kafkajs: () => connectSocket({ brokers: [], ssl: { ca } }, secure),
      credentials: () => store.connectTls(new URL(tlsUrl), { ...secure, ca }),
    }
    for (const [kind, open] of Object.entries(kinds))
      await t.resolves(async () => void (await open()).destroy(), kind)
  })

  t.test(`requests to ${host} are sent once`, async (t) => {
    requests = 0
    t.equal(await nodeDownload(new URL(url), { bytesMax: 100, timeoutMs, signal }), body)
    const registry = new SchemaRegistry({ url: tlsUrl, tls: { ca }, timeoutMs, attemptsMax: 1 })
    t.equal(await registry.compatibility(null), 'FULL')
    const env = { AWS_ACCESS_KEY_ID: 'id', AWS_SECRET_ACCESS_KEY: 'secret', AWS_REGION: 'us-east-1' }
    const store = openS3Store(world, 's3://bucket', url, { env })
    t.teardown(() => store.close())
    await store.put('key', [Buffer.from('content')])
    t.equal(requests, 3)
  })

  t.test(`fetch reaches ${host}, and leaves Node's default to the application`, async (t) => {
    const limits = host === silent ? { timeoutMs: 2000, attemptsMax: 6 } : { timeoutMs, attemptsMax: 1 }
    t.equal(await new SchemaRegistry({ url, ...limits }).compatibility(null), 'FULL')
    t.equal(defaultDuringRequestMs, 10)
    t.equal(net.getDefaultAutoSelectFamilyAttemptTimeout(), 10)
  })
}

t.test('the certificate of a slow address must name the host', async (t) => {
  const target = { host: 'impostor.test', port: tlsPort, timeoutMs }
  const url = `https://${target.host}:${tlsPort}`
  const kinds = {
    client: () => nodeTransport.net.connect({ ...target, tls: new TlsSettings({ ca }) }),
    kafkajs: () => connectSocket({ brokers: [], ssl: { ca } }, target),
    credentials: () =>
      new Connections({ ca, silenceMsMax: 60_000 }, {}).connectTls(new URL(url), { ...target, ca }),
    registry: () => new SchemaRegistry({ url, tls: { ca }, timeoutMs, attemptsMax: 1 }).compatibility(null),
  }
  for (const [kind, open] of Object.entries(kinds)) await t.rejects<unknown>(open(), /certificate/, kind)
})

t.test('a token endpoint', async (t) => {
  const url = new URL(`http://${unroutable}:${port}`)
  const provide = clientCredentials({ url, clientId: 'id', clientSecret: 'secret', scope: '', tls: {} })
  t.strictSame(await provide({ signal }), { token: 'token' })
})

t.test('when every attempt fails, the error is that of the slow address', async (t) => {
  servers[0].close()
  await t.rejects(nodeTransport.net.connect({ host: unroutable, port, timeoutMs }), /refused the connection/)
})
