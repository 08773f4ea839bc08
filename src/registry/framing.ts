/**
 * Confluent's serializers name the schema at the start of a key or value or, since 8.0, in a header, which also has the
 * message indexes of Protobuf.
 */
import { headerBytes, schemaIdOf } from '../../client/avro/wire-format.ts'
import type { ConsumerRecord } from '../../client/consumer/partition-reader.ts'
import { uuidAt } from '../base/uuid.ts'

export type HeaderBytes = ConsumerRecord['headers'][number]

export interface Framing {
  /** An id, or a GUID. */
  readonly schema: number | string
  /** The key or value as a `ValueCodec` takes it. */
  readonly framed: Buffer
  /** How many bytes at the start of `framed` stand for the header; 0 when the key or value names its schema itself. */
  readonly addedBytes: number
}

/** A magic byte and 16 bytes. */
const guidBytes = 17

export const schemaHeaderOf = (part: 'key' | 'value'): string => `__${part}_schema_id`

/** Returns null when no schema is named. */
export function framingOf(
  part: 'key' | 'value',
  bytes: Buffer,
  headers: readonly HeaderBytes[],
): Framing | null {
  const header = headers.findLast(({ key }) => key === schemaHeaderOf(part))?.value
  if (header?.[0] === 1 && header.length >= guidBytes) {
    const framed = Buffer.concat([Buffer.alloc(headerBytes), header.subarray(guidBytes), bytes])
    return { schema: uuidAt(header, 1), framed, addedBytes: framed.length - bytes.length }
  }
  const framed = header?.[0] === 0 ? Buffer.concat([header, bytes]) : bytes
  const id = schemaIdOf(framed)
  return id === null ? null : { schema: id, framed, addedBytes: framed.length - bytes.length }
}
