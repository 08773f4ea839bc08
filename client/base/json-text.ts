/** Writes an application's value as JSON, and refuses what JSON would lose without a word. */
import { isError } from '../../src/base/errors.ts'
import { markedNumber, withNumbers } from '../../src/formats/json-numbers.ts'
import { SerdeFailed } from './errors.ts'

/** Deeper values take the slow path, where JSON.stringify reports a cycle. */
const plainDepthMax = 100

/**
 * @param isExact writes bigints as integers, and refuses the numbers that would be read back as bigints
 * @throws SerdeFailed
 */
export function toJsonText(value: unknown, isExact: boolean): string {
  // A replacer triples the time of JSON.stringify, while a walk adds a fraction.
  const text: string | undefined = isPlain(value, 0) ? JSON.stringify(value) : withReplacer(value, isExact)
  if (text === undefined) throw new SerdeFailed(`JSON cannot represent ${typeof value}`)
  return text
}

/** Whether the value certainly has nothing that the replacer would change or refuse. */
function isPlain(value: unknown, depth: number): boolean {
  if (typeof value === 'number') return Math.abs(value) <= Number.MAX_SAFE_INTEGER
  if (typeof value !== 'object') return typeof value !== 'bigint' && typeof value !== 'function'
  if (value === null) return true
  if (depth > plainDepthMax) return false
  const { toJSON } = value as { toJSON?: unknown }
  if (toJSON !== undefined) return toJSON === Date.prototype.toJSON
  if (Array.isArray(value)) {
    for (const item of value) if (!isPlain(item, depth + 1)) return false
    return true
  }
  if (value.constructor !== Object && (value instanceof Number || lossOf(value) !== null)) return false
  for (const name in value) if (!isPlain((value as Record<string, unknown>)[name], depth + 1)) return false
  return true
}

function withReplacer(root: unknown, isExact: boolean): string | undefined {
  function replace(this: Record<string, unknown>, name: string, value: unknown): unknown {
    if (typeof value === 'bigint' && isExact) return markedNumber(`${value}`)
    // The replacer gets the result of `toJSON`, which a Buffer has.
    const isBuffer = (value as { type?: unknown } | null)?.type === 'Buffer' && ArrayBuffer.isView(this[name])
    const refusal = refusalOf(isBuffer ? this[name] : value, isExact)
    if (refusal === null) return value
    const place = Array.isArray(this) ? `item ${name}` : name || 'the value'
    throw new SerdeFailed(`${place} is ${refusal}`)
  }
  const text: string | undefined = JSON.stringify(root, replace)
  return text && withNumbers(text)
}

function refusalOf(value: unknown, isExact: boolean): string | null {
  if (typeof value === 'bigint') return 'a bigint, which needs exactIntegers'
  if (typeof value === 'number') return refusalOfNumber(value, isExact)
  if (typeof value !== 'object' || value === null || Array.isArray(value)) return null
  if (value instanceof Number) return refusalOfNumber(value.valueOf(), isExact)
  const loss = lossOf(value)
  return loss && `${loss.what}, which JSON cannot hold: convert it to ${loss.substitute}`
}

function refusalOfNumber(value: number, isExact: boolean): string | null {
  if (!Number.isFinite(value)) return `${value}, which JSON cannot hold: convert it to null or a string`
  // From 1e21 on, a number is written with an exponent, so it is read back as the same number.
  const isLongInteger = Math.abs(value) > Number.MAX_SAFE_INTEGER && Math.abs(value) < 1e21
  return isExact && isLongInteger
    ? 'a number beyond 2^53, which may already be rounded: pass a bigint, or set exactIntegers to false'
    : null
}

/** Describes an object whose content is not in its enumerable properties. */
function lossOf(value: object): { readonly what: string; readonly substitute: string } | null {
  // Tags also identify the objects of a different realm, as under jest.
  const tag = Object.prototype.toString.call(value).slice('[object '.length, -1)
  if (tag === 'Set' || value instanceof Set) return { what: 'a Set', substitute: 'an array' }
  if (tag === 'Map' || value instanceof Map) return { what: 'a Map', substitute: 'a plain object' }
  if (tag === 'RegExp') return { what: 'a RegExp', substitute: 'a string' }
  if (isError(value)) return { what: 'an Error', substitute: 'a plain object' }
  if (tag.endsWith('ArrayBuffer') || ArrayBuffer.isView(value))
    return { what: 'binary data', substitute: 'a string, such as base64' }
  // This finds a Promise, a Blob, an iterator and the like.
  const isOpaque = Symbol.toStringTag in value && Object.keys(value).length === 0
  return isOpaque ? { what: `an instance of ${tag}`, substitute: 'plain data' } : null
}
