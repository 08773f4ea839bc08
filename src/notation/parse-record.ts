/**
 * Parses records that are written as JSON (docs/reference/records.md), for the command line, HTTP and the test kit. A
 * caller runs `parseJsonRecord`, looks up the schemas in its own way, and then runs `serializeContent`.
 */

import {
  type DelayOptions,
  type Framing,
  framingOf,
  type HeaderBytes,
  schemaHeaderOf,
} from '../../client/internal.ts'
import { parseInstant, parseTime } from '../base/times.ts'
import { parseAmount } from '../base/units.ts'
import { describeJson, isText } from '../registry/json-scalars.ts'
import { JsonSpan } from '../registry/json-span.ts'
import { numberLiteral } from '../registry/json-text.ts'
import { EncryptionRequired, encodingFailure, type ValueCodec } from '../registry/value-codec.ts'
import { compactJsonOf, contentBytes, isUnedited, type WrittenContent, writtenContent } from './content.ts'
import {
  type ContentEncoding,
  describeWritten,
  headerMembers,
  headersMax,
  InvalidRecord,
  lengthOf,
  listOf,
  Members,
  objectOf,
  orderedMembers,
  type Part,
  recordMembers,
  safeIntegerOf,
  shortName,
  type Written,
} from './members.ts'

/** What flags, parameters or a topic's declaration say about all keys, values or headers. */
export interface ContentDefaults {
  /** With a schema and any encoding but json, a string holds JSON text. */
  readonly encoding?: ContentEncoding
  /** Present if the reader has a schema, which overrides that of a record. */
  readonly schema?: { readonly message: string | undefined } | undefined
}

export type RecordDefaults = Readonly<Partial<Record<Part | 'header', ContentDefaults>>>

/** A record that still has its offset is a copy. Without it, a program has derived a new record from one that it read. */
type DecodedUse = 'copy' | 'derived'

/** JSON that becomes bytes once its schema is known. */
export interface DecodedContent {
  readonly part: Part
  readonly json: string
  /** The id or GUID that the record names. Without one, the reader has a schema. */
  readonly schema: number | string | undefined
  readonly message: string | undefined
  /** The bytes that were decoded. They begin with a schema id, also where a header has named the schema. */
  readonly original: Buffer | undefined
  /** The bytes to store if the schema rejects the JSON. */
  readonly fallback: Buffer | null
  /** Not null if a header keeps naming the schema. */
  readonly framing: Framing | null
  /** Of content that HTTP or the console has decoded. */
  readonly use: DecodedUse | null
}

export type ParsedContent = Buffer | null | DecodedContent

export interface ParsedRecord {
  readonly key: ParsedContent
  readonly value: ParsedContent
  readonly headers: readonly HeaderBytes[]
  readonly partition: number | undefined
  readonly timestamp: number | undefined
  /** Absent without `deliverAt` and `delayMs`. */
  readonly delay?: DelayOptions
  /** The topic that the record was read from. */
  readonly topic: string | undefined
}

export const needsSchema = (content: ParsedContent): content is DecodedContent =>
  content !== null && 'json' in content

/** @throws InvalidRecord */
export function parseJsonRecord(json: Written, defaults: RecordDefaults = {}): ParsedRecord {
  const record = new Members(json, recordMembers)
  const { value: shown, valueBase64 = null, topic } = record.json
  if (shown === undefined && valueBase64 === null)
    record.fail('value', 'is missing: a tombstone needs "value":null')
  const details = objectOf(record.json.details) ?? {}
  const headers = headersOf(
    record,
    details.headers,
    record.encoding('headerEncoding') ?? defaults.header?.encoding,
  )
  const key = partOf(writtenContent(record, 'key', details.key), headers, defaults.key)
  const value = partOf(writtenContent(record, 'value', details.value), headers, defaults.value)
  // Deserializers would prefer the header of an overridden schema to the id in the new bytes.
  const outdated = [key, value].filter(needsSchema).filter(({ part }) => defaults[part]?.schema !== undefined)
  return {
    key,
    value,
    headers: headers.filter((header) => !outdated.some(({ part }) => header.key === schemaHeaderOf(part))),
    partition: record.natural('partition'),
    timestamp: timeOf(record, 'timestamp'),
    ...delayOf(record),
    topic: isText(topic) ? topic : undefined,
  }
}

function delayOf(record: Members): Pick<ParsedRecord, 'delay'> {
  const deliverAt = timeOf(record, 'deliverAt')
  const delayMs = record.optional('delayMs', '0 or more milliseconds, or a duration like 10m', durationOf)
  if (deliverAt === undefined) return delayMs === undefined ? {} : { delay: { delayMs } }
  return delayMs === undefined
    ? { delay: { deliverAt } }
    : record.fail('delayMs', 'cannot be combined with deliverAt')
}

function durationOf(json: Written): number | null {
  const ms = parseAmount(isText(json) ? json : `${Number(numberLiteral(json) ?? Number.NaN)}`, 'milliseconds')
  return ms !== null && ms >= 0 ? ms : null
}

const timeForms = 'milliseconds since 1970, or a time like 2026-11-21T18:05:04Z'

function timeOf(record: Members, name: string): number | undefined {
  return record.optional(name, timeForms, (json) => {
    const ms = safeIntegerOf((isText(json) ? parseTime(json) : null) ?? json)
    if (ms === null && isText(json) && parseInstant(`${json}Z`) !== null)
      record.fail(name, `has no time zone: add Z or an offset like +01:00 to ${describeJson(json)}`)
    return ms
  })
}

function partOf(
  content: WrittenContent,
  headers: readonly HeaderBytes[],
  defaults: ContentDefaults = {},
): ParsedContent {
  const { members, part, shown, original, encoding } = content
  const id = members.natural(`${part}SchemaId`)
  const message = defaults.schema?.message ?? members.text(`${part}Message`)
  const hasSchema = defaults.schema !== undefined
  if (message !== undefined && id === undefined && !hasSchema)
    members.fail(`${part}Message`, `needs ${part}SchemaId`)
  if (shown === undefined || isBinary(content)) return contentBytes(content)
  const use = useOf(content)
  if (use === 'derived' && defaults.encoding === 'json' && !hasSchema)
    return contentBytes({ ...content, encoding: 'json', original: undefined })
  const isDecoded =
    encoding === 'schema' || (encoding === undefined && id === undefined && original !== undefined)
  const named = isDecoded ? framingOf(part, original ?? Buffer.alloc(0), headers) : null
  const framing = named !== null && named.addedBytes > 0 ? named : null
  const schema = framing?.schema ?? id
  // A null is a tombstone, unless the record itself names a schema to serialize it with.
  if (schema === undefined && (!hasSchema || shown === null)) return contentBytes(content, defaults.encoding)
  const fallback = schema === undefined ? copiedText(content, defaults) : null
  // Such text is already serialized, and only happens to be valid UTF-8.
  if (fallback !== null && framingOf(part, fallback, headers) !== null) return fallback
  const isJsonText = schema === undefined && isText(shown) && (encoding ?? 'text') === 'text'
  const json = isJsonText
    ? String(contentBytes({ ...content, original: undefined, encoding: defaults.encoding ?? 'json' }))
    : compactJsonOf(content)
  return {
    part,
    json,
    schema,
    message,
    original: named?.framed ?? original,
    fallback,
    framing: hasSchema ? null : framing,
    use,
  }
}

const isCopy = (record: Members): boolean => (record.json.offset ?? null) !== null

function useOf({ members, encoding, original }: WrittenContent): DecodedUse | null {
  if (encoding !== 'schema' || original === undefined) return null
  return isCopy(members) ? 'copy' : 'derived'
}

/**
 * Returns the bytes of text that was read from a topic. It may be a poison record, which a copy has to keep. A JSON
 * object or list does not count, so that converting a topic of JSON to a schema reports every mismatch.
 */
function copiedText(content: WrittenContent, defaults: ContentDefaults): Buffer | null {
  const { members, shown, encoding = defaults.encoding ?? 'text' } = content
  return isCopy(members) && encoding === 'text' && isText(shown) && !isJsonDocument(shown)
    ? contentBytes(content)
    : null
}

function isJsonDocument(text: string): boolean {
  try {
    return JsonSpan.of(text).depth > 0
  } catch {
    return false
  }
}

/** Whether the record says that the content stands for its bytes, to which no schema applies. */
const isBinary = ({ encoding, original }: WrittenContent): boolean =>
  encoding === 'base64' ||
  encoding === 'hex' ||
  encoding === 'integer' ||
  (encoding === 'text' && original !== undefined)

function headersOf(
  record: Members,
  details: Written | undefined,
  encoding: ContentEncoding | undefined,
): HeaderBytes[] {
  const headerOf = (json: Written, place: string | number, ownDetails?: Written): HeaderBytes => {
    const header = new Members(json, headerMembers, `headers.${place}`)
    return {
      key: header.text('name') ?? header.text('key') ?? header.fail('name', 'is missing'),
      value: contentBytes(writtenContent(header, 'value', ownDetails), encoding),
    }
  }
  const written = record.json.headers ?? []
  const byName = orderedMembers(written, 'headers')
  if (byName !== null) return byName.map(([name, value]) => headerOf({ name, value }, shortName(name)))
  const headers =
    listOf(written) ?? record.fail('headers', `must be an object or a list, not ${describeWritten(written)}`)
  const count = lengthOf(written)
  if (count > headersMax) record.fail('headers', `has more than ${headersMax} entries`)
  // Details are matched by position, which means nothing once a header has been added or removed.
  const own = details !== undefined && lengthOf(details) === count ? listOf(details) : null
  return Array.from(headers, (item, at) => headerOf(item, at, own?.next().value))
}

/** Reuses the original bytes as far as the JSON and the schema allow. @throws InvalidRecord */
export function serializeContent(
  { part, json, message, original, fallback, framing, use }: DecodedContent,
  codec: ValueCodec,
): Buffer | null {
  const isSameSchema = original !== undefined && (framing !== null || codec.owns(original))
  if (isSameSchema && isUnedited(json, () => codec.decode(original)))
    return original.subarray(framing?.addedBytes)
  // Content that was set to null is a tombstone. A different schema cannot detect the edit, so a copy keeps its null.
  if (json === 'null' && (use === 'derived' || (use === 'copy' && isSameSchema))) return null
  try {
    if (framing === null) return codec.encode(json, message, original)
    return codec.encode(json, codec.messageOf(framing.framed), original).subarray(framing.addedBytes)
  } catch (error) {
    if (fallback !== null && !(error instanceof EncryptionRequired)) return fallback
    throw new InvalidRecord(encodingFailure(part, error), part)
  }
}
