/**
 * CRC-32C of long inputs, with WebAssembly's 16-byte vector instructions.
 *
 * A CRC treats its input as a polynomial, and is the remainder after dividing that by the CRC's own polynomial. Adding
 * (xor) a multiple of the CRC's polynomial to the input leaves the remainder unchanged. This multiple has only six terms:
 *
 *     x^290 + x^136 + x^113 + x^107 + x^32 + 1
 *
 * Squaring a binary polynomial doubles its exponents, so it is still a multiple when they count bytes instead of bits.
 * The checksum therefore stays the same if a byte is set to zero and xored into the bytes 154, 177, 183, 258 and 290
 * positions later. This is called folding. Folding the front of the input, 16 bytes at a time, leaves a rest of about
 * 300 bytes, whose checksum is computed with lookup tables.
 * @source Kadatch and Jenkins, "Everything we know about CRC but afraid to forget" (2010); Chorba in zlib-ng
 * (2024)
 */

import {
  and,
  assemble,
  type Code,
  doWhile,
  increase,
  less,
  load8,
  load32,
  loadVector,
  local,
  returnValue,
  sequence,
  set,
  shiftLeft,
  shiftRight,
  storeVector,
  vectorBytes,
  xor,
  xorVectors,
} from './assembler.ts'
import { instantiate } from './web-assembly.ts'

const foldDistances = [154, 177, 183, 258, 290]
/** The largest fold distance. At least this many bytes at the end of the input cannot be folded. */
const spanBytes = 290
/** Each round of the loop handles four vectors. */
const strideBytes = 4 * vectorBytes
/** The rest is processed eight bytes at a time, with a lookup table for each of the eight positions. */
const slices = 8
const tableBytes = 256 * 4

/** An upper bound for the rest, which is shorter than `spanBytes + strideBytes`. */
const restBytesMax = 512
/** The longest input. The caller splits longer ones, so that the working copy stays in the processor's cache. */
export const foldedBytesMax = 64 * 1024
/** Layout of the memory: the tables, a span of zeros, the front of the input followed by zeros, and the rest. */
const frontAt = slices * tableBytes + restBytesMax
const restAt = frontAt + foldedBytesMax + restBytesMax
const memoryBytes = restAt + restBytesMax

interface Exports {
  readonly memory: { readonly buffer: ArrayBuffer }
  /**
   * Xors into each byte from `at` to `end` the five earlier bytes that fold into it. `from` is the address of the
   * byte that comes `spanBytes` before the one at `at` in the input.
   */
  fold(at: number, from: number, end: number): number
  /** Returns the CRC register after the bytes from `at` to `end`, whose number is a multiple of `slices`. */
  finish(at: number, register: number, end: number): number
}

export class Crc32cFold {
  readonly #exports = instantiate<Exports>(
    assemble(memoryBytes, { fold: foldFunction(), finish: finishFunction() }),
  ).exports
  readonly #memory = new Uint8Array(this.#exports.memory.buffer)
  readonly #words = new DataView(this.#exports.memory.buffer)

  /** @param tables for slicing, as in crc32c.ts @throws on a processor without vector instructions */
  constructor(tables: Int32Array) {
    for (let i = 0; i < slices * 256; i++) this.#words.setInt32(4 * i, tables[i]!, true)
  }

  /**
   * Feeds the bytes in [from, to) into the running CRC `register`, and returns its new value. The range must be between
   * 512 and `foldedBytesMax` bytes long.
   */
  update(register: number, bytes: Buffer, from = 0, to = bytes.length): number {
    const { fold, finish } = this.#exports
    const restBytes = spanBytes + ((to - from - spanBytes) % strideBytes)
    const frontEnd = frontAt + to - from - restBytes
    const restEnd = restAt + restBytes
    this.#load(bytes, from, to)
    this.#memory.copyWithin(restAt, frontEnd, frontEnd + restBytes).fill(0, frontEnd, frontEnd + restBytesMax)
    this.#words.setInt32(frontAt, this.#words.getInt32(frontAt, true) ^ register, true)
    fold(frontAt, frontAt - spanBytes, frontEnd)
    fold(restAt, frontEnd - spanBytes, restEnd)
    // The rest is padded in front to a multiple of `slices`. Leading zeros do not change a register of 0.
    return finish(restEnd - Math.ceil(restBytes / slices) * slices, 0, restEnd)
  }

  /**
   * Copies the bytes in [from, to) into WebAssembly memory at `frontAt`. If the range omits only a few leading bytes,
   * copying the whole buffer and zeroing those bytes is cheaper than creating a subarray.
   */
  #load(bytes: Buffer, from: number, to: number): void {
    const isWhole = from <= strideBytes && to === bytes.length
    const skipped = isWhole ? from : 0
    this.#memory.set(isWhole ? bytes : bytes.subarray(from, to), frontAt - skipped)
    for (let at = frontAt - skipped; at < frontAt; at++) this.#memory[at] = 0
  }
}

function foldFunction(): Code {
  const [at, from, end] = [local(0), local(1), local(2)]
  const round: Code[] = []
  for (let offset = 0; offset < strideBytes; offset += vectorBytes) {
    const earlier = foldDistances.map((distance) => loadVector(from, spanBytes + offset - distance))
    round.push(storeVector(at, earlier.reduce(xorVectors, loadVector(at, offset)), offset))
  }
  round.push(increase(from, strideBytes), increase(at, strideBytes))
  return sequence(doWhile(round, less(at, end)), returnValue(0))
}

function finishFunction(): Code {
  const [at, register, end] = [local(0), local(1), local(2)]
  const lookups = Array.from({ length: slices }, (_, i) => {
    const byte = i < 4 ? and(xor(load8(at, i), shiftRight(register, 8 * i)), 0xff) : load8(at, i)
    return load32(shiftLeft(byte, 2), (slices - 1 - i) * tableBytes)
  })
  const round = [set(register, lookups.reduce(xor)), increase(at, slices)]
  return sequence(doWhile(round, less(at, end)), returnValue(register))
}
