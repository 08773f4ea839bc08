// @needs confluent
// @release
/** Confluent's Java client and lograft's serdes read each other's values, whose schemas refer to others. */
import { fileURLToPath } from 'node:url'
import t from 'tap'
import { avro } from '../../../client/avro/avro.ts'
import { SchemaRegistry } from '../../../client/client.ts'
import { protobuf } from '../../../client/protobuf/protobuf.ts'
import { confluentJars } from '../../support/java.ts'
import { startHttp } from '../fixture.ts'

const program = fileURLToPath(new URL('../../wire/java/RegistryClient.java', import.meta.url))
const context = { topic: 'ours', part: 'value' } as const
const order = (city: string) => ({ id: 2n ** 53n + 1n, address: { city } })

async function writeAvro(registry: SchemaRegistry): Promise<Buffer | null> {
  const address = '{"type":"record","name":"Place","fields":[{"name":"city","type":"string"}]}'
  const schema = `{"type":"record","name":"Order","fields":[{"name":"id","type":"long"},{"name":"address","type":"Place"}]}`
  await registry.register('place-avro', address)
  const references = [{ name: 'Place', subject: 'place-avro', version: 1, schema: address }]
  return await avro(registry, schema as string, { references }).serialize(order('Bergen'), context)
}

async function writeProtobuf(registry: SchemaRegistry): Promise<Buffer | null> {
  const address = 'syntax = "proto3"; message Place { string city = 1; }'
  const schema = `syntax = "proto3"; import "place.proto";
    message Shop { message Order { int64 id = 1; Place address = 2; } map<string, int32> stock = 1; }`
  await registry.register('place.proto', address, [], 'PROTOBUF')
  const references = [{ name: 'place.proto', subject: 'place.proto', version: 1, schema: address }]
  const serde = protobuf(registry, schema, { references, message: 'Shop.Order' })
  return await serde.serialize(order('Bergen'), { ...context, part: 'key' })
}

t.test(
  'it registers, looks up, writes and reads with references',
  { skip: confluentJars.skip },
  async (t) => {
    const { url } = await startHttp(t)
    const registry = new SchemaRegistry({ url })
    const ours = [await writeAvro(registry), await writeProtobuf(registry)].map(
      (bytes) => `${bytes?.toString('hex')}`,
    )
    const { code, stdout, stderr } = await confluentJars.run(program, [url, ...ours])
    t.equal(code, 0, `${stderr}`)
    const lines = `${stdout}`.trim().split('\n')
    const {
      'avro.written': avroHex,
      'protobuf.written': protobufHex,
      ...read
    } = Object.fromEntries(lines.map((line) => line.split('=')))
    t.strictSame(read, {
      'avro.own': '{"id": 9007199254740993, "address": {"city": "Oslo"}}',
      'avro.foreign': '{"id": 9007199254740993, "address": {"city": "Bergen"}}',
      'avro.level': 'FULL',
      'avro.compatible': 'false',
      'avro.latest': '1',
      'avro.refused': '409',
      'protobuf.own': 'id: 9007199254740993 address { city: "Oslo" }',
      'protobuf.foreign': 'id: 9007199254740993 address { city: "Bergen" }',
      'json.schema': '{"$ref":"city.json"}',
      'json.referenced': '{"type":"string"}',
    })
    t.strictSame(await avro(registry).deserialize(Buffer.from(avroHex, 'hex'), context), order('Oslo'))
    t.strictSame(
      await protobuf(registry).deserialize(Buffer.from(protobufHex, 'hex'), context),
      order('Oslo'),
    )
  },
)
