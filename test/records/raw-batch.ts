/** Builds batches field by field, without the checks of `BatchBuilder`, so that every field can be wrong. */
import * as batch from '../../src/records/batch.ts'
import { type Codec, codecId, compress } from '../../src/records/codecs.ts'

export const baseTimeMs = 1_700_000_000_000

/** A zig-zag varint of any size. */
export function varint(value: number | bigint): Buffer {
  const signed = BigInt(value)
  const bytes: number[] = []
  let rest = signed < 0n ? -signed * 2n - 1n : signed * 2n
  for (; rest > 127n; rest >>= 7n) bytes.push(Number(rest & 127n) | 128)
  return Buffer.from([...bytes, Number(rest)])
}

/** A string with its length; null has length -1. */
export function field(text: string | null): Buffer {
  return text === null ? varint(-1) : Buffer.concat([varint(Buffer.byteLength(text)), Buffer.from(text)])
}

/** The encoded fields of a record, in their order. */
export interface RawRecord {
  readonly attributes: Buffer
  readonly timestampDelta: Buffer
  readonly offsetDelta: Buffer
  readonly key: Buffer
  readonly value: Buffer
  readonly headers: Buffer
  /** Encodes the length prefix, given the real length. */
  readonly length: (bytes: number) => Buffer
}

/** The record at `index` of a batch: key `k<index>`, value `v<index>`, 10 ms after the one before it. */
export function rawRecord(index: number, changes: Partial<RawRecord> = {}): Buffer {
  const { length, ...fields }: RawRecord = {
    attributes: Buffer.of(0),
    timestampDelta: varint(10 * index),
    offsetDelta: varint(index),
    key: field(`k${index}`),
    value: field(`v${index}`),
    headers: varint(0),
    length: varint,
    ...changes,
  }
  const body = Buffer.concat(Object.values(fields))
  return Buffer.concat([length(body.length), body])
}

export interface RawBatch {
  readonly codec: Codec
  readonly records: readonly Buffer[]
  /** Turns the uncompressed records into the payload; by default with the codec. */
  readonly payload: (records: Buffer) => Buffer
  readonly baseOffset: number
  readonly leaderEpoch: number
  readonly magic: number
  /** The attributes other than the codec. */
  readonly flags: number
  readonly count: number
  readonly lastOffsetDelta: number
  readonly baseTimestamp: number | bigint
  readonly maxTimestamp: number | bigint
  readonly producerId: number
  readonly producerEpoch: number
  readonly baseSequence: number
}

/** By default a valid batch of three records. The length and the checksum are always right. */
export function rawBatch(changes: Partial<RawBatch> = {}): Buffer {
  const { codec = 'none', records = [0, 1, 2].map((index) => rawRecord(index)) } = changes
  const { count = records.length, payload = (bytes) => compress(codec, bytes) } = changes
  const bytes = Buffer.concat([Buffer.alloc(batch.batchHeaderSize), payload(Buffer.concat(records))])
  batch.stamp(bytes, 0, { baseOffset: changes.baseOffset ?? 0, leaderEpoch: changes.leaderEpoch ?? -1 })
  bytes.writeInt32BE(bytes.length - batch.batchOverhead, 8)
  bytes.writeInt8(changes.magic ?? batch.currentMagic, 16)
  bytes.writeUInt16BE(codecId(codec) | (changes.flags ?? 0), 21)
  bytes.writeInt32BE(changes.lastOffsetDelta ?? count - 1, 23)
  bytes.writeBigInt64BE(BigInt(changes.baseTimestamp ?? baseTimeMs), 27)
  bytes.writeBigInt64BE(BigInt(changes.maxTimestamp ?? baseTimeMs + 10 * (records.length - 1)), 35)
  bytes.writeBigInt64BE(BigInt(changes.producerId ?? -1), 43)
  bytes.writeInt16BE(changes.producerEpoch ?? -1, 51)
  bytes.writeInt32BE(changes.baseSequence ?? -1, 53)
  bytes.writeInt32BE(count, 57)
  batch.writeCrc(bytes, 0)
  return bytes
}

/** Three records, of which the one at `index` has these changes. */
export function recordsWith(changes: Partial<RawRecord>, index = 1): Buffer[] {
  return [0, 1, 2].map((at) => rawRecord(at, at === index ? changes : {}))
}
