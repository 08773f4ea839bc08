/**
 * Converts between JavaScript values and what protobufjs encodes and decodes. Its own `fromObject` would turn invalid
 * input into zeros, and its `toObject` would round integers of 64 bits.
 */
import protobuf from 'protobufjs'
import { isFloat } from '../../src/formats/is-float.ts'
import { entryTypeOf } from '../../src/formats/protobuf/protobuf-root.ts'
import { setProperty } from '../../src/formats/set-property.ts'
import { describeValue } from '../base/describe-value.ts'

export type ProtobufLongs = 'auto' | 'bigint'

type Fields = Record<string, unknown>

/** A field without presence has its default when it is absent, because writers omit it then. */
export function valueOfMessage(type: protobuf.Type, message: object, longs: ProtobufLongs): Fields {
  const value: Fields = {}
  for (const field of type.fieldsArray) {
    const decoded = (message as Fields)[field.name]
    const isSet = Object.hasOwn(message, field.name)
    if (field.repeated) setProperty(value, field.name, collectionOf(field, decoded as Fields[], longs))
    else if (isSet || !(field.hasPresence || field.resolvedType instanceof protobuf.Type))
      setProperty(value, field.name, valueOfField(field, decoded, longs))
  }
  return value
}

function collectionOf(field: protobuf.Field, items: readonly Fields[], longs: ProtobufLongs): unknown {
  const [key, item] = entryTypeOf(field)?.fieldsArray ?? []
  if (key === undefined || item === undefined) return items.map((one) => valueOfField(field, one, longs))
  return Object.fromEntries(
    items.map((entry) => [valueOfField(key, entry.key, longs), valueOfField(item, entry.value, longs)]),
  )
}

function valueOfField(
  { resolvedType, type }: protobuf.Field,
  decoded: unknown,
  longs: ProtobufLongs,
): unknown {
  if (resolvedType instanceof protobuf.Type)
    return valueOfMessage(resolvedType, (decoded as object | null) ?? resolvedType.create(), longs)
  if (resolvedType !== null) return resolvedType.valuesById[decoded as number] ?? decoded
  if (type === 'bytes') return Buffer.from(decoded as Uint8Array)
  if (!type.endsWith('64')) return decoded
  const long = BigInt(String(decoded))
  return longs === 'auto' && Number.isSafeInteger(Number(long)) ? Number(long) : long
}

const nameOf = (path: string): string => (path === '' ? 'the value' : path)
const below = (path: string, key: string | number): string => (path === '' ? `${key}` : `${path}.${key}`)
const mismatch = (path: string, expected: string, value: unknown): Error =>
  new Error(`${nameOf(path)} must be ${expected}, not ${describeValue(value)}`)
/** Arrays, Dates, Buffers and Maps have tags of their own. */
const isRecord = (value: unknown): value is Fields =>
  Object.prototype.toString.call(value) === '[object Object]'

/** Names may also be in lowerCamelCase. null and undefined mean absent. @throws Error that names the field */
export function messageOfValue(type: protobuf.Type, value: unknown, path = ''): Fields {
  if (!isRecord(value)) throw mismatch(path, `an object (${type.name})`, value)
  const message: Fields = {}
  const chosen = new Map<protobuf.OneOf | protobuf.Field, string>()
  for (const [name, given] of [...Object.entries(value), ...gettersOf(type, value)]) {
    if (given === undefined || given === null) continue
    const field = fieldNamed(type, name)
    if (field === undefined) throw new Error(`${below(path, name)} is not a field of ${type.name}`)
    const rival = chosen.get(field.partOf ?? field)
    if (rival !== undefined)
      throw new Error(`${nameOf(path)} has both ${rival} and ${name}, of which only one can be set`)
    chosen.set(field.partOf ?? field, name)
    const convert = field.repeated ? itemsOf : fieldOfValue
    setProperty(message, field.name, convert(field.resolve() as protobuf.Field, given, below(path, name)))
  }
  const missing = type.fieldsArray.find(({ required, name }) => required && !Object.hasOwn(message, name))
  if (missing !== undefined) throw new Error(`${below(path, missing.name)} is required`)
  return message
}

function fieldNamed({ fields, fieldsArray }: protobuf.Type, name: string): protobuf.Field | undefined {
  if (Object.hasOwn(fields, name)) return fields[name]
  return fieldsArray.find((one) => protobuf.util.camelCase(one.name) === protobuf.util.camelCase(name))
}

/** The getters of a class that are named like fields, with their values. */
function gettersOf(type: protobuf.Type, value: Fields): Map<string, unknown> {
  const found = new Map<string, unknown>()
  // The last prototype of the chain is that of all objects.
  for (
    let owner = Object.getPrototypeOf(value);
    owner && Object.getPrototypeOf(owner);
    owner = Object.getPrototypeOf(owner)
  ) {
    for (const [name, getter] of Object.entries(Object.getOwnPropertyDescriptors(owner))) {
      if (getter.get !== undefined && !Object.hasOwn(value, name) && fieldNamed(type, name))
        found.set(name, value[name])
    }
  }
  return found
}

function itemsOf(field: protobuf.Field, value: unknown, path: string): unknown[] {
  const [key, item] = entryTypeOf(field)?.fieldsArray ?? []
  if (key === undefined || item === undefined) {
    if (!Array.isArray(value)) throw mismatch(path, 'an array', value)
    return Array.from(value, (one, index) => fieldOfValue(field, one, below(path, index)))
  }
  if (!isRecord(value)) throw mismatch(path, 'an object', value)
  return Object.entries(value).map(([text, one]) => ({
    key: fieldOfValue(key, keyOf(key.type, text), `a key of ${path}`),
    value: fieldOfValue(item, one, below(path, text)),
  }))
}

function keyOf(type: string, text: string): unknown {
  if (type === 'bool' && /^(true|false)$/.test(text)) return text === 'true'
  return type !== 'string' && /^-?\d+$/.test(text) ? BigInt(text) : text
}

function fieldOfValue({ resolvedType, type }: protobuf.Field, value: unknown, path: string): unknown {
  if (resolvedType instanceof protobuf.Type) return messageOfValue(resolvedType, value, path)
  const converted = resolvedType === null ? scalarOf(type, value) : enumValueOf(resolvedType, value)
  if (converted !== undefined) return converted
  throw mismatch(path, resolvedType === null ? `of type ${type}` : `a value of ${resolvedType.name}`, value)
}

function enumValueOf({ values }: protobuf.Enum, value: unknown): unknown {
  if (typeof value !== 'string') return scalarOf('int32', value)
  return Object.hasOwn(values, value) ? values[value] : undefined
}

/** Returns undefined for a value that the type cannot hold. */
function scalarOf(type: string, value: unknown): unknown {
  // The conversion replaces lone surrogates, which protobufjs would write as invalid UTF-8.
  if (type === 'string') return typeof value === 'string' ? Buffer.from(value).toString() : undefined
  if (type === 'bool') return typeof value === 'boolean' ? value : undefined
  if (type === 'bytes')
    return ArrayBuffer.isView(value)
      ? Buffer.from(value.buffer, value.byteOffset, value.byteLength)
      : undefined
  if (type === 'float') return isFloat(value) ? value : undefined
  if (type === 'double') return typeof value === 'number' ? value : undefined
  // A number beyond 2^53 may have been rounded.
  if (typeof value !== 'bigint' && !Number.isSafeInteger(value)) return undefined
  const integer = BigInt(value as number | bigint)
  const bits = type.endsWith('64') ? 64 : 32
  const held = /^(uint|fixed)/.test(type) ? BigInt.asUintN(bits, integer) : BigInt.asIntN(bits, integer)
  if (integer !== held) return undefined
  if (bits === 32) return Number(integer)
  return { low: Number(BigInt.asIntN(32, integer)), high: Number(BigInt.asIntN(32, integer >> 32n)) }
}
