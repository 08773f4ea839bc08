/**
 * Decodes Protobuf's binary format. Where Google's rules would alter a value without a word, this fails instead: for
 * an integer beyond the 32 bits of its field, a string that is not UTF-8, and a field of a different wire type.
 * @source https://protobuf.dev/programming-guides/encoding/
 */
import protobuf from 'protobufjs'

/** A message of protobufjs. Its own properties are the fields that are set, and its prototype has the defaults. */
export type Fields = Record<string, unknown>

/** @throws Error when the bytes are not a message of this type */
export function decodeMessage(type: protobuf.Type, bytes: Buffer): Fields {
  const reader = new ExactReader(bytes)
  const message = type.decode(reader) as unknown as Fields
  if (reader.hasSkipped) checkWireTypes(type, message)
  return message
}

class ExactReader extends protobuf.BufferReader {
  override discardUnknown = false
  hasSkipped = false

  override uint32(): number {
    return this.#varint32(false)
  }

  override int32(): number {
    return this.#varint32(true) | 0
  }

  #varint32(isSigned: boolean): number {
    const start = this.pos
    const value = super.uint32()
    // Four bytes hold 28 bits.
    if (this.pos - start <= 4) return value
    this.pos = start
    const long = this.int64()
    if (long.high === 0 || (isSigned && long.high === -1 && long.low < 0)) return value
    throw new Error(`the integer ${String(long)} is out of the range of its 32-bit field`)
  }

  override string(): string {
    return this.stringVerify()
  }

  override skipType(wireType: number, depth?: number, fieldNumber?: number): protobuf.Reader {
    this.hasSkipped = true
    return super.skipType(wireType, depth, fieldNumber)
  }
}

/** protobufjs keeps a field of a different wire type among the unknown ones, each of which begins with its tag. */
function checkWireTypes(type: protobuf.Type, message: Fields): void {
  for (const unknown of (message.$unknowns ?? []) as Buffer[]) {
    const tag = protobuf.Reader.create(unknown).uint32()
    const field = type.fieldsById[tag >>> 3]
    if (field !== undefined)
      throw new Error(`${field.fullName.slice(1)} has the wire type ${tag & 7}, which its type does not have`)
  }
  for (const field of type.fieldsArray) {
    if (field.resolvedType instanceof protobuf.Type)
      for (const inner of valuesOf(field, message)) checkWireTypes(field.resolvedType, inner as Fields)
  }
}

/** The values of a field, whether or not it is repeated. */
export function valuesOf({ name, repeated }: protobuf.Field, message: Fields): readonly unknown[] {
  if (!Object.hasOwn(message, name)) return []
  return repeated ? (message[name] as unknown[]) : [message[name]]
}
