import { pbkdf2Sync } from 'node:crypto'
import { inspect } from 'node:util'
import t from 'tap'
import { Client, type SaslOptions, TransactionAborted } from '../../../client/client.ts'
import { Produce } from '../../../src/protocol/apis/produce.ts'
import { scramKeys, serverSignature } from '../../../src/protocol/scram.ts'
import { whole } from '../../support/whole.ts'
import { createClient } from '../create-client.ts'
import { failure } from '../failure.ts'
import { ScriptedBroker, silence } from '../scripted-broker.ts'
import { watch } from '../watch.ts'
import { everyCall } from './every-call.ts'
import { ScriptedSasl, type Verdict } from './scripted-sasl.ts'

const plain = { mechanism: 'PLAIN', username: 'alice', password: 'sésame' } as const
const record = { topic: 'a', value: 'v' }
const hourMs = 3_600_000
const unwrapped = (error: Error) =>
  error instanceof TransactionAborted && !error.retriable ? error.cause : error

t.test('PLAIN sends the credentials in UTF-8, and shows them nowhere', async (t) => {
  const server = await ScriptedSasl.listen(t, 'PLAIN')
  const events = [watch(t, 'authenticated'), watch(t, 'request'), watch(t, 'connected')]
  const client = createClient(t, `SASL_PLAINTEXT://${server.bootstrap}`, { sasl: plain })
  const producer = client.producer()
  await producer.send(record)
  t.strictSame(server.messages, ['\0alice\0sésame'])
  t.match(events[0], whole([{ mechanism: 'PLAIN', sessionLifetimeMs: Infinity, isReauthentication: false }]))
  server.verify = () => ({ reject: 'no' })
  const error = await failure(createClient(t, server.bootstrap, { sasl: plain }).admin().describeCluster())
  const shown = [client, producer, client.admin(), client.consumer({ topics: ['a'] }), events, error]
  t.notMatch(inspect(shown, { depth: null, showHidden: true }), /sésame/)
})

t.test('a wrong password fails every part of the client after one attempt', async (t) => {
  const server = await ScriptedSasl.listen(t, 'PLAIN')
  server.verify = () => ({ reject: 'Authentication failed: Invalid username or password' })
  for (const [name, call] of Object.entries(everyCall)) {
    const error = unwrapped(await failure(call(createClient(t, server.bootstrap, { sasl: plain }), 'a')))
    const message = /authentication with broker \S+ failed: Invalid username or password/
    t.match(
      error,
      { name: 'AuthenticationFailed', code: 'SASL_AUTHENTICATION_FAILED', retriable: false, message },
      name,
    )
    t.equal(server.messages.splice(0).length, 1, name)
  }
})

t.test('missing credentials, a mechanism that is not offered, and a listener without SASL', async (t) => {
  const { bootstrap } = await ScriptedSasl.listen(t, 'SCRAM-SHA-512', 'OAUTHBEARER')
  for (const [name, call] of Object.entries(everyCall)) {
    const error = unwrapped(await failure(call(createClient(t, bootstrap), 'a')))
    t.match(
      error,
      { name: 'AuthenticationFailed', message: /requires SASL with SCRAM-SHA-512 or OAUTHBEARER/ },
      name,
    )
  }
  t.match(await failure(createClient(t, bootstrap, { sasl: plain }).admin().describeCluster()), {
    code: 'UNSUPPORTED_SASL_MECHANISM',
    message: /does not offer PLAIN, only SCRAM-SHA-512, OAUTHBEARER/,
  })
  const open = await ScriptedBroker.listen(t)
  t.match(await failure(createClient(t, open.bootstrap, { sasl: plain }).admin().describeCluster()), {
    code: 'ILLEGAL_SASL_STATE',
    message: /does not use SASL/,
  })
})

/** A SCRAM server that checks no proof, and signs with `password`. */
function scramServer(password: string, challengeOf = (nonce: string) => `r=${nonce}x,s=c2FsdA==,i=4096`) {
  const { serverKey } = scramKeys('SCRAM-SHA-256', pbkdf2Sync(password, 'salt', 4096, 32, 'sha256'))
  let start = ''
  return (message: string): Verdict => {
    if (message.startsWith('c=')) {
      const signature = serverSignature('SCRAM-SHA-256', serverKey, `${start},${message.split(',p=')[0]}`)
      return { accept: `v=${signature.toString('base64')}` }
    }
    const challenge = challengeOf(message.split(',r=')[1] ?? '')
    start = `${message.slice(3)},${challenge}`
    return { challenge }
  }
}

t.test('SCRAM trusts only a broker that knows the password', async (t) => {
  const server = await ScriptedSasl.listen(t, 'SCRAM-SHA-256')
  const sasl = { mechanism: 'SCRAM-SHA-256', username: 'a=b,c', password: 'right' } as const
  const connect = () => createClient(t, server.bootstrap, { sasl }).admin().describeCluster()
  server.verify = scramServer('right')
  await connect()
  t.match(server.messages[0], /^n,,n=a=3Db=2Cc,r=\w{48}$/)
  const impostors: [ScriptedSasl['verify'], RegExp, messages: number][] = [
    [scramServer('other'), /signature is wrong/, 2],
    [() => ({ accept: '' }), /malformed/, 1],
    [scramServer('right', () => 'r=replayed,s=c2FsdA==,i=4096'), /nonce/, 1],
    [scramServer('right', (nonce) => `r=${nonce}x,s=c2FsdA==,i=1`), /asks for 1 SCRAM iterations/, 1],
    [scramServer('right', (nonce) => `r=${nonce}x,s=c2FsdA==,i=999999999`), /asks for 999999999/, 1],
  ]
  for (const [verify, message, messages] of impostors) {
    server.verify = verify
    server.messages.length = 0
    t.match(await failure(connect()), { name: 'AuthenticationFailed', message })
    t.equal(server.messages.length, messages)
  }
})

t.test('re-authentication waits for requests in flight, and holds back the others', async (t) => {
  const server = await ScriptedSasl.listen(t, 'PLAIN')
  const { broker, transport } = server
  server.sessionLifetimeMs = 10_000_000
  const client = createClient(t, server.bootstrap, {
    sasl: plain,
    transport,
    metadataMaxAgeMs: Infinity,
    callTimeoutMs: Infinity,
  })
  const producer = client.producer({ requestTimeoutMs: 10 * hourMs, deliveryTimeoutMs: 20 * hourMs })
  await producer.send(record)
  const [disconnected, authenticated] = [watch(t, 'disconnected'), watch(t, 'authenticated')]
  broker.seen.length = 0
  let described: Promise<unknown> | undefined
  broker.on(Produce, async (request) => {
    server.advance(9_600_000)
    described = client.admin().describeCluster()
    await new Promise(setImmediate)
    return broker.produce(request)
  })
  await producer.send(record)
  await described
  t.strictSame(
    broker.seen.map(({ api }) => api),
    ['Produce', 'SaslHandshake', 'SaslAuthenticate', 'Metadata'],
  )
  t.match(authenticated, whole([{ isReauthentication: true, sessionLifetimeMs: 10_000_000 }]))
  t.strictSame(disconnected, [])
})

t.test('records with acks 0 are not lost on a connection whose session has ended', async (t) => {
  const server = await ScriptedSasl.listen(t, 'PLAIN')
  const { broker, transport } = server
  server.sessionLifetimeMs = hourMs
  broker.on(Produce, (request) => {
    broker.produce(request)
    return silence
  })
  const client = createClient(t, server.bootstrap, { sasl: plain, transport, metadataMaxAgeMs: Infinity })
  const producer = client.producer({ acks: 0, idempotent: false })
  for (let i = 0; i < 3; i++) {
    await producer.send(record)
    await client.admin().describeCluster()
    server.advance(2 * hourMs)
  }
  t.equal(broker.log('a', 0).records.length, 3)
  t.strictSame(server.turnedAway, [])
})

t.test(
  'a running producer fails when its password is revoked, and recovers when it is restored',
  async (t) => {
    const server = await ScriptedSasl.listen(t, 'PLAIN')
    server.sessionLifetimeMs = 100_000
    const client = createClient(t, server.bootstrap, { sasl: plain, transport: server.transport })
    const producer = client.producer({ deliveryTimeoutMs: 30_000 })
    await producer.send(record)
    server.verify = () => ({ reject: 'revoked' })
    for (const step of ['re-authentication', 'new connection', 'expired metadata']) {
      server.advance(step === 'expired metadata' ? hourMs : 100_000)
      t.match(await failure(producer.send(record)), { name: 'AuthenticationFailed' }, step)
    }
    server.verify = () => ({ accept: '' })
    t.match(await producer.send(record), { offset: 1 })
  },
)

t.test('invalid SASL options are rejected without quoting a secret', async (t) => {
  const cases: [unknown, RegExp][] = [
    ['alice:sesame', /must be an object with a mechanism/],
    [{ ...plain, mechanism: 'GSSAPI' }, /must be PLAIN, .* not 'GSSAPI'/],
    [{ ...plain, password: undefined }, /sasl.password must be a non-empty string/],
    [{ ...plain, password: 'sesame\0' }, /sasl.password must be a non-empty string/],
    [{ mechanism: 'plain', user: 'alice' }, /did you mean 'username'/],
    [{ mechanism: 'OAUTHBEARER', token: 'Bearer sesame' }, /sasl.token must be/],
    [{ mechanism: 'OAUTHBEARER', token: 't', extensions: { auth: 'sesame' } }, /'auth' is not a valid name/],
    [{ mechanism: 'OAUTHBEARER', token: 't', extensions: { a: 'sesame\x01' } }, /printable ASCII/],
  ]
  for (const [sasl, message] of cases) {
    const error = await failure(() => new Client({ bootstrap: 'a:1', sasl: sasl as SaslOptions }))
    t.match(error, { name: 'InvalidArgument', message })
    t.notMatch(error.message, /sesame/)
  }
})
