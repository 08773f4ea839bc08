// @slow starts many clusters, some on the real disk
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import kafkajs from 'kafkajs'
import t, { type Test } from 'tap'
import { Client } from '../../../../client/client.ts'
import { nodeWorld } from '../../../../src/io/node-world.ts'
import { readDeclaration } from '../../../../src/operations/declaration/declaration.ts'
import { startCluster } from '../../../../src/testkit/embedded/embedded.ts'
import { freePortsAt } from '../../../support/ports.ts'
import { until } from '../../../support/until.ts'
import { whole } from '../../../support/whole.ts'
import { clientFor, clusterFor, valuesOf } from '../fixture.ts'

const page = readFileSync(new URL('../../../../docs/testing.md', import.meta.url), 'utf8')
const example = /```yaml\n# kafka.yaml\n(.*?)```/s.exec(page)?.[1] ?? ''

/** Returns a function that writes kafka.yaml and returns its path. */
function writerFor(t: Test, others: Record<string, string> = {}) {
  const file = join(t.testdir(others), 'kafka.yaml')
  return (content: string | Buffer): string => {
    writeFileSync(file, content)
    return file
  }
}
const read = (file: string) => readDeclaration(nodeWorld().disk, file, [{ name: 'given' }])
const withRecords = (...records: string[]) =>
  `topics:\n- name: a\n  records:\n${records.map((one) => `  - ${one}\n`).join('')}`

t.test("the manual's example, on three brokers that allow nobody anything", async (t) => {
  const security = { users: { alice: 'secret' }, acls: [] }
  const cluster = await clusterFor(t, { nodes: 3, file: writerFor(t)(example), security })
  const expected = [
    {
      key: 'alice',
      value: { id: /^9007199254740993$/, item: 'café' },
      headers: [{ key: 'source', value: 'seed' }],
    },
  ]
  t.match(await cluster.records('orders', { encoding: 'schema' }), whole(expected))
  t.strictSame(await cluster.records('audit'), [])
  t.ok(cluster.brokers[0]?.http, 'schemas turn HTTP on')
  await cluster.brokers[0]?.stop()
  cluster.faults.failRequests({ api: 'Fetch', error: 'NOT_LEADER_OR_FOLLOWER' })
  t.match(
    await cluster.records('orders', { encoding: 'schema' }),
    whole(expected),
    'after a failover, and despite faults',
  )
})

t.test('line ends and encodings change neither the result nor the line of an error', async (t) => {
  const write = writerFor(t)
  const expected = read(write(example))
  t.strictSame(expected.topics[1]?.configs, { 'retention.ms': '604800000', 'retention.bytes': '10737418240' })
  const variants: ((text: string) => string | Buffer)[] = [
    (text) => text.replaceAll('\n', '\r\n'),
    (text) => text.replaceAll('\n', '\r'),
    (text) => `\uFEFF${text}`,
    (text) => Buffer.from(`\uFEFF${text}`, 'utf16le'),
    (text) => text.trimEnd(),
  ]
  for (const vary of variants) {
    t.strictSame(read(write(vary(example))), expected)
    t.throws(
      () => read(write(vary(example.replace('partitions', 'partitons')))),
      /kafka.yaml, line 13: a topic has no key 'partitons'; did you mean 'partitions'/,
    )
  }
  t.throws(() => read(write(Buffer.from(example, 'latin1'))), /not valid UTF-8/)
})

t.test('mistakes name their line', async (t) => {
  const write = writerFor(t)
  const doubling = Array.from({ length: 40 }, (_, at) => `x-${at + 1}: &a${at + 1} [*a${at}, *a${at}]`)
  const cases: [string, RegExp][] = [
    ['\ntopic: []', /line 2: .*did you mean 'topics'/],
    ['topics:\n\t- a', /line 2: Tabs/],
    ['topics: []\ntopics: []', /line 2: .*twice/],
    ['topics: []\n---\nschemas: []', /line 2: .*single document/],
    ['topics:\n- a\n- given', /line 3: .*declared twice/],
    ['topics:\n- _schemas', /line 2: .*internal/],
    ['topics:\n- name: a\n  partitions: 1.5', /line 3: partitions must be a whole number/],
    ['{\n\t"topics": [\n\t\t{"nme": "a"}]}', /line 3: .*did you mean 'name'/],
    [withRecords('key: k'), /line 4: .*needs the key 'value'/],
    [withRecords('value: {zip: 01234}'), /line 4: 01234 is ambiguous/],
    [withRecords('value: {id:1}'), /line 4: 'id:1' needs a colon/],
    [withRecords('value: &a [*a]'), /line 4: no value with the anchor/],
    [withRecords('value: !env HOME'), /line 4: Unresolved tag/],
    [withRecords('value: !!binary a*b'), /line 4: .*base64/],
    [withRecords('{value: 1, timestamp: 01/02/2024}'), /line 4: timestamp must be/],
    [withRecords('{value: 1, valueSubject: b}'), /line 4: .*no subject 'b'/],
    [withRecords('{value: 1, valueMessage: B}'), /line 4: valueMessage must be omitted/],
    [`${withRecords('value: 1')}  configs: {cleanup.policy: [compact, delete]}`, /line 4: .*needs a key/],
    ['schemas:\n- subject: a\n  file: gone.avsc', /line 3: .*gone.avsc: the file does not exist/],
    ['schemas:\n- subject: a\n  schema: {type: string}', /line 2: .*needs the key 'type'/],
    [
      'schemas:\n- {subject: a, schema: B, references: [{name: B, subject: b}]}',
      /line 2: declare 'b' before/,
    ],
    [['x-0: &a0 a', ...doubling].join('\n'), /line \d+: the aliases expand/],
  ]
  for (const [text, message] of cases) t.throws(() => read(write(text)), message)
})

t.test('data without a schema is stored as it was written', async (t) => {
  const json = '{"id":18446744073709551615,"price":1.10,"__proto__":[true,null]}'
  const file = writerFor(t)(
    withRecords(
      `{"value":${json}}`,
      'value: 007',
      'value: ""',
      'value: null',
      '&first {value: no, timestamp: 2020-01-01T00:00:00Z}',
      '{<<: *first, value: !!binary /w==, key: !!binary AAAAAAAAAAU=}',
    ),
  )
  const cluster = await clusterFor(t, { file })
  const records = await cluster.records('a', { encoding: 'schema' })
  t.strictSame(
    records.map(({ value }) => value),
    [json, '007', '', null, 'no', Buffer.of(255)],
  )
  t.hasStrict(records[5], { timestamp: Date.UTC(2020, 0), key: Buffer.of(0, 0, 0, 0, 0, 0, 0, 5) })
  t.equal(cluster.brokers[0]?.http, null)
})

t.test('Protobuf with a reference, JSON Schema, and records that cannot be decoded', async (t) => {
  const file = writerFor(t, {
    'money.proto': '\uFEFFsyntax = "proto3";\r\nmessage Money { uint64 cents = 1; }',
  })(`
schemas:
- { subject: money, file: money.proto }
- subject: a-value
  references: [{ name: money.proto, subject: money }]
  schema: |
    syntax = "proto3"; import "money.proto";
    message Other {} message Paid { Money total = 1; }
- { subject: a-key, schema: string }
- { subject: counter, schema: { type: object, properties: { n: { type: integer } } } }
topics:
- name: a
  valueMessage: Paid
  records:
  - { key: k, value: { total: { cents: 18446744073709551615 } } }
  - { valueSubject: counter, value: { n: 9223372036854775807 } }
  - { valueSubject: null, value: plain }
- { name: b, records: [{ value: !!binary AAAAAGM= }] }
`)
  const cluster = await clusterFor(t, { file, http: false })
  t.strictSame(
    (await cluster.records('a', { encoding: 'schema' })).map(({ key, value }) => [key, value]),
    [
      ['k', { total: { cents: '18446744073709551615' } }],
      [null, { n: 9223372036854775807n }],
      [null, 'plain'],
    ],
  )
  await t.rejects(
    cluster.records('b', { encoding: 'schema' }),
    /value at offset 0 of b-0 .* schema 99: it is not registered/,
  )
})

t.test('a later start applies changes, and seeds only new topics', async (t) => {
  const write = writerFor(t)
  const dataDir = join(t.testdirName, 'data')
  const start = (text: string) => startCluster({ dataDir, file: write(text) })
  await (await start(example)).stop()
  await t.rejects(
    start(example.replace('partitions: 3', 'partitions: 2')),
    /line 13: .*exists with 3 partitions/,
  )
  await t.rejects(start(example.replace('type: long', 'type: boolean')), /line 2: .*incompatible/)
  const changed = example.replace('partitions: 3', 'partitions: 4').replace('7d', '1h')
  const cluster = await start(`${changed}  - { name: new, records: [{ value: v }] }`)
  t.equal((await cluster.records('orders')).length, 1)
  t.equal((await cluster.records('_schemas')).length, 1)
  t.strictSame(await valuesOf(cluster, 'new'), ['v'])
  t.strictSame(await cluster.records('orders', { partition: 3 }), [])
  const configs = await clientFor(t, cluster).admin().describeConfigs({ type: 'topic', name: 'orders' })
  t.equal(configs.find(({ name }) => name === 'retention.ms')?.value, '3600000')
  await cluster.stop()
})

t.test('what the brokers reject names its line, and leaves no topic half seeded', async (t) => {
  const write = writerFor(t)
  const dataDir = join(t.testdirName, 'data')
  const start = (text: string) => startCluster({ dataDir, file: write(text) })
  await t.rejects(
    start(example.replace('item: café', 'item: 5')),
    /line 17: the value does not match its schema.*item/,
  )
  await t.rejects(start(example.replace('retention.ms', 'retension.ms')), /line 14: .*retension.ms/)
  await t.rejects(start(withRecords('value: 1', '{value: 2, partition: 1}')), /line 5: .*partition/)
  await t.rejects(
    start(`${withRecords('value: 1', `value: ${'x'.repeat(300)}`)}  configs: {max.message.bytes: 200}`),
    /line 5: /,
  )
  const cluster = await start(withRecords('value: 1', 'value: 2'))
  t.strictSame(await valuesOf(cluster, 'a'), ['1', '2'])
  await cluster.stop()
})

t.test('a mistake in a schema registers none, and a second spelling is the same version', async (t) => {
  const write = writerFor(t)
  const dataDir = join(t.testdirName, 'data')
  const fileWith = (...schemas: string[]) =>
    write(`schemas:\n${schemas.map((one) => `- { subject: s, type: avro, schema: ${one} }\n`).join('')}`)
  await t.rejects(startCluster({ dataDir, file: fileWith('int', 'string') }), /line 3: .*incompatible/)
  const cluster = await startCluster({ dataDir, file: fileWith('string', '{ type: string }', 'bytes') })
  t.strictSame(await (await fetch(`${cluster.brokers[0]?.http}/subjects/s/versions`)).json(), [1, 2])
  await cluster.stop()
})

t.test('the line is named also when topics cannot be deleted', async (t) => {
  const file = writerFor(t)(withRecords('{value: 1, partition: 1}'))
  await t.rejects(startCluster({ file, settings: { 'delete.topic.enable': false } }), /line 4: .*partition/)
})

t.test('a topic is seeded although a client that waits for the port creates it', async (t) => {
  const file = writerFor(t)(`${withRecords('value: seed')}schemas: [{ subject: s, schema: int }]`)
  const port = (await freePortsAt([92])) * 1000 + 92
  const kafka = new kafkajs.Kafka({ brokers: [`127.0.0.1:${port}`], logLevel: 0, retry: { retries: 0 } })
  const producer = kafka.producer({ retry: { retries: 0 } })
  const send = () =>
    producer
      .connect()
      .then(() => producer.send({ topic: 'a', messages: [{ value: 'early' }] }))
      .then(
        () => true,
        () => false,
      )
  const [cluster] = await Promise.all([clusterFor(t, { file, port }), until('the client has produced', send)])
  await producer.disconnect()
  t.ok((await valuesOf(cluster, 'a')).includes('seed'))
})

t.test('a later start adds no partitions to a compacted topic, but accepts those added to it', async (t) => {
  const write = writerFor(t)
  const dataDir = join(t.testdirName, 'data')
  const start = (partitions: number) =>
    startCluster({
      dataDir,
      file: write(`topics:\n- { name: a, partitions: ${partitions}, configs: { cleanup.policy: compact } }`),
    })
  await (await start(1)).stop()
  await t.rejects(start(2), /declare 1 for now, and run lograft topic alter a --partitions 2/)
  {
    await using cluster = await start(1)
    await using client = new Client({ bootstrap: cluster.bootstrap })
    await client.admin().createPartitions('a', 2)
  }
  await using cluster = await start(2)
  t.strictSame(await cluster.records('a', { partition: 1 }), [])
})
