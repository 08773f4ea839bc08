/** Listeners as server.properties of Kafka 4, its container image and usual charts name them. */
import t from 'tap'
import { type AddressFlags, clientListeners, primaryOf } from '../../src/config/listeners.ts'
import { Settings } from '../../src/config/settings.ts'
import { whole } from '../support/whole.ts'

const at = (host: string, port: number) => ({ host, port })

function listenersOf(values: Record<string, string>, flags: AddressFlags = {}) {
  const settings = new Settings()
  for (const [name, text] of Object.entries(values)) settings.set(name, text, 'file')
  return clientListeners(settings, flags)
}

const chart = {
  listeners: 'ctrl://:9093, TLS://:9095, CLIENT://0.0.0.0:9092, EXTERNAL://10.0.0.1:9094',
  'advertised.listeners': 'EXTERNAL://example.test:9094,client://kafka-0.svc:9092',
  'controller.listener.names': 'CTRL',
  'listener.security.protocol.map': 'CTRL:PLAINTEXT, client:plaintext, EXTERNAL:PLAINTEXT, TLS:SSL',
}

t.test('every listener except those of controllers is for clients', async (t) => {
  const kafka = listenersOf({
    listeners: 'PLAINTEXT://:9092,CONTROLLER://:9093',
    'advertised.listeners': 'PLAINTEXT://localhost:9092,CONTROLLER://localhost:9093',
    'controller.listener.names': 'CONTROLLER',
    'listener.security.protocol.map': 'CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SSL:SSL',
  })
  t.strictSame(kafka, [
    { name: 'PLAINTEXT', protocol: 'PLAINTEXT', ...at('', 9092), advertised: at('localhost', 9092) },
  ])
  t.strictSame(listenersOf(chart), [
    { name: 'TLS', protocol: 'SSL', ...at('', 9095), advertised: null },
    { name: 'CLIENT', protocol: 'PLAINTEXT', ...at('', 9092), advertised: at('kafka-0.svc', 9092) },
    {
      name: 'EXTERNAL',
      protocol: 'PLAINTEXT',
      ...at('10.0.0.1', 9094),
      advertised: at('example.test', 9094),
    },
  ])
  t.equal(primaryOf(listenersOf(chart)).name, 'CLIENT')
})

t.test('IPv6 addresses, and no listeners at all', async (t) => {
  t.match(listenersOf({ listeners: 'PLAINTEXT://[::1]:9092' }), whole([at('::1', 9092)]))
  const standard = [{ name: 'PLAINTEXT', protocol: 'PLAINTEXT', ...at('127.0.0.1', 9092), advertised: null }]
  t.strictSame(listenersOf({}), standard)
  t.strictSame(listenersOf({ listeners: 'CONTROLLER://:9093' }), standard)
})

t.test('flags override the primary listener, and --host also fills in empty hosts', async (t) => {
  const found = listenersOf(chart, { host: '127.0.0.1', port: 1, advertised: at('here', 2) })
  t.strictSame(
    found.map(({ host, port, advertised }) => [host, port, advertised]),
    [
      ['127.0.0.1', 9095, null],
      ['127.0.0.1', 1, at('here', 2)],
      ['10.0.0.1', 9094, at('example.test', 9094)],
    ],
  )
  t.match(listenersOf({ listeners: 'SSL://:9093' }, { port: 1 }), whole([{ protocol: 'SSL', port: 1 }]))
  const secured = { listeners: 'SSL://:9093,SASL_SSL://:9094' }
  t.throws(() => listenersOf(secured, { port: 1 }), /--port is ambiguous with the listeners SSL, SASL_SSL/)
  t.throws(() => listenersOf(secured, { advertised: at('a', 1) }), /--advertised is ambiguous/)
  t.throws(() => listenersOf(chart, { port: 9095 }), /port 9095 for both TLS and CLIENT/)
})

t.test('what cannot be served is refused by name', async (t) => {
  const map = 'listener.security.protocol.map'
  const cases: [Record<string, string>, RegExp][] = [
    [{ listeners: 'localhost:9092' }, /'listeners' must list NAME:\/\/HOST:PORT, not 'localhost:9092'/],
    [{ listeners: 'PLAINTEXT://:90920' }, /'PLAINTEXT:\/\/:90920'/],
    [{ listeners: 'SSL://:1,ssl://:2' }, /names SSL twice/],
    [{ listeners: 'HTTP://:1' }, /HTTP, which is reserved/],
    [{ listeners: 'OUTSIDE://:1' }, /no protocol for the listener OUTSIDE: add OUTSIDE:PROTOCOL/],
    [{ listeners: 'A://:1', [map]: 'A:TLS' }, /must list NAME:PROTOCOL.*not 'A:TLS'/],
    [{ listeners: 'A://:1', [map]: 'A:SSL,A:PLAINTEXT' }, /two protocols for A/],
    [{ 'advertised.listeners': 'SSL://a:1' }, /names SSL, which is not among the listeners/],
  ]
  for (const [values, expected] of cases) t.throws(() => listenersOf(values), expected)
})

t.test('an advertised host that no client can use is refused', async (t) => {
  const advertising = (host: string) => listenersOf({ 'advertised.listeners': `PLAINTEXT://${host}:9092` })
  for (const host of ['0.0.0.0', '[::]', '[0:0:0:0:0:0:0:0]'])
    t.throws(() => advertising(host), /clients cannot connect/)
  for (const host of [`\${POD_IP}`, '$HOSTNAME', '$(POD_NAME).kafka', '<your-ip>', '_{HOSTNAME_COMMAND}'])
    t.throws(() => advertising(host), /not substituted/)
  t.throws(() => advertising('"kafka"'), /not a host name/)
  t.throws(() => listenersOf({}, { advertised: at('0.0.0.0', 9092) }), /--advertised has the host 0\.0\.0\.0/)
  t.throws(() => listenersOf({ 'advertised.listeners': 'CONTROLLER://0.0.0.0:9093' }), /cannot connect/)
  for (const host of ['', 'kafka_1.test', '10.0.0.0', '[fe80::1%eth0]']) t.equal(advertising(host).length, 1)
})

t.test('0.0.0.0 leaves IPv6 to a listener that has the same port', async (t) => {
  const hostsOf = (port: number) =>
    listenersOf({ listeners: `PLAINTEXT://0.0.0.0:9092,SSL://[::1]:${port}` }).map(({ host }) => host)
  t.strictSame(hostsOf(9092), ['0.0.0.0', '::1'])
  t.strictSame(hostsOf(9094), ['', '::1'])
})
