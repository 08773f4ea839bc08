/**
 * Records as the console shows them. A decoded value is extracted from the text of the response, because `JSON.parse`
 * would round its numbers.
 */
import { findNodeAtLocation, type JSONPath, type Node, parseTree } from 'jsonc-parser'
import type { ResponseFrom } from '../../api/call.ts'

export const pageRoute = 'GET /api/topics/:topic/records/page'
type SentPage = ResponseFrom<typeof pageRoute>
type SentRecord = SentPage['records'][number]
type Details = NonNullable<NonNullable<SentRecord['details']>['value']>
export type DeadLetter = NonNullable<NonNullable<SentRecord['details']>['deadLetter']>

/** A key, a value, or the value of a header. */
export interface Content extends Details {
  readonly text: string
  readonly isJson: boolean
  /** The bytes, where the text may not restore them. */
  readonly base64?: string | undefined
  /** The Protobuf message, unless it is the first. */
  readonly message?: string | undefined
}

export interface ShownRecord extends Pick<SentRecord, 'partition' | 'offset' | 'timestamp'> {
  readonly key: Content | null
  readonly value: Content | null
  readonly headers: readonly { readonly key: string; readonly value: Content | null }[]
  readonly deadLetter: DeadLetter | null
}

export interface ShownPage extends Omit<SentPage, 'records'> {
  readonly records: readonly ShownRecord[]
}

/** @param fatal throws for invalid UTF-8, which otherwise becomes U+FFFD */
function decodeText(base64: string, fatal: boolean): string {
  const bytes = Uint8Array.from(atob(base64), (character) => character.charCodeAt(0))
  return new TextDecoder('utf-8', { fatal, ignoreBOM: true }).decode(bytes)
}

function shown(record: SentRecord, source: string, root: Node | undefined): ShownRecord {
  const contentAt = (
    path: JSONPath,
    details: Details | null | undefined,
    base64?: string,
    message?: string,
  ): Content | null => {
    const node = root && findNodeAtLocation(root, path)
    if (details === null || details === undefined) return null
    // The response has no text for bytes that are not UTF-8.
    if (node === undefined)
      return { ...details, text: decodeText(base64 ?? '', false), isJson: false, base64, message }
    const isJson = details.encoding === 'json' || details.encoding === 'schema'
    // A truncated value is a string with the start of its text.
    const text =
      isJson && !details.truncated ? source.slice(node.offset, node.offset + node.length) : String(node.value)
    return { ...details, text, isJson, base64, message }
  }
  const { partition, offset, timestamp, headers, details } = record
  return {
    partition,
    offset,
    timestamp,
    key: contentAt(['key'], details?.key, record.keyBase64, record.keyMessage),
    value: contentAt(['value'], details?.value, record.valueBase64, record.valueMessage),
    headers: headers.map(({ key, valueBase64 }, at) => ({
      key,
      value: contentAt(['headers', at, 'value'], details?.headers[at], valueBase64),
    })),
    deadLetter: details?.deadLetter ?? null,
  }
}

export const parseRecord = (source: string): ShownRecord =>
  shown(JSON.parse(source), source, parseTree(source))

export function parsePage(source: string): ShownPage {
  const page: SentPage = JSON.parse(source)
  const root = parseTree(source)
  const nodes = (root && findNodeAtLocation(root, ['records'])?.children) ?? []
  return { ...page, records: page.records.map((record, at) => shown(record, source, nodes[at])) }
}

/**
 * What the clipboard gets. Text and JSON are copied as they are stored, which the response may have altered: it has no
 * line breaks in JSON, and no invalid UTF-8. A clipboard holds only text, so the latter is copied as Base64.
 */
export function clipboardText({ encoding, text, base64 }: Content): { text: string; isBase64: boolean } {
  if (base64 === undefined || (encoding !== 'text' && encoding !== 'json')) return { text, isBase64: false }
  try {
    return { text: decodeText(base64, true), isBase64: false }
  } catch {
    return { text: base64, isBase64: true }
  }
}

export const recordId = ({ partition, offset }: Pick<ShownRecord, 'partition' | 'offset'>): string =>
  `${partition}-${offset}`
