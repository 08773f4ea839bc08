/**
 * The codecs of record batches. They compress the records and not the header. Native code is loaded at first
 * use, and each codec that zlib lacks also has an implementation in TypeScript.
 */
import { ExpandedTooLarge } from './errors.ts'
import { compressGzip, expandGzip, expandSingleGzipMember } from './gzip.ts'
import { compressLz4, expandLz4, expandProducedLz4, lz4Implementation } from './lz4-frame.ts'
import { type Allocate, allocateScratch } from './scratch.ts'
import { compressSnappy, expandSnappy, isSingleSnappyStream, snappyImplementation } from './snappy.ts'
import { compressZstd, expandProducedZstd, expandZstd } from './zstd.ts'
import { zstdFrames } from './zstd-frame.ts'

/** Named as in `compression.type`, at the index that a batch's attributes hold. */
export const codecs = ['none', 'gzip', 'snappy', 'lz4', 'zstd'] as const

export type Codec = (typeof codecs)[number]

export function codecOfId(id: number): Codec | null {
  return codecs[id] ?? null
}

export function codecId(codec: Codec): number {
  return codecs.indexOf(codec)
}

/**
 * @param level on the codec's own scale; snappy and lz4 ignore it, because not all of their implementations
 * support levels
 * @param allocate provides the memory for the result of lz4; the other codecs allocate their own
 */
export function compress(codec: Codec, bytes: Buffer, level?: number, allocate?: Allocate): Buffer {
  switch (codec) {
    case 'none':
      return bytes
    case 'gzip':
      return compressGzip(bytes, level)
    case 'snappy':
      return compressSnappy(bytes)
    case 'lz4':
      return compressLz4(bytes, undefined, allocate)
    case 'zstd':
      return compressZstd(bytes, level)
  }
}

/**
 * Returns the original bytes; with 'none' the input itself. Stops at `maxBytes`, because a few kilobytes may
 * expand to hundreds of megabytes (gzip 1,030 to 1, zstd 32,768 to 1).
 * @throws ExpandedTooLarge when there is more than `maxBytes`
 * @throws CorruptPayload when `bytes` do not have the codec's format
 */
export function expand(codec: Codec, bytes: Buffer, maxBytes: number): Buffer {
  switch (codec) {
    case 'none':
      if (bytes.length > maxBytes) throw new ExpandedTooLarge(codec, maxBytes)
      return bytes
    case 'gzip':
      return expandGzip(bytes, maxBytes)
    case 'snappy':
      return expandSnappy(bytes, maxBytes)
    case 'lz4':
      return expandLz4(bytes, maxBytes)
    case 'zstd':
      return expandZstd(bytes, maxBytes)
  }
}

export interface ProducedPayload {
  /** Valid until this thread decompresses anything else. */
  readonly records: Buffer
  /** Whether every client can decompress it. Otherwise the broker has to compress the records again. */
  readonly isPortable: boolean
}

/**
 * Decompresses what a producer has sent. The libraries of Kafka's clients agree only on the usual form of each codec, a
 * single frame with nothing after it.
 * @param maxBytes bounds the result of decompression; it does not apply to the codec 'none'
 * @throws as `expand`; CorruptPayload also for what Kafka cannot decompress
 */
export function expandProduced(codec: Codec, payload: Buffer, maxBytes: number): ProducedPayload {
  switch (codec) {
    case 'none':
      return { records: payload, isPortable: true }
    case 'gzip': {
      const records = expandSingleGzipMember(payload, maxBytes, allocateScratch)
      return { records: records ?? expand(codec, payload, maxBytes), isPortable: records !== null }
    }
    case 'snappy':
      return {
        records: expandSnappy(payload, maxBytes, allocateScratch),
        isPortable: isSingleSnappyStream(payload),
      }
    case 'lz4':
      return { records: expandProducedLz4(payload, maxBytes), isPortable: true }
    case 'zstd': {
      const frames = zstdFrames(payload)
      const isPortable = frames[0]?.from === 0 && frames[0].end === payload.length
      return { records: expandProducedZstd(payload, frames, maxBytes), isPortable }
    }
  }
}

/** The encoder of each codec on this machine, for diagnostics. Loads them all. */
export function codecImplementations(): Record<Exclude<Codec, 'none'>, string> {
  return {
    gzip: 'zlib',
    snappy: snappyImplementation(),
    lz4: lz4Implementation(),
    zstd: 'zlib',
  }
}
