// @slow
/** Who an HTTP request acts as, and for how long. */
import t from 'tap'
import { onCluster, onGroup, onTopic } from '../../../src/protocol/acl.ts'
import { whole } from '../../support/whole.ts'
import { basic, bearer } from '../send.ts'
import { jwtOf, SecuredBrokers, sharedToken } from './secured.ts'
import { openTail } from './tail.ts'

const secured = await SecuredBrokers.start(t)
const { brokers } = secured
const admin = secured.as('admin')
const whoIs = (credentials: Record<string, string>) => secured.with(credentials)('GET', '/api/session')
const inMinutes = (minutes: number): number => brokers.clock.now() + minutes * 60_000
const setScramPassword = (user: string, password: string) =>
  secured.client.admin().setScramCredential({ user, mechanism: 'SCRAM-SHA-256', password })

async function topicWithRecord(name: string): Promise<void> {
  await admin('POST', '/api/topics', { name })
  await admin('POST', `/api/topics/${name}/records`, { value: 'first' })
}

t.test('Basic takes PLAIN and SCRAM users; Bearer takes OAUTHBEARER tokens and the token file', async (t) => {
  await setScramPassword('dave', 'p:ss')
  t.match((await secured.as('alice')('GET', '/api/session')).body, {
    principal: 'User:alice',
    method: 'password',
  })
  t.match((await whoIs(basic('dave', 'p:ss'))).body, { principal: 'User:dave' })
  t.match((await whoIs(bearer(jwtOf('service', inMinutes(5))))).body, {
    principal: 'User:service',
    expiresAtMs: Number,
  })
  t.match((await whoIs(bearer(sharedToken))).body, { principal: 'User:http-token' })
  t.equal(
    (await secured.with(bearer(sharedToken))('GET', '/metrics')).status,
    403,
    'ACLs apply to the token, too',
  )
})

t.test('wrong credentials get 401, and no event or response repeats them', async (t) => {
  const wrong = [
    basic('alice', 'hush'),
    basic('nobody', 'hush'),
    basic('', ''),
    bearer('hush'),
    bearer('lograft-session-hush'),
    bearer(jwtOf('alice', inMinutes(-10))),
    { authorization: 'Digest hush' },
  ]
  const responses = await Promise.all(wrong.map(whoIs))
  t.strictSame(
    responses.map(({ status }) => status),
    wrong.map(() => 401),
  )
  t.equal(responses[0]?.text, responses[1]?.text, 'an unknown user looks like a wrong password')
  t.notMatch(JSON.stringify([responses, brokers.events]), 'hush')
  const { headers } = await whoIs({ 'x-requested-with': 'console' })
  t.equal(
    headers['www-authenticate'],
    'Bearer realm="lograft"',
    'a script does not open the dialog of its browser',
  )
})

t.test('a failed attempt is delayed and logged', async (t) => {
  const delayMs = 4321
  const slow = await SecuredBrokers.start(t, [{}], {
    'connection.failed.authentication.delay.ms': delayMs,
    'sasl.enabled.mechanisms': 'PLAIN',
  })
  await slow.as('alice')('GET', '/api/session')
  const { clock } = slow.brokers
  const timers = t.capture(clock, 'setTimer', clock.setTimer.bind(clock))
  for (const credentials of [basic('alice', 'wrong'), bearer('wrong')]) {
    const [startedMs, eventsBefore] = [clock.monotonic(), slow.brokers.events.length]
    const respondedMs = slow
      .with(credentials)('GET', '/api/session')
      .then(() => clock.monotonic())
    await slow.brokers.until(() => timers.args().some(([ms]) => ms === delayMs))
    await clock.skip(delayMs)
    t.ok((await respondedMs) - startedMs >= delayMs - 10)
    t.ok(slow.brokers.events.slice(eventsBefore).some(({ event }) => event === 'authentication.failed'))
  }
})

t.test(
  'anonymous requests, where they are allowed, are subject to ACLs; wrong credentials still fail',
  async (t) => {
    const open = await SecuredBrokers.start(t, [{}], {
      'lograft.http.token.file': '',
      'lograft.http.allow.anonymous': true,
    })
    const nobody = open.with({})
    t.equal((await nobody('GET', '/metrics')).status, 403)
    await open.allow('ANONYMOUS', [onCluster('Describe')])
    t.equal((await nobody('GET', '/metrics')).status, 200)
    t.equal((await nobody('GET', '/metrics', undefined, { host: 'other.test' })).status, 403)
    t.equal((await open.with(basic('admin', 'wrong'))('GET', '/metrics')).status, 401)
  },
)

t.test('SASL without an authorizer also closes HTTP on loopback', async (t) => {
  const sasl = await SecuredBrokers.start(t, [{}], {
    'lograft.http.token.file': '',
    'authorizer.class.name': '',
  })
  t.equal((await sasl.with({})('GET', '/api/topics')).status, 401)
  t.equal((await sasl.as('mallory')('GET', '/metrics')).status, 200)
})

t.test('a session stands for its password, until sign-out or a change of the password', async (t) => {
  await setScramPassword('erin', 'old')
  const open = async () => {
    const { body } = await secured.with(basic('erin', 'old'))('POST', '/api/session')
    return bearer((body as { token: string }).token)
  }
  const [first, second] = [await open(), await open()]
  t.match((await whoIs(first)).body, { principal: 'User:erin', expiresAtMs: Number })
  t.equal((await secured.with(first)('POST', '/api/session')).status, 400, 'it cannot extend itself')
  await secured.with(first)('DELETE', '/api/session')
  t.strictSame([(await whoIs(first)).status, (await whoIs(second)).status], [401, 200])
  await setScramPassword('erin', 'new')
  t.equal((await whoIs(second)).status, 401)
})

t.test('a live tail ends when its access is revoked, and delivers nothing afterwards', async (t) => {
  await topicWithRecord('revoked')
  await secured.allow('bob', [onTopic('Read', 'revoked')])
  const tail = await openTail(secured.url(), 'revoked', bearer(jwtOf('bob', inMinutes(60))))
  await tail.until('first')
  await secured.revoke('bob')
  await admin('POST', '/api/topics/revoked/records', { value: 'second' })
  const received = await tail.end()
  t.match(received, /event: problem\ndata: .*"status":403/)
  t.notMatch(received, 'second')
})

t.test('an idle live tail ends when its token expires or its password changes', async (t) => {
  await topicWithRecord('idle')
  await secured.allow('frank', [onTopic('Read', 'idle')])
  await setScramPassword('frank', 'old')
  const byToken = await openTail(secured.url(), 'idle', bearer(jwtOf('frank', inMinutes(5))))
  const byPassword = await openTail(secured.url(), 'idle', basic('frank', 'old'))
  await Promise.all([byToken.until('first'), byPassword.until('first')])
  brokers.clock.set(inMinutes(6))
  t.match(await byToken.end(), /"status":401.*expired/)
  await setScramPassword('frank', 'new')
  t.match(await byPassword.end(), /"status":401/)
})

t.test(
  'a group shows the offsets of the topics that the caller may describe, and ages where it may read',
  async (t) => {
    const topics = ['readable', 'described', 'unknown']
    for (const topic of topics) await topicWithRecord(topic)
    await admin('POST', '/api/groups/mixed/reset-offsets', { to: 'beginning', topics })
    await secured.allow('carol', [
      onGroup('Describe', 'mixed'),
      onTopic('Read', 'readable'),
      onTopic('Describe', 'described'),
    ])
    const { body, text } = await secured.as('carol')('GET', '/api/groups/mixed')
    t.match(
      body,
      whole({
        partitions: [
          { topic: 'described', lag: 1, lagSeconds: null },
          { topic: 'readable', lagSeconds: Number },
        ],
      }),
    )
    t.notMatch(text, 'unknown')
    await secured.revoke('carol')
    await secured.allow('carol', [onCluster('Describe')])
    t.match(
      (await secured.as('carol')('GET', '/metrics')).text,
      'lograft_group_lag_records{group="mixed",topic="unknown"} 1',
      'metrics need no ACLs on topics',
    )
  },
)

t.test('producing to a missing topic needs Create, and the 403 says so', async (t) => {
  await secured.allow('alice', [onTopic('Write', 'unborn')])
  t.match(await secured.as('alice')('POST', '/api/topics/unborn/records', { value: 'x' }), {
    status: 403,
    body: { detail: /does not exist.*needs Create on topic 'unborn'/ },
  })
})

t.test('a caller far beyond its quota gets 429 with Retry-After, and others are served', async (t) => {
  await topicWithRecord('metered')
  await secured.allow('alice', [onTopic('Write', 'metered')])
  await secured.client.admin().alterClientQuotas({ user: 'alice' }, { producer_byte_rate: 1000 })
  const produce = (user: string) =>
    secured.as(user)('POST', '/api/topics/metered/records', { value: 'x'.repeat(200_000) })
  t.equal((await produce('alice')).status, 200)
  const { status, headers, body } = await produce('alice')
  t.match([status, body], whole([429, { code: 'THROTTLING_QUOTA_EXCEEDED' }]))
  t.ok(Number(headers['retry-after']) > 3)
  t.equal((await produce('admin')).status, 200)
})

t.test('OpenAPI describes the security schemes, and what each route needs', async (t) => {
  t.match(
    (await admin('GET', '/api/openapi.json')).body,
    whole({
      components: { securitySchemes: { password: { scheme: 'basic' }, token: { scheme: 'bearer' } } },
      security: [{ password: [] }, { token: [] }],
      paths: {
        '/health/live': { get: { security: Array } },
        '/api/topics/{topic}/records': { post: { description: "Needs Write on topic '{topic}'." } },
      },
    }),
  )
})
