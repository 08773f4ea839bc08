/**
 * Protobuf messages as JSON. Fields have their declared names. Integers of 64 bits, NaN, the infinities and enums are
 * strings, bytes are base64, and well-known types are ordinary messages. protobufjs's `fromObject` would turn invalid
 * input into zeros.
 */
import protobuf from 'protobufjs'
import {
  bytesOfJson,
  describeJson,
  floatOfJson,
  floatToJson,
  integerOfJson,
  isText,
} from '../json-scalars.ts'

type Fields = Readonly<Record<string, unknown>>

/** Marks the message that stands for the entries of a `map`. An entry that the schema declares stays a message. */
export const mapEntryOption = '(map)'

const entryTypeOf = ({ resolvedType: type, repeated }: protobuf.Field): protobuf.Type | null =>
  repeated && type instanceof protobuf.Type && type.options?.[mapEntryOption] === true ? type : null

export function messageToJson(type: protobuf.Type, message: object): object {
  const values = message as Fields
  const entries = type.fieldsArray.flatMap((field): [string, unknown][] => {
    if (!Object.hasOwn(values, field.name)) return []
    const value = values[field.name]
    if (!field.repeated) return [[field.name, valueToJson(field, value)]]
    const items = value as Fields[]
    if (items.length === 0) return []
    const [key, item] = entryTypeOf(field)?.fieldsArray ?? []
    if (key === undefined || item === undefined)
      return [[field.name, items.map((one) => valueToJson(field, one))]]
    const map = items.map((entry) => [valueToJson(key, entry.key), valueToJson(item, entry.value ?? {})])
    return [[field.name, Object.fromEntries(map)]]
  })
  return Object.fromEntries(entries)
}

function valueToJson({ resolvedType, type, long }: protobuf.Field, value: unknown): unknown {
  if (resolvedType instanceof protobuf.Type) return messageToJson(resolvedType, value as object)
  if (resolvedType instanceof protobuf.Enum) return resolvedType.valuesById[value as number] ?? value
  if (type === 'bytes') return Buffer.from(value as Uint8Array).toString('base64')
  if (type === 'float' || type === 'double') return floatToJson(value as number)
  return long ? String(value) : value
}

const invalid = (path: string, text: string): Error =>
  new Error(`${path === '' ? 'the value' : path} ${text}`)
const mismatch = (path: string, expected: string, json: unknown): Error =>
  invalid(path, `must be ${expected}, not ${describeJson(json)}`)
const below = (path: string, key: string | number): string => (path === '' ? `${key}` : `${path}.${key}`)
const isObject = (json: unknown): json is Fields =>
  typeof json === 'object' && json !== null && !Array.isArray(json)

/**
 * Returns what protobufjs encodes. As in Protobuf's JSON mapping, names may be in lowerCamelCase, and null means absent.
 * @throws Error that names the field
 */
export function messageOfJson(type: protobuf.Type, json: unknown, path = ''): Fields {
  if (!isObject(json)) throw mismatch(path, `an object (${type.name})`, json)
  const message = new Map<string, unknown>()
  const chosen = new Map<protobuf.OneOf | protobuf.Field, string>()
  for (const [name, value] of Object.entries(json)) {
    const field = fieldNamed(type, name)
    if (field === undefined)
      throw invalid(path, `has the property ${describeJson(name)}, which is not a field of ${type.name}`)
    if (value === null) continue
    const rival = chosen.get(field.partOf ?? field)
    if (rival !== undefined)
      throw invalid(path, `has both ${rival} and ${name}, of which only one can be set`)
    chosen.set(field.partOf ?? field, name)
    message.set(field.name, fieldOfJson(field.resolve() as protobuf.Field, value, below(path, name)))
  }
  const missing = type.fieldsArray.find(({ required, name }) => required && !message.has(name))
  if (missing !== undefined) throw invalid(below(path, missing.name), 'is required')
  return Object.fromEntries(message)
}

function fieldNamed(
  { fields, fieldsArray, fullName }: protobuf.Type,
  name: string,
): protobuf.Field | undefined {
  if (Object.hasOwn(fields, name)) return fields[name]
  // protobufjs declares the fields of this well-known type in lowerCamelCase.
  if (fullName === '.google.protobuf.Value' && name.includes('_'))
    return fieldsArray.find((field) => field.name === protobuf.util.camelCase(name))
  return fieldsArray.find(
    (field) => (field.options?.json_name ?? protobuf.util.camelCase(field.name)) === name,
  )
}

function fieldOfJson(field: protobuf.Field, json: unknown, path: string): unknown {
  if (!field.repeated) return valueOfJson(field, json, path)
  const entry = entryTypeOf(field)
  if (entry === null) {
    if (!Array.isArray(json)) throw mismatch(path, 'an array', json)
    return json.map((item, index) => valueOfJson(field, item, below(path, index)))
  }
  if (!isObject(json)) throw mismatch(path, 'an object', json)
  const [key, item] = entry.fieldsArray as [protobuf.Field, protobuf.Field]
  return Object.entries(json).map(([text, value]) => ({
    key: valueOfJson(
      key,
      key.type === 'bool' && /^(true|false)$/.test(text) ? text === 'true' : text,
      `a key of ${path}`,
    ),
    value: valueOfJson(item, value, below(path, text)),
  }))
}

function valueOfJson({ resolvedType, type }: protobuf.Field, json: unknown, path: string): unknown {
  if (resolvedType instanceof protobuf.Type) return messageOfJson(resolvedType, json, path)
  const value = resolvedType === null ? scalarOfJson(type, json) : enumOfJson(resolvedType, json)
  if (value !== undefined) return value
  const expected = resolvedType === null ? `"${type}"` : `a value of ${resolvedType.name}`
  throw mismatch(path, type === 'bytes' ? 'bytes in base64' : expected, json)
}

function enumOfJson({ values }: protobuf.Enum, json: unknown): unknown {
  if (!isText(json)) return scalarOfJson('int32', json)
  return Object.hasOwn(values, json) ? values[json] : undefined
}

function scalarOfJson(type: string, json: unknown): unknown {
  if (type === 'string') return isText(json) ? Buffer.from(json).toString() : undefined
  if (type === 'bool') return typeof json === 'boolean' ? json : undefined
  if (type === 'bytes') return bytesOfJson(json)
  if (type === 'float' || type === 'double') return floatOfJson(json, type === 'float')
  const integer = integerOfJson(json)
  const bits = type.endsWith('64') ? 64 : 32
  if (integer === undefined) return undefined
  if (integer !== (/^(uint|fixed)/.test(type) ? BigInt.asUintN(bits, integer) : BigInt.asIntN(bits, integer)))
    return undefined
  if (bits === 32) return Number(integer)
  return { low: Number(BigInt.asIntN(32, integer)), high: Number(BigInt.asIntN(32, integer >> 32n)) }
}
