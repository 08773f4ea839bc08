/** The output formats of `consume`: JSON, and text with the %-placeholders of kcat. */
import type { ConsumerRecord } from '../../../client/client.ts'
import type { Part } from '../../notation/members.ts'
import { UsageError } from './errors.ts'
import { decodeEscapes } from './escapes.ts'

/** A key or a value as its registered schema reads it. */
export interface DecodedPart {
  /** Absent when a header names the schema. */
  readonly schemaId?: number
  readonly json: string
  /** The name of the Protobuf message, unless it is the schema's first. */
  readonly message?: string | undefined
  /** Whether `produce` would make the same bytes of the JSON. */
  isExact(): boolean
}

type StoredRecord = Pick<ConsumerRecord, 'offset' | 'timestamp' | 'key' | 'value' | 'headers'>

export interface ShownRecord extends StoredRecord, Pick<ConsumerRecord, 'topic' | 'partition'> {
  readonly decoded?: { readonly [P in Part]: DecodedPart | null }
}

/** `nullText` stands for a null key, value or header value. */
type Piece = Buffer | ((record: ShownRecord, nullText: Buffer) => Buffer | string | number)

function content(part: Part): Piece {
  return (record, nullText) => record.decoded?.[part]?.json ?? record[part] ?? nullText
}

const placeholders: { readonly [letter: string]: Piece } = {
  '%': Buffer.from('%'),
  v: content('value'),
  s: content('value'),
  S: (record) => record.value?.length ?? -1,
  k: content('key'),
  K: (record) => record.key?.length ?? -1,
  t: (record) => record.topic,
  p: (record) => record.partition,
  o: (record) => record.offset,
  T: (record) => record.timestamp,
  h: ({ headers }, nullText) =>
    Buffer.concat(
      headers.flatMap(({ key, value }, at) => [
        Buffer.from(`${at === 0 ? '' : ','}${key}=`),
        value ?? nullText,
      ]),
    ),
}

/** Appends the formatted record to a list of buffers, which is then written as a whole. */
export type RecordFormatter = (record: ShownRecord, into: Buffer[]) => void

/**
 * @param show converts what a record contains; the text of the format itself is written as it is
 * @throws UsageError naming the invalid part of the format
 */
export function recordFormatter(
  format: string,
  nullText = '',
  show = (bytes: Buffer) => bytes,
): RecordFormatter {
  const pieces = parseFormat(format)
  const nullBytes = Buffer.from(nullText)
  return (record, into) => {
    for (const piece of pieces) {
      const shown = typeof piece === 'function' ? piece(record, nullBytes) : piece
      const bytes = Buffer.isBuffer(shown) ? shown : Buffer.from(String(shown))
      into.push(typeof piece === 'function' ? show(bytes) : bytes)
    }
  }
}

function parseFormat(format: string): Piece[] {
  return [...format.matchAll(/%([\s\S]?)|[^%]+/g)].map(([all, letter]) => {
    if (letter === undefined) return decodeEscapes(all, unknownEscape)
    const part = placeholders[letter]
    if (part !== undefined) return part
    throw new UsageError(`--format: '${all}' is unknown; lograft consume --help lists the placeholders`)
  })
}

function unknownEscape(sequence: string): never {
  throw new UsageError(`--format: '${sequence}' is unknown; lograft consume --help lists the escapes`)
}

/**
 * The line of `consume --json`, from which `produce --input json` restores the record. Bytes that are not valid UTF-8
 * appear as `keyBase64` and `valueBase64`.
 */
export const jsonLine: RecordFormatter = (record, into) => {
  const { topic, partition, offset, timestamp } = record
  const parts = [
    members({ topic, partition, offset, timestamp }),
    partJson(record, 'key'),
    partJson(record, 'value'),
  ]
  into.push(Buffer.from(`{${parts.join(',')},${members({ headers: headersToJson(record) })}}\n`))
}

const members = (object: object): string => JSON.stringify(object).slice(1, -1)

/** Decoded JSON is inserted as text, so that its numbers stay exact. */
function partJson(record: ShownRecord, part: Part): string {
  const decoded = record.decoded?.[part] ?? null
  if (decoded === null) return members(text(part, record[part]))
  const more = {
    [`${part}SchemaId`]: decoded.schemaId,
    [`${part}Message`]: decoded.message,
    [`${part}Base64`]: decoded.isExact() ? undefined : record[part]?.toString('base64'),
  }
  return `"${part}":${decoded.json},${members(more)}`
}

/** Converts a record of a segment, which lacks the topic and the partition. */
export function storedRecordToJson(record: StoredRecord): Record<string, unknown> {
  const { offset, timestamp, key, value } = record
  return { offset, timestamp, ...text('key', key), ...text('value', value), headers: headersToJson(record) }
}

const headersToJson = ({ headers }: StoredRecord): object[] =>
  headers.map(({ key, value }) => ({ name: key, ...text('value', value) }))

function text(name: string, bytes: Buffer | null): Record<string, string | null> {
  if (bytes === null) return { [name]: null }
  const decoded = bytes.toString('utf8')
  return decoded.includes('\ufffd') && !Buffer.from(decoded).equals(bytes)
    ? { [`${name}Base64`]: bytes.toString('base64') }
    : { [name]: decoded }
}
