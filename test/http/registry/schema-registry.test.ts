// @slow
/**
 * The registry as its clients use it: ids, versions, compatibility, deletion, references, and the errors they
 * expect.
 */
import t from 'tap'
import { avro } from '../../../client/avro/avro.ts'
import { string } from '../../../client/client.ts'
import { SchemaRegistry } from '../../../client/registry/schema-registry.ts'
import { whole } from '../../support/whole.ts'
import { startHttp } from '../fixture.ts'

const order = (...fields: object[]) => JSON.stringify({ type: 'record', name: 'Order', fields })
const first = order({ name: 'id', type: 'int' })
const second = order({ name: 'id', type: 'int' }, { name: 'note', type: 'string', default: '' })
const breaking = order({ name: 'id', type: 'int' }, { name: 'total', type: 'int' })

t.test('schemas get ids that never change, and versions by subject', async (t) => {
  const { request } = await startHttp(t)
  const versions = '/subjects/orders-value/versions'
  t.strictSame((await request('GET', '/subjects')).body, [])
  t.match((await request('POST', versions, { schema: first })).body, { id: 1 })
  t.match((await request('POST', versions, { schema: first.replace(/,/g, ' , ') })).body, { id: 1 })
  t.match((await request('POST', versions, { schema: second })).body, { id: 2 })
  t.match((await request('POST', '/subjects/copy/versions', { schema: first })).body, { id: 1 })
  t.strictSame((await request('GET', versions)).body, [1, 2])
  t.match((await request('GET', `${versions}/latest`)).body, { subject: 'orders-value', version: 2, id: 2 })
  t.match((await request('POST', '/subjects/orders-value', { schema: first })).body, { version: 1, id: 1 })
  t.hasStrict((await request('GET', '/schemas/ids/1')).body, { schema: first, schemaType: undefined })
  t.strictSame((await request('GET', '/schemas/ids/1/versions')).body, [
    { subject: 'orders-value', version: 1 },
    { subject: 'copy', version: 1 },
  ])
})

t.test('a schema that breaks readers is refused, unless the level allows it', async (t) => {
  const { request } = await startHttp(t)
  const versions = '/subjects/orders-value/versions'
  await request('POST', versions, { schema: first })
  t.match(await request('POST', versions, { schema: breaking }), {
    status: 409,
    body: { error_code: 409, message: /the field 'total' at '\/fields\/1' has no default value/ },
  })
  const check = '/compatibility/subjects/orders-value/versions/latest?verbose=true'
  t.match(
    (await request('POST', check, { schema: breaking })).body,
    whole({
      is_compatible: false,
      messages: [/total/],
    }),
  )
  t.strictSame((await request('GET', '/config')).body, { compatibilityLevel: 'BACKWARD' })
  t.match(await request('GET', '/config/orders-value'), { status: 404, body: { error_code: 40408 } })
  t.strictSame((await request('PUT', '/config/orders-value', { compatibility: 'forward' })).body, {
    compatibility: 'FORWARD',
  })
  t.match(await request('POST', versions, { schema: breaking }), { status: 200, body: { id: 2 } })
  t.match(await request('PUT', '/config', { compatibility: 'SOME' }), {
    status: 422,
    body: { error_code: 42203 },
  })
  t.strictSame((await request('DELETE', '/config/orders-value')).body, { compatibilityLevel: 'FORWARD' })
  await request('PUT', '/mode', { mode: 'READONLY' })
  t.match(await request('POST', versions, { schema: second }), { status: 422, body: { error_code: 42205 } })
})

t.test('a subject or the whole registry normalizes schemas, whoever registers them', async (t) => {
  const { request } = await startHttp(t)
  const schema = (...names: string[]) => ({
    schemaType: 'JSON',
    schema: JSON.stringify({ properties: Object.fromEntries(names.map((name) => [name, {}])) }),
  })
  const register = async (subject: string, ...names: string[]) =>
    (await request('POST', `/subjects/${subject}/versions`, schema(...names))).body
  await request('PUT', '/config', { compatibility: 'NONE' })
  t.match(await register('orders', 'a', 'b'), { id: 1 })
  t.match(await register('orders', 'b', 'a'), { id: 2 })

  t.strictSame((await request('PUT', '/config', { normalize: true })).body, {
    compatibility: 'NONE',
    normalize: true,
  })
  t.strictSame((await request('GET', '/config')).body, { compatibilityLevel: 'NONE', normalize: true })
  t.match(await register('customers', 'a', 'b'), { id: 1 })
  t.match(await register('customers', 'b', 'a'), { id: 1 })
  t.match(await request('POST', '/subjects/customers', schema('b', 'a')), { status: 200, body: { id: 1 } })

  await request('PUT', '/config/customers', { normalize: false })
  t.strictSame((await request('GET', '/config/customers')).body, {
    compatibilityLevel: 'NONE',
    normalize: false,
  })
  t.match(await register('customers', 'b', 'a'), { id: 2 })

  const deleted = { compatibilityLevel: 'NONE', normalize: true }
  t.strictSame((await request('DELETE', '/config')).body, deleted)
  t.strictSame((await request('GET', '/config')).body, { compatibilityLevel: 'BACKWARD' })
  t.strictSame((await request('DELETE', '/config')).body, { compatibilityLevel: 'BACKWARD' })
})

t.test('deletion is soft, then permanent; what is referenced stays', async (t) => {
  const { request } = await startHttp(t)
  await request('POST', '/subjects/customer/versions', {
    schema: '{"type":"record","name":"Customer","fields":[]}',
  })
  const schema = order({ name: 'customer', type: 'Customer' })
  t.match(await request('POST', '/subjects/orders/versions', { schema }), {
    status: 422,
    body: { message: /Customer/ },
  })
  const references = [{ name: 'Customer', subject: 'customer', version: 1 }]
  t.match(await request('POST', '/subjects/orders/versions', { schema, references }), { body: { id: 2 } })
  t.match(await request('DELETE', '/subjects/customer'), { status: 422, body: { error_code: 42206 } })
  t.strictSame((await request('GET', '/subjects/customer/versions/1/referencedby')).body, [2])

  t.match(await request('DELETE', '/subjects/orders?permanent=true'), {
    status: 404,
    body: { error_code: 40405 },
  })
  t.strictSame((await request('DELETE', '/subjects/orders')).body, [1])
  t.match(await request('GET', '/subjects/orders/versions'), { status: 404, body: { error_code: 40401 } })
  t.match(await request('GET', '/schemas/ids/2'), { status: 200 }, 'records with this id can still be read')
  t.strictSame((await request('GET', '/subjects?deleted=true')).body, ['customer', 'orders'])
  t.strictSame((await request('DELETE', '/subjects/orders?permanent=true')).body, [1])
  t.match(await request('GET', '/schemas/ids/2'), { status: 404, body: { error_code: 40403 } })
  t.match(await request('POST', '/subjects/new/versions', { schema: '"int"' }), { body: { id: 3 } })
})

t.test('a reference to version -1 is one to the latest version at this time', async (t) => {
  const { request } = await startHttp(t)
  const customer = (...fields: object[]) => ({
    schema: JSON.stringify({ type: 'record', name: 'Customer', fields }),
  })
  const name = { name: 'name', type: 'string', default: '' }
  await request('POST', '/subjects/customer/versions', customer())
  await request('POST', '/subjects/customer/versions', customer(name))
  const references = [{ name: 'Customer', subject: 'customer', version: -1 }]
  const body = { schema: order({ name: 'customer', type: 'Customer' }), references }
  t.match(await request('POST', '/compatibility/subjects/orders/versions/latest', body), {
    body: { is_compatible: true },
  })
  t.match(await request('POST', '/subjects/orders/versions', body), { status: 200, body: { id: 3 } })
  t.match(await request('POST', '/subjects/orders/versions', body), { status: 200, body: { id: 3 } })
  t.match(await request('POST', '/subjects/orders', body), whole({ body: { references: [{ version: 2 }] } }))
  await request('POST', '/subjects/customer/versions', customer(name, { ...name, name: 'town' }))
  t.match((await request('GET', '/schemas/ids/3')).body, whole({ references: [{ version: 2 }] }))
  t.strictSame((await request('GET', '/subjects/customer/versions/2/referencedby')).body, [3])
})

t.test('JSON Schemas evolve, refer to each other, and keep to their type', async (t) => {
  const { request } = await startHttp(t)
  const json = (schema: object, references: object[] = []) => ({
    schemaType: 'JSON',
    schema: JSON.stringify(schema),
    references,
  })
  const order = (properties: object, more: object = {}) => ({
    type: 'object',
    properties,
    additionalProperties: false,
    ...more,
  })
  t.strictSame((await request('GET', '/schemas/types')).body, ['AVRO', 'JSON', 'PROTOBUF'])
  await request('POST', '/subjects/customer/versions', json(order({ name: { type: 'string' } })))
  const references = [{ name: 'customer.json', subject: 'customer', version: 1 }]
  const first = order({ customer: { $ref: 'customer.json' } })
  const versions = '/subjects/orders-value/versions'
  t.match(await request('POST', versions, json(first)), { status: 422, body: { message: /customer.json/ } })
  t.match(await request('POST', versions, json(first, references)), { status: 200, body: { id: 2 } })
  t.match((await request('GET', '/schemas/ids/2')).body, whole({ schemaType: 'JSON', references }))
  t.strictSame((await request('GET', '/schemas/ids/2/schema')).body, first)

  const second = order({ customer: { $ref: 'customer.json' }, note: { type: 'string' } })
  t.match(await request('POST', versions, json({ ...second, required: ['note'] }, references)), {
    status: 409,
    body: { message: /'note' has become required/ },
  })
  t.match(await request('POST', versions, json(second, references)), { status: 200, body: { id: 3 } })
  t.match(await request('POST', versions, { schema: '"string"' }), {
    status: 409,
    body: { message: /from JSON to AVRO/ },
  })
})

t.test('Protobuf schemas import each other, and are given as text or as descriptors', async (t) => {
  const { request, url } = await startHttp(t)
  const protobuf = (text: string, references: object[] = []) => ({
    schemaType: 'PROTOBUF',
    schema: `syntax = "proto3";\n${text}`,
    references,
  })
  await request('POST', '/subjects/customer/versions', protobuf('message Customer {\n  string name = 1;\n}'))
  const references = [{ name: 'customer.proto', subject: 'customer', version: 1 }]
  const order = (fields: string) =>
    protobuf(`import "customer.proto";\nmessage Order {\n  Customer customer = 1;\n${fields}}`, references)
  const versions = '/subjects/orders-value/versions'
  const first = order('  int32 total = 2;\n')
  t.match(await request('POST', versions, first), { status: 200, body: { id: 2 } })
  t.match(await request('POST', versions, { ...first, schema: first.schema.replace(/\s+/g, ' ') }), {
    body: { id: 2 },
  })
  t.equal(
    await (await fetch(`${url}/schemas/ids/2/schema`)).text(),
    `${first.schema.replace(/\n(?=import|message)/g, '\n\n')}\n`,
  )
  t.match(await request('POST', versions, order('  string total = 2;\n')), {
    status: 409,
    body: { message: /field 2 \('total'\) of Order has changed its type/ },
  })
  const serialized: { schema: string } = (await request('GET', '/schemas/ids/2?format=serialized')).body
  const copy = { ...first, schema: serialized.schema }
  t.match(
    await request('POST', '/compatibility/subjects/orders-value/versions?verbose=True', copy),
    whole({
      body: { is_compatible: true, messages: [] },
    }),
  )
})

t.test('wrong requests get the errors of a registry', async (t) => {
  const { request } = await startHttp(t)
  const cases: [string, string, unknown, number, number][] = [
    ['GET', '/subjects/none/versions', undefined, 404, 40401],
    ['GET', '/subjects/none/versions/first', undefined, 422, 42202],
    ['GET', '/schemas/ids/77', undefined, 404, 40403],
    ['POST', '/subjects/a/versions', { schema: '{"type":"nothing"}' }, 422, 42201],
    ['POST', '/subjects/a/versions', { schema: 'message A {', schemaType: 'PROTOBUF' }, 422, 42201],
    ['POST', '/subjects/a/versions', { schema: '{}', schemaType: 'XML' }, 422, 42201],
    ['POST', '/subjects/a/versions', {}, 422, 42201],
    ['POST', '/subjects/a/versions', { schema: `"${'x'.repeat(1e6)}"` }, 422, 42209],
    ['POST', '/subjects/a/versions', '{"schema":', 422, 42201],
  ]
  for (const [method, path, body, status, code] of cases) {
    t.match(await request(method, path, body), { status, body: { error_code: code } }, `${method} ${path}`)
  }
  t.strictSame((await request('GET', '/subjects')).body, [])
})

t.test("lograft's own client writes and reads through it", async (t) => {
  const { url, client } = await startHttp(t)
  const registry = new SchemaRegistry({ url })
  const value = avro(registry, {
    type: 'record',
    name: 'Order',
    fields: [{ name: 'total', type: 'int' }],
  } as const)
  const shop = client.typed({ orders: { key: string, value } })
  await shop.producer().send('orders', { total: 42 }, { key: 'a' })
  for await (const record of shop.consumer({ topics: ['orders'], from: 'beginning', stopAtEnd: true })) {
    t.match(record, { key: 'a', value: { total: 42 } })
  }
})

t.test('two writers at once never share an id', async (t) => {
  const { request } = await startHttp(t)
  const answers = await Promise.all(
    Array.from({ length: 20 }, (_, n) =>
      request('POST', `/subjects/s${n}/versions`, { schema: order({ name: `f${n}`, type: 'int' }) }),
    ),
  )
  const ids = answers.map(({ body }) => (body as { id: number }).id)
  t.strictSame(
    [...ids].sort((a, b) => a - b),
    Array.from({ length: 20 }, (_, n) => n + 1),
  )
})
