/** Decides whether a record satisfies the terms of a filter. */
import { parseWithBigints } from '../registry/json-text.ts'
import type { FilterTerm, Operator } from './field-filter.ts'

export interface DecodedText {
  readonly text: string
  readonly isJson: boolean
  readonly isBinary: boolean
  /** Why it could not be decoded by the schema that it names. */
  readonly schemaError: string | undefined
}

/** The record may match, but a term cannot read this part of it. */
export interface Undecided {
  readonly part: 'key' | 'value'
  readonly reason: string
}

/** The parts of a record, which are decoded only when a term names them. */
export interface FilteredRecord {
  content(side: 'key' | 'value'): DecodedText | null
  headers(name: string): (string | null)[]
}

export function matchesFilter(terms: readonly FilterTerm[], record: FilteredRecord): boolean | Undecided {
  const parts: Partial<Record<'key' | 'value', { content: DecodedText | null; json: unknown }>> = {}
  const partOf = (part: 'key' | 'value') => {
    if (parts[part] !== undefined) return parts[part]
    const content = record.content(part)
    parts[part] = { content, json: jsonOf(content) }
    return parts[part]
  }
  let undecided: Undecided | undefined
  const isMatch = terms.every((term) => {
    const { part, path, operator, operand } = term
    const reason = part === 'header' ? undefined : whyUnreadable(partOf(part).content, term)
    if (part !== 'header' && reason !== undefined) {
      undecided ??= { part, reason }
      return true
    }
    const fields = part === 'header' ? record.headers(path.join('.')) : valuesAt(partOf(part).json, path)
    const isFound =
      operand === null
        ? fields.length === 0 || fields.includes(null)
        : fields.some((field) => field !== null && satisfies(field, operator, operand))
    return operator === '!=' ? !isFound : isFound
  })
  return isMatch && (undecided ?? true)
}

/** Returns undefined if the term can be evaluated. A comparison of the whole key or value with null needs no decoding. */
function whyUnreadable(content: DecodedText | null, { path, operand }: FilterTerm): string | undefined {
  if (content === null || (path.length === 0 && operand === null)) return undefined
  return (
    content.schemaError ??
    (content.isBinary && path.length > 0 ? 'it is binary, and names no schema' : undefined)
  )
}

function jsonOf(content: DecodedText | null): unknown {
  if (content === null) return null
  return content.isJson ? parseWithBigints(content.text) : content.text
}

/** An array stands for each of its items, unless the path has an index. */
function valuesAt(json: unknown, path: readonly string[]): unknown[] {
  const [name, ...rest] = path
  if (Array.isArray(json) && !/^\d+$/.test(name ?? '')) return json.flatMap((item) => valuesAt(item, path))
  if (name === undefined) return [json]
  if (typeof json !== 'object' || json === null || !Object.hasOwn(json, name)) return []
  return valuesAt((json as Record<string, unknown>)[name], rest)
}

/** For `!=` it tests equality, because that operator negates the result for all items of an array together. */
function satisfies(field: unknown, operator: Operator, operand: string): boolean {
  if (typeof field === 'object')
    return (
      operator === '~' &&
      field !== null &&
      Object.values(field).some((inner) => satisfies(inner, '~', operand))
    )
  const text = `${field as string | number | bigint | boolean}`
  if (operator === '~') return text.toLowerCase().includes(operand.toLowerCase())
  const order = compare(text, operand)
  if (operator === '=' || operator === '!=') return typeof field === 'string' ? text === operand : order === 0
  return (order === 0 && operator.endsWith('=')) || order === (operator.startsWith('<') ? -1 : 1)
}

/** Numbers in strings count as numbers, because decoded longs and decimals are strings. null means no order. */
function compare(field: string, operand: string): number | null {
  const [a, b] = [comparable(field), comparable(operand)]
  if ((typeof a === 'string') !== (typeof b === 'string')) return null
  return Number(a > b) - Number(a < b)
}

function comparable(text: string): string | number | bigint {
  if (/^-?\d{16,100}$/.test(text)) return BigInt(text)
  return /^-?\d+(\.\d+)?(e[+-]?\d+)?$/i.test(text) ? Number(text) : text
}
