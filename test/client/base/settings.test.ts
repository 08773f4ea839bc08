/** The settings of clients, producers and consumers. */
import { readFileSync } from 'node:fs'
import t from 'tap'
import { InvalidArgument } from '../../../client/base/errors.ts'
import type { ClientOptions } from '../../../client/base/settings.ts'
import { settingsOf } from '../../../client/base/settings.ts'
import { Client } from '../../../client/client.ts'
import { createImpatientClient } from '../create-client.ts'

t.test('invalid settings are named', async (t) => {
  const cases: readonly [Partial<ClientOptions>, RegExp][] = [
    [{ bootstrap: '' }, /bootstrap/],
    [{ bootstrap: 'a:b:c' }, /'a:b:c' is not HOST:PORT/],
    [{ bootstrap: 'host:70000' }, /'host:70000' is not HOST:PORT/],
    [{ inFlightMax: 0 }, /inFlightMax must be a number of at least 1, not 0/],
    [{ requestTimeoutMs: -1 }, /requestTimeoutMs/],
  ]
  for (const [options, sentence] of cases) {
    t.throws(() => new Client({ bootstrap: 'x:1', ...options }), InvalidArgument)
    t.throws(() => new Client({ bootstrap: 'x:1', ...options }), { message: sentence })
  }
  const client = createImpatientClient(t, 'x:1')
  t.throws(() => client.producer({ acks: 1, idempotent: true }), { message: /idempotent needs acks 'all'/ })
  t.throws(() => client.producer({ inFlightMax: 6 }), { message: /inFlightMax must be at most 5/ })
  t.throws(() => client.producer({ compression: 'zip' as 'gzip' }), { message: /compression must be one of/ })
  t.throws(() => client.consumer({}), { message: /needs topics or assignments/ })
  t.throws(() => client.consumer({ topics: ['a'], autoCommit: true }), {
    message: /autoCommit needs a groupId/,
  })
})

t.test('unknown options are refused, with the nearest known one', async (t) => {
  const client = createImpatientClient(t, 'x:1')
  const admin = client.admin()
  const bootstrap = 'x:1'
  // As plain JavaScript calls them.
  const loose = { client, admin, Client } as unknown as {
    Client: new (options: unknown) => unknown
    client: Record<'producer' | 'consumer' | 'admin', (options: unknown) => unknown>
    admin: Record<
      'createTopics' | 'deleteTopics' | 'describeTopics' | 'listOffsets',
      (list: unknown) => Promise<unknown>
    >
  }
  const topics = ['a']
  const cases: [call: () => unknown, sentence: RegExp][] = [
    [() => new loose.Client({ bootstrap, ssl: true }), /no option 'ssl'; did you mean 'tls'/],
    [() => new loose.Client({ bootstrap, sasl: {} }), /sasl must be an object with a mechanism/],
    [() => new loose.Client({ brokers: [bootstrap] }), /no option 'brokers'; did you mean 'bootstrap'/],
    [() => new loose.Client({ bootstrap, requestTimeout: 1 }), /did you mean 'requestTimeoutMs'/],
    [() => new loose.Client({ bootstrap, 'client.id': 'x' }), /did you mean 'clientId'/],
    [
      () => new loose.Client({ bootstrap, requestTimeoutMs: '5' }),
      /requestTimeoutMs must be a number, not '5'/,
    ],
    [() => new loose.Client({}), /bootstrap must be HOST:PORT/],
    [() => new loose.Client(undefined), /client: expected an object/],
    [() => loose.client.producer({ ack: 1 }), /did you mean 'acks'/],
    [() => loose.client.producer({ 'linger.ms': 1 }), /did you mean 'lingerMs'/],
    [() => loose.client.consumer({ topics, fromBeginning: true }), /did you mean 'from'/],
    [() => loose.client.consumer({ topic: 'a' }), /did you mean 'topics'/],
    [() => loose.client.consumer({ topics: 'a' }), /topics must be a list, not 'a'/],
    [
      () => loose.client.consumer({ topics, groupId: 'g', autoCommit: 'false' }),
      /autoCommit must be a boolean/,
    ],
    [
      () => loose.client.consumer({ topics, isolation: 'committed' }),
      /isolation must be 'read_committed' or/,
    ],
    [() => loose.client.consumer({ topics, from: 'earliest' }), /from must be 'beginning', 'end'/],
    [() => loose.client.consumer({ topics, from: -2 }), /from must be .* not -2/],
    [() => loose.client.consumer({ topics, rebalance: { revoke() {} } }), /did you mean 'revoked'/],
    [() => loose.client.admin({ timeout: 1 }), /did you mean 'timeoutMs'/],
    [() => loose.admin.createTopics([{ name: 'a', numPartitions: 3 }]), /did you mean 'partitions'/],
    [() => loose.admin.createTopics({ topics: [] }), /expected a list, not an object/],
    [() => loose.admin.deleteTopics('abc'), /expected a list, not 'abc'/],
    [() => client.producer().send({ topic: 'a', value: 'x', header: {} } as never), /did you mean 'headers'/],
    [() => client.producer().send({ topic: 'a', messages: [] } as never), /no option 'messages'/],
  ]
  for (const [call, message] of cases) {
    await t.rejects(async () => call(), { code: 'INVALID_ARGUMENT', message }, `${message}`)
  }
  t.ok(new Client({ bootstrap, signal: undefined, ssl: undefined } as never))
})

t.test('brokers receive the version of the package', async (t) => {
  const manifest = readFileSync(new URL('../../../package.json', import.meta.url), 'utf8')
  const { softwareVersion } = settingsOf({ bootstrap: 'localhost' })
  t.equal(softwareVersion, (JSON.parse(manifest) as { version: string }).version)
})
