/** Finds the records in JSON text, for `parseJsonRecord`. */
import { messageOf } from '../../base/errors.ts'
import { type Json, parseMarked } from '../registry/json-text.ts'
import { InvalidRecord, isJsonRecord } from './members.ts'

/** Parses a record, a list of records, or a page of the HTTP API. @throws InvalidRecord */
export function splitRecords(text: string): readonly Json[] {
  try {
    const records = recordsIn(JSON.parse(text))
    // Keeping the digits of numbers costs a second pass, which most records do not need.
    return records.some(mayHoldNumbers) ? recordsIn(parseMarked(text)) : records
  } catch (error) {
    throw new InvalidRecord(
      `it is not valid JSON: ${messageOf(error).replace(/ \(line \d+ column \d+\)/, '')}`,
    )
  }
}

function recordsIn(json: Json): readonly Json[] {
  const isPage = isJsonRecord(json) && typeof json.next === 'string'
  const list = isPage ? json.records : json
  return Array.isArray(list) ? list : [json]
}

function mayHoldNumbers(record: Json): boolean {
  if (!isJsonRecord(record)) return false
  const { key, value, headers } = record
  const ofHeaders: unknown[] = Array.isArray(headers)
    ? headers.map((header: Json) => (isJsonRecord(header) ? header.value : null))
    : Object.values(isJsonRecord(headers) ? headers : {})
  return [key, value, ...ofHeaders].some((content) => typeof (content ?? '') !== 'string')
}

const indentedLengthMax = 64 * 1024 * 1024
const closingBrackets = new Map([
  ['{', '}'],
  ['[', ']'],
])

/** Reads JSON lines. A value may also span lines as jq indents it, with its outer brackets on lines of their own. */
export class RecordLines {
  #open: { text: string; readonly closing: string } | null = null

  /** Returns the records that this line completes. @throws InvalidRecord */
  push(line: string): readonly Json[] {
    const open = this.#open
    if (open === null) {
      // This also removes the byte-order mark of a file that was appended to another.
      const text = line.trim()
      const closing = closingBrackets.get(text)
      if (closing === undefined) return text === '' ? [] : splitRecords(text)
      this.#open = { text, closing }
      return []
    }
    open.text += `\n${line}`
    if (open.text.length > indentedLengthMax)
      throw new InvalidRecord('indented JSON may have at most 64 MiB: write one record on each line')
    return line.trimEnd() === open.closing ? this.end() : []
  }

  /** Returns the records of a value that is still open at the end of the input. @throws InvalidRecord */
  end(): readonly Json[] {
    const open = this.#open
    this.#open = null
    return open === null ? [] : splitRecords(open.text)
  }
}
