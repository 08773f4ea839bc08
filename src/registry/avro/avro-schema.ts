/** Avro schemas in one canonical form, so that two texts of the same schema are recognized. */

import { messageOf } from '../../base/errors.ts'
import { blankComments, hasUnclosedComment } from '../../base/json-comments.ts'
import { conflictOf } from '../../formats/avro/avro-definitions.ts'
import { type AvroType, type NamedType, parseType } from '../../formats/avro/avro-model.ts'
import { validateType } from '../../formats/avro/avro-validation.ts'
import { invalidSchema } from '../errors.ts'
import {
  type Json,
  type JsonObject,
  parseMarked,
  parseWithBigints,
  rewriteExactly,
  rewriteJson,
} from '../json-text.ts'
import type { ParsedSchema } from '../schema-type.ts'
import { avroText } from './avro-text.ts'

export interface AvroSchema extends ParsedSchema {
  readonly root: AvroType
  /** The named types by full name, including those of referenced schemas. */
  readonly named: ReadonlyMap<string, NamedType>
  /** The schema as parsed JSON. Integers beyond 2^53 are bigints. */
  readonly json: unknown
  /** The texts of all schemas that this one refers to, each once, and then its own. */
  readonly texts: readonly (ParsedSchema & { readonly root: AvroType })[]
  /** Says which name has different definitions in them. Only a stored or imported schema can have one. */
  readonly conflict: string | null
}

/**
 * @param references the schemas whose types this one may name
 * @param isNew false for a schema that a registry has accepted; older registries did not check names and defaults
 * @throws RegistryError 42201
 */
export function parseAvro(text: string, references: readonly AvroSchema[] = [], isNew = true): AvroSchema {
  // Importing a schema into the registry stores `source`. Remove the comments from the schema text, because only Java
  // clients can parse a schema with comments.
  const source = blankComments(text)
  // A bare name such as `string` is a schema, too.
  const jsonText = /^[\w.]+$/.test(source.trim()) ? JSON.stringify(source.trim()) : source
  const named = new Map(references.flatMap((reference) => [...reference.named]))
  try {
    const json = parseWithBigints(jsonText)
    const root = parseType(json, named)
    if (isNew) validateNew(root)
    // Compute both forms that earlier releases may have stored: release 0.2 also rewrote 2.0 as 2.
    const earlierTexts = [rewriteExactly, rewriteJson].map((rewrite) => rewrite(jsonText, earlierForm))
    const own = { root, text: avroText(parseMarked(jsonText), named), earlierTexts }
    const texts = [...new Set(references.flatMap((reference) => reference.texts)), own]
    const conflict = references.length === 0 ? null : conflictOf(texts.map((one) => one.root))
    if (isNew && conflict !== null) throw new Error(conflict)
    return { named, json, texts, conflict, source, ...own }
  } catch (error) {
    if (source.includes('/*') && hasUnclosedComment(source)) throw invalidSchema('a /* comment is not closed')
    throw invalidSchema(messageOf(error))
  }
}

/** A schema that fails only these checks can still be used, as one from Debezium with a hyphen in its topic.prefix. */
function validateNew(root: AvroType): void {
  try {
    validateType(root)
  } catch (cause) {
    const remedy =
      'To accept it anyway, set validateNewSchemas to false in the config of the subject or the registry'
    throw new Error(`${messageOf(cause)}. ${remedy}`, { cause })
  }
}

/** The orders in which earlier releases wrote properties; others followed as they came. */
const typeOrder = [
  'type',
  'name',
  'namespace',
  'doc',
  'fields',
  'items',
  'values',
  'symbols',
  'size',
  'default',
  'aliases',
]
const fieldOrder = ['name', 'type', 'doc', 'default', 'order', 'aliases']
const nested = new Set(['type', 'fields', 'items', 'values'])

/** The form that releases up to 0.3 stored. */
function earlierForm(json: Json, order: readonly string[] = typeOrder): Json {
  if (Array.isArray(json)) return json.map((item: Json) => earlierForm(item, order))
  if (typeof json !== 'object' || json === null) return json
  const schema = json as JsonObject
  const names = Object.keys(schema)
  if (names.length === 1 && names[0] === 'type') return earlierForm(schema.type as Json)
  const place = (name: string): number => (order.includes(name) ? order.indexOf(name) : order.length)
  const formOf = (name: string): Json => {
    const value = schema[name] as Json
    return nested.has(name) ? earlierForm(value, name === 'fields' ? fieldOrder : typeOrder) : value
  }
  return Object.fromEntries(names.sort((a, b) => place(a) - place(b)).map((name) => [name, formOf(name)]))
}
