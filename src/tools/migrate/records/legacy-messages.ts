/**
 * Converts the message formats 0 and 1, which Kafka still serves from segments that were written before 0.11.
 *
 *     int64 offset, int32 size, uint32 crc32 of all that follows, int8 magic, int8 attributes,
 *     int64 timestamp (only in format 1), int32 key length (-1 null), key, int32 value length (-1 null), value
 *
 * The value of a compressed message holds further messages, and its offset is that of the last one.
 * @source org.apache.kafka.common.record.LegacyRecord, AbstractLegacyRecordBatch.DeepRecordsIterator
 */
import { crc32 } from 'node:zlib'
import { int64At, putInt64 } from '../../../base/big-endian.ts'
import { xxh32 } from '../../../base/xxh32.ts'
import * as batch from '../../../records/batch.ts'
import { codecOfId, expand } from '../../../records/codecs.ts'
import { emptyBatch } from '../../../records/empty-batch.ts'
import { MalformedRecords } from '../../../records/errors.ts'
import { withRecords } from '../../../records/recompress.ts'
import { type RecordContent, recordBodySize, writeRecord } from '../../../records/record.ts'
import { RecordCursor, varintSize } from '../../../records/varints.ts'

interface Message extends RecordContent {
  readonly offset: number
  readonly magic: number
  /** The codec and the timestamp type have the same bits as in format 2. */
  readonly attributes: number
}

/**
 * Converts a message in Kafka's old format 0 or 1 to a record batch (format 2). The offsets, the timestamps and the
 * compression codec stay the same.
 * @throws Refused if the message is malformed
 */
export function convertLegacyMessage(bytes: Buffer, decompressedBytesMax: number): Buffer {
  const outer = readMessage(new RecordCursor(bytes, 0, bytes.length))
  const codec = codecOfId(outer.attributes & batch.attributeBits.codec)
  if (codec === null) throw new MalformedRecords(`the message at offset ${outer.offset} has an unknown codec`)
  const payload = outer.value ?? Buffer.alloc(0)
  const frame = codec === 'lz4' && outer.magic === 0 ? withHeaderChecksum(payload) : payload
  const messages = codec === 'none' ? [outer] : readMessages(expand(codec, frame, decompressedBytesMax))
  const [first, last] = [messages[0], messages.at(-1)]
  if (first === undefined || last === undefined)
    throw new MalformedRecords(`the compressed message at offset ${outer.offset} is empty`)
  // The offsets inside a compressed message are absolute in format 0, and relative in format 1. In both formats, the
  // outer message has the absolute offset of the last inner message, so count back from there.
  const header = emptyBatch(outer.offset - (last.offset - first.offset), outer.offset + 1, -1)
  const timestampType = outer.magic === 0 ? 0 : outer.attributes & batch.attributeBits.logAppendTime
  const maxTimestamp = messages.reduce((max, { timestamp }) => Math.max(max, timestamp), -1)
  header.writeInt16BE(timestampType, 21)
  putInt64(header, 27, first.timestamp)
  putInt64(header, 35, timestampType === 0 ? maxTimestamp : outer.timestamp)
  header.writeInt32BE(messages.length, 57)
  const records = messages.map((message) =>
    encodeRecord(message, message.timestamp - first.timestamp, message.offset - first.offset),
  )
  return withRecords(header, Buffer.concat(records), { codec, level: undefined })
}

function readMessages(bytes: Buffer): Message[] {
  const messages: Message[] = []
  const cursor = new RecordCursor(bytes, 0, bytes.length)
  while (cursor.at < cursor.end) messages.push(readMessage(cursor))
  return messages
}

function readMessage(outer: RecordCursor): Message {
  const offset = int64At(outer.bytes(8), 0)
  const body = outer.bytes(outer.bytes(4).readInt32BE())
  const cursor = new RecordCursor(body, 0, body.length)
  if (cursor.bytes(4).readUInt32BE() !== crc32(body.subarray(4)))
    throw new MalformedRecords(`the message at offset ${offset} fails its checksum`)
  const field = (): Buffer | null => {
    const length = cursor.bytes(4).readInt32BE()
    return length < 0 ? null : cursor.bytes(length)
  }
  const [magic, attributes] = [cursor.byte(), cursor.byte()]
  const timestamp = magic === 0 ? -1 : int64At(cursor.bytes(8), 0)
  return { offset, magic, attributes, timestamp, key: field(), value: field() }
}

function encodeRecord(record: RecordContent, timestampDelta: number, offsetDelta: number): Buffer {
  const bodySize = recordBodySize(record, timestampDelta, offsetDelta)
  const bytes = Buffer.allocUnsafe(varintSize(bodySize) + bodySize)
  writeRecord(bytes, 0, record, bodySize, timestampDelta, offsetDelta)
  return bytes
}

/** Corrects the header checksum of an LZ4 frame. In format 0, Kafka computed it over the wrong bytes (KIP-57). */
function withHeaderChecksum(frame: Buffer): Buffer {
  const copy = Buffer.from(frame)
  const checksumAt = ((copy[4] ?? 0) & 0x08) === 0 ? 6 : 14
  copy[checksumAt] = (xxh32(copy.subarray(4, checksumAt)) >>> 8) & 0xff
  return copy
}
