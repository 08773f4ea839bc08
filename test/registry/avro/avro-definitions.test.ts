/** A name that a schema and its references define more than once. */
import t from 'tap'
import { avro } from '../../../client/avro/avro.ts'
import { SchemaRegistry, type Serde } from '../../../client/client.ts'
import { resolvedAvro } from '../../../src/registry/avro/avro-meaning.ts'
import { parseAvro } from '../../../src/registry/avro/avro-schema.ts'
import { avroCodec } from '../../../src/registry/avro/avro-values.ts'

const record = (name: string, type: unknown, more = {}) => ({
  type: 'record',
  name,
  fields: [{ name: 'x', type, ...more }],
})
const meta = record('shop.Meta', ['int', 'Meta'])
const union = '["shop.Created","shop.Shipped"]'

function eventsWith(otherMeta: object) {
  const schemas = [record('shop.Created', meta), record('shop.Shipped', otherMeta)]
  const references = schemas.map((schema) => ({
    name: schema.name,
    subject: schema.name,
    version: 1,
    schema,
  }))
  const registry = new SchemaRegistry({
    url: 'http://127.0.0.1',
    fetch: async () => Response.json({ id: 1, schema: '"int"' }),
  })
  return {
    parsed: schemas.map((schema) => parseAvro(JSON.stringify(schema))),
    serde: (): Serde<unknown> => avro(registry, union, { references }),
  }
}

t.test('equal definitions are one type, however they are spelled', async (t) => {
  const respelled = { ...record('Meta', [{ type: 'int' }, 'shop.Meta'], { doc: 'a' }), doc: 'b' }
  const { parsed, serde } = eventsWith(respelled)
  const schema = parseAvro(union, parsed)
  const value = { Shipped: { x: { x: 1 } } }
  const written = await serde().serialize(value, { topic: 'events', part: 'value' })
  t.equal(avroCodec(schema).decode(written?.subarray(5) ?? Buffer.of()), JSON.stringify(value))
  t.equal(parseAvro(resolvedAvro(schema)).named.size, 3)
  t.doesNotThrow(() => parseAvro(JSON.stringify(record('Own', meta)), parsed))
  t.throws(() => parseAvro(JSON.stringify([record('A', meta), record('B', meta)])), /defined twice/)
})

t.test('different definitions are refused, and a stored schema with them only reads', async (t) => {
  const message = /"shop.Meta" has two different definitions/
  for (const other of [
    record('shop.Meta', ['long', 'Meta']),
    record('shop.Meta', [{ type: 'int', logicalType: 'date' }, 'Meta']),
    record('shop.Meta', ['int', 'Meta'], { default: 1 }),
    { type: 'enum', name: 'shop.Meta', symbols: ['A'] },
  ]) {
    const { parsed, serde } = eventsWith(other)
    t.throws(() => parseAvro(union, parsed), { message })
    t.throws(() => parseAvro(JSON.stringify(other), parsed.slice(0, 1)), { message })
    t.throws(serde, { code: 'INVALID_ARGUMENT', message })
    const stored = parseAvro(union, parsed, false)
    t.equal(avroCodec(stored).decode(Buffer.of(0, 0, 2)), '{"Created":{"x":{"x":1}}}')
    t.throws(() => avroCodec(stored).encode('{"Created":{"x":{"x":1}}}'), { message })
    t.throws(() => resolvedAvro(stored), { message })
  }
})
