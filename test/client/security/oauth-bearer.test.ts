import { inspect } from 'node:util'
import t, { type Test } from 'tap'
import { nodeTransport } from '../../../client/base/transport.ts'
import type { ClientOptions, OAuthBearerOptions, TokenProvider } from '../../../client/client.ts'
import { TokenCache } from '../../../client/security/tokens.ts'
import { whole } from '../../support/whole.ts'
import { createClient } from '../create-client.ts'
import { failure } from '../failure.ts'
import { ScriptedSasl } from './scripted-sasl.ts'

const jwt = (claims: object) => `e30.${Buffer.from(JSON.stringify(claims)).toString('base64url')}.c2ln`

async function start(
  t: Test,
  sasl: Omit<OAuthBearerOptions, 'mechanism'>,
  options: Partial<ClientOptions> = {},
) {
  const server = await ScriptedSasl.listen(t, 'OAUTHBEARER')
  const { bootstrap, transport } = server
  const client = createClient(t, bootstrap, {
    sasl: { mechanism: 'OAUTHBEARER', ...sasl },
    transport,
    ...options,
  })
  const call = () => client.admin().describeCluster()
  const reconnect = (afterMs: number) => {
    server.advance(afterMs)
    server.broker.hangUp()
    return call()
  }
  return { server, call, reconnect }
}

t.test('the first message has the token and the extensions of both sources', async (t) => {
  const { server, call } = await start(t, {
    token: () => ({ token: 'abc', extensions: { pool: 'p-1' } }),
    extensions: { logicalCluster: 'lkc-1' },
  })
  await call()
  t.strictSame(server.messages, ['n,,\x01auth=Bearer abc\x01logicalCluster=lkc-1\x01pool=p-1\x01\x01'])
})

t.test('connections share a token until most of its lifetime is over, and through an outage', async (t) => {
  let [calls, isDown] = [0, false]
  const token = async (): Promise<string> => {
    calls++
    if (isDown) throw Object.assign(new Error('503'), { retriable: false })
    return jwt({ exp: server.transport.clock.now() / 1000 + 1000 })
  }
  const { server, call, reconnect } = await start(t, { token })
  await call()
  await reconnect(700_000)
  t.equal(calls, 1)
  await reconnect(110_000)
  t.equal(calls, 2)
  isDown = true
  await reconnect(850_000)
  t.equal(calls, 3)
  t.match(await failure(reconnect(200_000)), {
    name: 'AuthenticationFailed',
    message: /token provider failed: 503/,
  })
})

t.test('re-authentication uses a new token, also when only the broker knows the expiry', async (t) => {
  let calls = 0
  const { server, call } = await start(t, { token: () => `opaque-${++calls}` })
  server.sessionLifetimeMs = 50_000
  await call()
  server.advance(48_000)
  await call()
  t.match(server.messages, whole([/opaque-1/, /opaque-2/]))
})

t.test('an expired token fails at once, and the error says when it expired', async (t) => {
  const token = jwt({ exp: 1_700_000_000 })
  const { server, call } = await start(t, { token: () => token })
  server.verify = (message) =>
    message === '\x01' ? { reject: 'no' } : { challenge: `{"status":"invalid_token ${token}"}` }
  const error = await failure(call())
  t.match(error, {
    retriable: false,
    message: /which expired at 2023-11-14T22:13:20.000Z: \{"status":"invalid_token/,
  })
  t.notOk(inspect(error).includes(token))
  t.equal(server.messages.length, 2)
})

t.test('a token that was accepted before is replaced once when it is rejected', async (t) => {
  let calls = 0
  const { server, call, reconnect } = await start(t, { token: () => `token-${++calls}` })
  await call()
  server.verify = (message) => (message.includes('token-1') ? { reject: 'revoked' } : { accept: '' })
  await reconnect(0)
  server.verify = () => ({ reject: 'revoked' })
  t.match(await failure(reconnect(0)), { name: 'AuthenticationFailed', retriable: false })
  t.equal(calls, 3)
})

t.test('a provider that throws or returns no token', async (t) => {
  const thrown = Object.assign(new Error('invalid_client'), { request: { secret: 'sesame' } })
  const error = await failure((await start(t, { token: () => Promise.reject(thrown) })).call())
  t.match(error, { retriable: false, message: /token provider failed: invalid_client/ })
  t.notMatch(inspect(error, { depth: null }), /sesame/)
  const empty = await start(t, { token: () => undefined as unknown as string })
  t.match(await failure(empty.call()), { retriable: false, message: /must return a token/ })
})

t.test('a provider that never responds is aborted', async (t) => {
  const hang: TokenProvider = ({ signal }) =>
    new Promise(() => signal.addEventListener('abort', () => t.pass('aborted')))
  t.plan(2)
  await t.rejects(new TokenCache('token', hang, nodeTransport.clock, 1).get(), {
    retriable: true,
    message: /within 1 ms/,
  })
})

t.test("a token that has expired within the broker's clock skew fails at once", async (t) => {
  const { server, call } = await start(
    t,
    { token: jwt({ exp: Date.now() / 1000 - 5 }) },
    { callTimeoutMs: 5_000 },
  )
  for (const lifetimeMs of [0, 1]) {
    server.sessionLifetimeMs = lifetimeMs
    t.match(await failure(call()), {
      name: 'AuthenticationFailed',
      retriable: false,
      message: /which expired at/,
    })
  }
  server.sessionLifetimeMs = 3_600_000
  await t.resolves(call(), "unless the client's clock is ahead")
})
