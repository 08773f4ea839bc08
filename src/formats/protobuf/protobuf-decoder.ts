/**
 * Decodes Protobuf's binary format into messages of protobufjs. Its own decoder ignores wire types and accepts a
 * truncated string, so that wrong bytes become wrong values. It also keeps every field of a oneof, and only the last
 * part of a message that comes in several.
 * @source https://protobuf.dev/programming-guides/encoding/
 */
import protobuf from 'protobufjs'
import { setProperty } from '../set-property.ts'

type Fields = Record<string, unknown>

const wireType = { lengthDelimited: 2, startGroup: 3, endGroup: 4 } as const
const scalarWireTypes: Readonly<Record<string, number>> = protobuf.types.basic
/** The default limit of Google's libraries. */
const depthMax = 100

/** @throws Error when the bytes are not a message of this type */
export function decodeMessage(type: protobuf.Type, bytes: Buffer): object {
  return new Decoder(bytes).message(type, undefined, 0)
}

class Decoder {
  readonly #reader: protobuf.Reader

  constructor(bytes: Buffer) {
    this.#reader = protobuf.Reader.create(bytes)
  }

  /** Reads to the reader's limit, or to the `endTag` of a group, and merges the fields into an `earlier` part. */
  message(type: protobuf.Type, earlier: unknown, depth: number, endTag?: number): object {
    if (depth > depthMax) throw new Error(`messages are nested deeper than ${depthMax} levels`)
    const reader = this.#reader
    const message = (earlier ?? type.create()) as Fields
    while (endTag !== undefined || reader.pos < reader.len) {
      if (reader.pos >= reader.len) throw new Error(`the group ${type.name} has no end`)
      const tag = reader.uint32()
      if (tag === endTag) break
      if (tag >>> 3 === 0) throw new Error(`${type.name} has a field with the number 0`)
      const field = type.fieldsById[tag >>> 3]
      if (field === undefined) reader.skipType(tag & 7)
      else this.#field(field.resolve() as protobuf.Field, tag, message, depth)
    }
    if (reader.pos > reader.len) throw new Error(`${type.name} is truncated`)
    const missing = type.fieldsArray.find(({ required, name }) => required && !Object.hasOwn(message, name))
    if (missing !== undefined) throw new Error(`missing required '${missing.name}'`)
    return message
  }

  #field(field: protobuf.Field, tag: number, message: Fields, depth: number): void {
    const { name, repeated, partOf } = field
    const earlier = Object.hasOwn(message, name) ? message[name] : undefined
    if (!repeated) {
      for (const other of partOf?.oneof ?? []) if (other !== name) delete message[other]
      setProperty(message, name, this.#value(field, tag, earlier, depth))
      return
    }
    const items = (earlier ?? []) as unknown[]
    setProperty(message, name, items)
    const scalar = scalarOf(field)
    if ((tag & 7) === wireType.lengthDelimited && scalar in protobuf.types.packed) {
      this.#delimited(() => {
        while (this.#reader.pos < this.#reader.len) items.push(this.#scalar(scalar))
      })
    } else items.push(this.#value(field, tag, undefined, depth))
  }

  #value(field: protobuf.Field, tag: number, earlier: unknown, depth: number): unknown {
    const { resolvedType: type, delimited } = field
    const isMessage = type instanceof protobuf.Type
    const ofMessage = delimited ? wireType.startGroup : wireType.lengthDelimited
    const expected = isMessage ? ofMessage : scalarWireTypes[scalarOf(field)]
    if ((tag & 7) !== expected)
      throw new Error(`${field.fullName.slice(1)} has the wire type ${tag & 7}, not ${expected}`)
    if (!isMessage) return this.#scalar(scalarOf(field))
    if (delimited)
      return this.message(type, earlier, depth + 1, tag - wireType.startGroup + wireType.endGroup)
    return this.#delimited(() => this.message(type, earlier, depth + 1))
  }

  #scalar(type: string): unknown {
    return type === 'string' ? this.#reader.bytes().toString() : this.#reader[type as 'int32']()
  }

  /** Reads a length, and limits the reader to that many bytes during `read`. */
  #delimited<T>(read: () => T): T {
    const reader = this.#reader
    const [limit, end] = [reader.len, reader.uint32() + reader.pos]
    if (end > limit) throw new Error('a field is truncated')
    reader.len = end
    const result = read()
    if (reader.pos !== end) throw new Error('a field is truncated')
    reader.len = limit
    return result
  }
}

const scalarOf = ({ resolvedType, type }: protobuf.Field): string => {
  if (resolvedType === null) return type
  return resolvedType instanceof protobuf.Enum ? 'int32' : ''
}
