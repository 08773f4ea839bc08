/**
 * Protobuf messages as JSON. Fields have their declared names. Integers of 64 bits, NaN, the infinities and enums are
 * strings, bytes are base64, and well-known types are ordinary messages. Input may also be in Protobuf's own JSON
 * mapping. protobufjs's `fromObject` would turn invalid input into zeros.
 * @source https://protobuf.dev/programming-guides/json/
 */
import protobuf from 'protobufjs'
import { entryTypeOf } from '../../../formats/protobuf/protobuf-root.ts'
import {
  bytesOfJson,
  describeJson,
  floatOfJson,
  floatToJson,
  integerOfJson,
  isText,
} from '../json-scalars.ts'
import { markedNumber } from '../json-text.ts'
import { textForms } from './protobuf-well-known.ts'

type Fields = Readonly<Record<string, unknown>>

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
  if (type === 'float' || type === 'double') return floatToJson(value as number, type === 'float')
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
 * Returns what protobufjs encodes.
 * @throws Error that names the field
 */
export function messageOfJson(type: protobuf.Type, json: unknown, path = ''): Fields {
  return wellKnownOfJson(type, json, path) ?? fieldsOfJson(type, json, path)
}

const wellKnownName = ({ fullName }: protobuf.ReflectionObject): string =>
  /^\.google\.protobuf\.(\w+)$/.exec(fullName)?.[1] ?? ''
const isWrapper = (name: string): boolean => /^(Double|Float|U?Int(32|64)|Bool|String|Bytes)Value$/.test(name)
const isDynamic = (name: string): boolean => ['Struct', 'Value', 'ListValue'].includes(name)

/**
 * Finds a field of a well-known type by number, because a schema's own copy of the type may spell names differently.
 */
function fieldAt(type: protobuf.Type, id: number): protobuf.Field {
  const field = type.fieldsById[id]
  if (field === undefined) throw new Error(`${type.name} is not the well-known type of that name`)
  return field.resolve() as protobuf.Field
}

/** Returns undefined unless the JSON is the special form of a well-known type. */
function wellKnownOfJson(type: protobuf.Type, json: unknown, path: string): Fields | undefined {
  const name = wellKnownName(type)
  const withFields = (values: readonly unknown[]): Fields =>
    Object.fromEntries(
      values.map((value, at) => [
        fieldAt(type, at + 1).name,
        fieldOfJson(fieldAt(type, at + 1), value, path),
      ]),
    )
  if (isDynamic(name)) return isDynamicMessage(name, json) ? undefined : dynamicOfJson(type, json, path)
  if (isObject(json)) return name === 'Any' && '@type' in json ? anyOfJson(type, json, path) : undefined
  if (isWrapper(name)) return withFields([json])
  const form = textForms.get(type.fullName)
  if (form === undefined) return undefined
  const values = isText(json) ? form.parse(json) : undefined
  if (values === undefined) throw mismatch(path, `a ${name} such as "${form.example}"`, json)
  return withFields(values)
}

/** Whether a Struct, Value or ListValue is written as the ordinary message that `messageToJson` makes of it. */
function isDynamicMessage(name: string, json: unknown): boolean {
  if (!isObject(json)) return false
  if (name === 'ListValue') return true
  const [[key, value] = [], ...others] = Object.entries(json)
  if (key === undefined || others.length > 0) return false
  if (name === 'Value') return /^(null|number|string|bool|struct|list)(V|_v)alue$/.test(key)
  const members = key === 'fields' && isObject(value) ? Object.values(value) : []
  return members.length > 0 && members.every((member) => isDynamicMessage('Value', member))
}

/** Builds a Struct, Value or ListValue from any JSON. */
function dynamicOfJson(type: protobuf.Type, json: unknown, path: string): Fields {
  const inner = (field: protobuf.Field, part: unknown, at: string) =>
    dynamicOfJson(field.resolvedType as protobuf.Type, part, at)
  const first = fieldAt(type, 1)
  if (type.name === 'Struct') {
    if (!isObject(json)) throw mismatch(path, 'an object', json)
    const item = fieldAt(first.resolvedType as protobuf.Type, 2)
    const entries = Object.entries(json).map(([key, part]) => ({
      key,
      value: inner(item, part, below(path, key)),
    }))
    return { [first.name]: entries }
  }
  if (type.name === 'ListValue') {
    if (!Array.isArray(json)) throw mismatch(path, 'an array', json)
    return { [first.name]: json.map((part, at) => inner(first, part, below(path, at))) }
  }
  if (json === null) return { [first.name]: 0 }
  const isNested = typeof json === 'object'
  const id = isNested ? (Array.isArray(json) ? 6 : 5) : isText(json) ? 3 : typeof json === 'boolean' ? 4 : 2
  const field = fieldAt(type, id)
  return { [field.name]: isNested ? inner(field, json, path) : valueOfJson(field, json, path) }
}

function anyOfJson(type: protobuf.Type, { '@type': url, ...fields }: Fields, path: string): Fields {
  const [, name] = (isText(url) && /\/([\w.]+)$/.exec(url)) || []
  const packed = name === undefined ? null : type.root.lookup(`.${name}`, [protobuf.Type])
  if (!(packed instanceof protobuf.Type))
    throw mismatch(below(path, '@type'), 'the URL of a message that the schema defines or imports', url)
  // A type with a special form has it in the property `value`.
  const known = wellKnownName(packed)
  const isSpecial = isWrapper(known) || isDynamic(known) || known === 'Any' || textForms.has(packed.fullName)
  if (isSpecial && Object.keys(fields).join() !== 'value')
    throw invalid(path, `must have its ${known} in the property "value", and nothing else`)
  const message = messageOfJson(packed, isSpecial ? fields.value : fields, path)
  return { [fieldAt(type, 1).name]: url, [fieldAt(type, 2).name]: packed.encode(message).finish() }
}

/** Names may be in lowerCamelCase, and null means absent unless it is a value of the field. */
function fieldsOfJson(type: protobuf.Type, json: unknown, path: string): Fields {
  if (!isObject(json)) throw mismatch(path, `an object (${type.name})`, json)
  const message = new Map<string, unknown>()
  const chosen = new Map<protobuf.OneOf | protobuf.Field, string>()
  for (const [name, value] of Object.entries(json)) {
    const field = fieldNamed(type, name)
    if (field === undefined)
      throw invalid(path, `has the property ${describeJson(name)}, which is not a field of ${type.name}`)
    if (value === null && !takesNull(field.resolve() as protobuf.Field)) continue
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

const takesNull = ({ resolvedType, repeated }: protobuf.Field): boolean =>
  !repeated && resolvedType !== null && ['Value', 'NullValue'].includes(wellKnownName(resolvedType))

const jsonNameOf = (name: string): string =>
  name.replace(/_+(.?)/g, (_, letter: string) => letter.toUpperCase())

function fieldNamed(
  { fields, fieldsArray, fullName }: protobuf.Type,
  name: string,
): protobuf.Field | undefined {
  if (Object.hasOwn(fields, name)) return fields[name]
  // protobufjs declares the fields of this well-known type in lowerCamelCase.
  if (fullName === '.google.protobuf.Value' && name.includes('_'))
    return fieldsArray.find((field) => field.name === protobuf.util.camelCase(name))
  return (
    fieldsArray.find((field) => (field.options?.json_name ?? jsonNameOf(field.name)) === name) ??
    fieldsArray.find((field) => protobuf.util.camelCase(field.name) === name)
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

function enumOfJson(type: protobuf.Enum, json: unknown): unknown {
  if (json === null && wellKnownName(type) === 'NullValue') return 0
  return isText(json) && Object.hasOwn(type.values, json) ? type.values[json] : scalarOfJson('int32', json)
}

function scalarOfJson(type: string, json: unknown): unknown {
  if (type === 'string') return isText(json) ? Buffer.from(json).toString() : undefined
  if (type === 'bool') return typeof json === 'boolean' ? json : undefined
  if (type === 'bytes') return bytesOfJson(json)
  // Any number may be in quotes.
  const number = isText(json) && /^-?\d+(\.\d+)?(e[+-]?\d+)?$/i.test(json) ? markedNumber(json) : json
  if (type === 'float' || type === 'double') return floatOfJson(number, type === 'float')
  const integer = integerOfJson(number)
  const bits = type.endsWith('64') ? 64 : 32
  if (integer === undefined) return undefined
  if (integer !== (/^(uint|fixed)/.test(type) ? BigInt.asUintN(bits, integer) : BigInt.asIntN(bits, integer)))
    return undefined
  if (bits === 32) return Number(integer)
  return { low: Number(BigInt.asIntN(32, integer)), high: Number(BigInt.asIntN(32, integer >> 32n)) }
}
