import t from 'tap'
import { avro } from '../../../client/avro/avro.ts'
import { SchemaRegistry } from '../../../client/registry/schema-registry.ts'
import { startHttp } from '../fixture.ts'

t.test('the Avro serde reads an id and its references in the context of its subject', async (t) => {
  const registry = new SchemaRegistry({ url: (await startHttp(t)).url })
  const schema = { type: 'enum', name: 'Size', symbols: ['S', 'M'] }
  await registry.register('size', JSON.stringify({ ...schema, symbols: ['M', 'S'] }))
  await registry.register('other', '"string"')
  await registry.register(':.shop:size', JSON.stringify(schema))
  const serde = avro(
    registry,
    { type: 'array', items: 'Size' },
    {
      subject: ({ topic }) => topic,
      references: [{ name: 'Size', subject: 'size', version: 1, schema }],
    },
  )
  const context = { topic: ':.shop:orders', part: 'value' } as const
  const bytes = await serde.serialize(['M'], context)
  t.strictSame(await serde.deserialize(bytes, context), ['M'])
})
