/**
 * A record batch (magic 2), read in place. The functions take a buffer and a position, so that a batch needs
 * no object.
 *
 *      0  int64  base offset            -- outside the checksum
 *      8  int32  length: the bytes after this field
 *     12  int32  leader epoch           -- outside the checksum
 *     16  int8   magic = 2
 *     17  uint32 crc32c of all that follows
 *     21  int16  attributes: 0-2 codec, 3 timestamp type, 4 transactional, 5 control, 6 delete horizon, 14 delayed
 *     23  int32  last offset delta
 *     27  int64  base timestamp         -- of the first record, ms since 1970; -1 none
 *     35  int64  max timestamp
 *     43  int64  producer id            -- -1 none
 *     51  int16  producer epoch
 *     53  int32  base sequence
 *     57  int32  record count
 *     61  records, compressed as one
 *
 * Every function expects a whole header at `at` (see scan.ts for bytes that are not trusted yet). int64
 * fields are numbers: beyond 2^53 the nearest one.
 * @source org.apache.kafka.common.record.DefaultRecordBatch
 */
import { int16At, int32At, int64At, putInt16, putInt32, putInt64, uint32At } from '../base/big-endian.ts'
import { crc32c } from '../base/crc32c.ts'
import { Refused } from '../base/errors.ts'
import { type Codec, codecOfId } from './codecs.ts'

/** Values of `message.timestamp.type`. */
export type TimestampType = 'CreateTime' | 'LogAppendTime'

export const batchHeaderSize = 61
/** The bytes up to the end of the length field, which the length does not count. */
export const batchOverhead = 12
/** The only format that is stored. Kafka 4 has dropped formats 0 and 1 (KIP-724). */
export const currentMagic = 2
export const checksummedFrom = 21

export const attributeBits = {
  codec: 0x07,
  logAppendTime: 0x08,
  transactional: 0x10,
  control: 0x20,
  deleteHorizon: 0x40,
  /** Only in lograft: see deliver-at.ts. Kafka assigns its bits from the low end, and clients ignore unknown ones. */
  delayed: 0x4000,
} as const

/** The size of the whole batch according to its length field, which is not checked here. */
export function batchSize(buffer: Buffer, at: number): number {
  return int32At(buffer, at + 8) + batchOverhead
}

export function baseOffset(buffer: Buffer, at: number): number {
  return int64At(buffer, at)
}

export function setBaseOffset(buffer: Buffer, at: number, offset: number): void {
  putInt64(buffer, at, offset)
}

export function leaderEpoch(buffer: Buffer, at: number): number {
  return int32At(buffer, at + 12)
}

export function setLeaderEpoch(buffer: Buffer, at: number, epoch: number): void {
  putInt32(buffer, at + 12, epoch)
}

export function magic(buffer: Buffer, at: number): number {
  return buffer.readInt8(at + 16)
}

/** The checksum in the header; `verifyCrc` compares it. */
export function crc(buffer: Buffer, at: number): number {
  return uint32At(buffer, at + 17)
}

export function attributes(buffer: Buffer, at: number): number {
  return int16At(buffer, at + 21)
}

/** @throws Refused UNSUPPORTED_COMPRESSION_TYPE for a codec that Kafka does not define */
export function codecOf(buffer: Buffer, at: number): Codec {
  const id = attributes(buffer, at) & attributeBits.codec
  const codec = codecOfId(id)
  if (codec === null) throw new Refused('UNSUPPORTED_COMPRESSION_TYPE', `there is no codec ${id}`)
  return codec
}

export function timestampType(buffer: Buffer, at: number): TimestampType {
  return attributes(buffer, at) & attributeBits.logAppendTime ? 'LogAppendTime' : 'CreateTime'
}

export function isTransactional(buffer: Buffer, at: number): boolean {
  return (attributes(buffer, at) & attributeBits.transactional) !== 0
}

/** Whether it is a transaction marker or another batch that only brokers write. */
export function isControl(buffer: Buffer, at: number): boolean {
  return (attributes(buffer, at) & attributeBits.control) !== 0
}

export function lastOffsetDelta(buffer: Buffer, at: number): number {
  return int32At(buffer, at + 23)
}

/** The offset of the last record, even when compaction has removed it. */
export function lastOffset(buffer: Buffer, at: number): number {
  return baseOffset(buffer, at) + lastOffsetDelta(buffer, at)
}

/** The base offset of the next batch. */
export function nextOffset(buffer: Buffer, at: number): number {
  return lastOffset(buffer, at) + 1
}

export function baseTimestamp(buffer: Buffer, at: number): number {
  return int64At(buffer, at + 27)
}

export function maxTimestamp(buffer: Buffer, at: number): number {
  return int64At(buffer, at + 35)
}

/** -1 for a producer that is not idempotent. */
export function producerId(buffer: Buffer, at: number): number {
  return int64At(buffer, at + 43)
}

export function producerEpoch(buffer: Buffer, at: number): number {
  return int16At(buffer, at + 51)
}

/** The sequence number of the first record; -1 without one. */
export function baseSequence(buffer: Buffer, at: number): number {
  return int32At(buffer, at + 53)
}

/**
 * The sequence number of the last record. Sequences wrap at 2^31, so that it may be smaller than the base:
 * three records from 2147483646 on end at 0.
 */
export function lastSequence(buffer: Buffer, at: number): number {
  const base = baseSequence(buffer, at)
  if (base < 0) return base
  const last = base + lastOffsetDelta(buffer, at)
  return last > 0x7fffffff ? last - 0x80000000 : last
}

/** The place of a batch among those of its producer. */
export interface ProducerSequence {
  readonly producerId: number
  readonly producerEpoch: number
  readonly baseSequence: number
  /** The base sequence of the next batch. */
  readonly nextSequence: number
}

/** The sequence of the batch at the start of `buffer`; null if it has no producer id, or its header is incomplete. */
export function producerSequence(buffer: Buffer): ProducerSequence | null {
  const id = buffer.length < batchHeaderSize ? -1 : producerId(buffer, 0)
  if (id < 0) return null
  const last = lastSequence(buffer, 0)
  return {
    producerId: id,
    producerEpoch: producerEpoch(buffer, 0),
    baseSequence: baseSequence(buffer, 0),
    nextSequence: last === 0x7fffffff ? 0 : last + 1,
  }
}

export function recordCount(buffer: Buffer, at: number): number {
  return int32At(buffer, at + 57)
}

/**
 * Writes the offset and the epoch that the leader assigns. Both fields lie outside the checksum, so that the
 * batch stays valid.
 */
export function stamp(buffer: Buffer, at: number, place: { baseOffset: number; leaderEpoch: number }): void {
  setBaseOffset(buffer, at, place.baseOffset)
  setLeaderEpoch(buffer, at, place.leaderEpoch)
}

/** Sets the timestamp of every record to `nowMs`, for `message.timestamp.type=LogAppendTime`. */
export function setLogAppendTime(buffer: Buffer, at: number, nowMs: number): void {
  putInt16(buffer, at + 21, attributes(buffer, at) | attributeBits.logAppendTime)
  putInt64(buffer, at + 35, nowMs)
  writeCrc(buffer, at)
}

export function setProducerId(buffer: Buffer, at: number, id: number): void {
  putInt64(buffer, at + 43, id)
  writeCrc(buffer, at)
}

/** Whether the checksum is right. The whole batch must lie in `buffer`. */
export function verifyCrc(buffer: Buffer, at: number): boolean {
  return computeCrc(buffer, at) === crc(buffer, at)
}

/** Sets the checksum of a batch that was built or changed. */
export function writeCrc(buffer: Buffer, at: number): void {
  putInt32(buffer, at + 17, computeCrc(buffer, at))
}

function computeCrc(buffer: Buffer, at: number): number {
  return crc32c(buffer, 0, at + checksummedFrom, Math.min(at + batchSize(buffer, at), buffer.length))
}
