/** Splits a JSON or NDJSON body into its records, and finds their lines for error messages. */

import { messageOf } from '../../../../base/errors.ts'
import { RecordLines, splitRecords } from '../../../notation/split-records.ts'
import type { Json } from '../../../registry/json-text.ts'
import { RecordFault } from '../record-fault.ts'

const recordsMax = 10_000

export interface BodyRecords {
  readonly records: readonly Json[]
  /** The line on which a record begins. */
  lineOf(index: number): Promise<number | undefined>
}

/** @throws RecordFault */
export async function bodyRecords(text: string, isNdjson: boolean): Promise<BodyRecords> {
  const body = isNdjson || text.trim() === '' ? ofLines(text) : await ofDocument(text)
  if (body.records.length === 0) throw new RecordFault('the body has no record')
  if (body.records.length > recordsMax)
    throw new RecordFault(`the body has more than ${recordsMax} records: send them in several requests`)
  return body
}

function ofLines(text: string): BodyRecords {
  const found: { json: Json; line: number }[] = []
  const reader = new RecordLines()
  let line = 0
  const add = (records: readonly Json[]): void => {
    for (const json of records.slice(0, recordsMax + 1)) found.push({ json, line })
  }
  try {
    for (const source of text.split(text.includes('\n') ? '\n' : '\r')) {
      line++
      add(reader.push(source))
      if (found.length > recordsMax) break
    }
    add(reader.end())
  } catch (error) {
    throw notJson(line, error)
  }
  return { records: found.map(({ json }) => json), lineOf: async (index) => found[index]?.line }
}

async function ofDocument(text: string): Promise<BodyRecords> {
  try {
    return {
      records: splitRecords(text),
      lineOf: async (index) => (await outline(text, /^\s*\[/.test(text) ? 1 : 0)).lines[index],
    }
  } catch (error) {
    const isNdjson = /^\s*\{.*\}\s*\n\s*\{/.test(text)
    const advice = isNdjson ? '; for one record per line, send Content-Type: application/x-ndjson' : ''
    throw notJson((await outline(text, 0)).errorLine, error, advice)
  }
}

function notJson(line: number | undefined, error: unknown, advice = ''): RecordFault {
  const what = line === undefined ? 'the body' : `line ${line}`
  return new RecordFault(messageOf(error).replace(/^it\b/, what) + advice, { line })
}

/** The lines of the values at `depth`, and that of the first error. JSON.parse tells neither. */
async function outline(text: string, depth: number): Promise<{ lines: number[]; errorLine?: number }> {
  const { visit } = await import('jsonc-parser')
  const found: { lines: number[]; errorLine?: number } = { lines: [] }
  let level = 0
  const value = (line: number): void => void (level === depth && found.lines.push(line + 1))
  const begin = (_offset: number, _length: number, line: number): void => {
    value(line)
    level++
  }
  const end = (): void => void level--
  try {
    visit(
      text,
      {
        onObjectBegin: begin,
        onArrayBegin: begin,
        onObjectEnd: end,
        onArrayEnd: end,
        onLiteralValue: (_value, _offset, _length, line) => value(line),
        onError: (_error, _offset, _length, line) => {
          found.errorLine ??= line + 1
        },
      },
      { disallowComments: true },
    )
  } catch {
    // Deep nesting has exhausted the stack, so the later lines stay unknown.
  }
  return found
}
