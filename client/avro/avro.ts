/**
 * A serde for Avro values with a schema registry.
 *
 * Values are written with the schema that is passed to `avro`. They are read with the schema of their writer
 * and then resolved to the passed schema, so that writers and readers can change their schemas at different
 * times.
 */
import { messageOf } from '../../src/base/errors.ts'
import { blankComments } from '../../src/base/json-comments.ts'
import { conflictOf } from '../../src/formats/avro/avro-definitions.ts'
import { logicalTypeOf } from '../../src/formats/avro/avro-logical.ts'
import { type AvroType, type NamedType, parseType } from '../../src/formats/avro/avro-model.ts'
import { javaScriptNotation, type Notation } from '../../src/formats/avro/avro-notation.ts'
import { avroReader } from '../../src/formats/avro/avro-reader.ts'
import type { AvroInput, AvroValue, LogicalTypes, Longs } from '../../src/formats/avro/avro-types.ts'
import { validateType } from '../../src/formats/avro/avro-validation.ts'
import { avroWriter } from '../../src/formats/avro/avro-writer.ts'
import { InvalidArgument, SerdeOptionMissing } from '../base/errors.ts'
import { checkBoolean } from '../base/options.ts'
import type { SerdeContext, SerdeWithInput } from '../base/serdes.ts'
import {
  checkSerdeOptions,
  type ReferencedSchema,
  RegistrySerde,
  type RegistrySerdeOptions,
  type SchemaFormat,
  schemaTextOf,
} from '../registry/registry-serde.ts'
import type { SchemaRegistry } from '../registry/schema-registry.ts'
import { headerBytes } from '../registry/wire-format.ts'

// A declaration file that exports a serde has to name `Simplify`.
export type {
  AvroInput,
  AvroValue,
  LogicalTypes,
  Longs,
  Simplify,
} from '../../src/formats/avro/avro-types.ts'

/** A registered schema whose types the serde's schema uses by name. */
export type AvroReference = ReferencedSchema<unknown>

export interface AvroOptions<L extends LogicalTypes = LogicalTypes, N extends Longs = Longs>
  extends RegistrySerdeOptions<unknown> {
  /**
   * 'values' converts logical types to Dates and strings. 'base' keeps the values of their base types. Defaults to
   * 'values'.
   */
  readonly logicalTypes?: L
  /**
   * 'auto' reads a long as a number, and as a bigint beyond 2^53. 'bigint' reads every long as a bigint. With 'number'
   * a long beyond 2^53 is an error. At run time, each accepts numbers and bigints. Defaults to 'auto'. Use 'bigint'
   * for 64-bit ids and nanoseconds, because TypeScript otherwise declares a long as a number. Writing a number beyond
   * 2^53 is an error, since it may have been rounded.
   */
  readonly longs?: N
  /** Writes a record without the properties that its schema lacks. Defaults to false, with which they are an error. */
  readonly ignoreUnknownFields?: boolean
  /**
   * Whether a key or value whose whole schema is `bytes` begins with its length, for reading and for writing.
   * Confluent's serializers and lograft's tools omit the length, whereas Avro's own encoding and
   * `@kafkajs/confluent-schema-registry` have it. A decimal on `bytes` requires this option, and so does a table with
   * such keys or values. Otherwise it defaults to false.
   */
  readonly bytesLengthPrefix?: boolean
}

/**
 * @param schema a schema, or its JSON text as in an .avsc file. Without it the serde only reads, each value by the
 *   schema of its writer. In both these cases the values are `unknown`.
 * @throws InvalidArgument when the schema is invalid, or is a decimal on `bytes` and `bytesLengthPrefix` is missing
 */
export function avro<const S = undefined, L extends LogicalTypes = 'values', N extends Longs = 'auto'>(
  registry: SchemaRegistry,
  schema?: S,
  options: AvroOptions<L, N> = {},
): SerdeWithInput<AvroValue<S, ModesOf<L, N>>, AvroInput<S, ModesOf<L, N>>> {
  return avroSerde(registry, schema, options)
}

type ModesOf<L extends LogicalTypes, N extends Longs> = N extends 'bigint' ? L | 'bigint' : L

function avroSerde<T, I>(
  registry: SchemaRegistry,
  schema: unknown,
  options: AvroOptions,
): SerdeWithInput<T, I> {
  checkSerdeOptions('avro', options, ['logicalTypes', 'longs', 'ignoreUnknownFields', 'bytesLengthPrefix'])
  const { logicalTypes = 'values', longs = 'auto', references = [] } = options
  const { ignoreUnknownFields = false, bytesLengthPrefix } = options
  checkBoolean('ignoreUnknownFields', ignoreUnknownFields)
  checkBoolean('bytesLengthPrefix', bytesLengthPrefix ?? false)
  if (!['auto', 'bigint', 'number'].includes(longs))
    throw new InvalidArgument(`longs must be 'auto', 'bigint' or 'number', not '${longs}'`)
  const notation = { ...javaScriptNotation(logicalTypes, longs), rejectsUnknownFields: !ignoreUnknownFields }
  const formatOf = (own: ReturnType<typeof ownSchema> | null): SchemaFormat => ({
    schemaType: 'AVRO',
    writer: own,
    async readerOf(text, referencesOfWriter) {
      const writer = typeOf(text, await referencesOfWriter())
      const read = avroReader(own?.type ?? writer, writer, notation, bytesLengthPrefix)
      return (payload, context) => {
        checkForm(writer, bytesLengthPrefix, context)
        return read(payload)
      }
    },
    withSchema: (text, used) => formatOf(ownSchema(text, used, notation, bytesLengthPrefix)),
  })
  const own = schema === undefined ? null : ownSchema(schema, references, notation, bytesLengthPrefix)
  if (own !== null && isBytesDecimal(own.type) && bytesLengthPrefix === undefined)
    throw new InvalidArgument(needsForm(decimalSchema))
  return new RegistrySerde<T>(registry, formatOf(own), options)
}

/** @throws InvalidArgument */
function ownSchema(
  schema: unknown,
  references: readonly AvroReference[],
  notation: Notation,
  lengthPrefix?: boolean,
) {
  try {
    const type = typeOf(schema, references)
    validateType(type)
    const write = avroWriter(type, notation, lengthPrefix)
    return {
      type,
      schema: textOf(schema),
      write(value: unknown, context?: SerdeContext): Buffer {
        checkForm(type, lengthPrefix, context)
        return write(value, headerBytes)
      },
    }
  } catch (cause) {
    throw new InvalidArgument(`invalid Avro schema: ${messageOf(cause)}`)
  }
}

/**
 * Requires the option `bytesLengthPrefix` where either default would harm someone. Some writers put the length before a
 * whole key or value of the schema "bytes" and others do not, and a record does not show which form it has. In the wrong
 * form a decimal is a different amount, and a table, which reads the records of all past writers, has wrong keys or values.
 * @throws SerdeOptionMissing
 */
function checkForm(type: AvroType, lengthPrefix: boolean | undefined, context?: SerdeContext): void {
  if (type.kind !== 'bytes' || lengthPrefix !== undefined) return
  if (isBytesDecimal(type)) throw new SerdeOptionMissing(needsForm(decimalSchema))
  if (context?.isTable === true)
    throw new SerdeOptionMissing(needsForm(`a table whose ${context.part}s have the Avro schema "bytes"`))
}

/** A decimal is the only logical type on `bytes`. */
const isBytesDecimal = (type: AvroType): boolean => type.kind === 'bytes' && logicalTypeOf(type) !== null

const decimalSchema = 'a key or value whose whole Avro schema is a decimal on "bytes"'

const needsForm = (subject: string): string =>
  `${subject} needs the option bytesLengthPrefix of avro(): true if the topic's records have the length before the bytes, and false for a new topic or for the records of Confluent's serializers. To find out, see 'The schema "bytes"' in docs/reference/schemas.md`

function typeOf(schema: unknown, references: readonly AvroReference[]): AvroType {
  const named = new Map<string, NamedType>()
  const referenced = references.map((reference) => parseType(parseJson(textOf(reference.schema)), named))
  const type = parseType(parseJson(textOf(schema)), named)
  const conflict = conflictOf([...referenced, type])
  if (conflict !== null) throw new Error(conflict)
  return type
}

const bigintMark = 'lograft:bigint:'

/**
 * Returns an Avro schema as JSON text. `schema` may be an object, JSON text, or the name of a type. Unlike
 * JSON.stringify, this function accepts a bigint, which can occur as a field's default value. Comments in JSON text are
 * removed, because some schema registries reject comments.
 */
function textOf(schema: unknown): string {
  const given = schemaTextOf(schema)
  const text = given === null ? null : blankComments(given).trim()
  if (text !== null && /^[{["]/.test(text)) return text
  const marked = JSON.stringify(text ?? schema, (_, part) =>
    typeof part === 'bigint' ? bigintMark + part : part,
  )
  return marked.replace(new RegExp(`"${bigintMark}(-?\\d+)"`, 'g'), '$1')
}

/** Like JSON.parse, but an integer that a number would round is a bigint. */
function parseJson(text: string): unknown {
  const marked = text.replace(/"[^"\\]*(?:\\.[^"\\]*)*"|[-\d][-+.\deE]*/g, (token) =>
    /^-?\d+$/.test(token) && !Number.isSafeInteger(Number(token)) ? `"${bigintMark}${token}"` : token,
  )
  return JSON.parse(marked, (_, part) =>
    typeof part === 'string' && part.startsWith(bigintMark) ? BigInt(part.slice(bigintMark.length)) : part,
  )
}
