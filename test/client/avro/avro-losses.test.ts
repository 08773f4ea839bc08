/** Input that must be refused, because it would be stored as something else. */
import t from 'tap'
import { avro } from '../../../client/avro/avro.ts'
import { SchemaRegistry } from '../../../client/client.ts'

const context = { topic: 'orders', part: 'value' } as const

async function write(schema: string, value: unknown, response = new Response('{"id":1}')) {
  const registry = new SchemaRegistry({
    url: 'http://127.0.0.1',
    attemptsMax: 1,
    fetch: async (_, init) => (init?.method === 'POST' ? response : new Response(null, { status: 404 })),
  })
  return (await avro(registry, schema).serialize(value, context))?.toString('hex', 5)
}

t.test('a Map or a promise is not a record whose fields all have their defaults', async (t) => {
  const schema = '{"type":"record","name":"R","fields":[{"name":"a","type":"int","default":0}]}'
  for (const value of [new Map([['a', 5]]), Promise.resolve({ a: 5 }), Buffer.from('{"a":5}'), new Date(0)])
    await t.rejects(write(schema, value), { message: /must be a record R/ })
  t.equal(await write(schema, Object.assign(new Error(), { a: 1 })), '02')
})

t.test('a number that would become an infinite float is refused', async (t) => {
  await t.rejects(write('"float"', 1e300), { message: /must be "float"/ })
  t.equal(await write('"float"', Number.POSITIVE_INFINITY), '0000807f')
})

t.test('a response without an id does not become the id 0', async (t) => {
  for (const body of ['{}', '[]', '{"id":null}', '{"id":1.5}'])
    await t.rejects(write('"int"', 1, new Response(body)), {
      code: 'REGISTRY_FAILED',
      message: /no schema id/,
    })
})

t.test('the error of a starting broker is quoted as text', async (t) => {
  const starting = new Response('{"title":"Starting","detail":"not ready yet"}', { status: 503 })
  await t.rejects(write('"int"', 1, starting), { retriable: true, message: /: not ready yet \(503\)/ })
})
