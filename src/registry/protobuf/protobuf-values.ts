/**
 * Protobuf payloads. They begin with the indexes of their message in its file, because a schema may have several.
 * @source https://docs.confluent.io/platform/current/schema-registry/fundamentals/serdes-develop/#wire-format
 */
import protobuf from 'protobufjs'
import { parseValue } from '../json-scalars.ts'
import { withNumbers } from '../json-text.ts'
import type { PayloadCodec } from '../schema-type.ts'
import { builtinFiles, type ProtobufFile } from './protobuf-builtins.ts'
import { mapEntryOption, messageOfJson, messageToJson } from './protobuf-json.ts'
import { mapEntryName } from './protobuf-order.ts'
import { inPackage, isMessage, type ProtobufSchema } from './protobuf-schema.ts'

export function protobufCodec(schema: ProtobufSchema): PayloadCodec {
  const root = rootOf(schema)
  const typeOf = (name: string): protobuf.Type => root.lookupType(`.${inPackage(schema.packageName, name)}`)
  const readAt = (reader: protobuf.Reader, indexes: readonly number[]) => {
    const name = messageAt(schema, indexes)
    return { name, message: typeOf(name).decode(reader) }
  }
  const read = (payload: Buffer): ReturnType<typeof readAt> => {
    try {
      const reader = protobuf.Reader.create(payload)
      return readAt(reader, readIndexes(reader))
    } catch (error) {
      // No field has the tag 0.
      if (payload[0] === 0) throw error
      // @kafkajs/confluent-schema-registry omits the indexes.
      return readAt(protobuf.Reader.create(payload), [0])
    }
  }
  return {
    decode(payload) {
      const { name, message } = read(payload)
      return withNumbers(JSON.stringify(messageToJson(typeOf(name), message)))
    },
    messageOf(payload) {
      const { name } = read(payload)
      return name === messageAt(schema, [0]) ? undefined : name
    },
    encode(json, given = messageAt(schema, [0])) {
      const name = localNameOf(schema, given)
      const type = typeOf(name)
      const writer = writeIndexes(indexesOf(schema, name))
      return Buffer.from(type.encode(messageOfJson(type, parseValue(json)), writer).finish())
    },
  }
}

function rootOf({ files }: ProtobufSchema): protobuf.Root {
  const root = new protobuf.Root()
  // A registered copy of a built-in file comes first, and so replaces it.
  for (const { packageName, declarations } of [...files, ...builtinFiles()]) {
    const space = packageName === '' ? root : root.define(packageName)
    const missing = Object.entries(declarations).filter(([name]) => space.get(name) === null)
    space.addJSON(withMapEntries(Object.fromEntries(missing)))
  }
  try {
    root.resolveAll()
  } catch {
    // An unknown type fails only the messages that have it.
  }
  return root
}

/** Declares each map as the repeated entry that it is on the wire. protobufjs garbles keys of bool and of 64 bits. */
function withMapEntries(declarations: ProtobufFile['declarations']): ProtobufFile['declarations'] {
  const converted = Object.entries(declarations).map(([name, declared]) => {
    if (!isMessage(declared)) return [name, declared]
    const nested: Record<string, protobuf.AnyNestedObject> = { ...withMapEntries(declared.nested ?? {}) }
    const fields = Object.entries(declared.fields).map(([fieldName, field]) => {
      if (!('keyType' in field)) return [fieldName, field]
      const entry = mapEntryName(fieldName)
      const parts = { key: { id: 1, type: String(field.keyType) }, value: { id: 2, type: field.type } }
      nested[entry] = { fields: parts, options: { [mapEntryOption]: true } }
      return [fieldName, { id: field.id, rule: 'repeated', type: entry }]
    })
    return [name, { ...declared, fields: Object.fromEntries(fields), nested }]
  })
  return Object.fromEntries(converted)
}

function readIndexes(reader: protobuf.Reader): number[] {
  const count = reader.sint32()
  if (count < 0 || count > reader.len) throw new Error(`invalid number of message indexes: ${count}`)
  return count === 0 ? [0] : Array.from({ length: count }, () => reader.sint32())
}

/** The first message is abbreviated as an empty list. */
function writeIndexes(indexes: readonly number[]): protobuf.Writer {
  const written = indexes.length === 1 && indexes[0] === 0 ? [] : indexes
  return written.reduce(
    (writer, index) => writer.sint32(index),
    protobuf.Writer.create().sint32(written.length),
  )
}

/** Returns the name of the message within its package. */
function messageAt({ order }: ProtobufSchema, indexes: readonly number[]): string {
  let name = ''
  for (const index of indexes) {
    const found = order.get(name)?.[index]
    if (found === undefined) throw new Error(`the schema has no message at index ${indexes.join('.')}`)
    name = name === '' ? found : `${name}.${found}`
  }
  return name
}

function indexesOf({ order }: ProtobufSchema, name: string): number[] {
  const parts = name.split('.')
  return parts.map((part, depth) => order.get(parts.slice(0, depth).join('.'))?.indexOf(part) ?? -1)
}

/** Accepts a name with or without the package. */
function localNameOf({ own, definitions }: ProtobufSchema, given: string): string {
  const found = own.get(given) ?? definitions.get(given.replace(/^\./, ''))
  if (found !== undefined && found.message !== null && own.get(found.localName) === found)
    return found.localName
  const names = [...own.values()].filter(({ message }) => message !== null).map(({ localName }) => localName)
  throw new Error(`the schema has no message ${given}; it has ${names.slice(0, 20).join(', ')}`)
}
