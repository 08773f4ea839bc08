// @slow
/**
 * SASL and the credential APIs on the wire. The expected results are those of Apache Kafka 4.3.1. To compare again, start
 * it with the settings below, and name its listeners in LOGRAFT_TEST_SASL_BOOTSTRAP, as SASL_PORT,PLAINTEXT_PORT.
 */
import t from 'tap'
import { errorName } from '../../../src/base/error-codes.ts'
import { nodeWorld } from '../../../src/io/node-world.ts'
import { startBroker } from '../../../src/main.ts'
import { AlterUserScramCredentials } from '../../../src/protocol/apis/alter-user-scram-credentials.ts'
import { ApiVersions } from '../../../src/protocol/apis/api-versions.ts'
import { DescribeUserScramCredentials } from '../../../src/protocol/apis/describe-user-scram-credentials.ts'
import { ListGroups } from '../../../src/protocol/apis/list-groups.ts'
import { SaslHandshake } from '../../../src/protocol/apis/sasl-handshake.ts'
import type { RequestInput } from '../../../src/protocol/notation.ts'
import { SimDisk } from '../../../src/testkit/world/sim-disk.ts'
import { Client } from '../../server/fixture.ts'
import { settingsOf } from '../../support/settings.ts'
import { until } from '../../support/until.ts'
import { whole } from '../../support/whole.ts'
import {
  authenticate,
  bearerMessage,
  handshake,
  logIn,
  rawToken,
  saslSettings,
  scramFinal,
  unsecuredToken,
} from './fixture.ts'

const settings = {
  ...saslSettings,
  listeners: 'SASL_PLAINTEXT://127.0.0.1:0,PLAINTEXT://127.0.0.1:0',
  'listener.name.sasl_plaintext.plain.connections.max.reauth.ms': 600_000,
  // For Kafka, this is the argument of `format --add-scram`.
  'lograft.scram.initial.users': 'SCRAM-SHA-256=[name=cat,password=cat-secret]',
}
const world = { ...nodeWorld(), disk: new SimDisk().mount() }

async function startPorts(): Promise<number[]> {
  const address = { host: '127.0.0.1', port: 0, advertised: null }
  const broker = await startBroker({
    nodeId: 1,
    dataDir: '/data',
    ...address,
    settings: settingsOf(settings),
    onEvent: () => {},
    world,
  })
  t.teardown(() => broker.stop())
  return broker.listeners.map(({ bootstrap }) => Number(bootstrap.split(':')[1]))
}

const [saslPort = 0, plainPort = 0] =
  process.env.LOGRAFT_TEST_SASL_BOOTSTRAP?.split(',').map(Number) ?? (await startPorts())
const clients: Client[] = []
t.afterEach(() => {
  for (const client of clients.splice(0)) client.end()
})

async function connect(port = saslPort): Promise<Client> {
  const client = new Client(await world.net.connect({ host: '127.0.0.1', port, timeoutMs: 30_000 }))
  clients.push(client)
  return client
}

async function isServed(client: Client): Promise<boolean> {
  client.ask(ListGroups, 0, {} as never)
  return (await client.answer(ListGroups, 0))?.response.errorCode === 0
}

const failed = 'SASL_AUTHENTICATION_FAILED: '
const invalidScram = `${failed}Authentication failed during authentication due to invalid credentials with SASL mechanism SCRAM-SHA-256`
const otherId = `${failed}Authentication failed: Client requested an authorization id that is different from username`

t.test('before the handshake, only ApiVersions is served', async (t) => {
  const client = await connect()
  client.ask(ApiVersions, 0, {} as never)
  t.equal((await client.answer(ApiVersions, 0))?.response.errorCode, 0)
  client.ask(ListGroups, 0, {} as never)
  t.equal(await client.frame(), null)
})

t.test('a mechanism that is not enabled gets the list of the others', async (t) => {
  const client = await connect()
  client.ask(SaslHandshake, 1, { mechanism: 'GSSAPI' })
  const response = (await client.answer(SaslHandshake, 1))?.response
  t.equal(errorName(response?.errorCode ?? 0), 'UNSUPPORTED_SASL_MECHANISM')
  t.same(response?.mechanisms.toSorted(), ['OAUTHBEARER', 'PLAIN', 'SCRAM-SHA-256', 'SCRAM-SHA-512'])
  t.equal(await client.frame(), null)
})

t.test('SASL requests out of place are an illegal state', async (t) => {
  const late = 'ILLEGAL_SASL_STATE: SaslAuthenticate request received after successful authentication'
  const open = await connect(plainPort)
  t.equal(await handshake(open, 'PLAIN'), 'ILLEGAL_SASL_STATE', 'on a listener without SASL')
  t.equal((await authenticate(open, 'x')).outcome, late)
  const twice = await connect()
  await handshake(twice, 'PLAIN')
  t.equal(await handshake(twice, 'PLAIN'), 'ILLEGAL_SASL_STATE', 'a second handshake')
  t.equal(await twice.frame(), null)
  const done = await connect()
  await logIn(done, 'PLAIN', '\0ann\0ann-secret')
  t.equal((await authenticate(done, '\0bob\0bob-secret')).outcome, late)
  t.ok(await isServed(done))
})

t.test('PLAIN', async (t) => {
  const cases = {
    '\0ann\0ann-secret': 'NONE',
    'ann\0ann\0ann-secret': 'NONE',
    'bob\0ann\0ann-secret': otherId,
    '\0ann\0bob-secret': `${failed}Authentication failed: Invalid username or password`,
    '\0nobody\0ann-secret': `${failed}Authentication failed: Invalid username or password`,
    '\0cat\0cat-secret': `${failed}Authentication failed: Invalid username or password`,
    '\0\0ann-secret': `${failed}Authentication failed: username not specified`,
    '\0ann\0': `${failed}Authentication failed: password not specified`,
    'ann\0ann-secret': `${failed}Invalid SASL/PLAIN response: expected 3 tokens, got 2`,
    '\0ann\0ann-secret\0\0': `${failed}Invalid SASL/PLAIN response: expected 3 tokens, got 4`,
  }
  for (const [token, expected] of Object.entries(cases)) {
    const client = await connect()
    t.equal((await logIn(client, 'PLAIN', token)).outcome, expected, JSON.stringify(token))
    t.equal(await isServed(client), expected === 'NONE')
  }
})

t.test('SCRAM', async (t) => {
  const bare = 'n=cat,r=abc'
  const attempt = async (password: string, change = (final: string) => final) => {
    const client = await connect()
    const { reply } = await logIn(client, 'SCRAM-SHA-256', `n,,${bare}`)
    const { outcome } = await authenticate(client, change(scramFinal('sha256', password, bare, reply)))
    return [outcome, await isServed(client)]
  }
  t.same(await attempt('cat-secret'), ['NONE', true])
  t.same(await attempt('wrong'), [invalidScram, false])
  t.same(await attempt('cat-secret', (final) => final.replace('r=abc', 'r=abd')), [invalidScram, false])
  t.same(await attempt('cat-secret', (final) => final.replace(/,p=.*/, '')), [invalidScram, false])
  for (const first of ['', 'n,,n=cat', `p=tls-unique,,${bare}`])
    t.equal((await logIn(await connect(), 'SCRAM-SHA-256', first)).outcome, invalidScram, `'${first}'`)
  t.equal((await logIn(await connect(), 'SCRAM-SHA-256', `n,a=dog,${bare}`)).outcome, otherId)
})

t.test('after SaslHandshake v0, tokens have no header and a failure has no response', async (t) => {
  const [plain, wrong, scram] = [await connect(), await connect(), await connect()]
  await handshake(plain, 'PLAIN', 0)
  t.equal(await rawToken(plain, '\0ann\0ann-secret'), '')
  t.ok(await isServed(plain))
  await handshake(wrong, 'PLAIN', 0)
  t.equal(await rawToken(wrong, '\0ann\0wrong'), 'closed')
  await handshake(scram, 'SCRAM-SHA-256', 0)
  const serverFirst = await rawToken(scram, 'n,,n=cat,r=abc')
  t.match(await rawToken(scram, scramFinal('sha256', 'cat-secret', 'n=cat,r=abc', serverFirst)), /^v=/)
  t.ok(await isServed(scram))
})

t.test('a session lasts as long as its token, or as connections.max.reauth.ms', async (t) => {
  const exp = Math.floor(Date.now() / 1000) + 3600
  const { outcome, lifetimeMs } = await logIn(
    await connect(),
    'OAUTHBEARER',
    bearerMessage(unsecuredToken({ sub: 'eve', exp })),
  )
  t.equal(outcome, 'NONE')
  t.ok(lifetimeMs > 3_500_000 && lifetimeMs <= 3_600_000, `${lifetimeMs} ms`)
  t.equal((await logIn(await connect(), 'PLAIN', '\0ann\0ann-secret')).lifetimeMs, 600_000)
})

t.test('re-authentication keeps the principal and the mechanism', async (t) => {
  const again = async (mechanism: string, token: string) => {
    const client = await connect()
    await logIn(client, 'PLAIN', '\0ann\0ann-secret')
    return [(await logIn(client, mechanism, token)).outcome, await isServed(client)]
  }
  t.same(await again('PLAIN', '\0ann\0ann-secret'), ['NONE', true])
  t.same(await again('PLAIN', '\0ann\0wrong'), [
    `${failed}Authentication failed: Invalid username or password`,
    false,
  ])
  t.same(await again('PLAIN', '\0bob\0bob-secret'), [
    `${failed}Cannot change principals during re-authentication from User.ann: User.bob`,
    false,
  ])
  t.match(
    await again('SCRAM-SHA-256', 'n,,n=cat,r=abc'),
    whole([/^closed|^SASL_AUTHENTICATION_FAILED/, false]),
  )
})

t.test('credentials are altered and described', async (t) => {
  const client = await connect(plainPort)
  const alter = async (request: Partial<RequestInput<typeof AlterUserScramCredentials>>) => {
    client.ask(AlterUserScramCredentials, 0, { deletions: [], upsertions: [], ...request })
    const results = (await client.answer(AlterUserScramCredentials, 0))?.response.results ?? []
    return results
      .map((row) => `${row.user}: ${errorName(row.errorCode)} ${row.errorMessage ?? ''}`.trim())
      .sort()
  }
  const describe = async (...names: string[]) => {
    client.ask(DescribeUserScramCredentials, 0, { users: names.map((name) => ({ name })) })
    const results = (await client.answer(DescribeUserScramCredentials, 0))?.response.results ?? []
    const infos = (row: (typeof results)[number]) =>
      row.credentialInfos.map((info) => `${info.mechanism}/${info.iterations}`).join()
    return results
      .map((row) => `${row.user}: ${row.errorCode === 0 ? infos(row) : errorName(row.errorCode)}`)
      .sort()
  }
  const set = (name: string, mechanism = 1, iterations = 4096) => ({
    name,
    mechanism,
    iterations,
    salt: Buffer.from('salt'),
    saltedPassword: Buffer.alloc(32, 1),
  })
  t.same(
    await alter({
      upsertions: [
        set('dog', 2, 16_384),
        set(''),
        set('few', 1, 4095),
        set('many', 1, 16_385),
        set('md5', 3),
        set('both', 1),
        set('both', 2),
      ],
      deletions: [{ name: 'cat', mechanism: 2 }],
    }),
    [
      ': UNACCEPTABLE_CREDENTIAL Username must not be empty',
      'both: DUPLICATE_RESOURCE A user credential cannot be altered twice in the same request',
      'cat: RESOURCE_NOT_FOUND Attempt to delete a user credential that does not exist',
      'dog: NONE',
      'few: UNACCEPTABLE_CREDENTIAL Too few iterations',
      'many: UNACCEPTABLE_CREDENTIAL Too many iterations',
      'md5: UNSUPPORTED_SASL_MECHANISM Unknown SCRAM mechanism',
    ],
  )
  await until('Kafka shows the change', async () => (await describe()).length === 2)
  t.same(await describe(), ['cat: 1/4096', 'dog: 2/16384'])
  t.same(await describe('dog', 'few', 'cat', 'cat'), [
    'cat: DUPLICATE_RESOURCE',
    'dog: 2/16384',
    'few: RESOURCE_NOT_FOUND',
  ])
  t.same(await alter({ deletions: [{ name: 'dog', mechanism: 2 }] }), ['dog: NONE'])
  await until('Kafka shows the deletion', async () => (await describe()).length === 1)
})
