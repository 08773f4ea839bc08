/**
 * CRC-32C (Castagnoli), the checksum of record batches, segments and images.
 * @source RFC 3720 appendix B.4; Intel, "High Octane CRC Generation with the Slicing-by-8 Algorithm"
 */
import * as zlib from 'node:zlib'
import { Crc32cFold, foldedBytesMax } from './crc32c-fold.ts'

/** Reversed representation of the polynomial 0x1EDC6F41. */
const polynomial = 0x82f63b78

/** The tables are fastest for short inputs, zlib from this size, and folding, with its fixed cost, for long inputs. */
const zlibBytesMin = 256
const foldedBytesMin = 2048

/** Node's types lack this function, and other runtimes may lack it too. */
const { crc32c: zlibCrc32c } = zlib as { crc32c?: (bytes: Uint8Array, initial: number) => number }

/**
 * Sixteen lookup tables in one array. `tables[k * 256 + byte]` is the CRC register after `byte` and k zero bytes.
 */
const tables = sliceTables()

/** The cache of `factorFor`, indexed by the number of bytes. 0 marks an entry that has not been computed yet. */
const factors = new Int32Array(1 << 16)
const xToThe0 = 1 << 31
const xToThe8 = 1 << 23

/** Compiled at first use; null where Node cannot run it. */
let folding: Crc32cFold | null | undefined

/**
 * The checksum of `bytes` in [from, to), unsigned. `initial` is the checksum of the bytes before them, so that
 * `crc32c(b, crc32c(a)) === crc32c(a then b)`.
 */
export function crc32c(bytes: Buffer, initial = 0, from = 0, to = bytes.length): number {
  if (to - from < zlibBytesMin) return crc32cByTables(bytes, initial, from, to)
  if (to - from < foldedBytesMin && zlibCrc32c !== undefined)
    return zlibCrc32c(bytes.subarray(from, to), initial >>> 0)
  if (folding === undefined) folding = startFolding()
  if (folding === null) return crc32cByTables(bytes, initial, from, to)
  if (to - from <= foldedBytesMax) return ~folding.update(~initial, bytes, from, to) >>> 0
  let crc = initial
  for (let at = from; at < to; at += foldedBytesMax)
    crc = crc32c(bytes, crc, at, Math.min(at + foldedBytesMax, to))
  return crc
}

/**
 * The checksum of two runs of bytes, one after the other, from their own checksums and without reading them.
 * @source crc32_combine in zlib
 */
export function crc32cCombine(first: number, second: number, secondBytes: number): number {
  return (multiply(first, factorFor(secondBytes)) ^ second) >>> 0
}

/** Returns x^(8 * `bytes`) modulo the polynomial. Multiplying a CRC register by it appends that many zero bytes. */
function factorFor(bytes: number): number {
  if (bytes === 0) return xToThe0
  const isCached = bytes < factors.length
  if (isCached && factors[bytes] !== 0) return factors[bytes]!
  const half = factorFor(bytes >>> 1)
  const factor = multiply(half, bytes & 1 ? multiply(half, xToThe8) : half)
  if (isCached) factors[bytes] = factor
  return factor
}

/** Computes the checksum in TypeScript, with 16 independent table lookups for every 16 bytes ("slicing by 16"). */
export function crc32cByTables(bytes: Buffer, initial = 0, from = 0, to = bytes.length): number {
  const t = tables
  let crc = ~initial
  let i = from
  for (const end = to - 15; i < end; i += 16) {
    crc ^= bytes[i]! | (bytes[i + 1]! << 8) | (bytes[i + 2]! << 16) | (bytes[i + 3]! << 24)
    crc =
      t[3840 + (crc & 0xff)]! ^
      t[3584 + ((crc >>> 8) & 0xff)]! ^
      t[3328 + ((crc >>> 16) & 0xff)]! ^
      t[3072 + (crc >>> 24)]! ^
      t[2816 + bytes[i + 4]!]! ^
      t[2560 + bytes[i + 5]!]! ^
      t[2304 + bytes[i + 6]!]! ^
      t[2048 + bytes[i + 7]!]! ^
      t[1792 + bytes[i + 8]!]! ^
      t[1536 + bytes[i + 9]!]! ^
      t[1280 + bytes[i + 10]!]! ^
      t[1024 + bytes[i + 11]!]! ^
      t[768 + bytes[i + 12]!]! ^
      t[512 + bytes[i + 13]!]! ^
      t[256 + bytes[i + 14]!]! ^
      t[bytes[i + 15]!]!
  }
  for (; i < to; i++) crc = t[(crc ^ bytes[i]!) & 0xff]! ^ (crc >>> 8)
  return ~crc >>> 0
}

function startFolding(): Crc32cFold | null {
  try {
    return new Crc32cFold(tables)
  } catch {
    // The processor has no vector instructions, or WebAssembly is turned off. The tables give the same checksums.
    return null
  }
}

/** Multiplies modulo the polynomial. The highest bit is the coefficient of x^0. */
function multiply(one: number, other: number): number {
  let product = 0
  let term = other | 0
  for (let bits = one | 0; bits !== 0; bits <<= 1) {
    product ^= term & (bits >> 31)
    term = (term >>> 1) ^ (polynomial & -(term & 1))
  }
  return product
}

function sliceTables(): Int32Array {
  const t = new Int32Array(16 * 256)
  for (let byte = 0; byte < 256; byte++) {
    let crc = byte
    for (let bit = 0; bit < 8; bit++) crc = crc & 1 ? (crc >>> 1) ^ polynomial : crc >>> 1
    t[byte] = crc
  }
  for (let i = 256; i < t.length; i++) {
    const previous = t[i - 256]!
    t[i] = (previous >>> 8) ^ t[previous & 0xff]!
  }
  return t
}
