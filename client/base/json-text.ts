/** Writes an application's value as JSON, and refuses what JSON would lose without a word. */
import { isError } from '../../src/base/errors.ts'
import { markedNumber, withNumbers } from '../../src/formats/json-numbers.ts'
import { SerdeFailed } from './errors.ts'
import { hasNamedProperties, hasSymbolProperties, hidesState } from './hidden-content.ts'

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
  if (typeof value !== 'object')
    return typeof value === 'string' || typeof value === 'boolean' || value === undefined
  if (value === null) return true
  if (depth > plainDepthMax) return false
  const { toJSON } = value as { toJSON?: unknown }
  if (toJSON !== undefined)
    return toJSON === Date.prototype.toJSON && !Number.isNaN((value as Date).valueOf())
  if (Array.isArray(value)) {
    for (const item of value) if (item === undefined || !isPlain(item, depth + 1)) return false
    return !hasNamedProperties(value)
  }
  if (value instanceof Number || lossOf(value) !== null) return false
  for (const name in value) if (!isPlain((value as Record<string, unknown>)[name], depth + 1)) return false
  return true
}

function withReplacer(root: unknown, isExact: boolean): string | undefined {
  /** The objects that contain the current value, from the root on, and the names that lead to them. */
  const holders: unknown[] = []
  const names: string[] = []
  function replace(this: Record<string, unknown>, name: string, value: unknown): unknown {
    if (typeof value === 'bigint' && isExact) return markedNumber(`${value}`)
    while (holders.length > 0 && holders.at(-1) !== this) {
      holders.pop()
      names.pop()
    }
    const refusal = refusalAt(this, name, value, isExact)
    if (refusal !== null)
      throw new SerdeFailed(`${[...names, name].slice(1).join('.') || 'the value'} is ${refusal}`)
    if (typeof value === 'object') {
      holders.push(value)
      names.push(name)
    }
    return value
  }
  const text: string | undefined = JSON.stringify(root, replace)
  return text && withNumbers(text)
}

/** @param value what a replacer gets: the result of `toJSON`, if the holder's property has that method */
function refusalAt(
  holder: Record<string, unknown>,
  name: string,
  value: unknown,
  isExact: boolean,
): string | null {
  if (value === undefined)
    return Array.isArray(holder) ? 'undefined, which JSON cannot hold in an array: convert it to null' : null
  if (value === null)
    return tagOf(holder[name]) === 'Date'
      ? 'an invalid Date, which JSON cannot hold: convert it to null'
      : null
  // A `toJSON` that returns a copy of its object also copies itself.
  if (typeof value === 'function' && name === 'toJSON') return null
  const isBuffer = (value as { type?: unknown }).type === 'Buffer' && ArrayBuffer.isView(holder[name])
  return refusalOf(isBuffer ? holder[name] : value, isExact)
}

function refusalOf(value: unknown, isExact: boolean): string | null {
  if (typeof value === 'bigint') return 'a bigint, which needs exactIntegers'
  if (typeof value === 'number') return refusalOfNumber(value, isExact)
  if (typeof value === 'function' || typeof value === 'symbol')
    return `a ${typeof value}, which JSON cannot hold: leave it out`
  if (typeof value !== 'object' || value === null) return null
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

interface Loss {
  readonly what: string
  readonly substitute: string
}

/** Describes an object with content that is not in its items, or in its own enumerable properties with names. */
function lossOf(value: object): Loss | null {
  if (Array.isArray(value))
    return hasNamedProperties(value)
      ? { what: 'an array with named properties', substitute: 'an object, or a plain array' }
      : null
  const loss = Object.getPrototypeOf(value) === Object.prototype ? null : lossOfInstance(value)
  if (loss !== null || !hasSymbolProperties(value)) return loss
  return { what: 'an object with a property that a symbol names', substitute: 'one without that property' }
}

function lossOfInstance(value: object): Loss | null {
  const tag = tagOf(value)
  if (tag === 'Set' || value instanceof Set) return { what: 'a Set', substitute: 'an array' }
  if (tag === 'Map' || value instanceof Map) return { what: 'a Map', substitute: 'a plain object' }
  if (tag === 'RegExp') return { what: 'a RegExp', substitute: 'a string' }
  if (isError(value)) return { what: 'an Error', substitute: 'a plain object' }
  if (tag.endsWith('ArrayBuffer') || ArrayBuffer.isView(value))
    return { what: 'binary data', substitute: 'a string, such as base64' }
  // This finds a Promise, a Blob, an iterator and the like.
  if (Symbol.toStringTag in value && Object.keys(value).length === 0)
    return { what: `an instance of ${tag}`, substitute: 'plain data' }
  return hidesState(value)
    ? {
        what: 'an object with private or inherited state',
        substitute: 'plain data, or give it a toJSON method',
      }
    : null
}

/** Tags also identify the objects of a different realm, as under jest. */
const tagOf = (value: unknown): string => Object.prototype.toString.call(value).slice('[object '.length, -1)
