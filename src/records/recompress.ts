import * as batch from './batch.ts'
import { type Codec, codecId, compress, expand } from './codecs.ts'
import { type Allocate, ReusedBuffer } from './scratch.ts'

export interface Compression {
  readonly codec: Codec
  /** On the codec's own scale; undefined for its default. */
  readonly level: number | undefined
}

/**
 * A copy of a batch whose records are compressed with another codec.
 * @throws Refused when the records cannot be read, or take more than `expandedBytesMax` without compression
 */
export function recompress(bytes: Buffer, compression: Compression, expandedBytesMax: number): Buffer {
  const records = expand(batch.codecOf(bytes, 0), bytes.subarray(batch.batchHeaderSize), expandedBytesMax)
  return withRecords(bytes, records, compression)
}

/** This is not the decoders' scratch buffer, which may hold the records to compress. */
const compressed = new ReusedBuffer()

/** A new batch with the header at the start of `header` and these uncompressed records. */
export function withRecords(
  header: Buffer,
  records: Buffer,
  { codec, level }: Compression,
  allocate: Allocate = Buffer.allocUnsafe,
): Buffer {
  const payload = compress(codec, records, level, (size) => compressed.take(size))
  const bytes = allocate(batch.batchHeaderSize + payload.length)
  header.copy(bytes, 0, 0, batch.batchHeaderSize)
  payload.copy(bytes, batch.batchHeaderSize)
  const attributes = batch.attributes(header, 0) & ~batch.attributeBits.codec
  bytes.writeInt32BE(bytes.length - batch.batchOverhead, 8)
  bytes.writeInt16BE(attributes | codecId(codec), 21)
  batch.writeCrc(bytes, 0)
  return bytes
}
