/**
 * Batches without records. Compaction leaves them where it has removed all records, so that offsets stay
 * dense. Clients know them from Kafka, and continue after their last offset.
 */
import * as batch from './batch.ts'

/** An empty batch for the offsets in [baseOffset, nextOffset). */
export function emptyBatch(baseOffset: number, nextOffset: number, leaderEpoch: number): Buffer {
  const bytes = Buffer.alloc(batch.batchHeaderSize)
  bytes.writeInt8(batch.currentMagic, 16)
  bytes.writeInt32BE(nextOffset - baseOffset - 1, 23)
  // No timestamps, no producer and no sequence: all of these fields are -1.
  bytes.fill(0xff, 27, 57)
  return completed(bytes, baseOffset, leaderEpoch)
}

/**
 * The batch at `at` without its records. It still says what its producer has sent, and ends at the same offset.
 * @source org.apache.kafka.common.record.DefaultRecordBatch#writeEmptyHeader
 */
export function withoutRecords(buffer: Buffer, at: number): Buffer {
  const bytes = Buffer.from(buffer.subarray(at, at + batch.batchHeaderSize))
  const { codec, deleteHorizon } = batch.attributeBits
  bytes.writeInt16BE(batch.attributes(buffer, at) & ~(codec | deleteHorizon), 21)
  bytes.fill(0xff, 27, 35)
  bytes.writeInt32BE(0, 57)
  return completed(bytes, batch.baseOffset(buffer, at), batch.leaderEpoch(buffer, at))
}

/** The last offset delta of a batch is an int32. */
export const emptyBatchOffsetsMax = 0x7fffffff

function completed(bytes: Buffer, baseOffset: number, leaderEpoch: number): Buffer {
  batch.stamp(bytes, 0, { baseOffset, leaderEpoch })
  bytes.writeInt32BE(bytes.length - batch.batchOverhead, 8)
  batch.writeCrc(bytes, 0)
  return bytes
}
