/**
 * Writes stored records as JSON. What cannot be decoded as requested is written as text, so that one odd record hides
 * no others.
 */

import { isUtf8 } from 'node:buffer'
import { StringDecoder } from 'node:string_decoder'
import { stripVTControlCharacters } from 'node:util'
import { deadLetterErrorOf, deadLetterOf, framingOf, hasOnlyHeaders } from '../../client/internal.ts'
import { messageOf } from '../base/errors.ts'
import type { RecordView } from '../records/records.ts'
import { isCompact } from '../registry/json-span.ts'
import type { ValueCodec } from '../registry/value-codec.ts'
import { matchesFilter, type Undecided } from './filter-match.ts'
import { depthMax, isTooDeep } from './json-depth.ts'
import type { Part } from './members.ts'
import {
  type ReadEncoding,
  type RecordFormat,
  type SchemaName,
  schemaNameOf,
  type TopicSubjects,
} from './read-format.ts'
import { SchemaCheck } from './schema-check.ts'

export interface Decoder {
  readonly schemaId: number
  readonly schemaType: string
  /** The codec, or a string that says why there is none. */
  readonly codec: ValueCodec | string
}

/** The HTTP API declares and documents these members. */
interface FieldDetails {
  readonly encoding: Exclude<ReadEncoding, 'auto'>
  readonly bytes: number
  readonly schemaId?: number
  readonly schemaType?: string
  readonly truncated?: boolean
  readonly error?: string
  readonly mismatch?: string
}

/** `text` is JSON for the encodings json and schema. With json, `parsed` is its value. */
type Field = FieldDetails & {
  readonly text: string
  readonly message?: string | undefined
  readonly parsed?: unknown
}
type Searchable = Pick<Field, 'encoding' | 'text'>

/** Characters that text does not have, but binary data that is valid UTF-8 usually does. */
const controlCharacter = /[^\P{Cc}\t\n\r]/u

export class RecordRenderer {
  /** The schemas that records have named and that are not in `decoders`. */
  readonly missingSchemas = new Set<SchemaName>()
  readonly #format: RecordFormat
  readonly #decoders: ReadonlyMap<SchemaName, Decoder | string>
  /** The search text without whitespace around JSON's punctuation; null if it has no such punctuation. */
  readonly #jsonSearch: string | null
  readonly #check: SchemaCheck

  constructor(
    format: RecordFormat,
    decoders: ReadonlyMap<SchemaName, Decoder | string>,
    subjects: TopicSubjects,
  ) {
    this.#check = new SchemaCheck(subjects, (name) => {
      const decoder = this.#decoderOf(name)
      return typeof decoder === 'object' && typeof decoder.codec === 'object' ? decoder.codec : null
    })
    this.#format = format
    this.#decoders = decoders
    const { search = '' } = format
    this.#jsonSearch = /[,:[\]{}]/.test(search) ? withoutLayout(search) : null
  }

  matches(record: RecordView): boolean | Undecided {
    return this.#matchesSearch(record) && this.#matchesFilter(record)
  }

  /** Fields are found in whatever encoding the record is returned. Only integers cannot be detected. */
  #matchesFilter(record: RecordView): boolean | Undecided {
    const format = this.#format
    if (format.filter.length === 0) return true
    const encodingOf = (part: 'key' | 'value' | 'header') => (format[part] === 'integer' ? 'integer' : 'auto')
    return matchesFilter(format.filter, {
      content: (side) => {
        const named = this.#bySchema(record, side, encodingOf(side))
        const field = named ?? plain(record[side], encodingOf(side))
        if (field === null) return null
        const { text, encoding } = field
        const isJson = encoding === 'json' || encoding === 'schema'
        return { text, isJson, isBinary: encoding === 'base64', schemaError: named?.error }
      },
      headers: (name) =>
        record.headers
          .filter(({ key }) => key === name)
          .map(({ value }) => plain(value, encodingOf('header'))?.text ?? null),
    })
  }

  #matchesSearch(record: RecordView): boolean {
    const { search, searchIn, header } = this.#format
    if (search === undefined) return true
    const has = (part: Searchable | null): boolean => {
      if (part === null) return false
      const text = part.text.toLowerCase()
      if (text.includes(search)) return true
      const isJson = part.encoding === 'json' || part.encoding === 'schema'
      return isJson && this.#jsonSearch !== null && withoutLayout(text).includes(this.#jsonSearch)
    }
    const covers = (part: string): boolean => searchIn === 'all' || searchIn === part
    const isIn = (side: 'key' | 'value'): boolean =>
      covers(side) && has(this.#bySchema(record, side) ?? searchable(record[side], this.#format[side]))
    return (
      isIn('key') ||
      isIn('value') ||
      (covers('headers') &&
        record.headers.some(
          ({ key, value }) => has({ encoding: 'text', text: key }) || has(searchable(value, header)),
        ))
    )
  }

  render(partition: number, record: RecordView, leaderEpoch: number): string {
    const format = this.#format
    const side = (name: 'key' | 'value') => {
      const field = this.#truncated(this.#bySchema(record, name) ?? plain(record[name], format[name]))
      const mismatch = this.#check.mismatch(record, name)
      return field === null || mismatch === null ? field : { ...field, mismatch }
    }
    const [key, value] = [side('key'), side('value')]
    const fields = record.headers.map((header) => this.#truncated(plain(header.value, format.header)))
    // An encoding that all headers share is stated once, so that they keep the shape that every broker accepts.
    const shared =
      fields.length > 0 && (format.header === 'base64' || format.header === 'hex') ? format.header : null
    const headers = record.headers.map((header, at) => {
      const field = fields[at] ?? null
      const more =
        shared === null || field?.truncated
          ? restoringMembers('value', field, header.value, format.header)
          : ''
      return `{"key":${JSON.stringify(header.key)}${contentMember('value', field, header.value)}${more}}`
    })
    const details = format.details
      ? `,"details":${JSON.stringify({
          key: detailsOf(key),
          value: detailsOf(value),
          headers: fields.map(detailsOf),
          deadLetter: deadLetterDetails(record),
        })}`
      : ''
    return (
      `{"partition":${partition},"offset":${record.offset},"timestamp":${record.timestamp}` +
      (format.withLeaderEpoch === true ? `,"leaderEpoch":${leaderEpoch}` : '') +
      contentMember('key', key, record.key) +
      contentMember('value', value, record.value) +
      `,"headers":[${headers.join(',')}]${details}` +
      restoringMembers('key', key, record.key, format.key) +
      restoringMembers('value', value, record.value, format.value) +
      (shared === null ? '}' : `,"headerEncoding":"${shared}"}`)
    )
  }

  /** Decodes a key or value by its schema; null when the format asks for none or the record names none. */
  #bySchema(record: RecordView, side: 'key' | 'value', encoding = this.#format[side]): Field | null {
    const bytes = record[side]
    if (bytes === null || (encoding !== 'schema' && encoding !== 'auto')) return null
    const named = framingOf(side, bytes, record.headers)
    if (named === null) return null
    const failed = (error: string): Field => ({ ...decoded(bytes, encoding), error })
    const decoder = this.#decoderOf(schemaNameOf(side, named.schema))
    // With `auto`, id 0 means no schema: ids begin at 1, and a small 64-bit integer also starts with five zeros.
    if (typeof decoder !== 'object')
      return encoding === 'auto' && named.schema === 0
        ? null
        : failed(decoder ?? `schema ${named.schema} cannot be used`)
    const { schemaId, schemaType, codec } = decoder
    if (typeof codec === 'string') return failed(`schema ${schemaId} cannot be used: ${codec}`)
    try {
      const text = codec.decode(named.framed)
      if (text.length > 2 * depthMax && isTooDeep(JSON.parse(text))) return failed(tooDeep)
      return {
        encoding: 'schema',
        bytes: bytes.length,
        schemaId,
        schemaType,
        text,
        message: codec.messageOf(named.framed),
      }
    } catch (error) {
      // The bytes may not be serialized with a schema at all, and only happen to begin with a zero.
      return failed(`schema ${schemaId} does not fit: ${messageOf(error)}`)
    }
  }

  #decoderOf(name: SchemaName): Decoder | string | undefined {
    const decoder = this.#decoders.get(name)
    if (decoder === undefined) this.missingSchemas.add(name)
    return decoder
  }

  #truncated(field: Field | null): Field | null {
    const { maxValueBytes } = this.#format
    if (field === null || maxValueBytes === undefined || Buffer.byteLength(field.text) <= maxValueBytes)
      return field
    // `StringDecoder` drops a character that the cut has split.
    const start = Buffer.from(field.text.slice(0, maxValueBytes + 1)).subarray(0, maxValueBytes)
    return { ...field, text: new StringDecoder().write(start), truncated: true }
  }
}

const tooDeep = `nested deeper than ${depthMax} levels`

const plain = (bytes: Buffer | null, encoding: ReadEncoding): Field | null =>
  bytes === null ? null : decoded(bytes, encoding)

/** Removes white space next to JSON's punctuation. The second lookbehind keeps long runs of it linear. */
const withoutLayout = (text: string): string => text.replace(/(?<=[,:[{])\s+|(?<!\s)\s+(?=[,:\]}])/g, '')

const startOfJson = /^\s*[[{]/

/** Returns the text to search in. JSON is parsed only if it has escapes, which could hide a match. */
function searchable(bytes: Buffer | null, encoding: ReadEncoding): Searchable | null {
  if (bytes === null) return null
  if (encoding === 'base64' || encoding === 'hex' || encoding === 'integer') return decoded(bytes, encoding)
  const text = bytes.toString()
  // Such bytes are shown as base64, but may hold text, such as a line of a log with color codes.
  if (
    encoding === 'auto' &&
    (controlCharacter.test(text) || !isUtf8(bytes)) &&
    decoded(bytes, encoding).encoding === 'base64'
  )
    return {
      encoding: 'text',
      text: [text, stripVTControlCharacters(text), bytes.toString('base64')].join('\n'),
    }
  const isJson = encoding === 'json' || (encoding === 'auto' && startOfJson.test(text))
  const part = { encoding: isJson ? 'json' : 'text', text } as const
  if ((encoding !== 'json' && encoding !== 'auto') || !text.includes('\\')) return part
  try {
    return { ...part, text: `${text}\n${JSON.stringify(JSON.parse(text))}` }
  } catch {
    return part
  }
}

function decoded(bytes: Buffer, encoding: ReadEncoding): Field {
  const field = (used: Field['encoding'], text: string, error?: string): Field => ({
    encoding: used,
    bytes: bytes.length,
    text,
    ...(error !== undefined && { error }),
  })
  const base64 = () => field('base64', bytes.toString('base64'))
  if (encoding === 'base64') return base64()
  if (encoding === 'hex') return field('hex', bytes.toString('hex'))
  const text = bytes.toString()
  if (encoding === 'integer') {
    if (![2, 4, 8].includes(bytes.length)) return field('text', text, 'not an integer of 2, 4 or 8 bytes')
    return field(
      'integer',
      `${bytes.length === 8 ? bytes.readBigInt64BE() : bytes.readIntBE(0, bytes.length)}`,
    )
  }
  if (!isUtf8(bytes))
    return encoding === 'auto' ? base64() : field('text', text, 'not UTF-8: read it as base64')
  if (encoding === 'json' || (encoding === 'auto' && startOfJson.test(text))) {
    try {
      const parsed: unknown = JSON.parse(text)
      if (text.length > 2 * depthMax && isTooDeep(parsed)) return field('text', text, tooDeep)
      // Return the stored text, to keep its digits, order and duplicate names. Line breaks occur only between tokens.
      return { encoding: 'json', bytes: bytes.length, text: text.replace(/[\r\n]+/g, ''), parsed }
    } catch {
      if (encoding === 'json') return field('text', text, 'not JSON')
    }
  }
  return encoding === 'auto' && controlCharacter.test(text) ? base64() : field('text', text)
}

/**
 * Returns the extra JSON properties, such as `valueEncoding`, that a reader needs to recover the exact bytes of a key
 * or value (docs/reference/records.md). The text is empty or starts with a comma.
 */
function restoringMembers(
  part: Part,
  field: Field | null,
  bytes: Buffer | null,
  asked: ReadEncoding,
): string {
  if (field === null || bytes === null) return ''
  if (field.truncated === true) return `,"${part}Truncated":true`
  const { encoding, text, schemaId, message } = field
  const isExact = restoresBytes(field, bytes)
  const isEvident = encoding === 'text' ? asked !== 'json' : encoding === 'json' && !text.startsWith('"')
  if (isExact && isEvident) return ''
  return (
    `,"${part}Encoding":"${encoding}"` +
    (schemaId === undefined ? '' : `,"${part}SchemaId":${schemaId}`) +
    (message === undefined ? '' : `,"${part}Message":${JSON.stringify(message)}`) +
    (isExact ? '' : `,"${part}Base64":"${bytes.toString('base64')}"`)
  )
}

/** A value with a schema is not serialized again to find out, because its validation may take long. */
function restoresBytes({ encoding, text, parsed }: Field, bytes: Buffer): boolean {
  if (encoding === 'text') return !text.includes('\ufffd') || isUtf8(bytes)
  // JSON is shorter than its bytes if it has lost line breaks.
  if (encoding === 'json')
    return text !== 'null' && Buffer.byteLength(text) === bytes.length && isCompact(text, parsed)
  return encoding === 'base64' || encoding === 'hex'
}

/**
 * Returns a comma and the property `key` or `value`. Bytes that are not UTF-8 have only their base64, because U+FFFD in
 * their text would make different keys look equal.
 */
function contentMember(part: Part, field: Field | null, bytes: Buffer | null): string {
  if (field === null || bytes === null) return `,"${part}":null`
  const { encoding, text, truncated = false } = field
  if (encoding === 'text' && !truncated && !restoresBytes(field, bytes)) return ''
  const isJson = (encoding === 'json' || encoding === 'schema') && !truncated
  return `,"${part}":${isJson ? text : JSON.stringify(text)}`
}

function detailsOf(field: Field | null): FieldDetails | null {
  if (field === null) return null
  const { text: _text, message: _message, parsed: _parsed, ...details } = field
  return details
}

function deadLetterDetails(record: RecordView) {
  const { headers } = record
  const letter = deadLetterOf(headers)
  if (letter === null) return undefined
  return {
    ...letter,
    error: deadLetterErrorOf(headers),
    ...(hasOnlyHeaders(record) && { headersOnly: true }),
  }
}
