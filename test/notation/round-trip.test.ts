// @slow
/** Sends arbitrary records from every writer of the notation to every reader. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { Readable } from 'node:stream'
import { isDeepStrictEqual } from 'node:util'
import t from 'tap'
import { type ConsumerRecord, SchemaRegistry } from '../../client/client.ts'
import { toUtf8 } from '../../src/io/text-encoding.ts'
import { startCluster } from '../../src/testkit/embedded/embedded.ts'
import { readLines } from '../../src/tools/cli/line-reader.ts'
import { RecordDecoder } from '../../src/tools/cli/record-decoder.ts'
import { RecordEncoder } from '../../src/tools/cli/record-encoder.ts'
import { jsonLine, type ShownRecord } from '../../src/tools/cli/record-format.ts'
import { importConsole } from '../console/import-console.ts'
import fc from '../support/fast-check.ts'
import { isLongRun } from '../support/long-run.ts'
import { whole } from '../support/whole.ts'
import { clientFor, clusterFor } from '../testkit/embedded/fixture.ts'

const { exportFormats } = await importConsole<{ exportFormats: { jsonl: object } }>(
  'pages/records/export-formats.ts',
)
const { parsePage } = await importConsole<{ parsePage: (text: string) => object }>(
  'pages/records/shown-record.ts',
)
const { exportRecords } = await importConsole<{ exportRecords: (task: object) => Promise<{ file: Blob }> }>(
  'pages/records/export-records.ts',
)

const directory = t.testdir()
function save(name: string, content: string | Buffer): string {
  writeFileSync(join(directory, name), content)
  return join(directory, name)
}

/** They get the ids 1 to 3. */
const schemas = [
  { subject: 'avro', type: 'avro', schema: '["null","long","string"]' },
  {
    subject: 'proto',
    type: 'protobuf',
    schema: 'syntax = "proto3"; message A { uint64 a = 1; } message B { string b = 1; }',
  },
  { subject: 'json', type: 'json', schema: '{}' },
]
const cluster = await clusterFor(t, {
  file: save('source.json', JSON.stringify({ schemas })),
  settings: { 'num.partitions': 2 },
})
const client = clientFor(t, cluster)
const producer = client.producer()
const url = cluster.brokers[0]?.http ?? ''
const get = async (path: string, accept = 'application/json') =>
  (await fetch(url + path, { headers: { accept } })).text()
const hex = (text: string) => Buffer.from(text, 'hex')

const oddJson = [
  'null',
  '"a"',
  '"\\ud800"',
  '-0',
  ' [1e400, 2.0]\r\n',
  '{"b":1,"1":2}',
  '{"__proto__":"\\u00e9"}',
]
const oddContents = [
  null,
  ...['', '\ufeff{}', '\ufffd\0\r\n\u2028\x85', '[18446744073709551615]', ...oddJson].map((text) =>
    Buffer.from(text),
  ),
  ...['ff', 'eda080', '8000000000000001', '000000006301'].map(hex),
  ...['0100', '0102ffffffffffffffffff01', '01040261', '0108', '020008017801', '0202020a0162'].map((rest) =>
    hex(`00000000${rest}`),
  ),
  Buffer.from('\0\0\0\0\x03{ "n": 9007199254740993 }'),
]
const json = fc.oneof(
  fc
    .tuple(fc.jsonValue({ maxDepth: 2 }), fc.nat(1))
    .map(([value, indent]) => JSON.stringify(value, null, indent)),
  fc.bigInt(-(2n ** 63n), 2n ** 64n).map((n) => `{"n":${n}}`),
)
const text = fc.string({ unit: 'binary' })
const content = fc.oneof(
  fc.constantFrom(...oddContents),
  fc.uint8Array().map((bytes) => Buffer.from(bytes)),
  fc
    .oneof(
      text,
      json,
      json.map((value) => `\0\0\0\0\x03${value}`),
    )
    .map((value) => Buffer.from(value)),
)
const record = fc.record({
  partition: fc.nat(1),
  timestamp: fc.integer({ min: 0, max: Date.UTC(2020, 0) }),
  key: content,
  value: content,
  headers: fc.array(
    fc.record({ key: fc.oneof(fc.constantFrom('a', '', '1', '__proto__'), text), value: content }),
    { maxLength: 3 },
  ),
})

const findRegistry = async () => ({ registry: new SchemaRegistry({ url }), address: url })

async function consumed(topic: string, isDecoded: boolean): Promise<string> {
  const records: ConsumerRecord[] = []
  for await (const one of client.consumer({ topics: [topic], from: 'beginning', stopAtEnd: true }))
    records.push(one)
  const shown: ShownRecord[] = isDecoded
    ? await (await RecordDecoder.open(findRegistry)).decodeAll(records)
    : records
  const lines: Buffer[] = []
  for (const one of shown) jsonLine(one, lines)
  return Buffer.concat(lines).toString()
}

async function exported(topic: string, query: string): Promise<string> {
  const path = `/api/topics/${topic}/records/page?details=true&order=newest&limit=25&${query}`
  const readPage = async (cursor: string | null) =>
    parsePage(await get(cursor === null ? path : `${path}&cursor=${cursor}`))
  const { file } = await exportRecords({
    format: exportFormats.jsonl,
    limit: 1000,
    order: 'newest',
    readPage,
    onProgress() {},
  })
  return await file.text()
}

/** What each writer makes of a topic, by the name of the writer. */
async function outputsOf(topic: string): Promise<Map<string, string>> {
  const path = `/api/topics/${topic}/records`
  const outputs = new Map([
    ['consume', await consumed(topic, false)],
    ['consume-decode', await consumed(topic, true)],
    ['list', await get(path)],
    ['page', await get(`${path}/page?encoding=auto&details=true`)],
  ])
  for (const encoding of ['auto', 'text', 'json', 'schema', 'base64', 'hex', 'integer']) {
    outputs.set(`http-${encoding}`, await get(`${path}?encoding=${encoding}`, 'application/x-ndjson'))
    if (isLongRun || /auto|text|integer/.test(encoding))
      outputs.set(`console-${encoding}`, await exported(topic, `encoding=${encoding}`))
  }
  return outputs
}

async function produce(topic: string, input: string, valueSchema?: string): Promise<void> {
  const encoder = await RecordEncoder.open(topic, { ...(valueSchema && { valueSchema }) }, findRegistry)
  const records = []
  for await (const lines of readLines(toUtf8(Readable.from([Buffer.from(input)]))))
    for (const line of lines) records.push(...(await encoder.fromJson(line)))
  await producer.sendAll(records.map((one) => ({ ...one, topic })))
}

async function post(topic: string, body: string, query = ''): Promise<void> {
  const init = { method: 'POST', headers: { 'content-type': 'application/x-ndjson' }, body }
  const response = await fetch(`${url}/api/topics/${topic}/records${query}`, init)
  const result = await response.text()
  if (!response.ok) throw new Error(result)
}

const declare = (topics: string[], declared = schemas) =>
  startCluster({
    http: false,
    file: save('copy.yaml', `{"schemas":${JSON.stringify(declared)},"topics":[${topics.join()}]}`),
  })
const topicWith = (name: string, records: string) =>
  `{"name":"${name}","partitions":2,"records":[${records}]}`
const fileWith = (name: string, lines: string | Buffer) =>
  JSON.stringify({ file: save(`${name}.jsonl`, lines) })

const stored = async (topic: string, from = cluster) =>
  (await from.records(topic))
    .map(({ partition, offset, timestamp, key, value, headers }) => ({
      partition,
      offset,
      timestamp,
      key,
      value,
      headers,
    }))
    .sort((a, b) => a.partition - b.partition || a.offset - b.offset)

t.test('every reader restores the records of every writer, byte for byte and in order', async (t) => {
  const { guid } = JSON.parse(await get('/subjects/proto/versions/1')) as { guid: string }
  const fixed = [
    ...oddContents.map((value) => ({ value })),
    ...[`01${guid.replaceAll('-', '')}0202`, '00000000020202'].map((name) => ({
      value: hex('0a0162'),
      headers: { __value_schema_id: hex(name) },
    })),
  ]
  const runs = await fc.sample(fc.array(record, { minLength: 25, maxLength: 25 }), {
    numRuns: isLongRun ? 5 : 1,
  })
  for (const [run, records] of runs.entries()) {
    const topic = `run${run}`
    await producer.sendAll([...records, ...fixed].map((one) => ({ ...one, topic })))
    const expected = await stored(topic)
    t.equal(expected.length, records.length + fixed.length)
    const check = async (copy: string, from = cluster) => {
      const found = await stored(copy, from)
      // tap compares buffers slowly, so it gets only the records that differ.
      const differs = (_: unknown, at: number) => !isDeepStrictEqual(found[at], expected[at])
      t.strictSame(found.filter(differs), expected.filter(differs), copy)
    }
    const seeds = new Map<string, string>()
    for (const [writer, output] of await outputsOf(topic)) {
      for (const read of [produce, post]) {
        await read(`${topic}-${writer}-${read.name}`, output)
        await check(`${topic}-${writer}-${read.name}`)
      }
      seeds.set(`${writer}-file`, fileWith(writer, output))
      // The parser of YAML is slow.
      if ((isLongRun ? /^con|^http/ : /decode|console-auto/).test(writer))
        seeds.set(`${writer}-inline`, output.trim().replaceAll('\n', ','))
    }
    await using seeded = await declare([...seeds].map(([name, lines]) => topicWith(name, lines)))
    for (const name of seeds.keys()) await check(name, seeded)
  }
})

t.test('every reader refuses a truncated key, value or header', async (t) => {
  const long = '["abcdefgh"]'
  for (const [topic, part] of Object.entries({
    key: { key: long },
    value: { value: long },
    header: { headers: { long } },
  })) {
    await producer.send({ topic, value: null, ...part })
    const outputs = [
      await get(`/api/topics/${topic}/records?encoding=base64&maxValueBytes=4`),
      await exported(topic, 'encoding=auto&maxValueBytes=4'),
    ]
    for (const output of outputs) {
      await t.rejects(produce('short', output), /is truncated/)
      await t.rejects(post('short', output), /is truncated/)
      await t.rejects(
        declare([topicWith('short', fileWith('short', output))]),
        /short.jsonl, line 1: .*is truncated/,
      )
    }
  }
})

t.test('records of a different cluster get the declared subject and partitions', async (t) => {
  const lines = [
    '{"partition":7,"offset":0,"value":"a","valueSchemaId":42,"valueBase64":"AAAAACoEAmE="}',
    '{"partition":7,"offset":1,"value":"\ufffd"}',
    '{"value":"b"}',
  ]
  save('foreign.jsonl', Buffer.from(`\ufeff${lines.join('\r\n')}`, 'utf16le'))
  await using seeded = await declare([
    topicWith('a', '{file: foreign.jsonl, repartition: true, valueSubject: avro}'),
  ])
  t.strictSame(
    (await stored('a', seeded)).map(({ value }) => value),
    ['0000000001040261', 'efbfbd', '0000000001040262'].map(hex),
  )
  await t.rejects(declare([topicWith('a', '{file: foreign.jsonl}')], []), /line 1: the value needs schema 42/)
  await t.rejects(post('foreign', lines.join('\n')), /line 1, record 1: schema 42 is not registered/)
  await post('foreign', lines[0] ?? '', '?repartition=true&valueSubject=avro')
  t.hasStrict(await stored('foreign'), whole([{ value: hex('0000000001040261') }]))
})

/** Reads a record over HTTP, and posts it without its offset. Resolves with the stored value. */
async function reposted(value: Buffer, encoding: string, edit: object, query: string) {
  const { offset } = await producer.send({ topic: 'edited', partition: 0, value })
  const read = JSON.parse(await get(`/api/topics/edited/records?encoding=${encoding}`)) as {
    offset: number
  }[]
  const found = read.find((one) => one.offset === offset)
  await post('edited', JSON.stringify({ ...found, offset: undefined, ...edit }), query)
  return (await stored('edited')).at(-1)?.value
}

t.test('a value that was read and then set to null is a tombstone', async (t) => {
  const cleared = { value: null }
  t.equal(await reposted(Buffer.from('"a"'), 'json', cleared, '?encoding=json'), null)
  for (const query of ['', '?encoding=json', '?valueSubject=avro', '?valueSubject=json'])
    t.equal(await reposted(hex('0000000001040261'), 'schema', cleared, query), null, query)
  for (const value of [Buffer.from('null'), hex('000000000100')])
    t.strictSame(
      await reposted(value, value[0] === 0 ? 'schema' : 'json', {}, ''),
      value,
      'unless it was null',
    )
})

t.test('encoding=json stores the decoded value of a new record as JSON', async (t) => {
  const avro = hex('0000000001040261')
  t.strictSame(await reposted(avro, 'schema', {}, '?encoding=json'), Buffer.from('"a"'))
  t.strictSame(await reposted(avro, 'schema', {}, '?encoding=json&valueSubject=avro'), avro)
  t.strictSame(await reposted(avro, 'schema', { offset: 0 }, '?encoding=json'), avro)
})

t.test('every reader keeps poison records when it replaces the schema', async (t) => {
  const poison = [hex('ff'), Buffer.from('poison'), hex('000000000108'), hex('000000006361')]
  await producer.sendAll(poison.map((value) => ({ topic: 'poison', partition: 0, value })))
  const expected = await stored('poison')
  const lines = await consumed('poison', true)
  await produce('poison-cli', lines, 'proto')
  t.strictSame(await stored('poison-cli'), expected)
  await post('poison-http', lines, '?valueSubject=proto')
  t.strictSame(await stored('poison-http'), expected)
  save('poison.jsonl', lines)
  await using seeded = await declare([topicWith('a', '{file: poison.jsonl, valueSubject: proto}')])
  t.strictSame(await stored('a', seeded), expected)
})
