/**
 * Protobuf messages as JSON. Fields have their declared names. Integers of 64 bits, NaN, the infinities and enums are
 * strings, and bytes are base64. A Struct, Value or ListValue is the JSON that it holds, because no input could tell
 * that JSON from its fields. Other well-known types are ordinary messages.
 * @source https://protobuf.dev/programming-guides/json/
 */
import protobuf from 'protobufjs'
import type { Fields } from '../../formats/protobuf/protobuf-decoder.ts'
import type { ValueNotation } from '../../formats/protobuf/protobuf-input.ts'
import { entryOf } from '../../formats/protobuf/protobuf-root.ts'
import { fieldAt, isDynamic, wellKnownName } from '../../formats/protobuf/protobuf-well-known.ts'
import {
  bytesOfJson,
  describeJson,
  floatOfJson,
  floatToJson,
  integerOfJson,
  isText,
} from '../json-scalars.ts'
import { markedNumber } from '../json-text.ts'

/** Any number may be in quotes. */
const unquoted = (json: unknown): unknown =>
  isText(json) && /^-?\d+(\.\d+)?(e[+-]?\d+)?$/i.test(json) ? markedNumber(json) : json

export const jsonNotation: ValueNotation = {
  unwrapsValues: true,
  bytesName: 'bytes in base64',
  isText,
  integer: (json) => integerOfJson(unquoted(json)),
  float: (json, is32Bits) => floatOfJson(unquoted(json), is32Bits),
  bytes: bytesOfJson,
  describe: describeJson,
}

export function messageToJson(type: protobuf.Type, message: Fields): unknown {
  const present = type.fieldsArray.filter(({ name, repeated }) =>
    repeated ? (message[name] as unknown[]).length > 0 : Object.hasOwn(message, name),
  )
  const name = wellKnownName(type)
  if (!isDynamic(name))
    return Object.fromEntries(present.map((field) => [field.name, fieldToJson(field, message)]))
  const field = name === 'Value' ? present[0] : fieldAt(type, 1)
  return field === undefined || field.resolvedType instanceof protobuf.Enum
    ? null
    : fieldToJson(field, message)
}

function fieldToJson(field: protobuf.Field, message: Fields): unknown {
  if (!field.repeated) return valueToJson(field, message[field.name])
  const items = message[field.name] as Fields[]
  const entry = entryOf(field)
  if (entry === null) return items.map((item) => valueToJson(field, item))
  return Object.fromEntries(
    items.map(({ key, value }) => [valueToJson(entry.key, key), valueToJson(entry.value, value)]),
  )
}

function valueToJson({ resolvedType, type, long }: protobuf.Field, value: unknown): unknown {
  if (resolvedType instanceof protobuf.Type)
    return messageToJson(resolvedType, (value ?? resolvedType.create()) as Fields)
  if (resolvedType instanceof protobuf.Enum) return resolvedType.valuesById[value as number] ?? value
  if (type === 'bytes') return Buffer.from(value as Uint8Array).toString('base64')
  if (type === 'float' || type === 'double') return floatToJson(value as number, type === 'float')
  return long ? String(value) : value
}
