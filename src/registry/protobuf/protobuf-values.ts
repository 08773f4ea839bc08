/**
 * Protobuf payloads. They begin with the indexes of their message in its file, because a schema may have several.
 * @source https://docs.confluent.io/platform/current/schema-registry/fundamentals/serdes-develop/#wire-format
 */
import type protobuf from 'protobufjs'
import { decodeMessage } from '../../formats/protobuf/protobuf-decoder.ts'
import { encodeMessage } from '../../formats/protobuf/protobuf-input.ts'
import { encodeIndexes, firstMessage, readPayload } from '../../formats/protobuf/protobuf-order.ts'
import { rootOf } from '../../formats/protobuf/protobuf-root.ts'
import { parseValue } from '../json-scalars.ts'
import { type Json, withNumbers } from '../json-text.ts'
import type { PayloadCodec } from '../schema-type.ts'
import { jsonNotation, messageToJson } from './protobuf-json.ts'
import { protobufSample } from './protobuf-sample.ts'
import { inPackage, type ProtobufSchema } from './protobuf-schema.ts'

export function protobufCodec(schema: ProtobufSchema): PayloadCodec {
  const { order, files, packageName } = schema
  const root = rootOf(files)
  const typeOf = (name: string): protobuf.Type => root.lookupType(`.${inPackage(packageName, name)}`)
  const read = (payload: Buffer) =>
    readPayload(order, payload, ([name], bytes) => ({
      name,
      bytes,
      message: decodeMessage(typeOf(name), bytes),
    }))
  return {
    decode(payload) {
      const { name, message } = read(payload)
      return withNumbers(JSON.stringify(messageToJson(typeOf(name), message)))
    },
    messageOf(payload) {
      const { name } = read(payload)
      return name === firstMessage(order) ? undefined : name
    },
    sample: (nowMs, given = firstMessage(order)) => protobufSample(typeOf(localNameOf(schema, given)), nowMs),
    encode(json, given = firstMessage(order), original) {
      const name = localNameOf(schema, given)
      const type = typeOf(name)
      const value = parseValue(json)
      const before = original && read(original)
      if (original && before?.name === name && describes(value, type, before.bytes)) return original
      const bytes = encodeMessage(type, value, jsonNotation)
      return Buffer.concat([encodeIndexes(order, name), bytes])
    },
  }
}

/**
 * Whether the JSON of an export still describes the message beside it, whose bytes must then stay as they are. An export
 * may show fields with their default, and a Struct or Value as an ordinary message.
 */
function describes(json: Json, type: protobuf.Type, bytes: Buffer): boolean {
  const expected = Buffer.from(type.encode(type.decode(bytes)).finish())
  // Only the JSON that a Value holds can have null.
  return (hasNull(json) ? [true] : [true, false]).some((unwrapsValues) => {
    try {
      return expected.equals(encodeMessage(type, json, { ...jsonNotation, unwrapsValues }))
    } catch {
      return false
    }
  })
}

const hasNull = (json: Json): boolean =>
  json === null || (typeof json === 'object' && Object.values(json).some(hasNull))

/** Accepts a name with or without the package. */
function localNameOf({ own, definitions }: ProtobufSchema, given: string): string {
  const found = own.get(given) ?? definitions.get(given.replace(/^\./, ''))
  if (found !== undefined && found.message !== null && own.get(found.localName) === found)
    return found.localName
  const names = [...own.values()].filter(({ message }) => message !== null).map(({ localName }) => localName)
  throw new Error(`the schema has no message ${given}; it has ${names.slice(0, 20).join(', ')}`)
}
