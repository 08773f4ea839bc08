/** Reduces a JSON value to the properties that its schema declares, as the readers of Avro and Protobuf do by themselves. */
import { parseWithBigints, stringifyWithBigints } from '../../src/formats/json-numbers.ts'
import { afterHeader, type ReferencedSchema, type SchemaFormat } from '../registry/registry-serde.ts'

interface Keywords {
  readonly $ref?: string
  readonly properties?: Readonly<Record<string, unknown>>
  readonly [keyword: string]: unknown
}

/** A schema, and the document in which its `$ref` is resolved. */
interface Located {
  readonly schema: unknown
  readonly document: unknown
}

/** The keywords whose schemas describe the same value as the schema that has them. */
const inPlace = ['allOf', 'anyOf', 'oneOf', 'then', 'else']

/** Returns a format that validates nothing, and reads only the declared properties. */
export function declaredFieldsFormat(
  schema: string,
  references: readonly ReferencedSchema<string>[],
): SchemaFormat {
  const root: unknown = JSON.parse(schema)
  const documents = new Map(references.map((one): [string, unknown] => [one.name, JSON.parse(one.schema)]))
  return {
    schemaType: 'JSON',
    writer: { schema, write: (value) => afterHeader(Buffer.from(stringifyWithBigints(value))) },
    readerOf: () => (payload) => declaredFields(parseWithBigints(payload.toString()), root, documents),
  }
}

/** @param documents the referenced schemas, by the names under which `$ref` finds them */
function declaredFields(value: unknown, schema: unknown, documents: ReadonlyMap<string, unknown>): unknown {
  const reduce = (part: unknown, schemas: readonly Located[]): unknown => {
    if (typeof part !== 'object' || part === null) return part
    const applying = [...expand(schemas, documents)]
    const below = (select: (keywords: Keywords) => unknown[]): Located[] =>
      applying.flatMap(([keywords, document]) => select(keywords).map((one) => ({ schema: one, document })))
    if (Array.isArray(part)) {
      const items = below(({ items, prefixItems }) => [items, prefixItems].flat())
      return part.map((item) => reduce(item, items))
    }
    return Object.fromEntries(
      Object.entries(part).flatMap(([name, field]) => {
        const declarations = below((keywords) => declarationsOf(keywords, name))
        return declarations.length === 0 ? [] : [[name, reduce(field, declarations)]]
      }),
    )
  }
  return reduce(value, [{ schema, document: schema }])
}

/** An `additionalProperties` that constrains nothing only tolerates a property, whereas any other describes a map. */
function declarationsOf({ properties = {}, additionalProperties: rest }: Keywords, name: string): unknown[] {
  if (Object.hasOwn(properties, name)) return [properties[name]]
  return isKeywords(rest) && Object.keys(rest).length > 0 ? [rest] : []
}

/** Returns these schemas and all that they include, each with its document. */
function expand(
  schemas: readonly Located[],
  documents: ReadonlyMap<string, unknown>,
): Map<Keywords, unknown> {
  const found = new Map<Keywords, unknown>()
  const add = (schema: unknown, document: unknown): void => {
    if (!isKeywords(schema) || found.has(schema)) return
    found.set(schema, document)
    for (const included of inPlace.flatMap((keyword) => schema[keyword])) add(included, document)
    if (schema.$ref === undefined) return
    const [name = '', pointer = ''] = schema.$ref.split('#')
    const target = name === '' ? document : documents.get(name)
    add(pointer.split('/').slice(1).reduce(follow, target), target)
  }
  for (const { schema, document } of schemas) add(schema, document)
  return found
}

function follow(parent: unknown, token: string): unknown {
  const name = decodeURIComponent(token).replaceAll('~1', '/').replaceAll('~0', '~')
  return isKeywords(parent) ? parent[name] : undefined
}

const isKeywords = (schema: unknown): schema is Keywords => typeof schema === 'object' && schema !== null
