/** Finds the parts of an event or a value that do not come back from JSON as they were. */

export interface JsonLoss {
  /** For example 'a Set' or 'NaN'. */
  readonly what: string
  /** What is read back in its place; null if JSON empties it. */
  readonly becomes: string | null
}

/** Bounds the recursion. A serde other than JSON may accept a circular value. */
const depthMax = 200

/** Returns nothing unless `encoded` is the value's JSON, because other serdes may keep such parts. */
export function jsonLosses(value: unknown, encoded: Buffer): JsonLoss[] {
  const losses: JsonLoss[] = []
  try {
    collect(value, 0, losses)
    return losses.length > 0 && encoded.toString().endsWith(JSON.stringify(value)) ? losses : []
  } catch {
    // JSON cannot represent the value at all.
    return []
  }
}

function collect(value: unknown, depth: number, losses: JsonLoss[]): void {
  if (typeof value === 'number' && !Number.isFinite(value)) losses.push({ what: `${value}`, becomes: 'null' })
  if (typeof value !== 'object' || value === null) return
  if (depth > depthMax) throw new RangeError('the value is too deep')
  const type = Object.prototype.toString.call(value).slice('[object '.length, -1)
  if (type === 'Date' || ArrayBuffer.isView(value))
    losses.push({ what: `a ${type}`, becomes: type === 'Date' ? 'a string' : 'an object' })
  else if (typeof Reflect.get(value, 'toJSON') !== 'function') {
    const items: unknown[] = Object.values(value)
    if (type !== 'Object' && type !== 'Array' && JSON.stringify(value) === '{}')
      losses.push({ what: `a ${type}`, becomes: null })
    for (const item of items) collect(item, depth + 1, losses)
  }
}
