// @slow
import t, { type Test } from 'tap'
import { KafkaError } from '../../../client/client.ts'
import { resultsOf } from '../../../src/http/records/produce-results.ts'
import { startCluster } from '../../../src/testkit/embedded/embedded.ts'
import { whole } from '../../support/whole.ts'
import { startHttp } from '../fixture.ts'
import { records, valuesOf } from './fixture.ts'

const ndjson = 'application/x-ndjson'

async function start(t: Test, configs: Record<string, string> = {}, partitions = 1) {
  const http = await startHttp(t)
  await http.client.admin().createTopics([{ name: 'orders', partitions, configs }])
  const post = async (body: string | Buffer, type = 'application/json') => {
    const init = {
      method: 'POST',
      headers: { 'content-type': type },
      body: new Uint8Array(Buffer.from(body)),
    }
    const response = await fetch(http.url + records, init)
    return { status: response.status, body: await response.json() }
  }
  return { ...http, post, stored: async () => valuesOf((await http.request('GET', records)).body) }
}

t.test('null means that a field is not given', async (t) => {
  const { request } = await start(t, {}, 6)
  const [plain]: [{ partition: number; timestamp: number }] = (
    await request('POST', records, { key: 'order-7', value: 'a' })
  ).body
  const record = { key: 'order-7', value: 'b', partition: null, timestamp: null, headers: null }
  const [nulls]: [typeof plain] = (await request('POST', records, record)).body
  t.equal(nulls.partition, plain.partition)
  t.ok(nulls.timestamp >= plain.timestamp)
})

t.test('a body is decoded by its byte-order mark or charset, or refused', async (t) => {
  const { post, stored } = await start(t)
  const text = '{"value":"café"}\r\n'
  for (const type of ['application/json', ndjson]) {
    await post(`\ufeff${text}`, type)
    await post(Buffer.from(`\ufeff${text}`, 'utf16le'), type)
    await post(Buffer.from(text, 'utf16le').swap16(), `${type}; charset=UTF-16BE`)
    await post(Buffer.from('{"value":"caf\xa8\xa6"}', 'latin1'), `${type}; charset=GBK`)
    await post(Buffer.from(text, 'latin1'), `${type}; charset=ISO-8859-1`)
    t.match(await post(Buffer.from(`\n${text}`, 'latin1'), type), {
      status: 400,
      body: { detail: /not valid UTF-8/ },
    })
    t.match(await post(Buffer.from('{"value":"a"}', 'utf16le'), type), {
      status: 400,
      body: { detail: /UTF-16/ },
    })
    t.match(await post(text, `${type}; charset=klingon`), { status: 415 })
  }
  t.strictSame(await stored(), Array(10).fill('café'))
})

t.test('a refusal names the line and the field, and stores nothing', async (t) => {
  const configs = {
    'cleanup.policy': 'compact',
    'max.message.bytes': '500',
    'message.timestamp.before.max.ms': '9999',
  }
  const { post, stored } = await start(t, configs)
  const good = '{"key":"k","value":"a"}'
  const cases = [
    ['{"key":"k","value":"a",}', 400, undefined],
    ['{"key":"k","value":nope}', 400, undefined],
    ['null', 400, undefined],
    ['{"value":"a","kye":"b"}', 400, 'kye'],
    ['{"key":"k"}', 400, 'value'],
    ['{"key":"k","keyEncoding":"hex","value":"a"}', 400, 'key'],
    ['{"key":"k","value":"\\ud800"}', 400, 'value'],
    ['{"key":"k","value":"a","headers":{"h":"\\ud800"}}', 400, 'headers.h'],
    ['{"key":"k","value":"a","partition":false}', 400, 'partition'],
    ['{"key":"k","value":"a","timestamp":""}', 400, 'timestamp'],
    ['{"key":"k","value":"a","timestamp":1}', 400, 'timestamp'],
    ['{"value":"a"}', 400, 'key'],
    ['{"key":"k","value":"a","partition":1}', 404, 'partition'],
    [`{"key":"k","value":"${'x'.repeat(500)}"}`, 413, 'value'],
  ] as const
  for (const [bad, status, field] of cases) {
    const expected = { status, body: { line: 3, detail: /^line 3\b/, ...(field !== undefined && { field }) } }
    t.match(await post(`${good}\n\n${bad}\n${good}`, ndjson), expected, bad.slice(0, 50))
    t.match(await post(`[\n${good},\n${bad},\n${good}]`), expected, bad.slice(0, 50))
  }
  t.strictSame(await stored(), [])
})

t.test('a bad record does not fail the requests of others', async (t) => {
  const { request } = await start(t, { 'cleanup.policy': 'compact' })
  const bodies = Array.from({ length: 20 }, (_, n) => ({ key: n === 10 ? null : `k${n}`, value: 'v' }))
  const responses = await Promise.all(bodies.map((body) => request('POST', records, body)))
  t.strictSame(
    responses.map(({ status }) => status),
    bodies.map(({ key }) => (key === null ? 400 : 200)),
  )
})

t.test(
  'a value with more items than its topic allows bytes is refused before its schema parses it',
  async (t) => {
    const { request } = await start(t, { 'max.message.bytes': '1000' })
    const name = 'n'.repeat(2000)
    const items = { type: 'record', name: 'Item', fields: [{ name, type: 'int' }] }
    await request('POST', '/subjects/orders-value/versions', {
      schema: JSON.stringify({ type: 'array', items }),
    })
    const write = (value: unknown) => request('POST', `${records}?valueSchemaId=1`, { value })
    t.match(await write(Array(600).fill({ [name]: 1 })), { status: 200 }, 'a long text may fit')
    t.match(await write([...Array(1_000_000).fill(0), [{}, { a: '[,]', b: [] }]]), {
      status: 413,
      body: { field: 'value', detail: 'lists of 1000003 items' },
    })
  },
)

t.test("the size limit is the topic's, and applies to each record", async (t) => {
  const { request } = await start(t, { 'max.message.bytes': '3000000' })
  const large = { value: 'x'.repeat(2_500_000) }
  t.match(
    await request('POST', records, [large, { value: 'a' }, large]),
    whole({
      body: [{ offset: 0 }, { offset: 1 }, { offset: 2 }],
    }),
  )
})

t.test(
  'values are serialized with a schema, and a validating topic names a record without one',
  async (t) => {
    const { request, stored } = await start(t, { 'lograft.value.schema.validation': 'true' })
    const schema = JSON.stringify({ type: 'record', name: 'Order', fields: [{ name: 'total', type: 'int' }] })
    await request('POST', '/subjects/orders-value/versions', { schema })
    t.match(await request('POST', records, [{ value: null }, { value: '\0\0\0\0\x09' }]), {
      body: { record: 2 },
    })
    const path = `${records}?valueEncoding=json&valueSchemaId=1`
    t.match(await request('POST', path, { value: { total: 'x' } }), {
      status: 400,
      body: { detail: /total/ },
    })
    t.match(await request('POST', `${records}?valueSubject=other`, { value: '1' }), { status: 404 })
    await request('POST', path, { value: { total: 3 }, headers: [{ key: 'h', value: 'v' }] })
    t.strictSame(await stored(), ['\0\0\0\0\x01\x06'])
  },
)

t.test('a failure after some batches gives the outcome of every record', async (t) => {
  const batches = [0, 1, 2].map((partition) => ({ partition, start: 0, end: 0, records: [2 - partition] }))
  const encoded = { bytes: new Uint8Array(), batches, timestamps: [5, 6, 7], schemaIds: [] }
  const error = new KafkaError('NETWORK_EXCEPTION', 'lost')
  const outcomes = [
    { state: 'stored', baseOffset: 9, logAppendTimeMs: -1 },
    { state: 'unknown', error },
    { state: 'unsent' },
  ] as const
  t.match(
    await Promise.resolve()
      .then(() => resultsOf(encoded, outcomes))
      .catch((problem: unknown) => problem),
    whole({
      status: 504,
      extensions: {
        results: [{ state: 'not stored' }, { state: 'unknown' }, { state: 'stored', offset: 9 }],
      },
    }),
  )
})

t.test('requests make no Metadata request, and end at once when their topic is deleted', async (t) => {
  await using cluster = await startCluster({ http: true, settings: { 'auto.create.topics.enable': 'false' } })
  const url = cluster.brokers[0]?.http
  const post = (path: string, body: unknown) =>
    fetch(url + path, {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify(body),
    })
  await post('/api/topics', { name: 'orders', configs: { 'max.message.bytes': '100' } })
  const metadataCount = async () =>
    /_count\{api="Metadata"\} (\d+)/.exec(await (await fetch(`${url}/metrics`)).text())?.[1]
  const before = Number(await metadataCount())
  for (let n = 0; n < 20; n++) await post(records, { value: 'a' })
  t.ok(Number(await metadataCount()) - before < 10)
  // Each record is a batch of its own, and waits for the one before it.
  const long = post(records, Array(10_000).fill({ value: 'x'.repeat(25) }))
  while ((await fetch(`${url}/api/topics/orders/partitions/0/records/20`)).status === 404);
  await fetch(`${url}/api/topics/orders`, { method: 'DELETE' })
  t.equal((await long).status, 404)
})

t.test('a value with a schema may be an object without encoding=json', async (t) => {
  const { request, stored } = await start(t)
  await request('POST', '/subjects/s/versions', { schema: '{"type":"map","values":"long"}' })
  await request('POST', `${records}?valueSubject=s`, [{ value: { a: 1 } }, { value: '{"a":1}' }])
  t.strictSame(await stored(), Array(2).fill('\0\0\0\0\x01\x02\x02a\x02\0'))
})

t.test('a schema with an encryption rule serializes nothing', async (t) => {
  const { request, stored } = await start(t)
  const rule = { name: 'hide', type: 'ENCRYPT' }
  const write = async (subject: string, ruleSet: object) => {
    await request('POST', `/subjects/${subject}/versions`, { schema: '"string"', ruleSet })
    return await request('POST', `${records}?encoding=json&valueSubject=${subject}`, { value: subject })
  }
  const refusal = { status: 400, body: { detail: /value cannot be serialized: .*encryption rule 'hide'/ } }
  t.match(await write('a', { domainRules: [rule] }), refusal)
  t.match(await write('b', { encodingRules: [{ ...rule, type: 'ENCRYPT_PAYLOAD' }] }), refusal)
  await write('c', { domainRules: [{ ...rule, disabled: true }] })
  t.strictSame(await stored(), ['\0\0\0\0\x03\x02c'])
})

t.test('deliverAt and delayMs become the header, and a wrong one stores nothing', async (t) => {
  const { request } = await start(t, { 'retention.ms': '86400000' })
  const refused: [object, string, RegExp][] = [
    [{ delayMs: '2d' }, 'delayMs', /retention\.ms of orders/],
    [{ deliverAt: '2999-01-01' }, 'deliverAt', /retention/],
    [{ delayMs: -1 }, 'delayMs', /0 or more/],
    [{ delayMs: 1e300 }, 'delayMs', /year 9999/],
    [{ delayMs: [5] }, 'delayMs', /duration/],
    [{ delayMs: 1, deliverAt: 1 }, 'delayMs', /cannot be combined/],
    [{ deliverAt: '2027-01-31T12:00' }, 'deliverAt', /has no time zone/],
    [{ deliverAt: 'soon' }, 'deliverAt', /a time like/],
    [{ deliverAt: 600_000 }, 'deliverAt', /use delayMs/],
    [{ deliverAt: 1_800_000_000 }, 'deliverAt', /like seconds/],
    [{ headers: { 'lograft-deliver-at': 'soon' } }, 'headers', /decimal digits/],
  ]
  for (const [fields, field, detail] of refused)
    t.match(await request('POST', records, [{ value: 'a' }, { value: 'b', ...fields }]), {
      status: 400,
      body: { record: 2, field, detail },
    })
  const dueMs = Date.now() + 600_000
  const accepted = [
    { deliverAt: dueMs },
    { deliverAt: new Date(dueMs) },
    { delayMs: 600_000 },
    { delayMs: '10m', deliverAt: null },
  ]
  await request(
    'POST',
    records,
    accepted.map((fields) => ({ value: 'a', ...fields })),
  )
  const read: { headers: { value: string }[] }[] = (await request('GET', records)).body
  const times = read.map(({ headers }) => Number(headers[0]?.value))
  const relative = times[2] ?? 0
  t.strictSame(times, [dueMs, dueMs, relative, relative])
  t.ok(relative >= dueMs && relative <= Date.now() + 600_000)
})
