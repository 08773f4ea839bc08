/** Finds the records in JSON text, for `parseJsonRecord`. */
import { InvalidJson, JsonSpan } from '../registry/json-span.ts'
import { InvalidRecord } from './members.ts'

/**
 * Splits a record, a list of records, or a page of the HTTP API. The whole text is validated first.
 * @throws InvalidRecord, whose cause is an InvalidJson
 */
export function splitRecords(text: string): Iterable<JsonSpan> {
  const json = spanOf(text)
  let list = json
  let isPage = false
  for (const [name, value] of json.isObject ? json.members() : []) {
    if (name === 'records') list = value
    if (name === 'next') isPage = value.text.startsWith('"')
  }
  return list.isList && (isPage || list === json) ? list.items() : [json]
}

function spanOf(text: string): JsonSpan {
  try {
    return JsonSpan.of(text)
  } catch (cause) {
    if (!(cause instanceof InvalidJson)) throw cause
    const reason = cause.message.replace(/ \(line \d+ column \d+\)/, '')
    throw new InvalidRecord(`it is not valid JSON: ${reason}`, undefined, { cause })
  }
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
  push(line: string): Iterable<JsonSpan> {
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
  end(): Iterable<JsonSpan> {
    const open = this.#open
    this.#open = null
    return open === null ? [] : splitRecords(open.text)
  }
}
