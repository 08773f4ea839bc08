// @slow
import { createPrivateKey, X509Certificate } from 'node:crypto'
import type { TlsOptions as ServerOptions } from 'node:tls'
import { inspect } from 'node:util'
import t, { type Test } from 'tap'
import { nodeTransport } from '../../../client/base/transport.ts'
import {
  Client,
  type ClientOptions,
  NotKafka,
  type TlsFailure,
  type TlsOptions,
} from '../../../client/client.ts'
import { CertificateAuthority, type Identity } from '../../support/certificates.ts'
import { whole } from '../../support/whole.ts'
import { createClient, warningLogger } from '../create-client.ts'
import { failure } from '../failure.ts'
import { ScriptedBroker } from '../scripted-broker.ts'
import { watch } from '../watch.ts'
import { everyCall } from './every-call.ts'

const authority = new CertificateAuthority()
const ca = authority.cert
const mutual = { ca, requestCert: true }

function listen(t: Test, { key, cert }: Identity = authority.issue(), options: ServerOptions = {}) {
  return ScriptedBroker.listen(t, { a: 1 }, { key, cert, ...options })
}

const send = (client: Client) => client.producer().send({ topic: 'a', value: 'v' })

t.test('each broker gets its own name in SNI, and an IP address is not sent', async (t) => {
  const broker = await listen(t)
  const names = new Set<unknown>()
  broker.admits = (_, socket) => names.add((socket as { servername?: unknown }).servername).size > 0
  await send(createClient(t, `SSL://localhost:${broker.port}`, { tls: { ca } }))
  t.strictSame([...names], ['localhost', false])
})

t.test('a client certificate in PEM, with an encrypted key, or in PKCS #12', async (t) => {
  const broker = await listen(t, undefined, mutual)
  const alice = authority.issue({ subject: 'CN=alice' })
  const forms: TlsOptions[] = [
    { key: alice.key, cert: alice.cert },
    { key: alice.encryptedKey('open sesame'), cert: alice.cert, passphrase: 'open sesame' },
    { pfx: alice.keyStore('open sesame'), passphrase: 'open sesame' },
  ]
  for (const form of forms) {
    const client = createClient(t, broker.bootstrap, { tls: { ca, ...form } })
    await send(client)
    t.notMatch(inspect(client, { depth: null, showHidden: true }), /sesame|PRIVATE KEY/)
  }
  t.equal(broker.log('a', 0).records.length, 3)
})

t.test('a TLS failure names its cause and is not retried', async (t) => {
  const { key, cert } = new CertificateAuthority().issue()
  const cases: [TlsFailure, RegExp, ScriptedBroker, NonNullable<ClientOptions['tls']>][] = [
    ['untrusted-certificate', /not trusted/, await listen(t), true],
    [
      'wrong-host',
      /127\.0\.0\.1 is not in the cert/,
      await listen(t, authority.issue({ hosts: ['kafka.test'] })),
      { ca },
    ],
    ['wrong-host', /not pinned/, await listen(t), { ca, checkServerIdentity: () => new Error('not pinned') }],
    [
      'expired-certificate',
      /has expired/,
      await listen(t, authority.issue({ notAfter: new Date(1e12) })),
      { ca },
    ],
    ['client-certificate', /client certificate/, await listen(t, undefined, mutual), { ca }],
    ['client-certificate', /client certificate/, await listen(t, undefined, mutual), { ca, key, cert }],
    [
      'handshake',
      /protocol version/,
      await listen(t, undefined, { minVersion: 'TLSv1.3' }),
      { ca, maxVersion: 'TLSv1.2' },
    ],
    ['plaintext-listener', /plaintext listener/, await ScriptedBroker.listen(t), { ca }],
  ]
  const retries = watch(t, 'retried')
  for (const [reason, message, { bootstrap }, tls] of cases) {
    const error = await failure(send(createClient(t, bootstrap, { tls })))
    t.match(error, { name: 'TlsFailed', code: 'TLS_FAILED', retriable: false, reason, message })
  }
  const plain = await failure(send(createClient(t, (await listen(t)).bootstrap)))
  t.type(plain, NotKafka)
  t.match(plain, { message: /speaks TLS/, advice: /turn TLS on/ })
  t.strictSame(retries, [])
})

t.test('a proxy that completes the handshake and closes is retried', async (t) => {
  const broker = await listen(t)
  let refusals = 6
  broker.admits = () => refusals-- <= 0
  await send(createClient(t, broker.bootstrap, { tls: { ca } }))
  t.equal(broker.log('a', 0).records.length, 1)
})

t.test('the advice for a failed handshake of TLS 1.2 mentions the client certificate', async (t) => {
  const broker = await listen(t, undefined, { ...mutual, maxVersion: 'TLSv1.2' })
  t.match(await failure(send(createClient(t, broker.bootstrap, { tls: { ca } }))), {
    code: 'TLS_FAILED',
    advice: /client certificate/,
  })
})

t.test('every part of the client fails with it, also among several bootstrap addresses', async (t) => {
  const bootstrap = `${(await listen(t)).bootstrap},${(await listen(t)).bootstrap}`
  for (const [name, call] of Object.entries(everyCall))
    t.match(await failure(call(createClient(t, bootstrap, { tls: true }), 'a')), { code: 'TLS_FAILED' }, name)
})

t.test('a producer fails when only the advertised name is missing from the certificate', async (t) => {
  const broker = await listen(t, authority.issue({ hosts: ['localhost'] }))
  const producer = createClient(t, `localhost:${broker.port}`, { tls: { ca } }).producer({
    deliveryTimeoutMs: 30_000,
  })
  t.match(await failure(producer.send({ topic: 'a', value: 'v' })), {
    reason: 'wrong-host',
    address: broker.bootstrap,
  })
})

t.test(
  'a broker that closes connections during the handshake may be restarting, and is retried',
  async (t) => {
    const broker = await ScriptedBroker.listen(t)
    broker.onSocket = (socket) => socket.destroy()
    const error = await failure(send(createClient(t, broker.bootstrap, { tls: true, bootstrapTimeoutMs: 0 })))
    t.match(error, { code: 'NETWORK_EXCEPTION', retriable: true })
  },
)

t.test('nothing is sent through a transport that ignores TLS', async (t) => {
  const broker = await ScriptedBroker.listen(t)
  const connect = () => nodeTransport.net.connect({ host: '127.0.0.1', port: broker.port, timeoutMs: 60_000 })
  const client = createClient(t, broker.bootstrap, {
    tls: true,
    transport: { ...nodeTransport, net: { connect } },
  })
  t.match(await failure(send(client)), { code: 'INVALID_ARGUMENT', message: /does not support TLS/ })
  t.strictSame(broker.seen, [])
})

t.test('unusable TLS options are rejected by the constructor', async (t) => {
  const [one, other] = [authority.issue(), authority.issue()]
  const cases: [unknown, RegExp][] = [
    [{ ca: '/etc/ca.pem' }, /tls.ca is not in PEM format: pass the content/],
    [{ cert: one.cert }, /both cert and key/],
    [{ cert: one.cert, key: other.key }, /does not belong to the certificate/],
    [{ cert: one.cert, key: one.encryptedKey(), passphrase: 'wrong' }, /passphrase .* is wrong or missing/],
    [{ cert: one.cert, key: one.encryptedKey() }, /passphrase .* is wrong or missing/],
    [{ pfx: one.keyStore(), passphrase: 'wrong' }, /passphrase .* is wrong or missing/],
    [{ rejectUnauthorised: false }, /did you mean 'rejectUnauthorized'/],
    [{ rejectUnauthorized: 'false' }, /must be a boolean/],
    ['false', /tls must be true, false or an object/],
  ]
  for (const [tls, message] of cases)
    t.throws(() => new Client({ bootstrap: 'a:1', tls: tls as TlsOptions }), {
      name: 'InvalidArgument',
      message,
    })
  t.throws(
    () => new Client({ bootstrap: 'SASL_SSL://a:1', tls: true }),
    /asks for SASL_SSL, but .* amount to SSL/,
  )
})

t.test('certificates and keys as people paste them', async (t) => {
  const broker = await listen(t, undefined, mutual)
  const { cert, key } = authority.issue({ subject: 'CN=alice' })
  const passphrase = 'open sesame'
  const traditional = createPrivateKey(key).export({
    type: 'sec1',
    format: 'pem',
    cipher: 'aes-128-cbc',
    passphrase,
  })
  const bundle = `${new CertificateAuthority().cert}# The next one is needed.\n${ca}`
  const forms: Record<string, (pem: string) => string | Buffer> = {
    'a JSON string': (pem) => JSON.stringify(pem.replaceAll('\n', '\r\n')),
    'one line': (pem) => pem.replaceAll('\n', ' '),
    indented: (pem) => pem.replace(/^/gm, '    '),
    'a byte-order mark': (pem) => Buffer.from(`\ufeff${pem}`),
  }
  for (const [name, form] of Object.entries(forms)) {
    const tls = { ca: form(bundle), cert: form(cert), key: form(traditional.toString()), passphrase }
    await t.resolves(send(createClient(t, broker.bootstrap, { tls })), name)
  }
  await t.resolves(
    send(createClient(t, broker.bootstrap, { tls: { ca: new X509Certificate(ca).raw, cert, key } })),
    'DER',
  )
  for (const [wrong, message] of [
    [ca.slice(0, 200), /incomplete/],
    [ca.replace(/\n.{64}/, '') + ca, /number 1 is damaged/],
    [key, /no certificate/],
    [btoa(ca), /neither base64 nor UTF-16/],
    [Buffer.from(`\ufeff${ca}`, 'utf16le'), /neither base64 nor UTF-16/],
  ] as const) {
    t.throws(() => createClient(t, broker.bootstrap, { tls: { ca: wrong } }), {
      code: 'INVALID_ARGUMENT',
      message,
    })
  }
})

t.test('the authorities before a damaged one are trusted, with a warning', async (t) => {
  const broker = await listen(t)
  const damaged = ca.replace(/\n.{64}/, '')
  const { logger, warnings } = warningLogger()
  for (const bundle of [ca + ca.slice(0, 200), ca + damaged, [damaged, ca]])
    await send(createClient(t, broker.bootstrap, { tls: { ca: bundle }, logger }))
  t.match(warnings, whole([/incomplete/, /number 2 is damaged/, /number 1 is damaged/]))
})
