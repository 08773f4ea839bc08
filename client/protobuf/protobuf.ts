/**
 * A serde for Protobuf messages with a schema registry.
 *
 * Protobuf needs no resolution of schemas, so values are read with the serde's own message. The writer's schema only
 * tells which of its messages a value is, because the bytes of any other might decode too, and which integers may not fit.
 */
import protobufjs from 'protobufjs'
import { messageOf } from '../../src/base/errors.ts'
import type { ProtobufFile } from '../../src/formats/protobuf/protobuf-builtins.ts'
import { decodeMessage } from '../../src/formats/protobuf/protobuf-decoder.ts'
import { encodeMessage } from '../../src/formats/protobuf/protobuf-input.ts'
import {
  encodeIndexes,
  firstMessage,
  indexesOf,
  type MessageOrder,
  messageOrder,
  readPayload,
} from '../../src/formats/protobuf/protobuf-order.ts'
import { parsePlainSource, rootOf } from '../../src/formats/protobuf/protobuf-root.ts'
import { StatementTree } from '../../src/formats/protobuf/protobuf-statements.ts'
import { InvalidArgument, RegistryFailed, SerdeFailed } from '../base/errors.ts'
import { checkBoolean } from '../base/options.ts'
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
import type { SchemaReference, SchemaRegistry } from '../registry/schema-registry.ts'
import { javaScript, type ProtobufLongs, valueOfMessage } from './protobuf-messages.ts'
import { overflowCheck } from './protobuf-overflow.ts'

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
  /**
   * Also writes a field that the value sets to its default, such as 0 or ''. Google's implementations omit it. The
   * values are the same either way, but a key's bytes decide its partition and its compaction, so use this only for a
   * topic whose stored keys have such fields. Defaults to false.
   */
  readonly writeDefaults?: boolean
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
  checkSerdeOptions('protobuf', options, ['message', 'longs', 'codec', 'writeDefaults'])
  // lograft-client accepts any version of its optional libraries. This method is new in 8.8.
  if (!('size' in protobufjs.Reader.prototype))
    throw new InvalidArgument('protobuf needs protobufjs 8.8 or newer: run npm install protobufjs@8')
  const { longs = 'auto', message, codec, writeDefaults = false } = options
  checkBoolean('writeDefaults', writeDefaults)
  if (longs !== 'auto' && longs !== 'bigint')
    throw new InvalidArgument(`longs must be 'auto' or 'bigint', not '${longs}'`)
  if (codec !== undefined && options.longs !== undefined)
    throw new InvalidArgument(
      'longs cannot be combined with codec: remove longs, because the codec decodes 64-bit integers',
    )
  if (codec !== undefined && writeDefaults)
    throw new InvalidArgument('writeDefaults cannot be combined with codec, because the codec encodes values')
  if (schema === undefined) {
    if (message !== undefined || codec !== undefined || writeDefaults)
      throw new InvalidArgument('message, codec and writeDefaults need a schema')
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
  const imported = parseAll(references)
  const expected = fullName(file, name)
  const type = rootOf([...imported, file]).lookupType(`.${expected}`)
  const writtenType = options.writeDefaults
    ? rootOf([...imported, file], true).lookupType(`.${expected}`)
    : type
  const codec = options.codec ?? plainCodec(type, longs, writtenType)
  let indexes: Uint8Array | undefined
  return {
    schemaType: 'PROTOBUF',
    withSchema: (text, references) => formatOf(text, { message: expected, references }, longs),
    writer: {
      schema,
      write(value) {
        indexes ??= encodeIndexes(file.order, name)
        return afterHeader(indexes, codec.encode(value))
      },
    },
    async readerOf(text, writersReferences, direct = []) {
      const writer = parseFile(text)
      const writersImports = await writersReferences().then(parseAll, (error: unknown) => {
        if (!(error instanceof RegistryFailed) || error.retriable) throw error
        checkSameVersions(direct, references, error)
        return imported
      })
      const writersType = rootOf([...writersImports, writer]).lookup(`.${expected}`)
      const check = writersType instanceof protobufjs.Type ? overflowCheck(writersType, type) : null
      return (payload) =>
        readPayload(
          writer.order,
          payload,
          (names, bytes) => {
            if (!names.some((written) => fullName(writer, written) === expected))
              throw new SerdeFailed(`it is a ${fullName(writer, names[0])}, not a ${expected}`)
            check?.(bytes)
            return codec.decode(bytes)
          },
          (error) => error instanceof SerdeFailed,
        )
    },
  }
}

/**
 * A reader's own imports can stand in for those that it may not fetch, but only in the same versions, because a
 * different version may have wider integers.
 * @throws RegistryFailed
 */
function checkSameVersions(
  writers: readonly SchemaReference[],
  readers: readonly SchemaReference[],
  cause: RegistryFailed,
): void {
  const versionOf = ({ subject, version }: SchemaReference): string =>
    `version ${version} of ${subject.replace(/^:\.[^:]*:/, '')}`
  for (const written of writers) {
    const own = readers.find(({ name }) => name === written.name)
    if (own !== undefined && versionOf(own) !== versionOf(written))
      throw new RegistryFailed(
        `the writer imports ${versionOf(written)}, which cannot be compared with the reader's ${versionOf(own)}: ${cause.message}`,
        cause.status,
        cause.errorCode,
        { cause },
      )
  }
}

function readOnlyFormat(longs: ProtobufLongs): SchemaFormat {
  return {
    schemaType: 'PROTOBUF',
    writer: null,
    async readerOf(text, references) {
      const writer = parseFile(text)
      const root = rootOf([...parseAll(await references()), writer])
      return (payload) =>
        readPayload(writer.order, payload, (names, bytes) => {
          if (names.length === 1)
            return plainCodec(root.lookupType(`.${fullName(writer, names[0])}`), longs).decode(bytes)
          throw new SerdeFailed(
            `it is a ${names.join(' or ')}, depending on whether its writer counts maps: pass the schema and the message`,
          )
        })
    },
  }
}

function plainCodec(type: protobufjs.Type, longs: ProtobufLongs, writtenType = type): ProtobufCodec<unknown> {
  // Throws when the type of a field is unknown.
  for (const field of type.fieldsArray) field.resolve()
  return {
    encode: (value) => encodeMessage(writtenType, value, javaScript),
    decode: (bytes) => valueOfMessage(type, decodeMessage(type, bytes as Buffer), longs),
  }
}

const parseAll = (references: readonly ReferencedSchema<unknown>[]): ParsedFile[] =>
  references.map(({ schema }) => parseFile(textOf(schema)))

function textOf(schema: unknown): string {
  const text = schemaTextOf(schema)
  if (text === null || !/[{;]/.test(text)) throw new Error('pass the content of a .proto file')
  return text
}

function parseFile(text: string): ParsedFile {
  const { statements, plainSource } = new StatementTree(text.trim())
  const { package: packageName = '', root } = parsePlainSource(plainSource, false)
  const space = packageName === '' ? root : root.lookup(packageName)
  const { nested: declarations = {} } = (space?.toJSON() ?? {}) as protobufjs.INamespace
  return { packageName, declarations, order: messageOrder(statements) }
}

const fullName = ({ packageName }: ProtobufFile, name: string): string =>
  packageName === '' ? name : `${packageName}.${name}`
