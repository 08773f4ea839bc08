/**
 * The codecs of record batches. They compress the records and not the header. Native code is loaded at first
 * use, and each codec also has an implementation in TypeScript or WebAssembly.
 */
import { ExpandedTooLarge } from './errors.ts'
import { compressGzip, expandGzip } from './gzip.ts'
import { compressLz4, expandLz4, lz4Implementation } from './lz4-frame.ts'
import { compressSnappy, expandSnappy, snappyImplementation } from './snappy.ts'
import { compressZstd, expandZstd, zstdImplementation } from './zstd.ts'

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
 */
export function compress(codec: Codec, bytes: Buffer, level?: number): Buffer {
  switch (codec) {
    case 'none':
      return bytes
    case 'gzip':
      return compressGzip(bytes, level)
    case 'snappy':
      return compressSnappy(bytes)
    case 'lz4':
      return compressLz4(bytes)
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

/** The encoder of each codec on this machine, for diagnostics. Loads them all. */
export function codecImplementations(): Record<Exclude<Codec, 'none'>, string> {
  return {
    gzip: 'zlib',
    snappy: snappyImplementation(),
    lz4: lz4Implementation(),
    zstd: zstdImplementation(),
  }
}
