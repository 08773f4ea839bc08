/**
 * The text in which a table keeps each state, both in memory and in snapshots. The application only ever gets copies,
 * so its mutations are harmless, and a restored state cannot differ from the one that was saved.
 *
 * A value that JSON preserves is plain JSON. Any other is '!' and JSON in which every array is `[TYPE, ...CONTENT]`.
 * Snapshots contain this format, so it must not change.
 */
import { InvalidArgument } from '../base/errors.ts'
import { hasNamedProperties } from '../base/hidden-content.ts'

/** Bounds the recursion, which a circular value would never leave. */
const depthMax = 200

/** @throws InvalidArgument if decoding would not give the value back */
export function toText(value: unknown): string {
  return isJson(value, 0) ? JSON.stringify(value) : `!${JSON.stringify(tag(value, 0, false))}`
}

/** Like `toText`, but the result does not depend on the order of properties. */
export function toCanonicalText(value: unknown): string {
  return `!${JSON.stringify(tag(value, 0, true))}`
}

export function fromText(text: string): unknown {
  return text.startsWith('!') ? untag(JSON.parse(text.slice(1))) : JSON.parse(text)
}

/** Classes are compared by name, because jest gives a test different built-in classes than Node's modules have. */
function classOf(value: object): string {
  const prototype = Object.getPrototypeOf(value) as object | null
  if (prototype === null) return ''
  return Object.hasOwn(prototype, 'constructor') ? prototype.constructor.name : 'an anonymous class'
}

function isJsonPrimitive(value: unknown): boolean {
  if (typeof value === 'number') return Number.isFinite(value) && !Object.is(value, -0)
  return value === null || typeof value === 'string' || typeof value === 'boolean'
}

function isJson(value: unknown, depth: number): boolean {
  if (typeof value !== 'object' || value === null) return isJsonPrimitive(value)
  const type = classOf(value)
  if (depth > depthMax || (type !== 'Object' && type !== 'Array')) return false
  if (Object.getOwnPropertySymbols(value).length > 0) return false
  for (const item of Array.isArray(value) ? value : Object.values(value))
    if (!isJson(item, depth + 1)) return false
  return !Array.isArray(value) || !hasNamedProperties(value)
}

function tag(value: unknown, depth: number, isSorted: boolean): unknown {
  if (isJsonPrimitive(value)) return value
  if (value === undefined) return ['undefined']
  if (typeof value === 'bigint') return ['bigint', `${value}`]
  if (typeof value === 'number') return ['number', value === 0 ? '-0' : `${value}`]
  if (typeof value !== 'object' || value === null)
    throw new InvalidArgument(`a table cannot store a ${typeof value}`)
  if (depth > depthMax)
    throw new InvalidArgument(`a table cannot store a value that is circular or over ${depthMax} levels deep`)
  const all = (items: Iterable<unknown>) => Array.from(items, (item) => tag(item, depth + 1, isSorted))
  const type = classOf(value)
  if (Array.isArray(value) && hasNamedProperties(value))
    throw new InvalidArgument(
      'a table cannot store an array with named properties: use an object, or a plain array',
    )
  if (type === 'Array' || type === 'Set') return [type, ...all(value as Iterable<unknown>)]
  if (type === 'Map') return [type, ...Array.from(value as Map<unknown, unknown>, all)]
  if (type === 'Date') return [type, `${(value as Date).getTime()}`]
  if (type === 'Buffer' || type === 'Uint8Array')
    return [type, Buffer.from(value as Uint8Array).toString('base64')]
  const isBare = Object.getPrototypeOf(value) === null
  if (type !== 'Object' && !isBare)
    throw new InvalidArgument(
      `a table cannot store an instance of ${type}: use plain data, or the option codec`,
    )
  if (Object.getOwnPropertySymbols({ ...value }).length > 0)
    throw new InvalidArgument('a table cannot store a property that a symbol names')
  const entries = Object.entries(value)
  if (isSorted) entries.sort(([a], [b]) => (a < b ? -1 : 1))
  return [isBare && !isSorted ? 'BareObject' : 'Object', ...entries.map(all)]
}

function untag(tagged: unknown): unknown {
  if (!Array.isArray(tagged)) return tagged
  const [type, ...content] = tagged as [string, ...unknown[]]
  const text = content[0] as string
  const pairs = () => (content as unknown[][]).map((pair) => pair.map(untag) as [string, unknown])
  switch (type) {
    case 'undefined':
      return undefined
    case 'bigint':
      return BigInt(text)
    case 'number':
      return Number(text)
    case 'Date':
      return new Date(Number(text))
    case 'Buffer':
      return Buffer.from(text, 'base64')
    case 'Uint8Array':
      return new Uint8Array(Buffer.from(text, 'base64'))
    case 'Array':
      return content.map(untag)
    case 'Set':
      return new Set(content.map(untag))
    case 'Map':
      return new Map(pairs())
    case 'Object':
      return Object.fromEntries(pairs())
    case 'BareObject':
      return Object.setPrototypeOf(Object.fromEntries(pairs()), null)
    default:
      throw new InvalidArgument(`a state has the unknown type ${type}`)
  }
}
