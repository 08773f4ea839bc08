/** Which configurations start silently, with a warning, or not at all. No port is opened. */
import t from 'tap'
import { checkListener, checkPeerPort, fallbackTlsListener } from '../../src/config/exposure.ts'
import { clientListeners } from '../../src/config/listeners.ts'
import { controllerAddress, peerSecurityOf } from '../../src/config/peer-security.ts'
import { type SettingValues, settingsOf } from '../support/settings.ts'

const map = 'listener.security.protocol.map'
const authorizer = { 'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer' }
const secret = { 'lograft.peer.secret.file': '/secret' }
const secured = { listeners: 'SASL_SSL://:9092' }

function listenerEvents(values: SettingValues) {
  const settings = settingsOf(values)
  return clientListeners(settings).flatMap((listener) => checkListener(settings, listener))
}

function peerEvents(values: SettingValues, host = ''): string {
  const settings = settingsOf(values)
  const [address, listeners] = [{ host, port: 9093 }, clientListeners(settings)]
  const security = peerSecurityOf(settings, fallbackTlsListener(address, listeners))
  const events = checkPeerPort(settings, address, security, listeners)
  return events.map(({ event }) => event).join()
}

t.test('a listener off loopback warns unless it authenticates and encrypts', async (t) => {
  const cases: [SettingValues, string][] = [
    [{}, ''],
    [{ listeners: 'PLAINTEXT://[::1]:1,SSL://localhost:2,SASL_PLAINTEXT://127.0.0.2:3' }, ''],
    [{ listeners: 'PLAINTEXT://:1' }, 'security.open'],
    [{ listeners: 'PLAINTEXT://127.0.0.1.example.test:1' }, 'security.open'],
    [{ listeners: 'SSL://0.0.0.0:1', 'ssl.client.auth': 'requested' }, 'security.open'],
    [{ listeners: 'SSL://0.0.0.0:1', 'ssl.client.auth': 'REQUIRED' }, ''],
    [{ listeners: 'SASL_PLAINTEXT://:1' }, 'security.unencrypted'],
    [secured, ''],
    [{ ...secured, 'ssl.client.auth': 'required' }, 'config.ignored'],
    [{ ...secured, 'listener.name.sasl_ssl.ssl.client.auth': 'required' }, ''],
  ]
  for (const [values, expected] of cases)
    t.equal(
      listenerEvents(values)
        .map(({ event }) => event)
        .join(),
      expected,
      JSON.stringify(values),
    )
  t.match(
    listenerEvents({ listeners: 'PLAINTEXT://:1' })[0]?.message,
    /PLAINTEXT:\/\/:1 .*can read, change and delete all data/,
  )
  t.match(
    listenerEvents({ listeners: 'PLAINTEXT://:1', ...authorizer })[0]?.message,
    /rights of User:ANONYMOUS/,
  )
})

t.test('an open port for brokers is refused off loopback', async (t) => {
  const unauthenticated = [
    {},
    { listeners: 'SASL_SSL://:1,PLAINTEXT://:2' },
    { ...secured, 'lograft.peer.tls.mode': 'allow' },
    secured,
    authorizer,
    { listeners: 'SASL_SSL://:1,PLAINTEXT://localhost:2' },
    { listeners: 'SSL://:1', 'ssl.client.auth': 'required' },
  ]
  for (const values of unauthenticated) {
    t.throws(
      () => peerEvents(values),
      /does not authenticate.*lograft.peer.secret.file.*lograft.peer.allow.anonymous=true/,
    )
    t.equal(peerEvents(values, '127.0.0.1'), '')
    t.equal(peerEvents({ ...values, 'lograft.peer.allow.anonymous': true }), 'security.open')
  }
  const cases: [SettingValues, string][] = [
    [secret, ''],
    [{ ...secured, ...secret }, ''],
    [{ ...secured, 'lograft.peer.principals': 'User:CN=two' }, ''],
    [{ ...secured, ...secret, 'lograft.peer.tls.mode': 'prefer' }, 'security.unencrypted'],
    [{ ...secured, ...secret, 'lograft.peer.secret.mode': 'prefer' }, 'security.open'],
    [{ ...secured, [map]: 'CONTROLLER:SSL' }, ''],
    [{ ...secured, [map]: 'CONTROLLER:SSL', 'lograft.peer.tls.mode': 'prefer' }, 'security.open'],
    [{ ...secured, ...secret, 'security.inter.broker.protocol': 'SASL_SSL' }, ''],
  ]
  for (const [values, expected] of cases) t.equal(peerEvents(values), expected, JSON.stringify(values))
})

t.test(
  'the port for brokers takes the TLS of the remote listeners, unless a setting names plain text',
  async (t) => {
    const tlsOf = (values: SettingValues, host = '') => {
      const settings = settingsOf({ ...secured, ...secret, ...values })
      return peerSecurityOf(settings, fallbackTlsListener({ host, port: 9093 }, clientListeners(settings)))
        .tls
    }
    t.match(tlsOf({}), {
      listener: 'SASL_SSL',
      mode: 'require',
      verifiesServer: false,
      requiresCertificate: false,
    })
    t.match(tlsOf({ listeners: 'PLAINTEXT://localhost:1,SSL://:2,CONTROLLER://:3' }), { listener: 'SSL' })
    t.match(tlsOf({ 'lograft.peer.principals': 'User:CN=two' }), {
      verifiesServer: true,
      requiresCertificate: true,
    })
    t.equal(tlsOf({}, '127.0.0.1'), null)
    for (const plain of [
      { listeners: 'SASL_SSL://:1,SASL_PLAINTEXT://:2' },
      { [map]: 'CONTROLLER:PLAINTEXT' },
      { 'security.inter.broker.protocol': 'PLAINTEXT' },
      { 'inter.broker.listener.name': 'INSIDE', [map]: 'INSIDE:SASL_PLAINTEXT' },
    ])
      t.equal(tlsOf(plain), null, JSON.stringify(plain))
  },
)

t.test("the port for brokers follows Kafka's controller and inter-broker listeners", async (t) => {
  const securityOf = (values: SettingValues) => peerSecurityOf(settingsOf(values))
  const inside = { 'inter.broker.listener.name': 'inside', 'controller.listener.names': 'CTRL' }
  t.match(securityOf({ ...inside, [map]: 'INSIDE:SSL,CTRL:PLAINTEXT' }).tls, {
    listener: 'INSIDE',
    requiresCertificate: true,
  })
  t.match(securityOf({ ...inside, [map]: 'INSIDE:SSL,CTRL:SSL' }).tls, { listener: 'CTRL' })
  t.match(securityOf({ ...inside, ...secret, [map]: 'INSIDE:SSL' }).tls, {
    requiresCertificate: false,
    brokers: null,
  })
  const addingSecret = { ...inside, ...secret, [map]: 'INSIDE:SSL', 'lograft.peer.secret.mode': 'allow' }
  t.strictSame(
    securityOf(addingSecret).tls?.brokers,
    new Set(),
    'certificates decide until the secret is required',
  )
  for (const protocol of ['SASL_SSL', 'SASL_PLAINTEXT'])
    t.throws(
      () => securityOf({ ...inside, [map]: `INSIDE:${protocol}` }),
      /INSIDE requires SASL.*set lograft.peer.secret.file/,
    )
  t.throws(
    () => securityOf({ 'lograft.peer.principals': 'User:a' }),
    /has no effect, because the listener CONTROLLER does not use TLS/,
  )
  t.throws(() => securityOf({ ...inside, 'security.inter.broker.protocol': 'SSL' }), /are both set/)

  const addressOf = (values: SettingValues) => controllerAddress(settingsOf(values))
  t.strictSame(addressOf({ listeners: 'CONTROLLER://10.0.0.1:7' }), {
    host: '10.0.0.1',
    port: 7,
    advertised: null,
  })
  t.match(addressOf({ listeners: 'CONTROLLER://:7', 'advertised.listeners': 'CONTROLLER://one:7' }), {
    host: null,
    advertised: 'one',
  })
  t.equal(addressOf({ listeners: 'CONTROLLER://:7', [map]: 'CONTROLLER:SSL' })?.host, '')
})
