/** @kafkajs/confluent-schema-registry, unmodified. */
import library from '@kafkajs/confluent-schema-registry'
import t from 'tap'
import { startHttp } from '../fixture.ts'

t.test('JSON Schema and Protobuf', async (t) => {
  const { url } = await startHttp(t)
  const registry = new library.SchemaRegistry({ host: url })
  const { JSON: json, PROTOBUF: protobuf } = library.SchemaType
  const properties = { id: { type: 'integer' } }
  const schemas = [
    { type: json, schema: JSON.stringify({ type: 'object', properties, additionalProperties: false }) },
    { type: protobuf, schema: 'syntax = "proto3"; message Order { int32 id = 1; }' },
  ] as const
  for (const schema of schemas) {
    const { id } = await registry.register(schema, { subject: `${schema.type}-value` })
    t.match(await registry.decode(await registry.encode(id, { id: 7 })), { id: 7 }, schema.type)
  }
})

t.test('registers, encodes, decodes, and is refused', async (t) => {
  const { url } = await startHttp(t)
  const registry = new library.SchemaRegistry({ host: url })
  const schema = (fields: object[]) => ({
    type: library.SchemaType.AVRO as const,
    schema: JSON.stringify({ type: 'record', name: 'Order', namespace: 'shop', fields }),
  })
  const id = { name: 'id', type: 'int' }
  const subject = 'orders-value'
  const registered = await registry.register(schema([id]), { subject })
  t.equal(registered.id, 1)
  const bytes = await registry.encode(registered.id, { id: 7 })
  t.match(await registry.decode(bytes), { id: 7 })
  t.equal(await registry.getLatestSchemaId(subject), 1)
  await t.rejects(
    registry.register(schema([id, { name: 'total', type: 'int' }]), { subject }),
    /incompatible/i,
  )
})
