import t from 'tap'
import { whole } from '../../support/whole.ts'
import { startHttp } from '../fixture.ts'
import { getPage, records } from './fixture.ts'

t.test('records are filtered by fields of JSON, of schemas and by headers, in any encoding', async (t) => {
  const http = await startHttp(t)
  await http.request('POST', records, [
    {
      key: '007',
      value: '{"id":9007199254740993,"cents":90,"to":{"city":"New York"},"items":[{"n":1},{"n":2}]}',
      headers: { 'a.b': 'web' },
    },
    { key: '7', value: '{"id":9007199254740992,"cents":500.0,"to":null,"a.b":true,"day":"2026-03-01"}' },
    { value: 'null' },
    { value: null },
  ])
  const schema = JSON.stringify({ type: 'record', name: 'R', fields: [{ name: 'cents', type: 'long' }] })
  await http.request('POST', '/subjects/orders-value/versions', { schema })
  await http.request('POST', `${records}?valueSubject=orders-value`, {
    value: { cents: '9223372036854775807' },
  })
  const offsets = async (filter: string) =>
    (await getPage(http.url, `encoding=base64&filter=${encodeURIComponent(filter)}`)).records.map(
      ({ offset }) => offset,
    )
  const cases = {
    'value.id=9007199254740993': [0],
    'value.cents >= 500': [1, 4],
    'value.cents > 90 and value.cents<1e3': [1],
    'value.cents=500 value."a.b"=true': [1],
    'value.to.city = "New York"': [0],
    'value.to ~ york': [0],
    'value.to != null': [0],
    'value.to.city > 5': [],
    'value.day < 2026-04': [1],
    'value.items.n = 2': [0],
    'value.items.0.n = 2': [],
    'value.items.n != 2': [1, 2, 3, 4],
    'value.constructor != null': [],
    'value = null': [3],
    'value = "null"': [2],
    'key = 7': [1],
    'header.a.b = web': [0],
  }
  for (const [filter, expected] of Object.entries(cases))
    t.strictSame(await offsets(filter), expected, filter)
  for (const filter of [
    'cents=5',
    'key=',
    'key==1',
    'key=1 or key=2',
    'key=1 and',
    'key="a',
    "key='a'",
    'key="\\x"',
    'header=1',
    'value.a[0]=1',
  ])
    await t.rejects(offsets(filter), /"status":400.*the filter is invalid at/, filter)
})

t.test('a filter fails at a record that it cannot read, unless another term rules it out', async (t) => {
  const http = await startHttp(t)
  const values = { unknown: Buffer.from([0, 0, 0, 0, 9, 2]), binary: Buffer.from([8, 255]) }
  await http.client
    .producer()
    .sendAll(Object.entries(values).map(([key, value]) => ({ topic: 'orders', key, value })))
  const read = (filter: string) => getPage(http.url, `filter=${encodeURIComponent(filter)}`)
  await t.rejects(read('value.cents > 5'), /"status":400.*value at offset 0 of partition 0: schema 9 is not/)
  await t.rejects(read('value.cents != 5 key = binary'), /value at offset 1 of partition 0: it is binary/)
  t.match(await read('value.cents > 5 key = other'), whole({ records: [] }))
  t.match(await read('value != null'), whole({ records: [{ offset: 0 }, { offset: 1 }] }))
})

t.test('null finds a Protobuf field that has its default, and a float its shortest form', async (t) => {
  const http = await startHttp(t)
  const schema = 'syntax = "proto3"; message M { int32 n = 1; float price = 2; }'
  await http.request('POST', '/subjects/orders-value/versions', { schemaType: 'PROTOBUF', schema })
  await http.request('POST', `${records}?valueSubject=orders-value`, [
    { value: { n: 0, price: 5 } },
    { value: { n: 1, price: 19.99 } },
  ])
  const cases = { 'value.n=0': [], 'value.n=null': [0], 'value.price=19.99': [1] }
  for (const [filter, expected] of Object.entries(cases)) {
    const page = await getPage(http.url, `filter=${encodeURIComponent(filter)}`)
    t.strictSame(
      page.records.map(({ offset }) => offset),
      expected,
      filter,
    )
  }
})
