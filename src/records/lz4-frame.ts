/**
 * LZ4 frames, on top of blocks. The frame functions of the native package are not used: a truncated frame
 * makes them raise an error outside the call, which ends the process, and they write wrong block checksums.
 *
 *    0  0x184d2204 (little-endian)   4  flags   5  block size   [8 content size]  xxh32 of these, second byte
 *       any number of:  uint32 size (top bit: stored plain), block, [xxh32 of the block]
 *       uint32 0, [xxh32 of the content]
 *
 * @source https://github.com/lz4/lz4/blob/dev/doc/lz4_Frame_format.md
 */
import { loadNative } from '../base/native.ts'
import { xxh32 } from '../base/xxh32.ts'
import { CorruptPayload, ExpandedTooLarge } from './errors.ts'
import { type BlockRules, expandBlock, type Lz4Blocks, overflow, typescriptLz4 } from './lz4-block.ts'
import { type Allocate, allocateScratch, ownedCopy } from './scratch.ts'
import { tryExpandBlock } from './wasm-blocks.ts'

type NativeLz4 = {
  encodeBlock(bytes: Buffer, out: Buffer): number
}

interface Frame extends BlockRules {
  blockChecksums: boolean
  contentChecksum: boolean
  contentSize: number | null
  /** The position of the first block's size. */
  blocksAt: number
}

const frameMagic = 0x184d2204
const storedPlain = 0x80000000
/** Version 1, independent blocks of 64 KiB, no checksums, as librdkafka and Kafka's Java client write it. */
const header = Buffer.from('04224d18604082', 'hex')
const blockSizeWritten = 64 * 1024
/** One byte of a block expands to 255 at most. */
const ratioMax = 255

let native: Lz4Blocks | null | undefined

export function lz4Implementation(): 'native' | 'typescript' {
  return nativeLz4() === null ? 'typescript' : 'native'
}

export function compressLz4(
  bytes: Buffer,
  blocks: Lz4Blocks = nativeLz4() ?? typescriptLz4,
  allocate: Allocate = (size) => Buffer.allocUnsafe(size),
): Buffer {
  const count = Math.ceil(bytes.length / blockSizeWritten)
  const out = allocate(header.length + bytes.length + 4 * count + 4)
  header.copy(out)
  let to = header.length
  for (let from = 0; from < bytes.length; from += blockSizeWritten) {
    const plain = bytes.subarray(from, from + blockSizeWritten)
    // A block that does not shrink does not fit, and is stored uncompressed.
    const size = blocks.compress(plain, out.subarray(to + 4, to + 4 + plain.length - 1))
    if (size > 0) {
      out.writeUInt32LE(size, to)
      to += 4 + size
    } else {
      out.writeUInt32LE((storedPlain | plain.length) >>> 0, to)
      plain.copy(out, to + 4)
      to += 4 + plain.length
    }
  }
  out.writeUInt32LE(0, to)
  return out.subarray(0, to + 4)
}

/** Decompresses a stored frame into new memory. Linked blocks are supported. */
export function expandLz4(bytes: Buffer, maxBytes: number): Buffer {
  return ownedCopy(expandFrame(bytes, readFrameHeader(bytes, false), maxBytes))
}

/** Decompresses a produced frame into reused memory, and refuses what not every client can read. */
export function expandProducedLz4(bytes: Buffer, maxBytes: number): Buffer {
  const frame = readFrameHeader(bytes, true)
  if (!frame.independent) throw corrupt('Java clients cannot read linked blocks')
  return expandFrame(bytes, frame, maxBytes)
}

/** The frame must end at the end of `bytes`. Its checksums are verified. */
function expandFrame(bytes: Buffer, frame: Frame, maxBytes: number): Buffer {
  if (frame.contentSize !== null && frame.contentSize > maxBytes) throw new ExpandedTooLarge('lz4', maxBytes)
  const bound = Math.min(maxBytes, sizeBound(bytes, frame))
  const out = allocateScratch(bound)
  let at = frame.blocksAt
  let to = 0
  for (let word = bytes.readUInt32LE(at); word !== 0; word = bytes.readUInt32LE(at)) {
    const block = bytes.subarray(at + 4, at + 4 + (word & ~storedPlain))
    at += 4 + block.length
    if (frame.blockChecksums) {
      if (bytes.readUInt32LE(at) !== xxh32(block)) throw corrupt('a block fails its checksum')
      at += 4
    }
    if (word >= storedPlain) {
      if (to + block.length > bound) throw new ExpandedTooLarge('lz4', maxBytes)
      to += block.copy(out, to)
    } else {
      to += expandInto(out, to, block, frame, maxBytes)
    }
  }
  const expanded = out.subarray(0, to)
  if (frame.contentSize !== null && frame.contentSize !== to) {
    throw corrupt(`${to} bytes, but it declares ${frame.contentSize}`)
  }
  if (frame.contentChecksum && bytes.readUInt32LE(at + 4) !== xxh32(expanded)) {
    throw corrupt('the content fails its checksum')
  }
  return expanded
}

function expandInto(out: Buffer, to: number, block: Buffer, frame: Frame, maxBytes: number): number {
  const end = Math.min(to + frame.blockSizeMax, out.length)
  let size = tryExpandBlock('lz4', block, out, to, end)
  if (size < 0) size = expandBlock(block, out, to, end, frame)
  if (size >= 0) return size
  if (size === overflow && end === maxBytes) throw new ExpandedTooLarge('lz4', maxBytes)
  throw corrupt(size === overflow ? 'a block is larger than the frame allows' : 'a block is malformed')
}

function readFrameHeader(bytes: Buffer, isStrict: boolean): Frame {
  if (bytes.length < header.length || bytes.readUInt32LE(0) !== frameMagic) throw corrupt('no frame')
  const flags = bytes[4] ?? 0
  const descriptor = bytes[5] ?? 0
  if (flags >> 6 !== 1) throw corrupt(`version ${flags >> 6}`)
  if ((flags & 0x02) !== 0 || (descriptor & 0x8f) !== 0) throw corrupt('a reserved bit is set')
  if ((flags & 0x01) !== 0) throw corrupt('it needs a dictionary')
  const sizeCode = descriptor >> 4
  if (sizeCode < 4) throw corrupt(`block size code ${sizeCode}`)
  const checksumAt = 6 + ((flags & 0x08) !== 0 ? 8 : 0)
  if (bytes.length <= checksumAt) throw truncated()
  if (bytes[checksumAt] !== ((xxh32(bytes.subarray(4, checksumAt)) >>> 8) & 0xff)) {
    throw corrupt('the header fails its checksum')
  }
  return {
    isStrict,
    independent: (flags & 0x20) !== 0,
    blockChecksums: (flags & 0x10) !== 0,
    contentChecksum: (flags & 0x04) !== 0,
    contentSize: (flags & 0x08) !== 0 ? bytes.readUInt32LE(6) + bytes.readUInt32LE(10) * 2 ** 32 : null,
    blockSizeMax: 1 << (8 + 2 * sizeCode),
    blocksAt: checksumAt + 1,
  }
}

/**
 * Adds up the sizes of the blocks, which must end exactly at the end, and returns the largest possible
 * output.
 */
function sizeBound(bytes: Buffer, frame: Frame): number {
  const end = bytes.length - (frame.contentChecksum ? 8 : 4)
  let bound = 0
  let hasEmptyBlock = false
  let at = frame.blocksAt
  for (; at < end; at += frame.blockChecksums ? 8 : 4) {
    const word = bytes.readUInt32LE(at)
    const size = word & ~storedPlain
    // An uncompressed block may be empty, or have the full size. A word of 0 is the end mark.
    if (word === 0 || size > frame.blockSizeMax) throw corrupt(`a block of ${size} bytes`)
    // Kafka's Java client takes an empty block for the end mark.
    if (frame.isStrict && hasEmptyBlock && size > 0)
      throw corrupt('Java clients cannot read past an empty block')
    hasEmptyBlock ||= size === 0
    bound += word >= storedPlain ? size : Math.min(frame.blockSizeMax, size * ratioMax)
    at += size
  }
  if (at !== end || bytes.readUInt32LE(at) !== 0) throw truncated()
  return bound
}

/** The native encoder, or null where it does not load. */
export function nativeLz4(): Lz4Blocks | null {
  if (native !== undefined) return native
  const exports = loadNative<NativeLz4>('lz4', (l) => typeof l.encodeBlock === 'function')
  native = exports === null ? null : { compress: (bytes, out) => exports.encodeBlock(bytes, out) }
  return native
}

function corrupt(detail: string): CorruptPayload {
  return new CorruptPayload('lz4', detail)
}

function truncated(): CorruptPayload {
  return corrupt('its blocks do not end where it ends')
}
