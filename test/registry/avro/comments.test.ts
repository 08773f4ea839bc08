/** An Avro schema may have comments wherever it is accepted, and is stored without them. */
import t from 'tap'
import { avro } from '../../../client/avro/avro.ts'
import { SchemaRegistry } from '../../../client/client.ts'
import { parseAvro } from '../../../src/registry/avro/avro-schema.ts'
import { changeMode } from '../../../src/registry/settings.ts'
import { detectSchemaType } from '../../../src/registry/type-detection.ts'
import { RegistryServer } from '../../client/schema-registry-server.ts'
import { MemoryRegistry } from '../memory-registry.ts'

const commented = String.raw`/* The "shop's" license:
 * https://example.com/license **/
{ "type": /**/ "record", // an odd quote: "
  "name" /* a key */ : "Order", "doc": "a \" // b /* c */ \\", /*/ 12345678901234567890 */
  "__proto__": { "a": 1 },
  "fields": [{ "name": "id", "type": "long", "default": 9223372036854775807// the largest long
  }]
} // the end`
const plain = String.raw`{"type":"record","name":"Order","doc":"a \" // b /* c */ \\","fields":[{"name":"id","type":"long","default":9223372036854775807}],"__proto__":{"a":1}}`

t.test('comments are no part of a schema, and strings and numbers stay as they are', async (t) => {
  t.equal(parseAvro(commented).text, plain)
  t.equal(parseAvro('// a\r"int"').text, '"int"')
})

t.test('text that Java rejects stays invalid', async (t) => {
  for (const text of [
    '"int" /* no end',
    '"int" /*/',
    '/* only a comment */',
    '# a\n"int"',
    '/* a /* b */ */ "int"',
    '["int", /* a */]',
    '{"type":"fixed","name":"F","size":1/**/6}',
    `/**/${'['.repeat(100_000)}`,
    '/* '.repeat(300_000),
  ])
    t.throws(() => parseAvro(text), { errorCode: 42201, message: /Invalid schema/ }, text.slice(0, 50))
})

t.test('the registry finds and checks a schema with comments, and stores it without them', async (t) => {
  const registry = new MemoryRegistry()
  t.hasStrict(await registry.register('s', { schema: commented }), { id: 1, schema: plain })
  t.equal((await registry.register('s', { schema: plain })).id, 1)
  t.equal((await registry.lookUp('s', { schema: commented, normalize: true })).id, 1)
  await t.rejects(registry.register('s', { schema: '/* a */ "int"' }), {
    errorCode: 409,
    message: /incompatible/,
  })
})

t.test('an imported schema is stored as plain JSON', async (t) => {
  const registry = new MemoryRegistry()
  await registry.write(({ state }) => changeMode(state, '', { mode: 'IMPORT', force: true }))
  const request = { schema: commented, origin: { id: 7, guid: null, deleted: false } }
  t.strictSame(JSON.parse((await registry.register('s', request)).schema), JSON.parse(plain))
  t.hasStrict(await registry.register('s', request), { id: 7, version: 1 }, 'a repeated import adds nothing')
})

t.test('the command line and the declaration file detect the type after a comment', async (t) => {
  t.equal(detectSchemaType(commented), 'AVRO')
  t.equal(detectSchemaType('// the type of a message\n["null", "int"]'), 'AVRO')
  t.equal(detectSchemaType('/* a */ {"type":"string"}'), null)
  t.equal(detectSchemaType('// {\nsyntax = "proto3";'), 'PROTOBUF')
})

t.test(
  'the serde registers plain JSON, and reads the schema of a registry that keeps comments',
  async (t) => {
    const server = await RegistryServer.listen(t)
    const registry = new SchemaRegistry({ url: server.url })
    const context = { topic: 'orders', part: 'value' } as const
    await avro(registry, '/* a */ "int" // b').serialize(1, context)
    t.equal((await registry.schema(1)).schema, '"int"')

    const id = server.add('other', '/* a */ {"type":"record","name":"Order","fields":[]}')
    t.strictSame(await avro(registry, commented).deserialize(Buffer.of(0, 0, 0, 0, id), context), {
      id: 2n ** 63n - 1n,
    })
  },
)

t.test('an unclosed comment is named as the cause, but slashes in a string are not', async (t) => {
  t.throws(() => parseAvro('{ "type": "int" /* unit }'), /a \/\* comment is not closed/)
  t.throws(() => parseAvro('{ "type": "int", "doc": "/* unit", }'), /JSON/)
})
