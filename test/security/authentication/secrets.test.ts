// @slow
/** Uses and misuses every kind of credential on a whole broker, and then searches everything that the broker has put out. */
import { pbkdf2Sync } from 'node:crypto'
import { inspect } from 'node:util'
import t from 'tap'
import type { BrokerEvent } from '../../../src/base/event.ts'
import { parseProperties } from '../../../src/config/properties.ts'
import { nodeWorld } from '../../../src/io/node-world.ts'
import type { Disk } from '../../../src/io/world.ts'
import { startBroker } from '../../../src/main.ts'
import { DescribeConfigs } from '../../../src/protocol/apis/describe-configs.ts'
import { scramKeys } from '../../../src/protocol/scram.ts'
import { SimDisk } from '../../../src/testkit/world/sim-disk.ts'
import { createClient } from '../../client/create-client.ts'
import { Client } from '../../server/fixture.ts'
import { settingsOf } from '../../support/settings.ts'
import {
  bearerMessage,
  handshake,
  keySetOf,
  logIn,
  plainModule,
  rawToken,
  saslSettings,
  signingKey,
  writeFile,
} from './fixture.ts'

const jaasSetting = 'listener.name.sasl_plaintext.plain.sasl.jaas.config'

function contentsOf(disk: Disk, path: string): string {
  const { isFolder = false, size = 0 } = disk.stat(path) ?? {}
  if (isFolder)
    return disk
      .list(path)
      .map((name) => contentsOf(disk, `${path}/${name}`))
      .join()
  const bytes = Buffer.alloc(size)
  disk.open(path, 'read').read(bytes, 0)
  return bytes.toString('latin1')
}

t.test(
  'no password, key or token is in an event, an error, DescribeConfigs or an HTTP response',
  async (t) => {
    const key = await signingKey('key')
    const [token, expired] = [
      await key.sign({ sub: 'ann', iss: 'issuer', exp: 4e9 }),
      await key.sign({ sub: 'ann', iss: 'issuer', exp: 1 }),
    ]
    const salted = pbkdf2Sync('SECRET-salted', 'salt', 4096, 32, 'sha256')
    const disk = new SimDisk().mount()
    writeFile(disk, '/keys.json', keySetOf(key))
    const events: BrokerEvent[] = []
    const settings = settingsOf({
      ...saslSettings,
      [jaasSetting]: `${plainModule} required password="SECRET-broker" user_ann="SECRET-plain";`,
      'sasl.oauthbearer.jwks.endpoint.url': 'file:///keys.json',
      'sasl.oauthbearer.expected.issuer': 'issuer',
      'sasl.oauthbearer.client.credentials.client.secret': 'SECRET-ignored',
      'lograft.scram.initial.users': 'SCRAM-SHA-256=[name=cat,password=SECRET-initial]',
      'lograft.scram.reset.users': `SCRAM-SHA-256=[name=dog,salt=c2FsdA==,saltedpassword=${salted.toString('base64')}]`,
      'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
      'super.users': 'User:ann',
    })
    const world = { ...nodeWorld(), disk }
    const address = { host: '127.0.0.1', port: 0, advertised: null, http: { port: 0 } }
    const broker = await startBroker({
      nodeId: 1,
      dataDir: '/data',
      ...address,
      settings,
      world,
      onEvent: (event) => void events.push(event),
    })
    t.teardown(() => broker.stop())
    const output: unknown[] = [events]
    const record = (promise: Promise<unknown>) =>
      promise.then(
        (value) => output.push(value),
        (error: unknown) => output.push(error),
      )
    const withConnection = async <Result>(use: (client: Client) => Promise<Result>): Promise<Result> => {
      const port = Number(broker.bootstrap.split(':')[1])
      const client = new Client(await world.net.connect({ host: '127.0.0.1', port, timeoutMs: 30_000 }))
      return await use(client).finally(() => client.end())
    }

    const attempts = [
      ['PLAIN', '\0ann\0SECRET-wrong'],
      ['PLAIN', '\0SECRET-plain\0ann'],
      ['PLAIN', 'SECRET-plain\0ann\0SECRET-plain'],
      ['SCRAM-SHA-256', '\0cat\0SECRET-initial'],
      ['OAUTHBEARER', bearerMessage(expired)],
      ['OAUTHBEARER', bearerMessage('SECRET-opaque')],
      ['SECRET-mechanism', ''],
    ] as const
    for (const [mechanism, message] of attempts)
      await record(withConnection((client) => logIn(client, mechanism, message)))
    // A raw token where a request is expected.
    await record(
      withConnection((client) =>
        handshake(client, 'PLAIN').then(() => rawToken(client, '\0ann\0SECRET-plain')),
      ),
    )

    const admin = createClient(t, broker.bootstrap, {
      sasl: { mechanism: 'PLAIN', username: 'ann', password: 'SECRET-plain' },
    }).admin()
    await admin.setScramCredential({ user: 'eve', mechanism: 'SCRAM-SHA-512', password: 'SECRET-new' })
    await record(admin.describeUserScramCredentials())
    for (const name of [
      jaasSetting,
      'sasl.jaas.config',
      'lograft.scram.reset.users',
      'sasl.oauthbearer.client.credentials.client.secret',
    ])
      await record(admin.alterConfigs({ type: 'broker', name: '1' }, { [name]: 'SECRET-altered' }))
    const described = await withConnection(async (client) => {
      await logIn(client, 'OAUTHBEARER', bearerMessage(token))
      const resources = [{ resourceType: 4, resourceName: '1', configurationKeys: null }]
      client.ask(DescribeConfigs, 4, { resources, includeSynonyms: true, includeDocumentation: true })
      return (await client.answer(DescribeConfigs, 4))?.response.results[0]?.configs ?? []
    })
    output.push(described)
    for (const name of [jaasSetting, 'lograft.scram.initial.users'])
      t.match(
        described.find((entry) => entry.name === name),
        { value: null, isSensitive: true, configSource: 4 },
        name,
      )

    const get = async (path: string, authorization: string) => {
      const response = await fetch(`${broker.http}${path}`, { headers: { authorization } })
      const text = await response.text()
      output.push([...response.headers], text)
      return { status: response.status, text }
    }
    const basic = (credentials: string) => `Basic ${Buffer.from(credentials).toString('base64')}`
    const statuses: number[] = []
    for (const header of [
      basic('eve:SECRET-new'),
      basic('dog:SECRET-salted'),
      `Bearer ${token}`,
      basic('SECRET-plain:ann'),
      `Bearer ${expired}`,
    ])
      statuses.push((await get('/api/topics', header)).status)
    t.same(statuses, [200, 200, 200, 401, 401])
    await get('/api/cluster', basic('ann:SECRET-plain'))
    t.match(
      (await get('/metrics', basic('ann:SECRET-plain'))).text,
      /^lograft_authentications_total\{listener="SASL_PLAINTEXT",mechanism="PLAIN",result="failure"\} 3$/m,
    )

    const text = inspect(output, {
      depth: null,
      maxArrayLength: null,
      maxStringLength: null,
      showHidden: true,
    })
    const keys = [salted, ...Object.values(scramKeys('SCRAM-SHA-256', salted))]
    const secrets = [
      'SECRET',
      ...[token, expired].map((jwt) => jwt.split('.')[2] ?? ''),
      ...keys.flatMap((bytes) => [bytes.toString('base64'), bytes.toString('hex')]),
    ]
    t.same(
      text.split('\n').filter((line) => secrets.some((secret) => line.includes(secret))),
      [],
    )
    t.ok(
      events.filter(({ event }) => event === 'authentication.failed').length >= attempts.length,
      'the failures were logged',
    )
    t.notOk(
      ['SECRET', salted.toString('latin1')].some((secret) => contentsOf(disk, '/data').includes(secret)),
      'no password is on the disk',
    )
  },
)

t.test('a broken line of a properties file is not quoted', async (t) => {
  t.throws(() => parseProperties('sasl.jaas.config=a.B required password=\n"SECRET";'), {
    message: /^INVALID_CONFIG: line 2 is not name=value$/,
  })
})
