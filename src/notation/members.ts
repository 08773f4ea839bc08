/** Defines the properties of a record's JSON form (docs/reference/records.md), and reads them with type checks. */
import { parseChoice } from '../base/choices.ts'
import { bytesOfJson, describeJson, integerOfJson, isText } from '../registry/json-scalars.ts'
import { JsonSpan } from '../registry/json-span.ts'
import { type Json, markedNumber, numberLiteral } from '../registry/json-text.ts'

export type Part = 'key' | 'value'

const contentEncodings = ['text', 'json', 'schema', 'base64', 'hex', 'integer'] as const
export type ContentEncoding = (typeof contentEncodings)[number]

const contentMembers = (part: Part) => [part, `${part}Base64`, `${part}Encoding`, `${part}Truncated`]
const partMembers = (part: Part) => [...contentMembers(part), `${part}SchemaId`, `${part}Message`]

export const recordMembers: readonly string[] = [
  ...partMembers('key'),
  ...partMembers('value'),
  ...['headers', 'headerEncoding', 'partition', 'timestamp', 'deliverAt', 'delayMs'],
  ...['topic', 'offset', 'details', 'deadLetter'],
]
export const headerMembers: readonly string[] = ['name', 'key', ...contentMembers('value')]

/** A record does not follow the notation. The message does not say which record it is. */
export class InvalidRecord extends Error {
  override name = 'InvalidRecord'
  /** The path of the invalid member, such as `headers.0`. */
  readonly field: string | undefined

  constructor(message: string, field?: string, options?: ErrorOptions) {
    super(message, options)
    this.field = field
  }
}

/** JSON with its numbers marked. A list or object of a text stays a span unless the notation looks into it. */
export type Written = Json | JsonSpan | WrittenObject | readonly Written[]
type WrittenObject = { readonly [name: string]: Written }

/** Parses a span unless it is a list or an object. */
function unwrapped(json: Written): Written {
  if (!(json instanceof JsonSpan) || json.depth > 0) return json
  const { text } = json
  const value: Json = JSON.parse(text)
  return typeof value === 'number' && `${value}` !== text ? markedNumber(text) : value
}

/** The most headers that a record may have. `objectOf` applies the same limit to the properties of any JSON object. */
export const headersMax = 100_000

/**
 * Returns a JSON value as a plain object; null if the value has another type.
 * @throws InvalidRecord if the JSON text of the object has more than `headersMax` properties
 */
export function objectOf(json: Written | undefined, path?: string): WrittenObject | null {
  const entries = orderedMembers(json, path)
  return entries === null ? null : Object.fromEntries(entries)
}

/** Like `objectOf`, but returns the members in the order of their text, and with repeated names. */
export function orderedMembers(json: Written | undefined, path?: string): [string, Written][] | null {
  if (!(json instanceof JsonSpan))
    return typeof json === 'object' && json !== null && !Array.isArray(json) ? Object.entries(json) : null
  if (!json.isObject) return null
  const members: [string, Written][] = []
  for (const [name, value] of json.members()) {
    if (members.push([name, unwrapped(value)]) > headersMax)
      throw new InvalidRecord(
        `${path ?? 'an object of the record'} has more than ${headersMax} entries`,
        path,
      )
  }
  return members
}

/** Returns the items of a list one by one, because a text may hold millions; null for any other value. */
export function listOf(json: Written | undefined): IterableIterator<Written> | null {
  if (json instanceof JsonSpan) return json.isList ? json.items() : null
  return Array.isArray(json) ? json.values() : null
}

/** Returns 0 for a value that is no list. */
export function lengthOf(json: Written | undefined): number {
  let length = 0
  for (const _ of listOf(json) ?? []) length++
  return length
}

export function describeWritten(json: Written): string {
  const value = unwrapped(json)
  return describeJson(value instanceof JsonSpan ? (value.isList ? [] : {}) : value)
}

export const shortName = (name: string): string => (name.length > 60 ? `${name.slice(0, 60)}...` : name)

/** A record or a header. An optional member that is null counts as absent. Every method throws InvalidRecord. */
export class Members {
  readonly json: WrittenObject
  readonly #path: string | undefined

  /** @param path that of a header */
  constructor(written: Written, known: readonly string[], path?: string) {
    const json = objectOf(written, path)
    if (json === null)
      throw new InvalidRecord(
        `${path ?? 'a record'} must be a JSON object, not ${describeWritten(written)}`,
        path,
      )
    const unknown = Object.keys(json).find((name) => !known.includes(name))
    if (unknown !== undefined) {
      const field = `${path === undefined ? '' : `${path}.`}${shortName(unknown)}`
      throw new InvalidRecord(
        `the field ${describeJson(field)} is unknown; the fields are ${known.join(', ')}`,
        field,
      )
    }
    this.json = json
    this.#path = path
  }

  fail(name: string, reason: string): never {
    const subject = this.#path === undefined ? name : `the ${name} of ${describeJson(this.#path)}`
    throw new InvalidRecord(`${subject} ${reason}`, this.#path ?? name)
  }

  /** @param convert returns null or undefined for an invalid value */
  optional<T>(
    name: string,
    expected: string,
    convert: (given: Written) => T | null | undefined,
  ): T | undefined {
    const given = this.json[name] ?? null
    if (given === null) return undefined
    return convert(given) ?? this.fail(name, `must be ${expected}, not ${describeWritten(given)}`)
  }

  text(name: string): string | undefined {
    const text = this.optional(name, 'a string', (given) => (isText(given) ? given : null))
    if (text === undefined || !/\p{Surrogate}/u.test(text)) return text
    return this.fail(name, 'has half of a surrogate pair, which UTF-8 cannot hold')
  }

  natural(name: string): number | undefined {
    return this.optional(name, 'an integer of at least 0', (given) => {
      const value = safeIntegerOf(given)
      return value !== null && value >= 0 ? value : null
    })
  }

  base64(name: string): Buffer | undefined {
    return this.optional(name, 'base64', (given) =>
      bytesOfJson(isText(given) ? given.replace(/(?<!=)=+$/, '') : given),
    )
  }

  encoding(name: string): ContentEncoding | undefined {
    return this.optional(name, anyEncoding, encodingNamed)
  }
}

const anyEncoding = `one of ${contentEncodings.join(', ')}`

export const encodingNamed = (json: Written | undefined): ContentEncoding | undefined =>
  (isText(json) && parseChoice(json, contentEncodings)) || undefined

/** Also accepts a string of digits, as which many serializers write 64-bit numbers. */
export function safeIntegerOf(json: Written): number | null {
  const value = Number(isText(json) ? integerOfJson(json.trim()) : (numberLiteral(json) ?? Number.NaN))
  return Number.isSafeInteger(value) ? value : null
}
