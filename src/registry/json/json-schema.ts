/** Parses JSON Schemas, and checks new ones against their draft. */
import type { Ajv } from 'ajv'
import { messageOf } from '../../base/errors.ts'
import { type Dialect, dialectOf } from '../../formats/json-schema/json-dialects.ts'
import { isObject, type LinkedSchema, linkSchema } from '../../formats/json-schema/json-references.ts'
import type { SchemaDocument } from '../../formats/json-schema/json-validator.ts'
import { invalidSchema } from '../errors.ts'
import { type Json, type JsonObject, rewriteExactly, rewriteJson } from '../json-text.ts'
import type { ParsedSchema, ReferencedSchema } from '../schema-type.ts'

export { isObject, ownValue } from '../../formats/json-schema/json-references.ts'

export interface JsonSchema extends ParsedSchema, LinkedSchema, SchemaDocument {}

/** Each dialect's validator is created at its first use. */
const validators = new Map<Dialect, Ajv>()

/** @throws RegistryError 42201 */
export function parseJsonSchema(
  text: string,
  references: readonly ReferencedSchema<JsonSchema>[],
  isNew = true,
): JsonSchema {
  try {
    const json = JSON.parse(text) as Json
    const linked = linkSchema(json, references, isNew)
    if (isNew) checkAgainstDialect(json)
    // Release 0.2 rewrote 2.0 as 2.
    const earlierTexts = [rewriteJson(text, (same) => same)]
    return { ...linked, references, text: rewriteExactly(text, (same) => same), earlierTexts }
  } catch (error) {
    throw invalidSchema(messageOf(error))
  }
}

function checkAgainstDialect(json: Json): void {
  const given = isObject(json) && typeof json.$schema === 'string' ? json.$schema : ''
  const dialect = dialectOf(json)
  // Skip `uniqueItems`: Confluent accepts duplicates in `enum` and `required`, and ajv needs quadratic time for it.
  const validator = validators.get(dialect) ?? dialect.create().removeKeyword('uniqueItems')
  validators.set(dialect, validator)
  const isDraft4 = /draft-04/.test(given)
  const schema = isObject(json)
    ? { ...(isDraft4 ? withoutBooleanLimits(json) : json), $schema: undefined }
    : json
  if (validator.validateSchema(schema as never) === true) return
  const [error] = validator.errors ?? []
  throw new Error(`it is not a JSON Schema: '#${error?.instancePath}' ${error?.message}`)
}

/** Drops draft 4's boolean `exclusiveMaximum` and `exclusiveMinimum`, where later drafts require a number. */
function withoutBooleanLimits(json: JsonObject): JsonObject {
  return JSON.parse(JSON.stringify(json), (name, value) =>
    /^exclusiveM(in|ax)imum$/.test(name) && typeof value === 'boolean' ? undefined : value,
  )
}
