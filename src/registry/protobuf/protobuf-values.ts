/** Values of Protobuf schemas as JSON. */
import protobuf from 'protobufjs'
import type { ProtobufSchema } from './protobuf-schema.ts'

const wellKnown = ['any', 'duration', 'empty', 'field_mask', 'struct', 'timestamp', 'wrappers']

/**
 * The bytes begin with the place of the message in its file, since a schema may have several.
 * @source confluent_kafka.schema_registry.protobuf, ProtobufSerializer
 */
export function protobufDecoder(schema: ProtobufSchema): (bytes: Buffer) => unknown {
  const root = new protobuf.Root()
  for (const name of wellKnown) {
    const { nested = {} } = protobuf.common.get(`google/protobuf/${name}.proto`) ?? {}
    root.addJSON(nested)
  }
  for (const { packageName, declarations } of schema.files) {
    const space = packageName === '' ? root : root.define(packageName)
    space.addJSON(declarations)
  }
  const decode = (reader: protobuf.Reader, places: readonly number[]): unknown => {
    // No place means the first message.
    const type = root.lookupType(messageAt(schema, places.length === 0 ? [0] : places))
    return type.toObject(type.decode(reader), { longs: String, enums: String, bytes: String, json: true })
  }
  return (bytes) => {
    try {
      const reader = protobuf.Reader.create(bytes)
      const count = reader.sint32()
      if (count > bytes.length) throw new Error(`${count} places do not fit into ${bytes.length} bytes`)
      const places = Array.from({ length: count }, () => reader.sint32())
      return decode(reader, places)
    } catch {
      // @kafkajs/confluent-schema-registry leaves the place out.
      return decode(protobuf.Reader.create(bytes), [])
    }
  }
}

function messageAt({ order, packageName }: ProtobufSchema, places: readonly number[]): string {
  let name = ''
  for (const place of places) {
    const found = order.get(name)?.[place]
    if (found === undefined) throw new Error(`the schema has no message at ${places.join('.')}`)
    name = name === '' ? found : `${name}.${found}`
  }
  return packageName === '' ? name : `${packageName}.${name}`
}
