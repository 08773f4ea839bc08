/**
 * Stamps each copied batch with its origin, so that a migration needs no separate state. A copied batch has no producer
 * id, so clients and brokers ignore two of its header fields. These fields store the origin:
 *
 *     producer epoch   the leader epoch of the batch in the source; -1 if it is unknown or too large
 *     base sequence    a hash of the source topic's id: an even number below 0, which no producer sends
 */
import { crc32c } from '../../../base/crc32c.ts'
import * as batch from '../../../records/batch.ts'

export interface BatchOrigin {
  readonly topicHash: number
  readonly leaderEpoch: number
}

export const topicHashOf = (topicId: string): number => (crc32c(Buffer.from(topicId)) | (1 << 31)) & ~1

/**
 * Overwrites the producer fields in a batch's header with the batch's origin: the hash of the source topic's id, and
 * the leader epoch in the source. Also clears the transactional flag.
 */
export function stampOrigin(bytes: Buffer, topicHash: number): void {
  const leaderEpoch = batch.leaderEpoch(bytes, 0)
  bytes.writeInt16BE(batch.attributes(bytes, 0) & ~batch.attributeBits.transactional, 21)
  bytes.writeInt16BE(leaderEpoch >= 0 && leaderEpoch < 2 ** 15 ? leaderEpoch : -1, 51)
  bytes.writeInt32BE(topicHash, 53)
  batch.setProducerId(bytes, 0, -1)
}

/** Reads the origin of a copied batch. Returns null for a batch that a producer has written. */
export function originOf(bytes: Buffer): BatchOrigin | null {
  const topicHash = batch.baseSequence(bytes, 0)
  if (batch.producerId(bytes, 0) !== -1 || topicHash >= -1) return null
  return { topicHash, leaderEpoch: batch.producerEpoch(bytes, 0) }
}
