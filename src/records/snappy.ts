/**
 * Snappy as Kafka's clients write it: the framing of the Java library (xerial), which is also what we write,
 * or one raw block (librdkafka, Go).
 *
 *     0  0x82 'SNAPPY' 0x00   8  int32 version 1   12  int32 oldest compatible version 1
 *    16  any number of:  int32 length, raw block
 */
import { loadNative } from '../base/native.ts'
import { CorruptPayload, ExpandedTooLarge } from './errors.ts'
import { allocateNew } from './scratch.ts'
import { declaredSize, expandSnappyBlock, type SnappyBlocks, typescriptSnappy } from './snappy-block.ts'
import { tryExpandBlock } from './wasm-blocks.ts'

type NativeSnappy = {
  compressSync(bytes: Buffer, options: typeof copied): Buffer
}

/**
 * Without a copy the result is memory outside of V8's heap, which costs more: 115 us for 32 KiB instead of
 * 20.
 */
const copied = { copyOutputData: true }

const magicSize = 8
const headerSize = 16
const header = Buffer.from('82534e41505059000000000100000001', 'hex')

/** The input of a block, as in Java's SnappyOutputStream. It keeps every distance within two bytes. */
const blockSizeMax = 32 * 1024

let native: SnappyBlocks | null | undefined

export function snappyImplementation(): 'native' | 'typescript' {
  return nativeSnappy() === null ? 'typescript' : 'native'
}

export function compressSnappy(
  bytes: Buffer,
  blocks: SnappyBlocks = nativeSnappy() ?? typescriptSnappy,
): Buffer {
  const parts: Buffer[] = [header]
  for (let from = 0; from < bytes.length; from += blockSizeMax) {
    const block = blocks.compress(bytes.subarray(from, from + blockSizeMax))
    const length = Buffer.allocUnsafe(4)
    length.writeInt32BE(block.length)
    parts.push(length, block)
  }
  return Buffer.concat(parts)
}

/** The decompressed size is added up before any memory is allocated for it. */
export function expandSnappy(bytes: Buffer, maxBytes: number, allocate = allocateNew): Buffer {
  const blocks = isHeader(bytes, 0) ? blocksOf(bytes) : [bytes]
  const total = blocks.reduce((sum, block) => sum + declaredSize(block), 0)
  if (total > maxBytes) throw new ExpandedTooLarge('snappy', maxBytes)
  const out = allocate(total)
  let to = 0
  for (const block of blocks) {
    const size = declaredSize(block)
    if (tryExpandBlock('snappy', block, out, to, to + size) !== size) {
      expandSnappyBlock(block, out.subarray(to, to + size))
    }
    to += size
  }
  return out
}

/** Whether valid `bytes` are a raw block, or one stream with the usual header. */
export function isSingleSnappyStream(bytes: Buffer): boolean {
  if (!isHeader(bytes, 0)) return true
  if (!header.equals(bytes.subarray(0, headerSize))) return false
  let at = headerSize
  while (at < bytes.length && !isHeader(bytes, at)) at += 4 + bytes.readInt32BE(at)
  return at === bytes.length
}

function blocksOf(bytes: Buffer): Buffer[] {
  if (bytes.length < headerSize) throw new CorruptPayload('snappy', 'it ends inside the header')
  const blocks: Buffer[] = []
  let at = headerSize
  while (at < bytes.length) {
    // Concatenated streams repeat the header, which Java's reader accepts as well.
    if (isHeader(bytes, at)) {
      at += headerSize
      continue
    }
    if (at + 4 > bytes.length) throw new CorruptPayload('snappy', 'it ends inside a length')
    const length = bytes.readInt32BE(at)
    at += 4
    if (length <= 0 || length > bytes.length - at) {
      throw new CorruptPayload('snappy', `a block of ${length} bytes where ${bytes.length - at} follow`)
    }
    blocks.push(bytes.subarray(at, at + length))
    at += length
  }
  return blocks
}

function isHeader(bytes: Buffer, at: number): boolean {
  return at + magicSize <= bytes.length && bytes.compare(header, 0, magicSize, at, at + magicSize) === 0
}

/** The native encoder, or null where it does not load. */
export function nativeSnappy(): SnappyBlocks | null {
  if (native !== undefined) return native
  const exports = loadNative<NativeSnappy>('snappy', (s) => typeof s.compressSync === 'function')
  native = exports === null ? null : { compress: (bytes) => exports.compressSync(bytes, copied) }
  return native
}
