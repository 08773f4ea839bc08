/**
 * The header that all schema registry clients put before a value:
 *
 *     byte 0         int32, big endian
 *     0 (magic)      id of the writer's schema
 *
 * @source https://docs.confluent.io/platform/current/schema-registry/fundamentals/serdes-develop/#wire-format
 */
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
