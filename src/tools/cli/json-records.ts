/** Reads the lines that `consume --json` writes. */
import { isUtf8 } from 'node:buffer'
import type { ProducerRecord } from '../../../client/base/record.ts'
import {
  type Framing,
  framingOf,
  type HeaderBytes,
  schemaHeaderOf,
} from '../../../client/registry/wire-format.ts'
import { messageOf } from '../../base/errors.ts'
import { bytesOfJson, describeJson, integerOfJson, isText } from '../../services/registry/json-scalars.ts'
import {
  type Json,
  type JsonObject,
  normalizeJson,
  parseMarked,
  withNumbers,
} from '../../services/registry/json-text.ts'
import { encodingFailure, InvalidValue, type ValueCodec } from '../../services/registry/value-codec.ts'
import type { Part } from './record-format.ts'
import type { RegistryCodecs } from './registry-codecs.ts'

export type Header = readonly [name: string, value: Buffer | string | null]
export type InputRecord = Omit<ProducerRecord, 'topic' | 'headers'> & { readonly headers?: readonly Header[] }

/** The schema that a flag has chosen for all keys or all values. */
export interface ChosenSchema {
  readonly codec: ValueCodec
  readonly message: string | undefined
}
export type ChosenSchemas = { readonly [P in Part]: ChosenSchema | null }

const partProperties = (part: Part): string[] =>
  ['', 'Base64', 'SchemaId', 'Message'].map((end) => part + end)
/** The properties that a line may have. `offset` is ignored, and `topic` only selects the context of schema ids. */
const recordProperties = [
  ...partProperties('key'),
  ...partProperties('value'),
  ...'headers timestamp partition topic offset'.split(' '),
]

/**
 * Returns null for a blank line.
 * @throws InvalidValue naming the property
 */
export async function parseJsonRecord(
  line: Buffer,
  target: string,
  schemas: ChosenSchemas,
  codecs: RegistryCodecs,
): Promise<InputRecord | null> {
  const text = utf8Text(line).trim()
  if (text === '') return null
  const json = objectOf(parse(text), 'a record', recordProperties)
  if (json.value === undefined && json.valueBase64 === undefined)
    throw new InvalidValue('the record has no value: a tombstone needs "value":null')
  let headers = headersOf(json.headers ?? [])
  const bytesOfPart = async (part: Part): Promise<Buffer | null> => {
    const subject = `${isText(json.topic) ? json.topic : target}-${part}`
    const id = integerAt(json, `${part}SchemaId`, 0)
    const chosen = schemas[part]
    if (chosen === null && id === undefined && json[`${part}Message`] !== undefined)
      throw new InvalidValue(`${part}Message needs ${part}SchemaId or --${part}-schema`)
    if (json[part] === undefined) return plainBytes(json, part)
    const framing = id === undefined ? headerFraming(json, part, headers) : null
    if (framing !== null && chosen === null)
      return encodeUnframed(json, part, await codecs.byId(framing.schema, subject), framing)
    // Without a schema the bytes are plain. So is a null, unless the line itself names a schema to encode it with.
    if (id === undefined && framing === null && (chosen === null || json[part] === null))
      return plainBytes(json, part)
    // Remove the schema header, which deserializers would prefer to the id in the new bytes.
    if (chosen !== null) headers = headers.filter(({ key }) => key !== schemaHeaderOf(part))
    return encodePart(
      json,
      part,
      chosen ?? { codec: await codecs.byId(id ?? 0, subject), message: undefined },
    )
  }
  return {
    key: await bytesOfPart('key'),
    value: await bytesOfPart('value'),
    headers: headers.map(({ key, value }) => [key, value]),
    // Records of old formats have the timestamp -1.
    timestamp: integerAt(json, 'timestamp', -1),
    partition: integerAt(json, 'partition', 0),
  }
}

/** @throws InvalidValue */
export function utf8Text(bytes: Buffer): string {
  if (!isUtf8(bytes)) throw new InvalidValue('it is not UTF-8: convert the input with iconv')
  return bytes.toString()
}

function parse(text: string): Json {
  try {
    return parseMarked(text)
  } catch (error) {
    throw new InvalidValue(`it is not JSON (${messageOf(error)}): each record must be one object on one line`)
  }
}

function stringify(json: Json | undefined): string {
  try {
    return withNumbers(JSON.stringify(json))
  } catch {
    throw new InvalidValue('it is nested too deeply')
  }
}

function objectOf(json: Json, what: string, known?: readonly string[]): JsonObject {
  if (typeof json !== 'object' || json === null || Array.isArray(json))
    throw new InvalidValue(`${what} must be a JSON object, not ${describeJson(json)}`)
  const unknown = Object.keys(json).find((name) => known?.includes(name) === false)
  if (unknown !== undefined)
    throw new InvalidValue(
      `${describeJson(unknown)} is not a property of ${what}, which has ${known?.join(', ')}`,
    )
  return json as JsonObject
}

/** Reads an optional integer. null counts as absent. */
function integerAt(json: JsonObject, name: string, least: number): number | undefined {
  const given = json[name] ?? null
  if (given === null) return undefined
  const value = Number(isText(given) ? undefined : integerOfJson(given))
  if (Number.isSafeInteger(value) && value >= least) return value
  throw new InvalidValue(`${name} must be an integer of at least ${least}, not ${describeJson(given)}`)
}

function base64At(json: JsonObject, name: string): Buffer | undefined {
  if (json[name] === undefined) return undefined
  const bytes = bytesOfJson(json[name])
  if (bytes === undefined) throw new InvalidValue(`${name} is not base64`)
  return bytes
}

/** A string stands for its UTF-8, and any other value for its JSON text. */
function plainBytes(json: JsonObject, part: Part): Buffer | null {
  const [value, bytes] = [json[part], base64At(json, `${part}Base64`)]
  if (value === undefined) return bytes ?? null
  if (bytes !== undefined) throw new InvalidValue(`${part} and ${part}Base64 are mutually exclusive`)
  if (value === null) return null
  return Buffer.from(isText(value) ? wellFormed(value, part) : stringify(value))
}

function wellFormed(text: string, what: string): string {
  if (/\p{Surrogate}/u.test(text))
    throw new InvalidValue(`${what} has half of a surrogate pair, which UTF-8 cannot hold`)
  return text
}

/** Encodes a key or value. It reuses the line's original bytes, unless its JSON was edited or the schema differs. */
function encodePart(json: JsonObject, part: Part, { codec, message }: ChosenSchema): Buffer {
  const [text, original] = [stringify(json[part]), base64At(json, `${part}Base64`)]
  const named = json[`${part}Message`] ?? undefined
  if (named !== undefined && !isText(named)) throw new InvalidValue(`${part}Message must be a string`)
  try {
    if (original !== undefined && codec.owns(original) && normalizeJson(codec.decode(original)) === text)
      return original
    return codec.encode(text, message ?? named)
  } catch (error) {
    throw invalidPart(part, error)
  }
}

/**
 * Returns the framing of the line's `keyBase64` or `valueBase64` if a record header names its schema, and null
 * otherwise.
 */
function headerFraming(json: JsonObject, part: Part, headers: readonly HeaderBytes[]): Framing | null {
  const original = base64At(json, `${part}Base64`)
  const framing = original === undefined ? null : framingOf(part, original, headers)
  return framing !== null && framing.addedBytes > 0 ? framing : null
}

/** Like `encodePart`, but the schema and the message stay in the header. */
function encodeUnframed(
  json: JsonObject,
  part: Part,
  codec: ValueCodec,
  { framed, addedBytes }: Framing,
): Buffer {
  const text = stringify(json[part])
  try {
    if (normalizeJson(codec.decode(framed)) === text) return framed.subarray(addedBytes)
    return codec.encode(text, codec.messageOf(framed)).subarray(addedBytes)
  } catch (error) {
    throw invalidPart(part, error)
  }
}

export const invalidPart = (part: Part, error: unknown): InvalidValue =>
  new InvalidValue(encodingFailure(part, error))

function headersOf(json: Json): HeaderBytes[] {
  if (!Array.isArray(json))
    return Object.entries(objectOf(json, 'headers')).flatMap(([name, value]) => headersOf([{ name, value }]))
  return json.map((item: Json) => {
    // The HTTP API calls the name of a header its key.
    const header = objectOf(item, 'a header', ['name', 'key', 'value', 'valueBase64'])
    const name = header.name ?? header.key
    if (!isText(name)) throw new InvalidValue('a header must have a string as its name')
    return { key: wellFormed(name, 'the name of a header'), value: plainBytes(header, 'value') }
  })
}
