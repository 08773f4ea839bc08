/**
 * A serde for Protobuf messages with a schema registry.
 *
 * Protobuf needs no resolution of schemas, so values are read with the serde's own message. The writer's schema only
 * tells which of its messages a value is: the bytes of any other might decode, too, and mean something else.
 */
import protobufjs from 'protobufjs'
import { messageOf } from '../../src/base/errors.ts'
import type { ProtobufFile } from '../../src/formats/protobuf/protobuf-builtins.ts'
import { decodeMessage } from '../../src/formats/protobuf/protobuf-decoder.ts'
import {
  firstMessage,
  indexesOf,
  type MessageOrder,
  messageOrder,
  readPayload,
  writeIndexes,
} from '../../src/formats/protobuf/protobuf-order.ts'
import { rootOf } from '../../src/formats/protobuf/protobuf-root.ts'
import { StatementTree } from '../../src/formats/protobuf/protobuf-statements.ts'
import { InvalidArgument, SerdeFailed } from '../base/errors.ts'
import type { Serde } from '../base/serdes.ts'
import {
  afterHeader,
  checkSerdeOptions,
  type ReferencedSchema,
  RegistrySerde,
  type RegistrySerdeOptions,
  type SchemaFormat,
  schemaTextOf,
} from '../registry/registry-serde.ts'
import type { SchemaRegistry } from '../registry/schema-registry.ts'
import { messageOfValue, type ProtobufLongs, valueOfMessage } from './protobuf-messages.ts'

/** Generated code for one message, such as that of protobuf-es or ts-proto. */
export interface ProtobufCodec<T> {
  encode(value: T): Uint8Array
  decode(bytes: Uint8Array): T
}

export interface ProtobufOptions<T = unknown> extends RegistrySerdeOptions<string | Uint8Array> {
  /** The name of the message, such as 'Order.Line', with or without its package. Defaults to the first of the file. */
  readonly message?: string
  /**
   * 'auto', the default, reads an integer of 64 bits as a number, and as a bigint beyond 2^53. 'bigint' always reads a
   * bigint.
   */
  readonly longs?: ProtobufLongs
  /** `{ encode(value), decode(bytes) }` of generated code, whose values and types then replace plain objects. */
  readonly codec?: ProtobufCodec<T>
}

interface ParsedFile extends ProtobufFile {
  readonly order: MessageOrder
}

/**
 * @param schema the text of a .proto file. Without it the serde only reads, each value by the schema of its writer.
 * @throws InvalidArgument when the schema is invalid
 */
export function protobuf<T = unknown>(
  registry: SchemaRegistry,
  schema?: string | Uint8Array,
  options: ProtobufOptions<T> = {},
): Serde<T> {
  checkSerdeOptions('protobuf', options, ['message', 'longs', 'codec'])
  const { longs = 'auto', message, codec } = options
  if (longs !== 'auto' && longs !== 'bigint')
    throw new InvalidArgument(`longs must be 'auto' or 'bigint', not '${longs}'`)
  if (codec !== undefined && options.longs !== undefined)
    throw new InvalidArgument(
      'longs cannot be combined with codec: remove longs, because the codec decodes 64-bit integers',
    )
  if (schema === undefined) {
    if (message !== undefined || codec !== undefined)
      throw new InvalidArgument('message and codec need a schema')
    return new RegistrySerde(registry, readOnlyFormat(longs), options)
  }
  let format: SchemaFormat
  try {
    format = formatOf(textOf(schema), options as ProtobufOptions, longs)
  } catch (cause) {
    throw new InvalidArgument(`invalid Protobuf schema: ${messageOf(cause)}`)
  }
  return new RegistrySerde(registry, format, options)
}

function formatOf(schema: string, options: ProtobufOptions, longs: ProtobufLongs): SchemaFormat {
  const file = parseFile(schema)
  const { message = firstMessage(file.order), references = [] } = options
  const name = [message, message.replace(/^\./, '').replace(`${file.packageName}.`, '')].find(
    (local) => !indexesOf(file.order.declared, local).includes(-1),
  )
  if (name === undefined) throw new Error(`it has no message ${message}`)
  const codec = options.codec ?? plainCodec(rootWith(file, references), fullName(file, name), longs)
  const expected = fullName(file, name)
  return {
    schemaType: 'PROTOBUF',
    writer: { schema, write: writerOf(file.order, name, codec) },
    readerOf(text) {
      const writer = parseFile(text)
      return (payload) =>
        readPayload(
          writer.order,
          payload,
          (names, bytes) => {
            if (names.some((written) => fullName(writer, written) === expected)) return codec.decode(bytes)
            throw new SerdeFailed(`it is a ${fullName(writer, names[0])}, not a ${expected}`)
          },
          (error) => error instanceof SerdeFailed,
        )
    },
  }
}

function writerOf(order: MessageOrder, name: string, codec: ProtobufCodec<unknown>) {
  const indexes = indexesOf(order.declared, name)
  const isUnambiguous = indexes.join() === indexesOf(order.withMaps, name).join()
  const prefix = writeIndexes(indexes).finish()
  return (value: unknown): Buffer => {
    if (isUnambiguous) return afterHeader(prefix, codec.encode(value))
    throw new SerdeFailed(
      `deserializers disagree about the index of ${name}: declare it before the maps of its outer messages, or at the top level`,
    )
  }
}

function readOnlyFormat(longs: ProtobufLongs): SchemaFormat {
  return {
    schemaType: 'PROTOBUF',
    writer: null,
    async readerOf(text, references) {
      const writer = parseFile(text)
      const root = rootWith(writer, await references())
      return (payload) =>
        readPayload(writer.order, payload, (names, bytes) => {
          if (names.length === 1) return plainCodec(root, fullName(writer, names[0]), longs).decode(bytes)
          throw new SerdeFailed(
            `it is a ${names.join(' or ')}, depending on whether its writer counts maps: pass the schema and the message`,
          )
        })
    },
  }
}

function plainCodec(root: protobufjs.Root, name: string, longs: ProtobufLongs): ProtobufCodec<unknown> {
  const type = root.lookupType(`.${name}`)
  // Throws when the type of a field is unknown.
  for (const field of type.fieldsArray) field.resolve()
  return {
    encode: (value) => type.encode(messageOfValue(type, value)).finish(),
    decode: (bytes) => valueOfMessage(type, decodeMessage(type, bytes as Buffer), longs),
  }
}

function rootWith(file: ParsedFile, references: readonly ReferencedSchema<unknown>[]): protobufjs.Root {
  return rootOf([...references.map(({ schema }) => parseFile(textOf(schema))), file])
}

function textOf(schema: unknown): string {
  const text = schemaTextOf(schema)
  if (text === null || !/[{;]/.test(text)) throw new Error('pass the content of a .proto file')
  return text
}

function parseFile(text: string): ParsedFile {
  const { statements, plainSource } = new StatementTree(text.trim())
  const { package: packageName = '', root } = protobufjs.parse(plainSource, { keepCase: true })
  const space = packageName === '' ? root : root.lookup(packageName)
  const { nested: declarations = {} } = (space?.toJSON() ?? {}) as protobufjs.INamespace
  return { packageName, declarations, order: messageOrder(statements) }
}

const fullName = ({ packageName }: ProtobufFile, name: string): string =>
  packageName === '' ? name : `${packageName}.${name}`
