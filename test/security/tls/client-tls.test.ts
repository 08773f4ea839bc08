// @slow
/** Listeners with TLS, on real sockets. */
import { randomBytes } from 'node:crypto'
import { fileURLToPath } from 'node:url'
import t, { type Test } from 'tap'
import type { TlsOptions } from '../../../client/base/tls.ts'
import { Client } from '../../../client/client.ts'
import { CertificateAuthority } from '../../support/certificates.ts'
import { whole } from '../../support/whole.ts'
import {
  bootstrapOf,
  inlineStores,
  launch,
  plainSocket,
  start,
  temporaryDirectory,
  tlsSocket,
  whenClosed,
} from './fixture.ts'

const ca = new CertificateAuthority()
const server = ca.issue({ subject: 'CN=broker' })
const ssl = { listeners: 'SSL://127.0.0.1:0', ...inlineStores(server) }
const trusting = { ca: ca.cert }
const presenting = ({ key, cert }: { key: string; cert: string }) => ({ ...trusting, key, cert })

function clientOf(t: Test, bootstrap: string, tls: TlsOptions | false): Client {
  const client = new Client({ bootstrap, tls })
  t.teardown(() => client.close())
  return client
}

t.test('records of all sizes pass unchanged, although released buffers are overwritten', async (t) => {
  const { broker } = await start(t, { ...ssl, 'lograft.requests.bytes.max': 1_048_576 })
  const client = clientOf(t, broker.bootstrap, trusting)
  const values = Array.from({ length: 60 }, (_, index) => randomBytes([10, 16_384, 700_000][index % 3] ?? 0))
  const producer = client.producer()
  await Promise.all(values.map((value) => producer.send({ topic: 'sizes', partition: 0, value })))
  const received: Buffer[] = []
  for await (const { value } of client.consumer({ topics: ['sizes'], from: 'beginning', stopAtEnd: true }))
    received.push(Buffer.from(value ?? ''))
  t.ok(Buffer.concat(received).equals(Buffer.concat(values)))
  t.match(
    broker.figures().certificates,
    whole([{ listener: 'SSL', store: 'keystore', subject: 'CN=broker' }, {}]),
  )
})

t.test('records that are read while the response is sent pass unchanged', async (t) => {
  const { broker } = await start(t, { ...ssl, 'num.partitions': 8, 'lograft.tail.bytes.max': 0 })
  const client = clientOf(t, broker.bootstrap, trusting)
  const values = Array.from({ length: 8 }, () => randomBytes(600_000))
  await client.producer().sendAll(values.map((value, partition) => ({ topic: 'large', partition, value })))
  const intact: number[] = []
  for await (const { partition, value } of client.consumer({
    topics: ['large'],
    from: 'beginning',
    stopAtEnd: true,
  }))
    if (values[partition]?.equals(Buffer.from(value ?? ''))) intact.push(partition)
  t.equal(new Set(intact).size, values.length)
})

t.test('a client certificate gives the principal, by the rules of its listener', async (t) => {
  const { broker, events } = await start(t, {
    ...ssl,
    listeners: 'REQUIRED://127.0.0.1:0,REQUESTED://127.0.0.1:0',
    'listener.security.protocol.map': 'REQUIRED:SSL,REQUESTED:SSL',
    'ssl.client.auth': 'required',
    'listener.name.requested.ssl.client.auth': 'requested',
    'listener.name.required.ssl.principal.mapping.rules': 'RULE:^CN=(\\w+),O=Acme.*$/$1/L',
    'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  })
  const [required, requested] = [bootstrapOf(broker, 'REQUIRED'), bootstrapOf(broker, 'REQUESTED')]
  const principalOf = async (bootstrap: string, tls: TlsOptions) => {
    await t.rejects(
      clientOf(t, bootstrap, tls)
        .admin()
        .createTopics([{ name: 'denied' }]),
    )
    return events.all.findLast((event) => 'principal' in event)?.principal
  }
  const alice = presenting(ca.issue({ subject: 'CN=Alice,O=Acme\\, Inc.' }))
  t.equal(await principalOf(required, alice), 'User:alice')
  t.equal(await principalOf(requested, alice), 'User:CN=Alice,O=Acme\\, Inc.')
  t.equal(await principalOf(requested, trusting), 'User:ANONYMOUS')

  const foreign = presenting(new CertificateAuthority().issue())
  const refused: [string, object, string, RegExp][] = [
    [required, trusting, 'tls.handshake.failed', /must present a certificate/],
    [required, { ...trusting, maxVersion: 'TLSv1.2' }, 'tls.handshake.failed', /must present a certificate/],
    [required, foreign, 'tls.handshake.failed', /not signed by an authority in this broker's truststore/],
    [requested, foreign, 'tls.handshake.failed', /not signed by an authority/],
    [
      required,
      presenting(ca.issue({ notAfter: new Date(Date.now() - 1000) })),
      'tls.handshake.failed',
      /has expired/,
    ],
    [required, presenting(ca.issue({ usage: 'server' })), 'tls.handshake.failed', /extended key usage/],
    [required, presenting(ca.issue({ subject: 'CN=bob' })), 'tls.principal.unmapped', /CN=bob/],
  ]
  for (const [bootstrap, options, event, message] of refused) {
    await tlsSocket(t, bootstrap, options).then(whenClosed, () => {})
    t.match(await events.next(event), message)
  }
})

t.test('protocols and cipher suites have the names of Java', async (t) => {
  const { broker, events } = await start(t, {
    ...ssl,
    listeners: 'OLD://127.0.0.1:0,NEW://127.0.0.1:0',
    'listener.security.protocol.map': 'OLD:SSL,NEW:SSL',
    'ssl.enabled.protocols': 'TLSv1.3, TLSv1.2,TLSv1.1,TLSv1',
    'listener.name.old.ssl.cipher.suites':
      'TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256,TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA256,TLS_RSA_WITH_AES_256_GCM_SHA384,TLS_DHE_RSA_WITH_AES_128_CBC_SHA',
    'listener.name.new.ssl.cipher.suites': 'TLS_ECDH_RSA_WITH_AES_256_GCM_SHA384,TLS_AES_128_GCM_SHA256',
  })
  const [old, modern] = [bootstrapOf(broker, 'OLD'), bootstrapOf(broker, 'NEW')]
  const suiteOf = async (bootstrap: string) =>
    (await tlsSocket(t, bootstrap, trusting)).getCipher().standardName
  t.equal(await suiteOf(old), 'TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256')
  t.equal(await suiteOf(modern), 'TLS_AES_128_GCM_SHA256')
  await t.rejects(tlsSocket(t, modern, { ...trusting, maxVersion: 'TLSv1.2' }), /protocol version/)
  t.match(await events.next('tls.handshake.failed'), /no version of TLS in common/)
  await t.rejects(
    tlsSocket(t, old, { ...trusting, ciphers: 'ECDHE-ECDSA-AES256-GCM-SHA384' }),
    /handshake failure/,
  )
  t.match(await events.next('tls.handshake.failed'), /no cipher suite in common/)
})

t.test('a client with the wrong security protocol is told so in the log, at a limited rate', async (t) => {
  const { broker, events } = await start(t, {
    ...ssl,
    listeners: 'SSL://127.0.0.1:0,PLAINTEXT://127.0.0.1:0',
  })
  const secured = bootstrapOf(broker, 'SSL')
  await whenClosed((await plainSocket(t, secured)).end())
  t.strictSame(events.named('tls.handshake.failed'), [], 'a health check is not reported')
  const sockets = await Promise.all(Array.from({ length: 40 }, () => plainSocket(t, secured)))
  await Promise.all(sockets.map((socket) => whenClosed(socket.end(Buffer.from([0, 0, 0, 10, 0, 18])))))
  t.match(
    await events.next('tls.plaintext'),
    /listener SSL requires it: give the client security.protocol=SSL/,
  )
  t.ok(events.named('tls.plaintext').length <= 20)
  await t.rejects(tlsSocket(t, bootstrapOf(broker, 'PLAINTEXT'), trusting))
  t.match(await events.next('frame.foreign'), /uses TLS.*without TLS: correct the client's security.protocol/)
})

t.test('all listeners share max.connections, which counts incomplete handshakes', async (t) => {
  const listeners = 'SSL://127.0.0.1:0,PLAINTEXT://127.0.0.1:0'
  const { broker, events } = await start(t, { ...ssl, listeners, 'max.connections': 2 })
  await tlsSocket(t, bootstrapOf(broker, 'SSL'), trusting)
  const silent = await plainSocket(t, bootstrapOf(broker, 'SSL'))
  const waiting = tlsSocket(t, bootstrapOf(broker, 'SSL'), trusting)
  await events.next('connection.waiting')
  await plainSocket(t, bootstrapOf(broker, 'PLAINTEXT'))
  await events.next('connection.waiting')
  t.equal(broker.figures().connections, 2)
  silent.destroy()
  t.ok((await waiting).authorized)
})

t.test('AlterConfigs reloads a keystore, after the broker has checked it', async (t) => {
  const directory = temporaryDirectory()
  const first = ca.issue({ subject: 'CN=first' }).save(directory, 'first')
  const settings = {
    listeners: 'SSL://127.0.0.1:0',
    'ssl.keystore.location': first.keyStore,
    'ssl.keystore.password': first.password,
  }
  const dataDir = temporaryDirectory()
  const { broker, events, stop } = await start(t, settings, { dataDir })
  const admin = clientOf(t, broker.bootstrap, trusting).admin()
  const location = 'listener.name.ssl.ssl.keystore.location'
  const alter = (name: string, value: string) =>
    admin.alterConfigs({ type: 'broker', name: '1' }, { [name]: value })
  const presented = async ({ bootstrap } = broker) =>
    (await tlsSocket(t, bootstrap, trusting)).getPeerCertificate().subject.CN

  ca.issue({ subject: 'CN=renewed' }).save(directory, 'first')
  await alter(location, first.keyStore)
  await events.next('tls.reloaded', /CN=renewed/)
  t.equal(await presented(), 'renewed')
  await alter(location, ca.issue({ subject: 'CN=moved' }).save(directory, 'second').keyAndCert)
  await events.next('tls.reloaded', /CN=moved/)
  await t.rejects(alter(location, first.cert), /holds no private key/)
  await t.rejects(alter('listener.name.other.ssl.keystore.location', first.keyStore), /no listener OTHER/)
  await t.rejects(alter('listener.name.ssl.ssl.keystore.password', 'new'), /is read only at startup/)
  t.equal(await presented(), 'moved')
  await stop()
  t.equal(await presented((await start(t, settings, { dataDir })).broker), 'moved', 'also after a restart')
})

t.test('a new certificate keeps its subject and its hosts where the settings demand it', async (t) => {
  const directory = temporaryDirectory()
  const issued = (name: string, subject: string, hosts = ['127.0.0.1', 'kafka.test']) =>
    ca.issue({ subject, hosts }).save(directory, name).keyAndCert
  const { broker, events } = await start(t, {
    listeners: 'SSL://127.0.0.1:0',
    'ssl.keystore.location': issued('first', 'CN=broker'),
    'ssl.allow.dn.changes': 'false',
    'listener.name.ssl.ssl.allow.san.changes': 'FALSE',
  })
  t.strictSame(events.named('config.ignored'), [])
  const admin = clientOf(t, broker.bootstrap, trusting).admin()
  const alter = (path: string) =>
    admin.alterConfigs({ type: 'broker', name: '1' }, { 'listener.name.ssl.ssl.keystore.location': path })
  await t.rejects(
    alter(issued('renamed', 'CN=other')),
    /'ssl.allow.dn.changes' is false.* CN=other in place of CN=broker/,
  )
  await t.rejects(
    alter(issued('fewer', 'CN=broker', ['127.0.0.1'])),
    /'listener.name.ssl.ssl.allow.san.changes' is false.* lacks DNS:kafka.test \(/,
  )
  await alter(issued('more', 'CN=Broker', ['new.test', 'kafka.test', '127.0.0.1']))
  await events.next('tls.reloaded', /CN=Broker/)
})

t.test(
  'a DSA key, with which every handshake would fail, is reported and does not stop the other listeners',
  async (t) => {
    const path = fileURLToPath(new URL('./openssl/dsa.pem', import.meta.url))
    const listeners = 'PLAINTEXT://127.0.0.1:0,SSL://127.0.0.1:0'
    const { broker, events } = await start(t, { listeners, 'ssl.keystore.location': path })
    t.match(events.named('tls.key.unsupported'), whole([/listener SSL has a DSA key.*-keyalg RSA/]))
    t.strictSame(await clientOf(t, broker.bootstrap, false).admin().listTopics(), [])
  },
)

t.test('a setting of TLS that cannot be honoured stops the start', async (t) => {
  const cases: [object, RegExp][] = [
    [
      { 'ssl.keystore.key': '', 'ssl.keystore.certificate.chain': '' },
      /'ssl.keystore.location' must be set.*listener SSL uses TLS/,
    ],
    [
      { 'ssl.truststore.certificates': '', 'ssl.client.auth': 'required' },
      /'ssl.truststore.location' must be set/,
    ],
    [{ 'ssl.enabled.protocols': 'TLSv1.1' }, /must list TLSv1.2, TLSv1.3 or both/],
    [{ 'ssl.cipher.suites': 'SSL_RSA_WITH_RC4_128_MD5' }, /'SSL_RSA_WITH_RC4_128_MD5', which is unknown/],
    [
      { 'ssl.enabled.protocols': 'TLSv1.2', 'ssl.cipher.suites': 'TLS_AES_128_GCM_SHA256' },
      /has no suite for TLSv1.2/,
    ],
    [{ 'ssl.engine.factory.class': 'com.example.Hsm' }, /names a Java class/],
    [{ 'principal.builder.class': 'com.example.Spiffe' }, /names a Java class/],
    [
      { 'listener.name.sll.ssl.client.auth': 'required' },
      /'listener.name.sll.ssl.client.auth' is for a listener that is neither/,
    ],
    [
      { listeners: 'PLAINTEXT://127.0.0.1:0', 'listener.name.plaintext.ssl.client.auth': 'required' },
      /is for a listener without TLS/,
    ],
  ]
  for (const [values, expected] of cases) await t.rejects(launch(t, { ...ssl, ...values }).started, expected)
})

t.test('settings of TLS that no port uses are reported', async (t) => {
  const { events } = await start(t, {
    'ssl.client.auth': 'required',
    'listener.name.ssl.ssl.cipher.suites': '',
  })
  t.match(
    events.named('config.ignored'),
    whole([/no open port that uses TLS: ssl.client.auth, listener.name.ssl.ssl.cipher.suites$/]),
  )
  t.strictSame((await start(t, ssl)).events.named('config.ignored'), [])
})

t.test("HTTP's ssl.client.auth is in use although HTTP has the certificates of a listener", async (t) => {
  const settings = { ...ssl, 'listener.name.http.ssl.client.auth': 'requested' }
  t.strictSame((await start(t, settings, { http: { port: 0 } })).events.named('config.ignored'), [])
  t.match((await start(t, settings)).events.named('config.ignored'), whole([/http.ssl.client.auth$/]))
})

t.test(
  "what may replace Java's checks of certificates stops the start only where TLS is in use",
  async (t) => {
    for (const name of [
      'security.providers',
      'ssl.trustmanager.algorithm',
      'listener.name.ssl.ssl.trustmanager.algorithm',
    ]) {
      await t.rejects(launch(t, { ...ssl, [name]: 'Spiffe' }).started, /'Spiffe' would be ignored/, name)
      t.match((await start(t, { [name]: 'Spiffe' })).events.named('config.ignored'), whole([name]))
    }
    const harmless = { 'security.providers': '', 'listener.name.other.ssl.trustmanager.algorithm': 'Spiffe' }
    await t.resolves(start(t, { ...ssl, ...harmless }))
  },
)
