// @slow
/** What a SASL listener serves, for how long, and what strangers can use of it. The wire is in authentication/kafka-parity.test.ts. */
import t from 'tap'
import { unrestricted } from '../../src/handlers/access.ts'
import { apiVersionsHandler } from '../../src/handlers/cluster/api-versions.ts'
import { handler } from '../../src/handlers/handler.ts'
import { saslAuthenticateHandler, saslHandshakeHandler } from '../../src/handlers/security/sasl.ts'
import { apiHandlers } from '../../src/handlers/table.ts'
import { ApiVersions } from '../../src/protocol/apis/api-versions.ts'
import { Heartbeat } from '../../src/protocol/apis/heartbeat.ts'
import { SaslAuthenticate } from '../../src/protocol/apis/sasl-authenticate.ts'
import { SaslHandshake } from '../../src/protocol/apis/sasl-handshake.ts'
import {
  authenticate,
  bearerMessage,
  handshake,
  logIn,
  saslSettings,
  scramFinal,
  setPassword,
  unsecuredToken,
} from '../security/authentication/fixture.ts'
import type { SettingValues } from '../support/settings.ts'
import { whole } from '../support/whole.ts'
import { type Client, frameOf, startServer } from './fixture.ts'
import { turns } from './world.ts'

const ann = '\0ann\0ann-secret'
const beatFrame = (groupId = 'g') => frameOf(Heartbeat, 0, { groupId, generationId: 1, memberId: 'm' })
const loginFrames = (token: string) => [
  frameOf(SaslHandshake, 1, { mechanism: 'PLAIN' }),
  frameOf(SaslAuthenticate, 2, { authBytes: Buffer.from(token) }),
]

async function start(settings: SettingValues = {}) {
  const principals: string[] = []
  const beat = handler(
    Heartbeat,
    unrestricted,
    async (_, { principal }) => {
      principals.push(principal)
      return { errorCode: 0 }
    },
    { ordering: 'pipelined' },
  )
  const handlers = [apiVersionsHandler(() => []), saslHandshakeHandler, saslAuthenticateHandler, beat]
  const fixture = await startServer(handlers, { ...saslSettings, ...settings })
  const failures = () =>
    fixture.events.filter(({ event }) => event === 'authentication.failed').map(({ message }) => message)
  const counts = () =>
    Object.fromEntries(
      fixture.authentication.counts.map(({ mechanism, result, count }) => [`${mechanism} ${result}`, count]),
    )
  return { ...fixture, principals, failures, counts }
}

async function isServed(client: Client): Promise<boolean> {
  client.write(beatFrame())
  return (await client.frame()) !== null
}

t.test('no other API reaches its handler before authentication, in any state', async (t) => {
  const reached: string[] = []
  const others = apiHandlers.filter(
    ({ api }) => ![ApiVersions.key, SaslHandshake.key, SaslAuthenticate.key].includes(api.key),
  )
  const spies = others.map((one) => ({ ...one, handle: () => void reached.push(one.api.name) }))
  const { client: connect, events } = await startServer(
    [...spies, saslHandshakeHandler, saslAuthenticateHandler],
    saslSettings,
  )
  const states = [
    async () => {},
    (client: Client) => handshake(client, 'PLAIN'),
    (client: Client) => logIn(client, 'SCRAM-SHA-256', 'n,,n=ann,r=abc'),
  ]
  const answered: string[] = []
  for (const { api } of others) {
    for (const prepare of states) {
      const client = await connect()
      await prepare(client)
      // The body is not decoded, so a header suffices.
      const frame = Buffer.from([0, 0, 0, 11, 0, 0, 0, api.max, 0, 0, 0, 1, 0, 0, 0])
      frame.writeInt16BE(api.key, 4)
      client.write(frame)
      if ((await client.frame()) !== null) answered.push(api.name)
    }
  }
  t.same([reached, answered], [[], []])
  t.same([...new Set(events.map(({ event }) => event))], ['authentication.weak', 'authentication.failed'])
})

t.test('requests that are pipelined behind the exchange wait for its outcome', async (t) => {
  const { client: connect, principals, server } = await start()
  const [wrong, right] = [await connect(), await connect()]
  wrong.write(Buffer.concat([...loginFrames('\0ann\0wrong'), ...loginFrames(ann), beatFrame()]))
  await wrong.closed
  t.same([wrong.unread, principals], [2, []], 'a connection has one attempt')
  right.write(Buffer.concat([...loginFrames(ann), beatFrame(), beatFrame()]))
  for (let i = 0; i < 4; i++) await right.frame()
  t.same(principals, ['User:ann', 'User:ann'])
  await turns()
  t.equal(server.memory.requestBytes, 0, 'the memory has changed its pool without a rest')
})

t.test(
  'SaslAuthenticate without a handshake, and ApiVersions without end, close the connection',
  async (t) => {
    const { client: connect } = await start()
    const [early, repeating] = [await connect(), await connect()]
    t.match((await authenticate(early, ann)).outcome, /^ILLEGAL_SASL_STATE/)
    await early.closed
    for (let i = 0; i < 100; i++) repeating.ask(ApiVersions, 0, {} as never)
    await repeating.closed
    t.equal(repeating.unread, 4)
  },
)

t.test('a failure is delayed, counted and logged at a limited rate', async (t) => {
  const {
    client: connect,
    clock,
    failures,
    counts,
  } = await start({ 'connection.failed.authentication.delay.ms': 500 })
  const clients = await Promise.all(Array.from({ length: 30 }, connect))
  for (const client of clients) client.write(Buffer.concat(loginFrames('\0ann\0wrong')))
  await turns()
  await clock.advance(499)
  t.ok(clients.every(({ unread, isClosed }) => unread === 1 && !isClosed))
  t.equal((await logIn(await connect(), 'PLAIN', ann)).outcome, 'NONE', 'a success is not delayed')
  await clock.advance(1)
  t.ok(clients.every(({ unread, isClosed }) => unread === 2 && isClosed))
  t.same(counts(), { 'PLAIN failure': 30, 'PLAIN success': 1 })
  t.same(
    failures(),
    Array(10).fill(
      '10.0.0.1: authentication with PLAIN on the listener SASL_PLAINTEXT failed: wrong password for user "ann"',
    ),
  )
})

t.test('a client has 15 seconds to authenticate, however busy it keeps the connection', async (t) => {
  const { client: connect, clock, failures } = await start()
  const [silent, slow, done] = [await connect(), await connect(), await connect()]
  await logIn(done, 'PLAIN', ann)
  await clock.advance(14_000)
  t.equal(await handshake(slow, 'PLAIN'), 'NONE')
  await clock.advance(2100)
  t.same([silent.isClosed, slow.isClosed, await isServed(done)], [true, true, true])
  t.match(failures(), whole([/within 15000 ms/, /within 15000 ms/]))
})

t.test('sasl.server.max.receive.size applies until the client has authenticated', async (t) => {
  const { client: connect, events } = await start({
    'listener.name.sasl_plaintext.sasl.server.max.receive.size': 100,
  })
  const [stranger, known] = [await connect(), await connect()]
  t.equal((await logIn(stranger, 'PLAIN', 'x'.repeat(100))).outcome, 'closed')
  t.match(events.at(-1), { event: 'frame.size', message: /at most 100 .*sasl.server.max.receive.size/ })
  known.write(Buffer.concat([...loginFrames(ann), beatFrame('g'.repeat(1000))]))
  t.ok((await known.frame()) && (await known.frame()) && (await known.frame()))
})

t.test('strangers have a small pool of memory, and cannot keep others from authenticating', async (t) => {
  const { client: connect, server, failures } = await start({ 'lograft.requests.bytes.max': 1_048_576 })
  const known = await connect()
  await logIn(known, 'PLAIN', ann)
  const partial = Buffer.alloc(500_000)
  partial.writeInt32BE(524_288)
  const flood = async () => {
    const strangers = await Promise.all(Array.from({ length: 20 }, connect))
    for (const stranger of strangers) {
      stranger.write(partial)
      await turns()
    }
    return strangers.filter(({ isClosed }) => !isClosed)
  }
  const held = await flood()
  t.equal(held.length, 16, '8 MiB')
  t.match(failures()[0], /hold too much memory/)
  t.equal(server.memory.requestBytes, 0)
  t.ok(await isServed(known))
  t.equal((await logIn(await connect(), 'PLAIN', ann)).outcome, 'NONE')
  for (const stranger of held) stranger.end()
  await turns()
  t.equal((await flood()).length, 16, 'closed connections have returned their memory')
})

t.test(
  'an expired session is closed when it is used, unless the client authenticates again first',
  async (t) => {
    const {
      client: connect,
      clock,
      counts,
      principals,
    } = await start({ 'connections.max.reauth.ms': 60_000 })
    const [stale, renewing, stuck] = [await connect(), await connect(), await connect()]
    for (const client of [stale, renewing, stuck]) await logIn(client, 'PLAIN', ann)
    await clock.advance(59_000)
    t.ok(await isServed(stale))
    await handshake(stuck, 'PLAIN')
    await clock.advance(20_000)
    t.ok(stuck.isClosed, 'a re-authentication has a time limit, too')
    t.notOk(await isServed(stale))
    renewing.write(Buffer.concat([...loginFrames(ann), beatFrame()]))
    t.ok((await renewing.frame()) && (await renewing.frame()) && (await renewing.frame()))
    t.equal(principals.length, 2)
    t.same(counts(), {
      'PLAIN success': 3,
      'PLAIN failure': 1,
      'PLAIN expired': 1,
      'PLAIN reauthentication': 1,
    })
  },
)

t.test('no response takes the place of a deferred request whose session has expired meanwhile', async (t) => {
  const commit = Promise.withResolvers<{ errorCode: number }>()
  const { client: connect, clock } = await startServer(
    [
      saslHandshakeHandler,
      saslAuthenticateHandler,
      handler(Heartbeat, unrestricted, () => commit.promise, { ordering: 'pipelined' }),
      { ...apiVersionsHandler(() => []), ordering: 'deferrable' },
    ],
    { ...saslSettings, 'connections.max.reauth.ms': 60_000 },
  )
  const client = await connect()
  await logIn(client, 'PLAIN', ann)
  await clock.advance(59_000)
  client.write(Buffer.concat([beatFrame(), frameOf(ApiVersions, 0, {}), beatFrame()]))
  await clock.advance(2000)
  commit.resolve({ errorCode: 0 })
  await client.closed
  t.equal(client.unread, 1)
})

t.test(
  'a re-authentication waits for pipelined requests, and admits none until it is complete',
  async (t) => {
    const { client: connect, principals } = await start({ 'connections.max.reauth.ms': 60_000 })
    const client = await connect()
    await logIn(client, 'PLAIN', ann)
    client.write(
      Buffer.concat([
        beatFrame(),
        beatFrame(),
        frameOf(SaslHandshake, 1, { mechanism: 'PLAIN' }),
        beatFrame(),
      ]),
    )
    await client.closed
    t.same([client.unread, principals.length], [3, 2])
  },
)

t.test('a client may authenticate again once a second, or as often as its sessions require', async (t) => {
  for (const [sessionMs, intervalMs] of [
    [60_000, 1000],
    [400, 200],
  ] as const) {
    const { client: connect, clock } = await start({ 'connections.max.reauth.ms': sessionMs })
    const client = await connect()
    await logIn(client, 'PLAIN', ann)
    t.equal((await logIn(client, 'PLAIN', ann)).outcome, 'NONE')
    await clock.advance(intervalMs - 1)
    t.equal(await handshake(client, 'PLAIN'), 'ILLEGAL_SASL_STATE')
    t.ok(await isServed(client))
    await clock.advance(1)
    t.equal((await logIn(client, 'PLAIN', ann)).outcome, 'NONE')
  }
})

t.test('a session ends with its token, and a new token extends it', async (t) => {
  const { client: connect, clock } = await start()
  const tokenFor = (seconds: number) =>
    bearerMessage(unsecuredToken({ sub: 'eve', exp: clock.now() / 1000 + seconds }))
  const client = await connect()
  t.equal((await logIn(client, 'OAUTHBEARER', tokenFor(30))).lifetimeMs, 30_000)
  await clock.advance(25_000)
  t.equal((await logIn(client, 'OAUTHBEARER', tokenFor(30))).lifetimeMs, 30_000)
  await clock.advance(25_000)
  t.ok(await isServed(client))
  await clock.advance(5000)
  t.notOk(await isServed(client))
  t.equal(
    (await logIn(await connect(), 'OAUTHBEARER', tokenFor(-1))).outcome,
    'SASL_AUTHENTICATION_FAILED: {"status":"invalid_token"}',
  )
  const lasting = await connect()
  t.match(await logIn(lasting, 'OAUTHBEARER', tokenFor(1e12)), { outcome: 'NONE', lifetimeMs: 0 })
  t.equal(
    await handshake(lasting, 'OAUTHBEARER'),
    'ILLEGAL_SASL_STATE',
    'a session without an end is not renewed',
  )
})

t.test('SCRAM accepts the nonce as older librdkafka repeats it', async (t) => {
  const { client: connect, image } = await start()
  setPassword(image, 'ann', 'secret')
  const client = await connect()
  const { reply } = await logIn(client, 'SCRAM-SHA-256', 'n,,n=ann,r=abc')
  t.equal(
    (await authenticate(client, scramFinal('sha256', 'secret', 'n=ann,r=abc', reply, 'abc'))).outcome,
    'NONE',
  )
})

t.test('SCRAM does not reveal whether a user exists', async (t) => {
  const brokers = [await start(), await start()] as const
  for (const { image } of brokers) setPassword(image, 'ann', 'secret', { iterations: 8192 })
  const attempt = async (
    { client: connect }: (typeof brokers)[number],
    user: string,
    mechanism = 'SCRAM-SHA-256',
  ) => {
    const client = await connect()
    const { reply } = await logIn(client, mechanism, `n,,n=${user},r=abc`)
    const { outcome } = await authenticate(client, scramFinal('sha256', 'wrong', `n=${user},r=abc`, reply))
    const [, salt = '', iterations] = /,s=(.*),i=(\d+)$/.exec(reply) ?? []
    return { outcome, iterations, salt: Buffer.from(salt, 'base64').toString('latin1') }
  }
  const [known, unknown] = [await attempt(brokers[0], 'ann'), await attempt(brokers[0], 'nobody')]
  t.same({ ...unknown, salt: '' }, { ...known, salt: '' })
  for (const { salt } of [known, unknown]) t.match(salt, /^[\da-z]{20,26}$/)
  t.same(await attempt(brokers[1], 'nobody'), unknown, 'another broker shows the same salt')
  t.not((await attempt(brokers[0], 'somebody')).salt, unknown.salt)
  setPassword(brokers[0].image, 'ann', 'secret', { mechanism: 'SCRAM-SHA-512', salt: Buffer.alloc(64, 200) })
  t.equal((await attempt(brokers[0], 'nobody', 'SCRAM-SHA-512')).salt.length, 64, 'binary salts are imitated')
  t.match(brokers[0].failures(), whole([/wrong password for user "ann"$/, ...Array(3).fill(/unknown user$/)]))
})

t.test('SCRAM takes escaped names, and rejects a replaced credential and delegation tokens', async (t) => {
  const { client: connect, image, principals } = await start()
  const bare = 'n=a=2Cb=3Dü,r=abc'
  const attempt = async (meanwhile: () => void) => {
    const client = await connect()
    const { reply } = await logIn(client, 'SCRAM-SHA-512', `n,,${bare}`)
    meanwhile()
    await authenticate(client, scramFinal('sha512', 'pässword', bare, reply))
    return await isServed(client)
  }
  setPassword(image, 'a,b=ü', 'pässword', { mechanism: 'SCRAM-SHA-512' })
  t.ok(await attempt(() => {}))
  t.same(principals, ['User:a,b=ü'])
  t.notOk(await attempt(() => setPassword(image, 'a,b=ü', 'other', { mechanism: 'SCRAM-SHA-512' })))
  t.match(
    (await logIn(await connect(), 'SCRAM-SHA-512', `n,,${bare},tokenauth=true`)).outcome,
    /delegation tokens are not supported/,
  )
})
