/** Tells the type of a schema that a user has supplied without naming it. */
import type { SchemaType } from '../../client/client.ts'
import { blankComments } from '../base/json-comments.ts'

export const schemaTypeNames: readonly SchemaType[] = ['AVRO', 'PROTOBUF', 'JSON']

const avroTypes: readonly unknown[] = [
  'record',
  'enum',
  'fixed',
  'map',
  'int',
  'long',
  'float',
  'double',
  'bytes',
]
const jsonTypes: readonly unknown[] = ['object', 'integer', 'number']
const jsonKeywords = ['$schema', '$id', '$ref', 'properties', 'oneOf', 'anyOf', 'allOf']

/** Returns null where that is ambiguous: {"type":"string"} is both Avro and JSON Schema. */
export function detectSchemaType(text: string, path = ''): SchemaType | null {
  if (/\.avsc$/i.test(path)) return 'AVRO'
  if (/\.proto$/i.test(path)) return 'PROTOBUF'
  const jsonText = blankComments(text)
  if (/^\s*["[]/.test(jsonText)) return 'AVRO'
  if (!/^\s*\{/.test(jsonText)) return /\b(syntax|message|enum)\b/.test(text) ? 'PROTOBUF' : null
  try {
    const json: Readonly<Record<string, unknown>> = JSON.parse(jsonText)
    if (avroTypes.includes(json.type)) return 'AVRO'
    return jsonTypes.includes(json.type) || jsonKeywords.some((name) => name in json) ? 'JSON' : null
  } catch {
    // The text is invalid as either type, and the registry reports where.
    return 'AVRO'
  }
}
