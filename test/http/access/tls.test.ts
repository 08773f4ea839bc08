// @slow
/** HTTPS, and client certificates. */
import { once } from 'node:events'
import { connect, Socket } from 'node:net'
import t, { type Test } from 'tap'
import { reloadIntervalMs } from '../../../src/security/tls/tls-contexts.ts'
import { CertificateAuthority, type Identity } from '../../support/certificates.ts'
import { RealTimeCluster } from '../../support/real-time-cluster.ts'
import type { SettingValues } from '../../support/settings.ts'
import { basic, send } from '../send.ts'

const authority = new CertificateAuthority()
const ca = authority.cert
const alice = authority.issue({ subject: 'CN=alice,O=Acme' })
const plainUsers = (listener: string) => ({
  'sasl.enabled.mechanisms': 'PLAIN',
  [`listener.name.${listener}.plain.sasl.jaas.config`]:
    'org.apache.kafka.common.security.plain.PlainLoginModule required user_bob="secret";',
})
const storesOf = (prefix: string) => ({
  [`${prefix}ssl.keystore.location`]: '/broker.pem',
  [`${prefix}ssl.truststore.certificates`]: ca,
})

async function start(t: Test, protocols: readonly string[], settings: SettingValues) {
  const listeners = protocols.map((protocol) => `${protocol}://127.0.0.1:0`).join(',')
  const brokers = new RealTimeCluster({
    controllers: 1,
    settings: { listeners, 'connection.failed.authentication.delay.ms': 0, ...settings },
  })
  t.teardown(() => brokers.stop())
  const install = ({ key, cert }: Identity): void => {
    const disk = brokers.diskOf(1).mount()
    const file = disk.open('/new.pem', 'create')
    file.write([Buffer.from(key + cert)], 0)
    file.close()
    disk.rename('/new.pem', '/broker.pem')
  }
  install(authority.issue())
  const url = (await brokers.start(1, { http: { port: 0 } })).http ?? ''
  const whoIs = (identity: Identity | null, headers: Record<string, string> = {}) =>
    send(url, 'GET', '/api/session', {
      ca,
      headers,
      ...(identity && { key: identity.key, cert: identity.cert }),
    })
  return { brokers, url, install, whoIs }
}

t.test('without TLS, HTTP takes the passwords of a SASL_SSL listener only if it is told to', async (t) => {
  const beside = (settings: SettingValues) =>
    start(t, ['PLAINTEXT', 'SASL_SSL'], { ...storesOf(''), ...plainUsers('sasl_ssl'), ...settings })
  const bob = basic('bob', 'secret')
  const { whoIs, brokers } = await beside({})
  const refused = await whoIs(null, bob)
  t.match(refused, { status: 403, body: { detail: /users of the listener SASL_SSL.*lograft.http.tls=true/ } })
  t.ok(brokers.events.some(({ event }) => event === 'http.restricted'))
  const anonymous = await beside({ 'lograft.http.allow.anonymous': true })
  t.match((await anonymous.whoIs(null, bob)).body, { principal: 'User:ANONYMOUS' })
  for (const [mode, scheme] of [
    ['true', /^https:/],
    ['false', /^http:/],
  ] as const) {
    const told = await beside({ 'lograft.http.tls': mode })
    t.match(told.url, scheme)
    t.match((await told.whoIs(null, bob)).body, { principal: 'User:bob' })
  }
})

t.test('HTTP follows a listener that requires certificates, and probes need none', async (t) => {
  const { url, whoIs, brokers } = await start(t, ['SSL'], {
    ...storesOf('listener.name.ssl.'),
    'ssl.client.auth': 'required',
    'ssl.principal.mapping.rules': 'RULE:^CN=(.*),O=Acme$/$1/',
  })
  t.match(url, /^https:\/\/127\.0\.0\.1:/)
  t.match((await whoIs(alice)).body, { principal: 'User:alice', method: 'certificate' })
  t.equal((await send(url, 'GET', '/health/live', { ca })).status, 200)
  const refused: [Identity | null, RegExp][] = [
    [null, /requires a TLS client certificate/],
    [new CertificateAuthority().issue({ subject: 'CN=alice,O=Acme' }), /not accepted/],
    [authority.issue({ subject: 'CN=alice,O=Acme', notAfter: new Date(Date.now() - 60_000) }), /EXPIRED/],
    [authority.issue({ subject: 'CN=alice,O=Other' }), /no rule/],
  ]
  for (const [identity, detail] of refused) t.match(await whoIs(identity), { status: 401, body: { detail } })
  await t.rejects(send(url.replace('https', 'http'), 'GET', '/health/live'))
  await brokers.until(() => brokers.eventsOf(1, 'tls.plaintext').length > 0)
})

t.test('where Kafka clients need a certificate and SASL, HTTP clients need both', async (t) => {
  const { whoIs } = await start(t, ['SASL_SSL'], {
    ...storesOf(''),
    ...plainUsers('sasl_ssl'),
    'listener.name.sasl_ssl.ssl.client.auth': 'required',
  })
  t.equal((await whoIs(alice)).status, 401)
  t.equal((await whoIs(null, basic('bob', 'secret'))).status, 401)
  t.match((await whoIs(alice, basic('bob', 'secret'))).body, { principal: 'User:bob' })
})

t.test('HTTP has TLS settings of its own, and a header takes precedence over a certificate', async (t) => {
  const { whoIs } = await start(t, ['SASL_PLAINTEXT'], {
    ...storesOf('listener.name.http.'),
    ...plainUsers('sasl_plaintext'),
    'listener.name.http.ssl.client.auth': 'requested',
  })
  t.match((await whoIs(alice)).body, { principal: 'User:CN=alice,O=Acme' })
  for (const identity of [alice, null])
    t.match((await whoIs(identity, basic('bob', 'secret'))).body, { principal: 'User:bob' })
  t.equal((await whoIs(alice, basic('bob', 'wrong'))).status, 401)
  t.equal((await whoIs(null)).status, 401)
})

t.test("HTTP with a key of its own keeps its listener's truststore and mapping rules", async (t) => {
  const internal = new CertificateAuthority()
  const { whoIs } = await start(t, ['SSL'], {
    ...storesOf(''),
    'ssl.client.auth': 'required',
    'listener.name.ssl.ssl.truststore.certificates': internal.cert,
    'listener.name.ssl.ssl.principal.mapping.rules': 'RULE:^CN=(.*),O=Acme$/$1/',
    'listener.name.http.ssl.keystore.location': '/broker.pem',
  })
  t.equal((await whoIs(alice)).status, 401)
  t.match((await whoIs(internal.issue({ subject: 'CN=bob,O=Acme' }))).body, { principal: 'User:bob' })
})

t.test('an intermediate authority in the truststore is an anchor, as on the listener', async (t) => {
  const middle = new CertificateAuthority({ subject: 'CN=middle' }, authority)
  const bob = middle.issue({ subject: 'CN=bob' })
  const { whoIs, install, brokers } = await start(t, ['SSL'], {
    ...storesOf(''),
    'ssl.truststore.certificates': bob.cert.split(/(?=-----BEGIN)/)[1] ?? '',
    'ssl.client.auth': 'required',
  })
  t.match((await whoIs(bob)).body, { principal: 'User:CN=bob' })
  install(authority.issue())
  await brokers.clock.skip(reloadIntervalMs)
  t.match((await whoIs(bob)).body, { principal: 'User:CN=bob' }, 'also after a reload')
  t.equal((await whoIs(alice)).status, 401)
})

t.test('the users of a listener that requires certificates are not accepted without one', async (t) => {
  const { whoIs } = await start(t, ['PLAINTEXT', 'SASL_SSL'], {
    ...storesOf(''),
    ...plainUsers('sasl_ssl'),
    'listener.name.sasl_ssl.ssl.client.auth': 'required',
  })
  t.equal((await whoIs(null, basic('bob', 'secret'))).status, 403)
})

t.test('lograft.http.tls overrides what the listeners suggest', async (t) => {
  const schemeOf = async (protocols: string[], tls: string) =>
    (await start(t, protocols, { ...storesOf(''), 'lograft.http.tls': tls })).url.split(':')[0]
  t.equal(await schemeOf(['SSL', 'PLAINTEXT'], 'auto'), 'http')
  t.equal(await schemeOf(['PLAINTEXT'], 'TRUE'), 'https')
  t.equal(await schemeOf(['SSL'], 'false'), 'http')
  await t.rejects(start(t, ['PLAINTEXT'], { 'lograft.http.tls': 'true' }), {
    code: 'INVALID_CONFIG',
    detail: /ssl\.keystore\.location/,
  })
})

t.test('a renewed certificate is served without a restart', async (t) => {
  const { brokers, url, install } = await start(t, ['SSL'], storesOf(''))
  const next = new CertificateAuthority()
  const probe = () => send(url, 'GET', '/health/live', { ca: next.cert })
  await t.rejects(probe())
  install(next.issue())
  await brokers.clock.skip(reloadIntervalMs)
  t.equal((await probe()).status, 200)
})

t.test('a handshake that never completes does not outlast the shutdown', async (t) => {
  const { brokers, url } = await start(t, ['SSL'], { ...storesOf(''), 'controlled.shutdown.timeout.ms': 200 })
  // Without its timeout, only the shutdown can end the handshake.
  const timeouts = t.capture(Socket.prototype, 'setTimeout')
  const silent = connect(Number(new URL(url).port), '127.0.0.1').resume()
  await send(url, 'GET', '/health/live', { ca })
  await Promise.all([once(silent, 'close'), brokers.stop()])
  t.ok(
    timeouts.args().some(([ms]) => ms === 10_000),
    'the timeout of the handshake was disabled',
  )
})
