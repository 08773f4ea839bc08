/** Finds the parts of an event or a value that do not come back from JSON as they were. */
import { stringifyWithBigints } from '../../src/formats/json-numbers.ts'

export interface JsonLoss {
  /** For example 'a Set' or 'NaN'. */
  readonly what: string
  /** What is read back in its place. */
  readonly becomes: string
  /** Whether JSON drops content on which a state is likely to depend. */
  readonly isSevere: boolean
}

/** Bounds the recursion. A serde other than JSON may accept a circular value. */
const depthMax = 200

/** Returns nothing unless `encoded` is the value's JSON, because other serdes may keep such parts. */
export function jsonLosses(value: unknown, encoded: Buffer): JsonLoss[] {
  const losses: JsonLoss[] = []
  try {
    collect(value, 0, losses)
    return losses.length > 0 && encoded.toString().endsWith(stringifyWithBigints(value)) ? losses : []
  } catch {
    // JSON cannot represent the value at all.
    return []
  }
}

function collect(value: unknown, depth: number, losses: JsonLoss[]): void {
  if (typeof value === 'number' && !Number.isFinite(value))
    losses.push({ what: `${value}`, becomes: 'null', isSevere: false })
  if (typeof value !== 'object' || value === null) return
  if (depth > depthMax) throw new RangeError('the value is too deep')
  const type = Object.prototype.toString.call(value).slice('[object '.length, -1)
  const what = `${/^[AEIO]/.test(type) ? 'an' : 'a'} ${type}`
  if (type === 'Date' || ArrayBuffer.isView(value))
    losses.push({ what, becomes: type === 'Date' ? 'a string' : 'an object', isSevere: false })
  else if (typeof Reflect.get(value, 'toJSON') !== 'function') {
    const items: unknown[] = Object.values(value)
    if (type !== 'Object' && type !== 'Array' && JSON.stringify(value) === '{}')
      losses.push({ what, becomes: '{}', isSevere: type !== 'Error' && Reflect.get(value, 'size') !== 0 })
    for (const item of items) collect(item, depth + 1, losses)
  }
}

const longIntegers = /(?<![\d.])\d{16,}/g

/** Whether two texts of one key have different long integers, which become the same numbers. */
export function differOnlyBeforeRounding(one: string, other: string): boolean {
  if (one === other) return false
  const [a = '', b = ''] = [one, other].map((text) =>
    text.replace(longIntegers, (digits) => `${Number(digits)}`),
  )
  // Writers may order the properties differently, and then only the sets of integers can be compared.
  const integersOf = (text: string) => text.match(longIntegers)?.sort().join()
  return a === b || (integersOf(one) !== integersOf(other) && integersOf(a) === integersOf(b))
}
