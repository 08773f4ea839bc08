/**
 * A serde for JSON values with a schema registry. Values are validated when they are written and when they are read.
 */
import { messageOf } from '../../src/base/errors.ts'
import { createValidator, describeViolation } from '../../src/formats/json-dialects.ts'
import { InvalidArgument, SerdeFailed } from '../base/errors.ts'
import { json, type Serde } from '../base/serdes.ts'
import { isStandardSchema, type StandardSchema } from '../base/standard-schema.ts'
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

/** A JSON Schema, or its text. */
export type JsonSchemaSource = object | boolean | string

export type JsonSchemaOptions = RegistrySerdeOptions<JsonSchemaSource>

/** A validator that can describe itself as a JSON Schema, as zod does (Standard JSON Schema). */
interface Describable {
  readonly '~standard': { readonly jsonSchema?: { input(options: { target: string }): object } }
}

/**
 * With a Standard Schema, its JSON Schema is registered and values have its type. Without a schema, the serde only
 * reads, and accepts any JSON.
 * @throws InvalidArgument when the schema is invalid
 */
export function jsonSchema<T = unknown>(
  registry: SchemaRegistry,
  schema?: StandardSchema<T> | JsonSchemaSource,
  options: JsonSchemaOptions = {},
): Serde<T> {
  checkSerdeOptions('jsonSchema', options)
  try {
    return new RegistrySerde(registry, formatOf(schema, options.references ?? []), options)
  } catch (cause) {
    if (cause instanceof InvalidArgument) throw cause
    throw new InvalidArgument(`invalid JSON Schema: ${messageOf(cause)}`)
  }
}

function formatOf(schema: unknown, references: readonly ReferencedSchema<unknown>[]): SchemaFormat {
  const text = schema === undefined ? null : textOf(schema)
  const serde = text === null ? json() : json(isStandardSchema(schema) ? schema : compile(text, references))
  const context = { topic: '', part: 'value' } as const
  // A validator strips or coerces values that its JSON Schema forbids, and other clients check them against that.
  const checkRegistered = text !== null && isStandardSchema(schema) ? compile(text, references) : null
  const frame = (payload: Buffer): Buffer => {
    checkRegistered?.(JSON.parse(payload.toString()))
    return afterHeader(payload)
  }
  const write = (value: unknown): Buffer | Promise<Buffer> => {
    const payload = serde.serialize(value, context) as Buffer | Promise<Buffer>
    return Buffer.isBuffer(payload) ? frame(payload) : payload.then(frame)
  }
  return {
    schemaType: 'JSON',
    writer: text === null ? null : { schema: text, write },
    readerOf: () => (payload, given) => serde.deserialize(payload, given ?? context),
  }
}

function textOf(schema: unknown): string {
  if (!isStandardSchema(schema)) return schemaTextOf(schema) ?? JSON.stringify(schema)
  const described = (schema as Describable)['~standard'].jsonSchema?.input({ target: 'draft-07' })
  if (described === undefined)
    throw new Error('the validator does not implement Standard JSON Schema; convert it to a JSON Schema')
  return JSON.stringify(described, hasIntersection(described) ? undefined : closed)
}

type Keywords = { readonly [keyword: string]: unknown } | null

/**
 * Forbids undeclared properties unless the schema allows them explicitly. Otherwise no property could ever be added
 * compatibly, because earlier values may have it with any type.
 */
function closed(_: string, part: Keywords): unknown {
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

function compile(
  text: string,
  references: readonly ReferencedSchema<unknown>[],
): (value: unknown) => unknown {
  const root = JSON.parse(text) as { readonly $id?: string }
  const ajv = createValidator(root)
  for (const { name, schema } of references) {
    // The name of a reference is relative to the schema's own address.
    const address = URL.canParse(name, root?.$id) ? new URL(name, root?.$id).href : name
    ajv.addSchema(JSON.parse(textOf(schema)), address)
  }
  // With the keyword $async, ajv would return a promise, which is true for any value.
  const validate = ajv.compile(typeof root === 'object' ? { ...root, $async: false } : root)
  return (value) => {
    if (validate(value)) return value
    throw new SerdeFailed(describeViolation(validate.errors?.at(-1)), { cause: validate.errors })
  }
}
