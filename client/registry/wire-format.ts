/**
 * The header that all schema registry clients put before a value:
 *
 *     byte 0         int32, big endian
 *     0 (magic)      id of the writer's schema
 *
 * Since version 8.0, Confluent's serializers may name the schema in a header of the record instead, which then also has
 * the message indexes of Protobuf.
 *
 * @source https://docs.confluent.io/platform/current/schema-registry/fundamentals/serdes-develop/#wire-format
 */
import { uuidAt } from '../../src/base/uuid.ts'
import type { RecordHeader } from '../../src/records/record.ts'

export const headerBytes = 5

/** Returns null when the bytes have no such header. */
export function schemaIdOf(bytes: Buffer): number | null {
  return bytes.length < headerBytes || bytes[0] !== 0 ? null : bytes.readInt32BE(1)
}

/** Overwrites the first bytes. */
export function writeHeader(bytes: Buffer, id: number): Buffer {
  bytes[0] = 0
  bytes.writeInt32BE(id, 1)
  return bytes
}

export type HeaderBytes = RecordHeader

export interface Framing {
  /** An id, or a GUID. */
  readonly schema: number | string
  /** The key or value with the header, which is all zeros for a GUID. */
  readonly framed: Buffer
  /** How many bytes at the start of `framed` stand for the header; 0 when the key or value names its schema itself. */
  readonly addedBytes: number
}

/** A magic byte and 16 bytes. */
const guidBytes = 17

export const schemaHeaderOf = (part: 'key' | 'value'): string =>
  part === 'key' ? '__key_schema_id' : '__value_schema_id'

/** Returns null when no schema is named. */
export function framingOf(
  part: 'key' | 'value',
  bytes: Buffer,
  headers: readonly HeaderBytes[],
): Framing | null {
  const name = schemaHeaderOf(part)
  const header = headers.length === 0 ? undefined : headers.findLast(({ key }) => key === name)?.value
  if (header?.[0] === 1 && header.length >= guidBytes) {
    const framed = Buffer.concat([Buffer.alloc(headerBytes), header.subarray(guidBytes), bytes])
    return { schema: uuidAt(header, 1), framed, addedBytes: framed.length - bytes.length }
  }
  const framed = header?.[0] === 0 ? Buffer.concat([header, bytes]) : bytes
  const id = schemaIdOf(framed)
  return id === null ? null : { schema: id, framed, addedBytes: framed.length - bytes.length }
}
