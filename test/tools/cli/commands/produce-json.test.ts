// @slow starts the executable about thirty times
/** `produce` and `consume` with JSON records, tombstones and registered schemas. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import type { ConsumerRecord } from '../../../../client/base/record.ts'
import { Client } from '../../../../client/client.ts'
import { startCluster } from '../../../../src/testkit/embedded/embedded.ts'
import { whole } from '../../../support/whole.ts'
import { commandsFor, jsonLines, lograft } from '../executable.ts'

const cluster = await startCluster({ http: true })
const bootstrap = cluster.bootstrap.join()
const url = cluster.brokers[0]?.http ?? ''
const client = new Client({ bootstrap })
t.teardown(async () => {
  await client.close()
  await cluster.stop()
})
const { run, runWithInput } = commandsFor(bootstrap)
const fail = (stdin: string | Buffer, ...words: string[]) =>
  lograft([...words, '--bootstrap', bootstrap], { stdin })
const hex = (text: string): Buffer => Buffer.from(text, 'hex')

async function register(
  subject: string,
  schemaType: string,
  schema: string,
  references: object[] = [],
  ruleSet?: object,
): Promise<string> {
  const body = JSON.stringify({ schemaType, schema, references, ruleSet })
  const response = await fetch(`${url}/subjects/${subject}/versions`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body,
  })
  const { id } = (await response.json()) as { id: number }
  return id.toString(16).padStart(10, '0')
}

async function stored(topic: string): Promise<object[]> {
  const records = []
  for await (const { partition, offset, timestamp, key, value, headers } of client.consumer({
    topics: [topic],
    from: 'beginning',
    stopAtEnd: true,
  }))
    records.push({ partition, offset, timestamp, key, value, headers })
  return records.sort((a, b) => a.partition - b.partition)
}

await register('line', 'AVRO', '{"type":"record","name":"Line","fields":[{"name":"id","type":"long"}]}')
const avro = await register('order', 'AVRO', '["null","string","bytes","Line"]', [
  { name: 'Line', subject: 'line', version: 1 },
])
const protobuf = await register(
  'proto',
  'PROTOBUF',
  'syntax = "proto3"; message A { int32 a = 1; } message B { string b = 1; }',
)
const json = await register('json', 'JSON', '{"type":"object"}')

t.test('produce restores what consume prints, byte for byte', async (t) => {
  await client.admin().createTopics(['from', 'raw', 'decoded'].map((name) => ({ name, partitions: 2 })))
  const values = [
    ...[null, '', '\ufeff text\r\n\0\ufffd', hex('ff00'), hex('000000006301')],
    ...['00', '06ffffffffffffffffff01', '040261', '08'].map((payload) => hex(avro + payload)),
    ...['000801', '02020a0162', '0008017801'].map((payload) => hex(protobuf + payload)),
    ...['{"n":2.0}', '{"b":1,"1":2}', '{ "a": 1 }'].map((text) =>
      Buffer.concat([hex(json), Buffer.from(text)]),
    ),
  ]
  const headers = [
    ['a', null],
    ['a', hex('ff')],
    ['', 'é'],
  ] as const
  await client.producer().sendAll(
    values.map((value, n) => ({
      topic: 'from',
      partition: n % 2,
      timestamp: Date.now() - n * 1000,
      key: values.at(-n - 1),
      value,
      headers,
    })),
  )
  const raw = await run('consume', 'from', '--exit-at-end', '--json')
  const decoded = await run('consume', 'from', '--exit-at-end', '--json', '--registry', url)
  t.match(decoded.stdout, /"value":{"id":"-9223372036854775808"},"valueSchemaId":2,"headers"/)
  t.match(decoded.stdout, /"value":{"b":"b"},"valueSchemaId":3,"valueMessage":"B","headers"/)
  t.match(
    decoded.stdout,
    /"value":{"a":1},"valueSchemaId":3,"valueBase64":/,
    'an unknown field needs the bytes',
  )
  t.match(
    decoded.stderr,
    /warning: the value at offset \d of partition 0 and any like it are printed undecoded/,
  )
  t.equal(decoded.stderr.match(/warning: the value/g)?.length, 2, 'an unknown schema does not hide bad bytes')
  await runWithInput(raw.stdout, 'produce', 'raw', '--input', 'json')
  const asWindowsSavesIt = Buffer.from(`\ufeff${decoded.stdout}\n`.replaceAll('\n', ' \r\n'), 'utf16le')
  await runWithInput(asWindowsSavesIt, 'produce', 'decoded', '--input', 'json', '--registry', url)
  const original = await stored('from')
  t.strictSame(await stored('raw'), original)
  t.strictSame(await stored('decoded'), original)

  const edited = jsonLines(decoded).filter(
    ({ valueSchemaId, valueBase64 }) => valueSchemaId === 3 && valueBase64 !== undefined,
  )
  const line = JSON.stringify({ ...edited[0], value: { a: 5 }, partition: 9 })
  await client.admin().createTopics([{ name: 'edited', partitions: 1 }])
  t.match(await fail(line, 'produce', 'edited', '--input', 'json', '--registry', url), {
    code: 1,
    stderr: /--repartition/,
  })
  await runWithInput(line, 'produce', 'edited', '--input', 'json', '--registry', url, '--repartition')
  t.has(
    await stored('edited'),
    whole([{ value: hex(`${protobuf}000805`) }]),
    'edited JSON wins over the original bytes',
  )
})

t.test('lines of text with schemas, tombstones and headers', async (t) => {
  const config = join(t.testdir(), 'client.properties')
  writeFileSync(config, `schema.registry.url=${url}\n`)
  const common = ['--command-config', config, '--null', 'NULL']
  const schemas = ['--key-schema', 'proto@1', '--key-message', 'B', '--value-schema', 'order']
  const input = '{"b":"k"}|{"id":9007199254740993}\n\n{"b":"k"}|NULL\nNULL|null\n'
  const produced = await runWithInput(
    input,
    'produce',
    'text',
    ...common,
    ...schemas,
    '--key-separator',
    '|',
    '--header',
    'h=1',
    '--partition',
    '0',
  )
  t.equal(produced.stderr, '')
  const { stdout } = await run(
    'consume',
    'text',
    ...common,
    '--decode',
    '--exit-at-end',
    '--format',
    '%k|%v|%h\\n',
  )
  t.equal(stdout, '{"b":"k"}|{"id":"9007199254740993"}|h=1\n{"b":"k"}|NULL|h=1\nNULL|null|h=1\n')
})

t.test('an invalid line stops the command, which tells what was stored', async (t) => {
  const outcome = await fail(
    '{"id":1}\n{"id":"x"}\n{"id":3}\n',
    'produce',
    'invalid',
    '--registry',
    url,
    '--value-schema',
    'line',
  )
  t.match(outcome, {
    code: 1,
    stderr:
      /line 2: the value does not match its schema: id must be "long", not "x"; stopped after storing 1 record/,
  })
  t.equal((await stored('invalid')).length, 1)
  t.match(
    await fail('[\n  {"id":1}\n]\n', 'produce', 'invalid', '--registry', url, '--value-schema', 'line'),
    {
      code: 1,
      stderr: /line 1: the JSON of the value does not end in this line, as in an indented file/,
    },
  )
  t.match(await fail('1', 'produce', 'invalid', '--registry', url, '--value-schema', 'none'), {
    code: 1,
    stderr: /schema none cannot be used/,
  })
  t.match(await fail('{"value":1,"valueSchemaId":1}', 'produce', 'invalid', '--input', 'json'), {
    code: 2,
    stderr: /need --registry/,
  })
  t.match(await fail('', 'produce', 'invalid', '--key-schema', 'line'), {
    code: 2,
    stderr: /needs --key-separator/,
  })
})

const consumeJson = (topic: string) => run('consume', topic, '--exit-at-end', '--json', '--registry', url)
const fromJson = ['--input', 'json', '--registry', url]

t.test('an id and its references are looked up in the context of the subject', async (t) => {
  await register(':.shop:line', 'AVRO', '{"type":"enum","name":"Line","symbols":["A","B"]}')
  await register(':.shop:shop-value', 'AVRO', '["null","Line"]', [
    { name: 'Line', subject: 'line', version: 1 },
  ])
  await runWithInput('"B"', 'produce', 'shop', '--registry', url, '--value-schema', ':.shop:shop-value')
  const { stdout } = await consumeJson('shop')
  t.match(stdout, '"value":"B","valueSchemaId":2,"headers"')
  await runWithInput(stdout, 'produce', 'shop-copy', ...fromJson)
  t.has(await stored('shop-copy'), whole([{ value: hex('00000000020202') }]))
})

t.test('a schema that a header names decodes the value, which is copied without a prefix', async (t) => {
  const { guid } = (await (await fetch(`${url}/subjects/proto/versions/1`)).json()) as { guid: string }
  const header = (bytes: string) => ({ key: '__value_schema_id', value: hex(bytes) })
  const named = header(`01${guid.replaceAll('-', '')}0202`)
  const headers = [[named.key, named.value]] as const
  await client.producer().send({ topic: 'guid', value: hex('0a0162'), headers })
  const { stdout } = await consumeJson('guid')
  t.match(stdout, '"value":{"b":"b"},"valueBase64":"CgFi","headers"')
  await runWithInput(stdout + stdout.replace('"b"}', '"c"}'), 'produce', 'guid-copy', ...fromJson)
  const flags = ['--value-schema', 'proto', '--value-message', 'B']
  await runWithInput(stdout, 'produce', 'guid-copy', ...fromJson, ...flags)
  t.strictSame(
    (await stored('guid-copy')).map(({ value, headers }: Partial<ConsumerRecord>) => ({ value, headers })),
    [
      { value: hex('0a0162'), headers: [named] },
      { value: hex('0a0163'), headers: [named] },
      { value: hex(`${protobuf}02020a0162`), headers: [] },
    ],
  )
})

t.test('values of a schema with an encryption rule are copied, but never serialized', async (t) => {
  const ruleSet = { domainRules: [{ name: 'hide', type: 'ENCRYPT' }] }
  const value = hex(`${await register('secret', 'AVRO', '"string"', [], ruleSet)}0278`)
  await client.producer().send({ topic: 'secret', value })
  const { stdout } = await consumeJson('secret')
  const refusal = { code: 1, stderr: /the value cannot be serialized: .*encryption rule 'hide'/ }
  t.match(await fail('"clear"', 'produce', 'secret', '--registry', url, '--value-schema', 'secret'), refusal)
  t.match(await fail(stdout + stdout.replace('"x"', '"clear"'), 'produce', 'secret', ...fromJson), refusal)
  t.strictSame(
    (await stored('secret')).map((record: Partial<ConsumerRecord>) => record.value),
    [value, value],
  )
})

t.test('--delay and --deliver-at set the time, in place of that of a line', async (t) => {
  const dueMs = Date.now() + 600_000
  const line = `{"value":"a","deliverAt":${dueMs - 1}}\n`
  await runWithInput(line, 'produce', 'delayed', '--input', 'json')
  await runWithInput('a\n', 'produce', 'delayed', '--deliver-at', new Date(dueMs).toISOString())
  await runWithInput(line, 'produce', 'delayed', '--input', 'json', '--delay', '10m')
  const times = ((await stored('delayed')) as ConsumerRecord[]).map(({ headers }) =>
    Number(headers[0]?.value),
  )
  const relative = times.pop() ?? 0
  t.strictSame(times, [dueMs - 1, dueMs])
  t.ok(relative >= dueMs && relative <= Date.now() + 600_000)
  for (const [flags, code, stderr] of [
    ['--delay 10', 2, /with a unit/],
    ['--deliver-at 2027-02-30', 2, /ISO date/],
    ['--delay 1s --deliver-at @1', 2, /cannot be used with/],
    ['--deliver-at @600000', 2, /use --delay/],
    ['--deliver-at 600000', 2, /use --delay/],
    ['--delay 8d', 1, /retention\.ms/],
  ] as const)
    t.match(await fail('a\n', 'produce', 'delayed', ...flags.split(' ')), { code, stderr }, flags)
})
