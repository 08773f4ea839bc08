/** Splits a JSON or NDJSON body into its records, and finds their lines for error messages. */

import { messageOf } from '../../../base/errors.ts'
import { RecordFault } from '../../../notation/record-fault.ts'
import { RecordLines, splitRecords } from '../../../notation/split-records.ts'
import { InvalidJson, type JsonSpan } from '../../../registry/json-span.ts'

const recordsMax = 10_000

export interface BodyRecords {
  readonly records: readonly JsonSpan[]
  /** The line on which a record begins. */
  lineOf(index: number): number | undefined
}

/** @throws RecordFault */
export function bodyRecords(text: string, isNdjson: boolean): BodyRecords {
  const body = isNdjson || text.trim() === '' ? ofLines(text) : ofDocument(text)
  if (body.records.length === 0) throw new RecordFault('the body has no record')
  if (body.records.length > recordsMax)
    throw new RecordFault(`the body has more than ${recordsMax} records: send them in several requests`)
  return body
}

function ofLines(text: string): BodyRecords {
  const found: { json: JsonSpan; line: number }[] = []
  const reader = new RecordLines()
  let line = 0
  const add = (records: Iterable<JsonSpan>): void => {
    for (const json of limited(records)) found.push({ json, line })
  }
  try {
    for (const source of linesOf(text)) {
      line++
      add(reader.push(source))
      if (found.length > recordsMax) break
    }
    add(reader.end())
  } catch (error) {
    throw notJson(line, error)
  }
  return { records: found.map(({ json }) => json), lineOf: (index) => found[index]?.line }
}

/** Yields the lines one at a time instead of splitting, because a body may have millions of empty lines. */
function* linesOf(text: string): Generator<string> {
  const separator = text.includes('\n') ? '\n' : '\r'
  let start = 0
  for (let end = text.indexOf(separator); end >= 0; end = text.indexOf(separator, start)) {
    yield text.slice(start, end)
    start = end + 1
  }
  yield text.slice(start)
}

function ofDocument(text: string): BodyRecords {
  try {
    const records = limited(splitRecords(text))
    return { records, lineOf: (index) => records[index] && lineAt(text, records[index].start) }
  } catch (error) {
    const isNdjson = /^\s*\{.*\}[^\S\n]*\n\s*\{/.test(text)
    const advice = isNdjson ? '; for one record per line, send Content-Type: application/x-ndjson' : ''
    const { cause } = error as Error
    throw notJson(cause instanceof InvalidJson ? lineAt(text, cause.position) : undefined, error, advice)
  }
}

/** Stops at the first record that is too many. */
function limited(records: Iterable<JsonSpan>): JsonSpan[] {
  const taken: JsonSpan[] = []
  for (const record of records) if (taken.push(record) > recordsMax) break
  return taken
}

function notJson(line: number | undefined, error: unknown, advice = ''): RecordFault {
  const what = line === undefined ? 'the body' : `line ${line}`
  return new RecordFault(messageOf(error).replace(/^it\b/, what) + advice, { line })
}

function lineAt(text: string, position: number): number {
  const lineBreak = /\r\n?|\n/g
  let line = 1
  while (lineBreak.test(text) && lineBreak.lastIndex <= position) line++
  return line
}
