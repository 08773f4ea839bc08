import { generateKeyPairSync, sign } from 'node:crypto'
import { SignJWT } from 'jose'
import t from 'tap'
import { Refused } from '../../../src/base/errors.ts'
import { turns } from '../../server/world.ts'
import type { SettingValues } from '../../support/settings.ts'
import { whole } from '../../support/whole.ts'
import {
  bearerMessage,
  keySetOf,
  openAuthentication,
  signingKey,
  unsecuredToken,
  writeFile,
} from './fixture.ts'

const [first, second] = [await signingKey('first'), await signingKey('second')]
const nowS = 1_700_000_000
const claims = { sub: 'eve', iss: 'issuer', aud: 'kafka', exp: nowS + 86_400 }
const oauth = {
  'sasl.enabled.mechanisms': 'OAUTHBEARER',
  'sasl.oauthbearer.jwks.endpoint.url': 'file:///keys.json',
  'sasl.oauthbearer.expected.issuer': 'issuer',
  'sasl.oauthbearer.expected.audience': 'other, kafka',
}

async function start(settings: SettingValues = {}, keySet = keySetOf(first)) {
  /** Stands in for an identity provider. `keySet` null makes it fail. */
  const provider = { keySet: keySet as string | null, downloads: 0 }
  const download = async () => {
    provider.downloads++
    if (provider.keySet === null) throw new Error('the status is 503')
    return provider.keySet
  }
  const opened = await openAuthentication(
    { ...oauth, ...settings },
    { files: { '/keys.json': keySet }, download },
  )
  const exchange = () =>
    opened.authentication.ofListener('SASL_PLAINTEXT')?.mechanisms.get('OAUTHBEARER')?.start()
  /** The principal, the reason for the log, or the error code. */
  const send = async (message: string): Promise<string | undefined> => {
    try {
      return (await exchange()?.step(Buffer.from(message)))?.authenticated?.principal
    } catch (error) {
      if (!(error instanceof Refused)) throw error
      return 'reason' in error ? String(error.reason) : error.code
    }
  }
  const verify = async (token: string | Promise<string>) => send(bearerMessage(await token))
  return { ...opened, provider, send, verify }
}

const fromUrl = { 'sasl.oauthbearer.jwks.endpoint.url': 'https://127.0.0.1/keys' }
const unknownKey = 'the token is not signed by any key of the key set'

t.test('the claims of a token are checked', async (t) => {
  const { verify } = await start()
  const cases: [object, string][] = [
    [{}, 'User:eve'],
    [{ aud: ['x', 'other'] }, 'User:eve'],
    [{ exp: nowS - 29 }, 'User:eve'],
    [{ nbf: nowS + 29 }, 'User:eve'],
    [{ exp: nowS - 30 }, 'the token has expired'],
    [{ nbf: nowS + 31 }, 'the token is not valid yet'],
    [{ exp: undefined }, "the 'exp' claim of the token is missing"],
    [{ iss: 'x' }, "the 'iss' claim of the token is not as expected"],
    [{ aud: 'x' }, "the 'aud' claim of the token is not as expected"],
    [{ aud: undefined }, "the 'aud' claim of the token is missing"],
    [{ sub: undefined }, "the token has no 'sub' claim"],
    [{ sub: ' ' }, "the token has no 'sub' claim"],
    [{ sub: ['eve'] }, "the token has no 'sub' claim"],
  ]
  for (const [change, expected] of cases)
    t.equal(await verify(first.sign({ ...claims, ...change })), expected, JSON.stringify(change))
})

t.test('the algorithm and the operations of a key decide whether it verifies', async (t) => {
  const ec = (namedCurve: string) => generateKeyPairSync('ec', { namedCurve })
  const noKey = 'the token is not signed by any key of the key set'
  for (const [alg, digest, { publicKey, privateKey }, members, expected] of [
    ['EdDSA', null, generateKeyPairSync('ed25519'), {}, 'User:eve'],
    ['ES256', 'sha256', ec('P-256'), { key_ops: ['sign', 'verify'] }, 'User:eve'],
    ['ES256', 'sha256', ec('P-256'), { key_ops: ['deriveKey'] }, noKey],
    ['ES256', 'sha256', ec('P-256'), { alg: null, use: null, key_ops: null }, 'User:eve'],
    [
      'ES256K',
      'sha256',
      ec('secp256k1'),
      {},
      'the token is not a JWT, or its algorithm or key is not accepted',
    ],
    ['EdDSA', null, generateKeyPairSync('ed448'), {}, noKey],
  ] as const) {
    const jwk = { ...publicKey.export({ format: 'jwk' }), ...members }
    const { verify } = await start({}, keySetOf({ jwk }))
    const signed = [{ alg }, claims]
      .map((part) => Buffer.from(JSON.stringify(part)).toString('base64url'))
      .join('.')
    const signature = sign(digest, Buffer.from(signed), { key: privateKey, dsaEncoding: 'ieee-p1363' })
    t.equal(await verify(`${signed}.${signature.toString('base64url')}`), expected, alg)
  }
})

t.test(
  'the subject claim and the skew are settings, and a token for others needs an expected audience',
  async (t) => {
    const { verify, events } = await start({
      'sasl.oauthbearer.sub.claim.name': 'email',
      'sasl.oauthbearer.clock.skew.seconds': 0,
      'sasl.oauthbearer.expected.audience': '',
    })
    const { aud, ...own } = { ...claims, email: 'eve@example.com' }
    t.equal(await verify(first.sign(own)), 'User:eve@example.com')
    t.equal(await verify(first.sign({ ...own, exp: nowS })), 'the token has expired')
    t.match(await verify(first.sign({ ...own, aud })), /expected.audience is not set/)
    t.match(events, whole([{ event: 'authentication.weak', message: /expected.audience/ }]))
  },
)

t.test('any issuer is accepted only on request, and only if none is expected', async (t) => {
  const allowed = { 'sasl.oauthbearer.allow.unverified.issuer': true }
  const token = await first.sign({ ...claims, iss: 'another tenant' })
  const { verify, events } = await start({ ...allowed, 'sasl.oauthbearer.expected.issuer': '' })
  t.equal(await verify(token), 'User:eve')
  t.match(events, whole([{ event: 'authentication.weak', message: /every issuer/ }]))
  t.match(await (await start(allowed)).verify(token), /'iss'/)
})

t.test('times must be in range, and no name may be repeated', async (t) => {
  const { verify } = await start()
  const exp = `"exp":${claims.exp}`
  const cases: [string, RegExp][] = [
    ['"exp":1e400', /'exp' claim of the token is not a valid time/],
    ['"exp":9223372036854775807', /'exp' claim of the token is not a valid time/],
    [`${exp},"nbf":-1e400`, /'nbf' claim of the token is not a valid time/],
    [`"exp":1,${exp}`, /repeats/],
    [`${exp},"s\\u0075b":"admin"`, /repeats/],
    [`${exp},"roles":{"a":1,"a":2}`, /repeats/],
    [`${exp},"roles":[{"sub":1},{"sub":2}],"a":"sub"`, /^User:eve$/],
  ]
  for (const [more, expected] of cases)
    t.match(
      await verify(first.signText(`{"sub":"eve","iss":"issuer","aud":"kafka",${more}}`)),
      expected,
      more,
    )
})

t.test('an identity expires with its token, or with the skew if only that keeps it valid', async (t) => {
  const { authenticator } = await start()
  const expiryOf = async (exp: number) =>
    (await authenticator.verifyToken(await first.sign({ ...claims, exp }))).expiresAtMs
  t.equal(await expiryOf(nowS + 5), (nowS + 5) * 1000)
  t.equal(await expiryOf(nowS - 5), (nowS + 25) * 1000)
})

t.test('only a signature by a public key of the set counts', async (t) => {
  const shared = Buffer.from(JSON.stringify(first.jwk))
  const { verify } = await start(
    {},
    keySetOf(first, { jwk: { kty: 'oct', kid: 'shared', k: shared.toString('base64url') } }),
  )
  const [header, , signature] = (await first.sign(claims)).split('.')
  const forged = unsecuredToken({ ...claims, sub: 'admin' })
  t.equal(await verify(`${header}.${forged.split('.')[1]}.${signature}`), unknownKey)
  t.equal(await verify((await signingKey('first')).sign(claims)), unknownKey)
  const withHmac = ['first', 'shared'].map((kid) =>
    new SignJWT(claims).setProtectedHeader({ alg: 'HS256', kid }).sign(shared),
  )
  for (const token of [forged, ...withHmac, 'a.b.c', 'x'])
    t.match(await verify(token), /not a JWT, or its algorithm/)
})

t.test('a token without a key id is tried with every key', async (t) => {
  const [a, b, c] = [await signingKey(undefined), await signingKey(undefined), await signingKey(undefined)]
  const { verify } = await start({}, keySetOf(a, b))
  t.equal(await verify(b.sign(claims)), 'User:eve')
  t.equal(await verify(b.sign({ ...claims, exp: 1 })), 'the token has expired')
  t.equal(await verify(c.sign(claims)), unknownKey)
})

t.test('the initial response may have extensions and an authorization id', async (t) => {
  const { send } = await start()
  const auth = `auth=Bearer ${await first.sign(claims)}`
  t.equal(await send(`n,a=eve,\x01host=x\x01${auth}\x01trace=1\x01\x01`), 'User:eve')
  t.match(await send(`n,a=admin,\x01${auth}\x01\x01`), /authorization id/)
  for (const message of [
    '',
    '\x01',
    `n,,\x01${auth}`,
    'n,,\x01auth=Basic abc\x01\x01',
    `p=x,,\x01${auth}\x01\x01`,
  ])
    t.match(await send(message), /malformed/)
})

t.test('a new key is loaded when a token names it, but strangers cannot flood the provider', async (t) => {
  const { verify, provider, clock } = await start(fromUrl)
  const token = await second.sign(claims)
  t.equal(await verify(first.sign(claims)), 'User:eve')
  for (let i = 0; i < 3; i++)
    t.same(await Promise.all([verify(token), verify(token)]), [unknownKey, unknownKey])
  t.equal(provider.downloads, 2)
  provider.keySet = keySetOf(first, second)
  await clock.advance(10_000)
  t.equal(await verify(token), 'User:eve')
})

t.test('a withdrawn key ends at the refresh, and an outage keeps the previous keys', async (t) => {
  const { verify, provider, clock, events } = await start({
    ...fromUrl,
    'sasl.oauthbearer.jwks.endpoint.refresh.ms': 60_000,
  })
  const token = await first.sign(claims)
  provider.keySet = keySetOf(second)
  t.equal(await verify(token), 'User:eve')
  await clock.advance(60_000)
  t.equal(await verify(token), unknownKey)
  for (const broken of [null, '<html>', '{"keys":[]}']) {
    provider.keySet = broken
    await clock.advance(60_000)
    t.equal(await verify(second.sign(claims)), 'User:eve')
  }
  await turns()
  t.match(
    events,
    whole(Array(3).fill({ event: 'authentication.keys.unavailable', message: /previous keys stay in use/ })),
  )
})

t.test('a broker starts while its provider is down, and tells clients to try again', async (t) => {
  const { verify, provider, clock, events, authenticator } = await start(fromUrl, 'unavailable')
  const token = await first.sign(claims)
  t.equal(await verify(token), 'BROKER_NOT_AVAILABLE')
  await t.rejects(authenticator.verifyToken(token), { code: 'BROKER_NOT_AVAILABLE' })
  t.match(events[0], { event: 'authentication.keys.unavailable', message: /No token is accepted/ })
  provider.keySet = keySetOf(first)
  await clock.advance(10_000)
  t.equal(await verify(token), 'User:eve')
})

t.test('a file of keys is rotated without a restart', async (t) => {
  const { verify, disk } = await start()
  writeFile(disk, '/keys.json', Buffer.from(`\ufeff${keySetOf(second)}\r\n`, 'utf16le'))
  t.equal(await verify(second.sign(claims)), 'User:eve')
  t.equal(await verify(first.sign(claims)), unknownKey)
})
