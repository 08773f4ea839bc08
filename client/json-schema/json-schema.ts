/**
 * A serde for JSON values with a schema registry. Values are validated when they are written and when they are read.
 */
import { messageOf } from '../../src/base/errors.ts'
import { parseWithBigints, stringifyWithBigints } from '../../src/formats/json-numbers.ts'
import {
  compileValidator,
  type SchemaDocument,
  type Validator,
} from '../../src/formats/json-schema/json-validator.ts'
import { InvalidArgument, SerdeFailed } from '../base/errors.ts'
import { andThen } from '../base/is-promise.ts'
import { toJsonText } from '../base/json-text.ts'
import { type JsonOptions, json, noteRounded, requireText, type Serde, setKind } from '../base/serdes.ts'
import { isStandardSchema, type StandardSchema } from '../base/standard-schema.ts'
import {
  afterHeader,
  checkSerdeOptions,
  type Read,
  type ReferencedSchema,
  RegistrySerde,
  type RegistrySerdeOptions,
  type SchemaFormat,
  schemaTextOf,
} from '../registry/registry-serde.ts'
import type { SchemaRegistry } from '../registry/schema-registry.ts'
import { declaredFieldsFormat } from './declared-fields.ts'

/** A JSON Schema, or its text. */
export type JsonSchemaSource = object | boolean | string

export type JsonSchemaOptions = RegistrySerdeOptions<JsonSchemaSource> & JsonOptions

/** A validator that can describe itself as a JSON Schema, as zod does (Standard JSON Schema). */
interface Describable {
  readonly '~standard': {
    readonly vendor?: string
    readonly jsonSchema?: { input(options: { target: string; libraryOptions?: object }): object }
  }
}

/**
 * With a Standard Schema, its JSON Schema is registered and values have its type. Without a schema, the serde only
 * reads, and accepts any JSON. It takes the option `exactIntegers` of `json`, and refuses the same values.
 * @throws InvalidArgument when the schema is invalid
 */
export function jsonSchema<T = unknown>(
  registry: SchemaRegistry,
  schema?: StandardSchema<T> | JsonSchemaSource,
  options: JsonSchemaOptions = {},
): Serde<T> {
  checkSerdeOptions('jsonSchema', options, ['exactIntegers'])
  const { references = [], exactIntegers = true } = options
  try {
    const serde = new RegistrySerde<T>(registry, formatOf(schema, references, exactIntegers), options)
    if (exactIntegers && !isStandardSchema(schema)) setKind(serde, 'plain-exact-json')
    return serde
  } catch (cause) {
    if (cause instanceof InvalidArgument) throw cause
    throw new InvalidArgument(`invalid JSON Schema: ${messageOf(cause)}`)
  }
}

const context = { topic: '', part: 'value' } as const

function formatOf(
  schema: unknown,
  references: readonly ReferencedSchema<unknown>[],
  exactIntegers: boolean,
): SchemaFormat {
  const serde = json(isStandardSchema(schema) ? schema : undefined, { exactIntegers })
  const read: Read = (payload) => serde.deserialize(payload, context)
  if (schema === undefined) return { schemaType: 'JSON', writer: null, readerOf: () => read }

  const document = documentOf(schema, references)
  const validate = compileValidator(document, { requiresReferences: true })
  // A Standard Schema strips or coerces values that its JSON Schema forbids, and other clients check them against that.
  const frame = (payload: Buffer): Buffer => {
    check(validate, parseWithBigints(payload.toString()))
    return afterHeader(payload)
  }
  const write = (value: unknown): Buffer | Promise<Buffer> => {
    // The registered schema alone decides which properties may be written, so the validator only has to read them.
    const payload = Buffer.from(toJsonText(value, exactIntegers))
    return andThen(isStandardSchema(schema) ? read(payload) : null, () => frame(payload))
  }
  let validateStored: Validator | undefined
  const readAndCheck: Read = (payload) => {
    const value = parseWithBigints(requireText(payload))
    if (validate(value) !== null) {
      validateStored ??= compileValidator(document, { isLenient: true })
      check(validateStored, value)
    }
    return exactIntegers ? value : read(payload)
  }
  const readValue = isStandardSchema(schema) ? read : readAndCheck
  const readStored: Read = (payload, given) => {
    if (exactIntegers) noteRounded(payload, given)
    return readValue(payload)
  }
  return {
    schemaType: 'JSON',
    writer: { schema: document.text, write },
    readerOf: () => readStored,
    withSchema: declaredFieldsFormat,
  }
}

function check(validate: Validator, value: unknown): void {
  const violation = validate(value)
  if (violation !== null) throw new SerdeFailed(violation.message, { cause: violation.errors })
}

/** Each of the references may use those before it. */
function documentOf(schema: unknown, given: readonly ReferencedSchema<unknown>[]): SchemaDocument {
  let references: SchemaDocument['references'] = []
  for (const { name, schema } of given)
    references = [...references, { name, schema: { text: textOf(schema), references } }]
  return { text: textOf(schema), references }
}

function textOf(schema: unknown): string {
  if (!isStandardSchema(schema)) return schemaTextOf(schema) ?? stringifyWithBigints(schema)
  const { vendor, jsonSchema } = (schema as Describable)['~standard']
  const described = jsonSchema?.input({
    target: 'draft-07',
    ...(vendor === 'zod' && { libraryOptions: zodOptions }),
  })
  if (described === undefined)
    throw new Error('the validator does not implement Standard JSON Schema; convert it to a JSON Schema')
  return stringifyWithBigints(
    described,
    hasIntersection(described) ? undefined : (part) => closed(part as Keywords),
  )
}

/** zod knows no JSON Schema for a bigint, which this serde writes as an integer. */
const zodOptions = {
  unrepresentable: ({ zodSchema }: { zodSchema: { _zod: { def: { type: string } } } }) =>
    zodSchema._zod.def.type === 'bigint' ? { type: 'integer' } : 'throw',
}

type Keywords = { readonly [keyword: string]: unknown } | null

/**
 * Forbids undeclared properties unless the schema allows them explicitly. Otherwise no property could ever be added
 * compatibly, because earlier values may have it with any type.
 */
function closed(part: Keywords): unknown {
  const isOpen = part?.type === 'object' && 'properties' in part && !('additionalProperties' in part)
  return isOpen ? { ...part, additionalProperties: false } : part
}

/** Closed objects would forbid each other's properties in an `allOf`. */
function hasIntersection(json: unknown): boolean {
  if (typeof json !== 'object' || json === null) return false
  const { allOf } = json as NonNullable<Keywords>
  const objects = Array.isArray(allOf) ? allOf.filter((part) => part?.properties ?? part?.$ref) : []
  return objects.length > 1 || Object.values(json).some(hasIntersection)
}
