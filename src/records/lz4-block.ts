/**
 * LZ4 blocks in TypeScript. The encoder serves machines on which the native package does not load. The decoder takes
 * linked blocks, and those that wasm-blocks.ts gives up on.
 *
 * The native package decodes nothing, because it accepts blocks that other decoders refuse (see `BlockRules.isStrict`).
 * @source https://github.com/lz4/lz4/blob/dev/doc/lz4_Block_format.md
 */

/** The interface of the native implementation and of the one below. */
export interface Lz4Blocks {
  /** Compresses `bytes` into `out`. Returns the bytes written, 0 when they do not fit. */
  compress(bytes: Buffer, out: Buffer): number
}

export interface BlockRules {
  /** Whether a match must stay within its own block. */
  readonly independent: boolean
  readonly blockSizeMax: number
  /**
   * Whether to refuse what only some decoders accept: a match at distance 0, or too close to the end of the block.
   * Produced batches are held to that. Stored ones are not, because other brokers and releases accept them.
   */
  readonly isStrict: boolean
}

/** The result of `expandBlock` for bytes that are not an LZ4 block. */
const malformed = -1
/** The result of `expandBlock` when the output is full before the block ends. */
export const overflow = -2

export const typescriptLz4: Lz4Blocks = { compress: compressBlock }

const hashBitsMax = 13
const hashTable = new Uint16Array(1 << hashBitsMax)

/**
 * Rules of the format: the last match starts 12 bytes before the end or earlier, and the last 5 bytes are
 * literals.
 */
export const matchStartMargin = 12
export const lastLiterals = 5

/** Decompresses `block` into `out`, from `from` to `end` at most. Returns the bytes written, `malformed` or `overflow`. */
export function expandBlock(
  block: Buffer,
  out: Buffer,
  from: number,
  end: number,
  rules: BlockRules,
): number {
  const { isStrict } = rules
  const floor = rules.independent ? from : 0
  // Decoders measure the margin from the end of their buffer, which has the frame's block size.
  const matchStartMax = from + rules.blockSizeMax - matchStartMargin
  const size = block.length
  let i = 0
  let to = from
  while (i < size) {
    const token = block[i++]!
    let literals = token >> 4
    if (literals === 15) {
      let byte = 255
      while (byte === 255) {
        if (i >= size) return malformed
        byte = block[i++]!
        literals += byte
      }
    }
    if (literals > 0) {
      if (i + literals > size) return malformed
      if (to + literals > end) return overflow
      to = putLiterals(block, i, i + literals, out, to)
      i += literals
    }
    // Only literals may end a block.
    if (i === size) return isStrict && literals < Math.min(lastLiterals, to - from) ? malformed : to - from
    if (i + 2 > size) return malformed
    const distance = block[i]! | (block[i + 1]! << 8)
    i += 2
    if (distance > to - floor) return malformed
    if (isStrict && (distance === 0 || to > matchStartMax)) return malformed
    let length = (token & 15) + 4
    if (length === 19) {
      let byte = 255
      while (byte === 255) {
        if (i >= size) return malformed
        byte = block[i++]!
        length += byte
      }
    }
    if (to + length > end) return overflow
    to = copyMatch(out, to, distance, length)
  }
  return malformed
}

/** An overlapping match (distance < length) repeats what it has just written. */
function copyMatch(out: Buffer, at: number, distance: number, length: number): number {
  const end = at + length
  if (distance === 0) {
    // As in liblz4, the result is zeros, and never the previous content of the memory.
    out.fill(0, at, end)
    return end
  }
  if (length < 48) {
    for (let to = at; to < end; to++) out[to] = out[to - distance]!
    return end
  }
  // Each copy doubles the length of the next one, so that a run of one byte takes log2 steps.
  const from = at - distance
  let to = at
  while (to < end) {
    const piece = Math.min(to - from, end - to)
    out.copyWithin(to, from, from + piece)
    to += piece
  }
  return end
}

/** @param bytes at most 64 KiB, so that every distance fits into two bytes */
function compressBlock(bytes: Buffer, out: Buffer): number {
  const size = bytes.length
  const capacity = out.length
  let to = 0
  let literalsFrom = 0
  const last = size - matchStartMargin
  if (last >= 0) {
    const bits = size < 8192 ? 10 : hashBitsMax
    const shift = 32 - bits
    // Every slot starts at position 0, which is a valid candidate for all later positions.
    hashTable.fill(0, 0, 1 << bits)
    const input = new DataView(bytes.buffer, bytes.byteOffset, size)
    const output = new DataView(out.buffer, out.byteOffset, capacity)
    const matchEnd = size - lastLiterals
    let misses = 0
    let i = 1
    while (i <= last) {
      const four = input.getInt32(i, true)
      const slot = Math.imul(four, 0x9e3779b1) >>> shift
      let candidate = hashTable[slot]!
      hashTable[slot] = i
      if (input.getInt32(candidate, true) !== four) {
        // Incompressible data is skipped in growing steps.
        i += 1 + (misses++ >> 6)
        continue
      }
      misses = 0
      const distance = i - candidate
      const end = endOfMatch(input, i + 4, distance, matchEnd)
      while (i > literalsFrom && candidate > 0 && bytes[i - 1] === bytes[candidate - 1]) {
        i--
        candidate--
      }
      const literals = i - literalsFrom
      const length = end - i - 4
      // The token, both lengths, the literals and the distance must fit, and the last literals after them.
      if (to + 1 + literals + lengthBytes(literals) + 2 + lengthBytes(length) + lastLiterals > capacity)
        return 0
      const token = to++
      out[token] = (Math.min(literals, 15) << 4) | Math.min(length, 15)
      if (literals >= 15) to = putLength(out, to, literals - 15)
      // Whole words are copied. What follows overwrites the bytes beyond the literals.
      for (let n = 0; n < literals; n += 4)
        output.setInt32(to + n, input.getInt32(literalsFrom + n, true), true)
      output.setUint16(to + literals, distance, true)
      to += literals + 2
      if (length >= 15) to = putLength(out, to, length - 15)
      i = literalsFrom = end
    }
  }
  const literals = size - literalsFrom
  if (to + 1 + literals + lengthBytes(literals) > capacity) return 0
  out[to++] = Math.min(literals, 15) << 4
  if (literals >= 15) to = putLength(out, to, literals - 15)
  return putLiterals(bytes, literalsFrom, size, out, to)
}

/** Up to 32 bytes a loop is as fast as a call to copy. */
function putLiterals(bytes: Buffer, from: number, end: number, out: Buffer, at: number): number {
  const length = end - from
  if (length < 32) for (let n = 0; n < length; n++) out[at + n] = bytes[from + n]!
  else bytes.copy(out, at, from, end)
  return at + length
}

function putLength(out: Buffer, at: number, length: number): number {
  let to = at
  let rest = length
  for (; rest >= 255; rest -= 255) out[to++] = 255
  out[to++] = rest
  return to
}

function lengthBytes(length: number): number {
  return length < 15 ? 0 : 1 + (((length - 15) / 255) | 0)
}

/** The first position from `from` to `limit` whose byte differs from the one `distance` before it; else `limit`. */
function endOfMatch(input: DataView, from: number, distance: number, limit: number): number {
  for (let at = from; at < limit; at += 4) {
    const difference = input.getInt32(at) ^ input.getInt32(at - distance)
    if (difference !== 0) return Math.min(at + (Math.clz32(difference) >> 3), limit)
  }
  return limit
}
