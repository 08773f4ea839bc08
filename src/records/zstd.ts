/** zstd from Node's zlib, and stricter decoders for what producers send. */

import * as zlib from 'node:zlib'
import { isError, messageOf } from '../base/errors.ts'
import { cZstd } from './c-decoders.ts'
import { CorruptPayload, ExpandedTooLarge } from './errors.ts'
import { type Allocate, allocateNew, allocateScratch } from './scratch.ts'
import { blockSizeMax, type ZstdFrame, zstdFrames } from './zstd-frame.ts'
import { expandZstdWasm, hasZstdWasm } from './zstd-wasm.ts'

/**
 * Clients write a single frame. Empty frames take 9 bytes, and creating a decoder for 100,000 of them would
 * take seconds.
 */
const framesMax = 1000
/** Streaming decoders refuse a larger window by default (ZSTD_WINDOWLOG_LIMIT_DEFAULT). */
const windowBytesMax = 2 ** 27

/** @param level -7 to 22; by default the library's 3 */
export function compressZstd(bytes: Buffer, level?: number): Buffer {
  const params = level === undefined ? {} : { [zlib.constants.ZSTD_c_compressionLevel]: level }
  return zlib.zstdCompressSync(bytes, { params })
}

/** Decompresses one frame into at most `capacity` bytes. Returns null when it holds more. */
type FrameDecoder = (frame: Buffer, capacity: number, allocate: Allocate) => Buffer | null

/** Decompresses all frames into new memory, as Java and the command-line tool do. */
export function expandZstd(bytes: Buffer, maxBytes: number, decode: FrameDecoder = expandZlib): Buffer {
  return expandFrames(bytes, zstdFrames(bytes), maxBytes, decode, allocateNew)
}

/**
 * Decompresses produced frames into reused memory, and refuses what not every client can read. zlib is the last resort,
 * because it allocates its result, and accepts damaged Huffman streams.
 */
export function expandProducedZstd(bytes: Buffer, frames: readonly ZstdFrame[], maxBytes: number): Buffer {
  if (frames.some(({ windowBytes }) => windowBytes > windowBytesMax)) {
    throw new CorruptPayload('zstd', 'Java clients cannot read a window of more than 128 MiB')
  }
  const library = cZstd()
  if (library === null && !hasZstdWasm()) return expandZstd(bytes, maxBytes)
  const records = expandFrames(bytes, frames, maxBytes, library?.decode ?? expandZstdWasm, allocateScratch)
  // These decoders hold the whole output. A streaming one, such as zlib's or Java's, holds only a window and a block.
  const mayExceedBuffers =
    frames.some(({ windowBytes }) => windowBytes > 0 && records.length > windowBytes) ||
    (records.length > blockSizeMax && !library?.limitsBlocks)
  // The WebAssembly build also accepts a few damaged Huffman streams, which zlib decodes to different bytes.
  const isInDoubt = mayExceedBuffers || library === null
  if (isInDoubt && !expandZstd(bytes, maxBytes).equals(records)) {
    throw new CorruptPayload('zstd', 'decoders disagree about its content')
  }
  return records
}

function expandFrames(
  bytes: Buffer,
  frames: readonly ZstdFrame[],
  maxBytes: number,
  decode: FrameDecoder,
  allocate: Allocate,
): Buffer {
  const parts: Buffer[] = []
  let rest = maxBytes
  if (frames.length > framesMax) throw new CorruptPayload('zstd', `${frames.length} frames`)
  // Several parts must not share their memory.
  const allocatePart = frames.length === 1 ? allocate : allocateNew
  // Decompress frame by frame, because zlib's function silently stops after the first.
  for (const { from, end, declared, bound } of frames) {
    if (declared !== null && declared > rest) throw new ExpandedTooLarge('zstd', maxBytes)
    const capacity = Math.min(rest, bound)
    const part = decode(bytes.subarray(from, end), capacity, allocatePart)
    if (part === null) {
      if (capacity < bound) throw new ExpandedTooLarge('zstd', maxBytes)
      throw new CorruptPayload('zstd', 'it holds more than it declares')
    }
    rest -= part.length
    parts.push(part)
  }
  return parts.length === 1 && parts[0] !== undefined ? parts[0] : Buffer.concat(parts)
}

/** Returns null when there is more than `capacity`. */
function expandZlib(frame: Buffer, capacity: number): Buffer | null {
  try {
    // zlib requires a positive bound.
    const expanded = zlib.zstdDecompressSync(frame, { maxOutputLength: Math.max(1, capacity) })
    return expanded.length > capacity ? null : expanded
  } catch (cause) {
    if (isError(cause) && 'code' in cause && cause.code === 'ERR_BUFFER_TOO_LARGE') return null
    throw new CorruptPayload('zstd', messageOf(cause))
  }
}
