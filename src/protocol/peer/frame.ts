/**
 * Everything that brokers send each other is a frame. Its checksums find every damaged byte:
 *
 *      0  int32   size          bytes after the prefix: head and payload
 *      4  int32   head size
 *      8  uint32  crc32c of the head
 *     12  uint32  crc32c of the twelve bytes before
 *     16  head    int8 kind, then its fields (handshake.ts, messages.ts, calls.ts, broker-heartbeat.ts)
 *         payload whole record batches, as they lie in the log; only appends have one
 *
 * The prefix has a checksum of its own, so that a damaged size is found at once, and not after as many bytes
 * as it says. The payload has none, which would cost as much as sending it (0.3 s/GB): each batch has a
 * checksum, which the receiver verifies before it appends the batch. The bytes that a batch's checksum does not cover
 * have a checksum in the head, see messages.ts.
 */
export const prefixBytes = 16

/**
 * The first and the last version of this protocol that the release supports. Layouts have the same versions.
 */
export const peerVersions = [4, 4] as const

export const frameKinds = {
  hello: 1,
  welcome: 2,
  proof: 3,
  refusal: 4,
  ping: 5,
  pong: 6,
  messages: 7,
  request: 8,
  response: 9,
  brokerHeartbeat: 10,
  envelope: 11,
  envelopeAccepted: 12,
} as const
