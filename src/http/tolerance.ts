/**
 * Drops unknown parameters and fields, as Confluent's Java server does, whose clients send some that it ignores. One
 * that would change the result must not be dropped, so it is declared, and its handler refuses it.
 * @source JAX-RS `@QueryParam`, and Jackson's `@JsonIgnoreProperties(ignoreUnknown = true)`
 */
import type { FastifyRequest } from 'fastify'
import type { DeclaredRoute } from './routes/route.ts'
import type { TypedSchema } from './scalar-conversion.ts'

export function tolerate({ query, body }: DeclaredRoute, request: FastifyRequest): void {
  request.query = knownParameters(query?.properties ?? {}, request.query as Record<string, string | string[]>)
  request.body = body && knownFields(body as TypedSchema, request.body)
}

/** The first of a repeated parameter counts, an empty number is absent, and a boolean is false unless it is `true`. */
function knownParameters(declared: object, given: Readonly<Record<string, string | string[]>>): object {
  const entries = Object.entries(declared).flatMap(
    ([name, { type }]: [string, TypedSchema]): [string, unknown][] => {
      const values = [given[name] ?? []].flat()
      const [first] = values
      if (first === undefined || (first === '' && type === 'integer')) return []
      if (type === 'boolean') return [[name, first.toLowerCase() === 'true']]
      return [[name, type === 'array' ? values : first]]
    },
  )
  return Object.fromEntries(entries)
}

function knownFields({ properties, items }: TypedSchema, value: unknown): unknown {
  if (Array.isArray(value)) return items === undefined ? value : value.map((item) => knownFields(items, item))
  if (properties === undefined || typeof value !== 'object' || value === null) return value
  const entries = Object.entries(value).flatMap(([name, field]) =>
    Object.hasOwn(properties, name) ? [[name, knownFields(properties[name] ?? {}, field)]] : [],
  )
  return Object.fromEntries(entries)
}
