/**
 * Decides which values a message accepts, for the client, HTTP, the command line and the console alike. Well-known
 * types may also have the form of Protobuf's own JSON. protobufjs's `fromObject` would turn invalid input into zeros.
 * @source https://protobuf.dev/programming-guides/json/
 */
import protobuf from 'protobufjs'
import type { Fields } from './protobuf-decoder.ts'
import { entryOf, isClosedEnum } from './protobuf-root.ts'
import { fieldAt, isDynamic, isWrapper, textForms, wellKnownName } from './protobuf-well-known.ts'

/** How JavaScript or JSON writes values. A conversion returns undefined for a value of a different kind. */
export interface ValueNotation {
  /** Whether a Struct, Value or ListValue is written as the JSON that it holds, and not as a message. */
  readonly unwrapsValues: boolean
  /** What an error message calls valid bytes. */
  readonly bytesName: string
  isText(value: unknown): value is string
  integer(value: unknown, bits: 32 | 64): number | bigint | undefined
  float(value: unknown, is32Bits: boolean): number | undefined
  bytes(value: unknown): Uint8Array | undefined
  describe(value: unknown): string
}

/** @throws Error that names the field */
export function encodeMessage(type: protobuf.Type, value: unknown, notation: ValueNotation): Uint8Array {
  return type.encode(new Conversion(notation).message(type, value, '')).finish()
}

/** The default limit of Google's libraries. */
const depthMax = 100

const invalid = (path: string, text: string): Error =>
  new Error(`${path === '' ? 'the value' : path} ${text}`)
const below = (path: string, key: string | number): string => (path === '' ? `${key}` : `${path}.${key}`)
/** Arrays, Dates, Buffers and Maps have tags of their own. */
const isObject = (value: unknown): value is Fields =>
  Object.prototype.toString.call(value) === '[object Object]'

/** Converts one value to the message that protobufjs encodes. */
class Conversion {
  readonly #notation: ValueNotation
  #depth = 0

  constructor(notation: ValueNotation) {
    this.#notation = notation
  }

  message(type: protobuf.Type, value: unknown, path: string): Fields {
    if (this.#depth++ > depthMax) throw new Error(`messages are nested deeper than ${depthMax} levels`)
    const message = this.#wellKnown(type, value, path) ?? this.#fields(type, value, path)
    this.#depth--
    return message
  }

  /** null and undefined mean absent, unless null is a value of the field. */
  #fields(type: protobuf.Type, value: unknown, path: string): Fields {
    if (!isObject(value)) throw this.#mismatch(path, `an object (${type.name})`, value)
    const message = type.create() as unknown as Fields
    const chosen = new Map<protobuf.OneOf | protobuf.Field, string>()
    for (const name of propertiesOf(type, value)) {
      const given = value[name]
      if (given === undefined) continue
      const field = fieldNamed(type, name)
      if (field === undefined)
        throw invalid(path, `has the property ${JSON.stringify(name)}, which is not a field of ${type.name}`)
      if (given === null && !(this.#notation.unwrapsValues && takesNull(field))) continue
      const rival = chosen.get(field.partOf ?? field)
      if (rival !== undefined)
        throw invalid(path, `has both ${rival} and ${name}, of which only one can be set`)
      chosen.set(field.partOf ?? field, name)
      message[field.name] = this.#field(field, given, below(path, name))
    }
    const missing = type.fieldsArray.find(({ required, name }) => required && !Object.hasOwn(message, name))
    if (missing !== undefined) throw invalid(below(path, missing.name), 'is required')
    return message
  }

  #field(field: protobuf.Field, value: unknown, path: string): unknown {
    if (!field.repeated) return this.#value(field, value, path)
    const entry = entryOf(field)
    if (entry === null) {
      if (!Array.isArray(value)) throw this.#mismatch(path, 'an array', value)
      return Array.from(value, (item, index) => this.#value(field, item, below(path, index)))
    }
    if (!isObject(value)) throw this.#mismatch(path, 'an object', value)
    return Object.entries(value).map(([text, item]) => ({
      key: this.#value(entry.key, keyOf(entry.key.type, text), `a key of ${path}`),
      value: this.#value(entry.value, item, below(path, text)),
    }))
  }

  #value({ resolvedType, type }: protobuf.Field, value: unknown, path: string): unknown {
    if (resolvedType instanceof protobuf.Type) return this.message(resolvedType, value, path)
    const converted = resolvedType === null ? this.#scalar(type, value) : this.#enum(resolvedType, value)
    if (converted === undefined) {
      const expected = resolvedType === null ? `"${type}"` : `a value of ${resolvedType.name}`
      throw this.#mismatch(path, type === 'bytes' ? this.#notation.bytesName : expected, value)
    }
    if (typeof converted === 'string' && /\p{Surrogate}/u.test(converted))
      throw invalid(path, 'has half of a surrogate pair, which UTF-8 cannot encode')
    return converted
  }

  #enum(type: protobuf.Enum, value: unknown): unknown {
    if (value === null && wellKnownName(type) === 'NullValue') return 0
    if (this.#notation.isText(value) && Object.hasOwn(type.values, value)) return type.values[value]
    const number = this.#scalar('int32', value) as number | undefined
    return number === undefined || (isClosedEnum(type) && !(number in type.valuesById)) ? undefined : number
  }

  /** Returns undefined for a value that the type cannot hold. */
  #scalar(type: string, value: unknown): unknown {
    const notation = this.#notation
    if (type === 'string') return notation.isText(value) ? value : undefined
    if (type === 'bool') return typeof value === 'boolean' ? value : undefined
    if (type === 'bytes') return notation.bytes(value)
    if (type === 'double') return notation.float(value, false)
    if (type === 'float') {
      const float = notation.float(value, true)
      // A number that is too small for 32 bits is zero, and so is omitted like any default.
      return float === undefined ? undefined : Math.fround(float)
    }
    const bits = type.endsWith('64') ? 64 : 32
    const integer = typeof value === 'bigint' ? value : notation.integer(value, bits)
    if (integer === undefined || !isInRange(type, integer)) return undefined
    return bits === 32 || Number.isSafeInteger(Number(integer)) ? Number(integer) : longOf(BigInt(integer))
  }

  /** Returns undefined unless the value is the special form of a well-known type. */
  #wellKnown(type: protobuf.Type, value: unknown, path: string): Fields | undefined {
    const name = wellKnownName(type)
    if (name === '') return undefined
    const withFields = (values: readonly unknown[], firstId = 1): Fields =>
      Object.fromEntries(
        values.map((one, at) => {
          const field = fieldAt(type, firstId + at)
          return [field.name, this.#field(field, one, path)]
        }),
      )
    if (isDynamic(name) && this.#notation.unwrapsValues)
      return withFields([value], name === 'Value' ? this.#kindOf(value) : 1)
    if (isObject(value)) return name === 'Any' && '@type' in value ? this.#any(type, value, path) : undefined
    if (isWrapper(name)) return withFields([value])
    const form = textForms.get(name)
    if (form === undefined) return undefined
    const values = this.#notation.isText(value) ? form.parse(value) : undefined
    if (values === undefined) throw this.#mismatch(path, `a ${name} such as "${form.example}"`, value)
    return withFields(values)
  }

  /** Returns the number of the field in which a Value holds this JSON. */
  #kindOf(json: unknown): number {
    if (json === null) return 1
    if (typeof json === 'object') return Array.isArray(json) ? 6 : 5
    if (this.#notation.isText(json)) return 3
    return typeof json === 'boolean' ? 4 : 2
  }

  #any(type: protobuf.Type, { '@type': url, ...fields }: Fields, path: string): Fields {
    const [, name] = (this.#notation.isText(url) && /\/([\w.]+)$/.exec(url)) || []
    const packed = name === undefined ? null : type.root.lookup(`.${name}`, [protobuf.Type])
    if (!(packed instanceof protobuf.Type))
      throw this.#mismatch(
        below(path, '@type'),
        'the URL of a message that the schema defines or imports',
        url,
      )
    // A type with a special form has it in the property `value`.
    const known = wellKnownName(packed)
    const isSpecial = isWrapper(known) || isDynamic(known) || known === 'Any' || textForms.has(known)
    if (isSpecial && Object.keys(fields).join() !== 'value')
      throw invalid(path, `must have its ${known} in the property "value", and nothing else`)
    const message = this.message(packed, isSpecial ? fields.value : fields, path)
    return { [fieldAt(type, 1).name]: url, [fieldAt(type, 2).name]: packed.encode(message).finish() }
  }

  #mismatch(path: string, expected: string, value: unknown): Error {
    return invalid(path, `must be ${expected}, not ${this.#notation.describe(value)}`)
  }
}

/** The own properties of an object, and the getters of its class that are named like fields. */
function propertiesOf(type: protobuf.Type, value: Fields): string[] {
  const names = Object.keys(value)
  // The last prototype of the chain is that of all objects.
  for (
    let owner = Object.getPrototypeOf(value);
    owner && Object.getPrototypeOf(owner);
    owner = Object.getPrototypeOf(owner)
  ) {
    for (const [name, { get }] of Object.entries(Object.getOwnPropertyDescriptors(owner)))
      if (get !== undefined && !names.includes(name) && fieldNamed(type, name)) names.push(name)
  }
  return names
}

const fieldsByOtherName = new WeakMap<protobuf.Type, Map<string, protobuf.Field>>()

/** Accepts the declared name, the `json_name`, and the name in lowerCamelCase. */
function fieldNamed(type: protobuf.Type, name: string): protobuf.Field | undefined {
  if (Object.hasOwn(type.fields, name)) return type.fields[name]
  let fields = fieldsByOtherName.get(type)
  if (fields === undefined) {
    // Later entries win. protobufjs keeps the capitals within the name of a group, which protoc does not.
    fields = new Map([
      ...type.fieldsArray.flatMap((field) =>
        field.delimited ? [[field.name.toLowerCase(), field] as const] : [],
      ),
      ...type.fieldsArray.map((field) => [protobuf.util.camelCase(field.name), field] as const),
      ...type.fieldsArray.map((field) => [field.jsonName, field] as const),
    ])
    fieldsByOtherName.set(type, fields)
  }
  return fields.get(name) ?? fields.get(protobuf.util.camelCase(name))
}

const takesNull = ({ resolvedType, repeated }: protobuf.Field): boolean =>
  !repeated && resolvedType !== null && ['Value', 'NullValue'].includes(wellKnownName(resolvedType))

function keyOf(type: string, text: string): unknown {
  if (type === 'bool' && /^(true|false)$/.test(text)) return text === 'true'
  return type !== 'string' && /^-?\d{1,20}$/.test(text) ? BigInt(text) : text
}

/** Whether an integer is in the range of an integer type. */
export function isInRange(type: string, integer: number | bigint): boolean {
  const size = type.endsWith('64') ? 2 ** 64 : 2 ** 32
  const min = type.startsWith('uint') || type.startsWith('fixed') ? 0 : -size / 2
  return integer >= min && integer < min + size
}

const longOf = (integer: bigint) => ({
  low: Number(BigInt.asIntN(32, integer)),
  high: Number(BigInt.asIntN(32, integer >> 32n)),
})
