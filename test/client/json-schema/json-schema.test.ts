/** The JSON Schema serde against a scripted registry. serdes/registry-serdes.test.ts uses the broker's own. */
import t from 'tap'
import { SchemaRegistry } from '../../../client/client.ts'
import { jsonSchema } from '../../../client/json-schema/json-schema.ts'
import { failure } from '../failure.ts'
import { RegistryServer } from '../schema-registry-server.ts'

const schema = { type: 'object', properties: { count: { type: 'integer' } }, required: ['count'] }
const context = { topic: 'orders', part: 'value' } as const

t.test('a value is read in the wire format, and one that breaks the schema is not written', async (t) => {
  const server = await RegistryServer.listen(t)
  server.add('orders-value', schema, { schemaType: 'JSON' })
  const orders = jsonSchema(new SchemaRegistry({ url: server.url }), schema)
  const bytes = Buffer.concat([Buffer.from([0, 0, 0, 0, 1]), Buffer.from('{"count":7}')])
  t.strictSame(await orders.deserialize(bytes, context), { count: 7 })
  t.match(await failure((async () => orders.serialize({ count: 'many' }, context))()), { message: /count/ })
})

t.test('the keyword $async, which means something to ajv only, does not turn validation off', async (t) => {
  const { url } = await RegistryServer.listen(t)
  const names = jsonSchema(new SchemaRegistry({ url }), { $async: true, type: 'string' })
  await t.rejects(async () => names.serialize(5, context), { message: /must be string/ })
})
