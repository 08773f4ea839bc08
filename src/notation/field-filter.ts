/** Parses the parameter `filter`, such as `value.customer.city = "New York" and value.cents > 500`. */
import { RecordFault } from './record-fault.ts'

export type Operator = '=' | '!=' | '~' | '<' | '<=' | '>' | '>='

export interface FilterTerm {
  readonly part: 'key' | 'value' | 'header'
  /** Property names and array indexes. For a header, the pieces of its name between the dots. */
  readonly path: readonly string[]
  readonly operator: Operator
  /** null for the word null without quotes. */
  readonly operand: string | null
}

const quoted = String.raw`"(?:[^"\\]|\\.)*"`
const segment = String.raw`\.(?:${quoted}|[^\s."=!~<>[\]]+)`
const termPattern = new RegExp(
  String.raw`^(key|value|header)((?:${segment})*)\s*(!=|<=|>=|[=~<>])\s*(${quoted}|[^\s"'=~<>][^\s"]*)(?:\s+(?:(?:and|AND)\s+)?|$)`,
)

/** @throws RecordFault that quotes the invalid term */
export function parseFilter(filter: string): FilterTerm[] {
  const terms: FilterTerm[] = []
  for (let rest = filter.trim(); rest !== '';) {
    const [term, part, path = '', operator, operand = ''] = termPattern.exec(rest) ?? []
    if (term === undefined || (part === 'header' && path === '')) throw invalid(rest)
    terms.push({
      part: part as FilterTerm['part'],
      path: (path.match(new RegExp(segment, 'g')) ?? []).map((name) => unquoted(name.slice(1))),
      operator: operator as Operator,
      operand: operand === 'null' && (operator === '=' || operator === '!=') ? null : unquoted(operand),
    })
    rest = rest.slice(term.length)
  }
  return terms
}

function unquoted(text: string): string {
  try {
    return text.startsWith('"') ? JSON.parse(text) : text
  } catch {
    throw invalid(text)
  }
}

const invalid = (rest: string): RecordFault =>
  new RecordFault(
    `the filter is invalid at '${rest.slice(0, 60)}': a term is key, value, value.FIELD or header.NAME, ` +
      `then one of = != ~ < <= > >=, then a word or a "JSON string"; terms are joined by 'and'`,
  )
