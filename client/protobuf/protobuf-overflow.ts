/**
 * A new version of a schema may give an integer field a different type. Google's rules then cast the value as C++
 * does, so that 5,000,000,000 becomes 705,032,704 and -1 becomes the largest integer. Here such a record fails.
 */
import protobuf from 'protobufjs'
import { decodeMessage, type Fields, valuesOf } from '../../src/formats/protobuf/protobuf-decoder.ts'
import { isInRange } from '../../src/formats/protobuf/protobuf-input.ts'
import { SerdeFailed } from '../base/errors.ts'

/** The types of one encoding can stand in for each other. */
const encodings: Readonly<Record<string, string>> = {
  ...{ int32: 'varint', uint32: 'varint', int64: 'varint', uint64: 'varint', bool: 'varint' },
  ...{ sint32: 'zigzag', sint64: 'zigzag' },
  ...{ fixed32: 'fixed32', sfixed32: 'fixed32', fixed64: 'fixed64', sfixed64: 'fixed64' },
}

/** Returns a function that throws SerdeFailed for bytes that the reader would misread; null if there are no such bytes. */
export function overflowCheck(
  writer: protobuf.Type,
  reader: protobuf.Type,
): ((bytes: Buffer) => void) | null {
  return hasChangedInteger(writer, reader)
    ? (bytes) => check(writer, reader, decodeMessage(writer, bytes))
    : null
}

function hasChangedInteger(writer: protobuf.Type, reader: protobuf.Type): boolean {
  const pairs = new Map([['', [writer, reader] as const]])
  // The loop also visits what it adds.
  for (const [before, now] of pairs.values()) {
    for (const written of before.fieldsArray) {
      const read = now.fieldsById[written.id]
      if (read === undefined) continue
      if (isChangedInteger(written, read)) return true
      const [from, to] = [written.resolvedType, read.resolvedType]
      if (from instanceof protobuf.Type && to instanceof protobuf.Type)
        pairs.set(`${from.fullName} ${to.fullName}`, [from, to])
    }
  }
  return false
}

function check(writer: protobuf.Type, reader: protobuf.Type, message: Fields): void {
  for (const written of writer.fieldsArray) {
    const read = reader.fieldsById[written.id]
    if (read === undefined) continue
    const [from, to] = [written.resolvedType, read.resolvedType]
    if (from instanceof protobuf.Type && to instanceof protobuf.Type)
      for (const inner of valuesOf(written, message)) check(from, to, inner as Fields)
    else if (isChangedInteger(written, read))
      for (const value of valuesOf(written, message)) checkInteger(written, read, value)
  }
}

function checkInteger(written: protobuf.Field, read: protobuf.Field, value: unknown): void {
  const [from, to] = [typeOf(written), typeOf(read)]
  const integer = BigInt(written.long ? String(value) : (value as number | boolean))
  const fits = to === 'bool' ? integer === 0n || integer === 1n : isInRange(to, integer)
  if (fits && encodings[from] === encodings[to]) return
  throw new SerdeFailed(
    `${read.fullName.slice(1)} has the ${from} ${integer}, which the reader's ${to} cannot hold: read it with the writer's type`,
  )
}

const typeOf = ({ resolvedType, type }: protobuf.Field): string =>
  resolvedType instanceof protobuf.Enum ? 'int32' : type

function isChangedInteger(written: protobuf.Field, read: protobuf.Field): boolean {
  const [from, to] = [typeOf(written), typeOf(read)]
  return from !== to && Object.hasOwn(encodings, from) && Object.hasOwn(encodings, to)
}
