// @slow
import t, { type Test } from 'tap'
import { whole } from '../../support/whole.ts'
import { startHttp } from '../fixture.ts'
import { getPage, records, startTail, valuesOf } from './fixture.ts'

/** Record n has the value and the timestamp n, and is in partition n modulo `partitions`. */
async function start(t: Test, partitions: number, count: number) {
  const http = await startHttp(t)
  await http.client.admin().createTopics([{ name: 'orders', partitions }])
  const all = Array.from({ length: count }, (_, n) => ({
    partition: n % partitions,
    value: `${n}`,
    timestamp: n,
  }))
  if (count > 0) await http.request('POST', records, all)
  return { ...http, values: valuesOf(all) }
}

t.test('a list continues by its cursor, and refuses one offset for several partitions', async (t) => {
  const { request, values } = await start(t, 2, 12)
  const seen: unknown[] = []
  for (let page = 0, cursor = ''; page < 5; page++) {
    const { body, headers } = await request('GET', `${records}?limit=3${cursor}`)
    seen.push(...valuesOf(body))
    cursor = `&cursor=${headers.get('lograft-cursor')}`
  }
  t.strictSame(seen, values)
  t.match(await request('GET', `${records}?from=2`), { status: 400, body: { detail: /partition=N/ } })
  t.strictSame(valuesOf((await request('GET', `${records}?from=4&partition=1`)).body), ['9', '11'])
  t.strictSame(valuesOf((await request('GET', `${records}?since=10`)).body), ['10', '11'])
  t.strictSame((await request('GET', `${records}?from=99&partition=1`)).body, [])
  t.match(await request('GET', `${records}?cursor=junk`), { status: 400 })
})

t.test('the newest records of 300 partitions come first, and `previous` leads back', async (t) => {
  const { url, request, values } = await start(t, 300, 1000)
  const first = await getPage(url, 'order=newest&limit=400')
  t.strictSame(valuesOf(first.records), values.slice(600).reverse())
  const second = await getPage(url, `order=newest&limit=1000&cursor=${first.next}`)
  t.strictSame([valuesOf(second.records), second.more], [values.slice(0, 600).reverse(), false])
  t.strictSame(valuesOf((await getPage(url, `limit=2&cursor=${second.previous}`)).records), ['600', '601'])
  t.match(await request('GET', `${records}?partition=1&cursor=${first.next}`), { status: 400 })
})

t.test('a read leaves out aborted transactions, and says where an open one stops it', async (t) => {
  const { client, request } = await start(t, 1, 1)
  const producer = client.producer({ transactionalId: 'a' })
  const aborted = producer.transaction()
  await aborted.send({ topic: 'orders', value: 'aborted' })
  await aborted.abort()
  const open = producer.transaction()
  await open.send({ topic: 'orders', value: 'open' })
  const read = async (query: string) => valuesOf((await request('GET', `${records}?${query}`)).body)
  t.strictSame(await read('isolation=read_uncommitted'), ['0', 'aborted', 'open'])
  t.strictSame(await read(''), ['0'])
  t.strictSame(await read('order=newest'), ['0'])
  const page = async (query = '') => (await request('GET', `${records}/page?${query}`)).body
  t.match(await page(), whole({ more: false, heldBack: [{ partition: 0, from: 3, to: 4 }] }))
  t.notOk('heldBack' in Object(await page('isolation=read_uncommitted')))
  const header = async (query = '') =>
    (await request('GET', `${records}?${query}`)).headers.get('lograft-held-back')
  t.strictSame(
    [await header(), await header('order=newest'), await header('isolation=read_uncommitted')],
    ['1', '1', null],
  )
  await open.abort()
})

t.test('offsets that retention has removed are reported by every route', async (t) => {
  const { url, client, request } = await start(t, 1, 10)
  const { next } = await getPage(url, 'limit=2')
  await client.admin().deleteRecords([{ topic: 'orders', partition: 0, before: 6 }])
  const gap = { partition: 0, from: 2, to: 6 }
  const left = [6, 7, 8, 9].map((offset) => ({ offset }))
  t.match(await getPage(url, `cursor=${next}`), whole({ gaps: [gap], records: left }))
  t.match(await request('GET', `${records}?from=2`), { status: 410, body: { detail: /starts at 6/ } })
  t.match(await request('GET', records), whole({ body: left }))
  t.strictSame(valuesOf((await getPage(url, 'order=newest')).records), ['9', '8', '7', '6'])
  const tail = await startTail(url, '', next)
  t.match(
    [await tail.next(), await tail.next()],
    whole([{ type: 'gap', data: gap }, { data: { offset: 6 } }]),
  )
  await tail.close()
  const one = (offset: number) => request('GET', `/api/topics/orders/partitions/0/records/${offset}`)
  t.match(await one(7), { body: { value: '7' } })
  t.match(await one(5), { status: 404, body: { detail: /removed by retention/ } })
  t.match(await one(10), { status: 404, body: { detail: /end before 10/ } })
})

t.test('a resumed tail has the records of quiet and added partitions', async (t) => {
  const { url, client, request } = await start(t, 2, 4)
  const first = await startTail(url, 'from=end')
  await first.close()
  await client.admin().createPartitions('orders', 3)
  await request(
    'POST',
    records,
    [0, 1, 2].map((partition) => ({ partition, value: `meanwhile ${partition}` })),
  )
  const second = await startTail(url, 'from=end', first.id)
  const events = [await second.next(), await second.next(), await second.next()]
  t.strictSame(events.map(({ data }) => data.value).sort(), ['meanwhile 0', 'meanwhile 1', 'meanwhile 2'])
  await client.admin().createPartitions('orders', 4)
  await request('POST', records, { partition: 3, value: 'added' })
  t.match(await second.next(), { data: { value: 'added' } })
  await second.close()
  const newest = await startTail(url, 'order=newest&limit=1&partition=0')
  t.match(await newest.next(), { data: { value: 'meanwhile 0' } })
  await newest.close()
})

t.test('a cursor is not applied to a re-created topic', async (t) => {
  const { url, request } = await start(t, 1, 1)
  const tail = await startTail(url, 'from=end')
  await request('DELETE', '/api/topics/orders')
  t.match(await tail.next(), { type: 'problem', data: { status: 404 } })
  await request('POST', records, [{ value: 'a' }, { value: 'b' }])
  t.match(await request('GET', `${records}/page?cursor=${tail.id}`), { status: 410 })
  const resumed = await startTail(url, 'from=end', tail.id)
  t.match([await resumed.next(), await resumed.next()], whole([{ type: 'reset' }, { data: { value: 'a' } }]))
  await resumed.close()
})

t.test('a search looks at decoded keys, values and headers', async (t) => {
  const { url, request } = await start(t, 3, 600)
  await request('POST', '/subjects/orders-value/versions', { schema: '"long"' })
  await request('POST', `${records}?valueSubject=orders-value`, { value: '-987654321' })
  await request('POST', records, [
    { key: 'CAFÉ', value: '{"a":"caf\\u00e9"}' },
    { value: null, headers: { h: 'café' } },
  ])
  const search = (query: string) => getPage(url, `encoding=auto&order=newest&${query}`)
  t.match(await search('search=987654'), { records: { length: 1 }, scanned: 603, more: false })
  t.strictSame(valuesOf((await search('search=café&searchIn=value')).records), [{ a: 'café' }])
  t.equal((await search('search=café')).records.length, 2)
  const first = await search('search=59&limit=10&searchIn=value')
  const rest = await search(`search=59&cursor=${first.next}&searchIn=value`)
  t.strictSame(valuesOf(rest.records), ['559', '459', '359', '259', '159', '59'])
})

t.test('a search finds JSON however it is laid out', async (t) => {
  const { url, request } = await start(t, 1, 0)
  const schema = JSON.stringify({ type: 'map', values: 'int' })
  await request('POST', '/subjects/orders-value/versions', { schema })
  await request('POST', `${records}?valueSubject=orders-value`, { value: '{"a":1,"b":2}' })
  const values = ['{"a":1,"b":2}', '{"a": 1, "b": 2}', '{\n  "a" : 1,\n  "b" : 2\n}', 'text "a":1,"b":2']
  await request(
    'POST',
    records,
    values.map((value) => ({ value })),
  )
  const found = async (search: string, encoding = 'auto') =>
    (await getPage(url, `${new URLSearchParams({ encoding, search })}`)).records.map(({ offset }) => offset)
  t.strictSame(await found('"a": 1, "b": 2}'), [0, 1, 2, 3])
  t.strictSame(await found('"a": 1'), [0, 1, 2, 3])
  t.strictSame(await found('"a":1'), [0, 1, 2, 3, 4])
  t.strictSame(await found('"a": 1', 'text'), [2])
  t.strictSame(await found('"a": 2'), [])
})

t.test('binary keys are read and searched as integers or as hex', async (t) => {
  const { url, client } = await start(t, 1, 0)
  const keys = ['000000000000002a', '7fffffffffffffff', 'fffffff9', '0100', '616263']
  await client
    .producer()
    .sendAll(keys.map((key) => ({ topic: 'orders', key: Buffer.from(key, 'hex'), value: '' })))
  const read = async (query: string) => (await getPage(url, `details=true&${query}`)).records
  const keysOf = async (query: string) => (await read(query)).map(({ key }) => key)
  t.strictSame(await keysOf('keyEncoding=integer'), ['42', '9223372036854775807', '-7', '256', 'abc'])
  t.match((await read('keyEncoding=integer'))[4]?.details?.key, {
    encoding: 'text',
    error: /2, 4 or 8 bytes/,
  })
  t.strictSame(await keysOf('keyEncoding=integer&search=42'), ['42'])
  t.strictSame(await keysOf('keyEncoding=hex'), keys)
  t.strictSame(await keysOf('keyEncoding=hex&search=F9'), ['fffffff9'])
  t.strictSame(
    (await read('keyEncoding=auto'))[0]?.details?.key,
    { encoding: 'base64', bytes: 8 },
    'no missing schema 0',
  )
})

t.test('details say how each part was decoded, and numbers keep their digits', async (t) => {
  const { url, client } = await start(t, 1, 0)
  const value = '{"a":2.0,"b":1e400,"2":1,"1":1,"a":12345678901234567890}'
  const headers = [
    ['h', 'ééé'],
    ['h', null],
  ] as const
  await client.producer().send({ topic: 'orders', key: Buffer.from([255, 0]), value, headers })
  t.match(await (await fetch(`${url}${records}?encoding=auto`)).text(), `"key":"/wA=","value":${value}`)
  t.match(
    (await getPage(url, 'encoding=json&maxValueBytes=5')).records[0],
    whole({
      value: '{"a":',
      headers: [{ value: 'éé' }, { value: null }],
      details: {
        key: { encoding: 'text', bytes: 2, error: /not UTF-8/ },
        value: { encoding: 'json', bytes: value.length, truncated: true },
      },
    }),
  )
})

t.test('bytes that are not UTF-8 are returned only as base64, and load again', async (t) => {
  const { client, request } = await start(t, 1, 0)
  const [key, value] = [Buffer.from([0x80]), Buffer.from([0xff])]
  const headers = { binary: value, text: '\ufffd' }
  await client.producer().send({ topic: 'orders', key, value, headers, timestamp: 1 })
  const expected = {
    ...{ partition: 0, offset: 0, timestamp: 1 },
    ...{ keyEncoding: 'text', keyBase64: 'gA==', valueEncoding: 'text', valueBase64: '/w==' },
    headers: [
      { key: 'binary', valueEncoding: 'text', valueBase64: '/w==' },
      { key: 'text', value: '\ufffd' },
    ],
  }
  t.strictSame((await request('GET', records)).body, [expected])
  await request('POST', records, expected)
  t.strictSame((await request('GET', `${records}?from=1`)).body, [{ ...expected, offset: 1 }])
})

t.test('a read from a time tells of partitions that have lost their start and begin later', async (t) => {
  const { url, client, request } = await start(t, 3, 9)
  await client.admin().deleteRecords([
    { topic: 'orders', partition: 0, before: 2 },
    { topic: 'orders', partition: 1, before: 'end' },
  ])
  const late = [
    { partition: 0, offset: 2, timestamp: 6 },
    { partition: 1, offset: 3, timestamp: null },
  ]
  const page = async (query: string) => Object((await request('GET', `${records}/page?${query}`)).body)
  const first = await page('since=5&limit=1')
  t.strictSame(first.lateStarts, late)
  t.strictSame((await page('since=6')).lateStarts, late.slice(1))
  for (const query of ['since=0&partition=2', 'from=beginning', `since=5&cursor=${first.next}`])
    t.equal((await page(query)).lateStarts, undefined, query)
  const list = await request('GET', `${records}?since=5`)
  t.strictSame([valuesOf(list.body), list.headers.get('lograft-late-starts')], [['5', '6', '8'], '2'])
  const tail = await startTail(url, 'since=5&partition=0')
  t.match(await tail.next(), { type: 'late-start', data: late[0] })
  t.match(await tail.next(), { type: 'record', data: { value: '6' } })
  await tail.close()
})
