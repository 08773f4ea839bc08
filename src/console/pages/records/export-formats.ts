/** The files that records are exported to. */
import type { Content, ShownRecord } from './shown-record.ts'

export interface ExportFormat {
  readonly mediaType: string
  readonly head: string
  /**
   * Whether the exported file can be loaded back into a topic (docs/reference/records.md). Such a file preserves every
   * byte, and lists the oldest record first.
   */
  readonly isLoadable: boolean
  line(record: ShownRecord): string
}

/** Decoded JSON is inserted as text, so that its numbers keep their digits. */
function members(name: string, content: Content | null): string {
  if (content === null) return `"${name}":null`
  const { isJson, text, encoding, schemaId, message, base64, truncated } = content
  const more = {
    [`${name}Encoding`]: encoding,
    [`${name}SchemaId`]: schemaId,
    [`${name}Message`]: message,
    [`${name}Base64`]: base64,
    [`${name}Truncated`]: truncated,
  }
  return `"${name}":${isJson && !truncated ? text : JSON.stringify(text)},${JSON.stringify(more).slice(1, -1)}`
}

const headersJson = ({ headers }: ShownRecord): string =>
  `[${headers.map(({ key, value }) => `{"key":${JSON.stringify(key)},${members('value', value)}}`).join(',')}]`

function jsonLine(record: ShownRecord): string {
  const { partition, offset, timestamp, key, value } = record
  const place = JSON.stringify({ partition, offset, timestamp }).slice(1, -1)
  return `{${place},${members('key', key)},${members('value', value)},"headers":${headersJson(record)}}\n`
}

/**
 * Matches where a spreadsheet could find a formula: at the start of a cell, and after a semicolon, tab or line break,
 * because one that expects a different separator ignores the quotes and starts a cell there.
 */
const formulaStart = /(^|[;\t\r\n])(?=(?:[^\S\t\r\n]|")*[=+\-@＝＋－＠])/g

function cell(text: string): string {
  const inert = /^-\d+(\.\d+)?$/.test(text) ? text : text.replace(formulaStart, "$1'")
  return `"${inert.replaceAll('"', '""')}"`
}

function csvLine(record: ShownRecord): string {
  const { partition, offset, timestamp, key, value } = record
  const time = new Date(timestamp)
  const contents = [key, value].flatMap((content) =>
    content === null ? ['', 'null'] : [cell(content.text), content.encoding],
  )
  const cells = [
    partition,
    offset,
    time.getTime() >= 0 ? time.toISOString() : timestamp,
    ...contents,
    cell(headersJson(record)),
  ]
  return `${cells.join(',')}\r\n`
}

/** By file extension. */
export const exportFormats = {
  jsonl: { mediaType: 'application/x-ndjson', head: '', isLoadable: true, line: jsonLine },
  csv: {
    mediaType: 'text/csv',
    // Excel needs the byte order mark to read UTF-8.
    head: '\ufeffpartition,offset,time,key,keyEncoding,value,valueEncoding,headers\r\n',
    isLoadable: false,
    line: csvLine,
  },
} as const satisfies Record<string, ExportFormat>
