/**
 * CRC-32C of long inputs with vectors of 16 bytes, in WebAssembly: six times as fast as tables, and available
 * on every Node.
 *
 * A checksum is the remainder of a polynomial division, in which the first bit has the highest power. The
 * polynomial of CRC-32C divides
 *
 *     x^290 + x^136 + x^113 + x^107 + x^32 + 1
 *
 * and therefore the same polynomial of x^8, since the square of a sum of bits is the sum of their squares. So
 * a byte can be removed anywhere and added (xor) 154, 177, 183, 258 and 290 bytes further on without a change
 * of the remainder. Done from front to end, 16 bytes at a time, this leaves some 300 bytes for the tables.
 * @source Kadatch and Jenkins, "Everything we know about CRC but afraid to forget" (2010); Chorba in zlib-ng
 * (2024)
 */

import { instantiate } from './web-assembly.ts'

const places = [154, 177, 183, 258, 290]
/** The largest distance at which a byte is added. This many bytes remain. */
const spanBytes = 290
const vectorBytes = 16
/** Each round of the loop handles four vectors. */
const strideBytes = 4 * vectorBytes
/** The remaining bytes go through this many tables, as many bytes at a time. */
const slices = 8
const tableBytes = 256 * 4

/** The remaining bytes are shorter than a span and a stride together. */
const restBytesMax = 512
/** The longest input. Larger ones would not fit into the processor's nearer caches. */
export const foldedBytesMax = 64 * 1024
/** Layout of the memory: the tables, a span of zeros, the front of the input followed by zeros, the remaining bytes. */
const frontAt = slices * tableBytes + restBytesMax
const restAt = frontAt + foldedBytesMax + restBytesMax
const memoryPages = Math.ceil((restAt + restBytesMax) / 65_536)

interface Exports {
  readonly memory: { readonly buffer: ArrayBuffer }
  /**
   * Adds to the bytes from `at` to `end` what was removed before them. `from` lies one span before the position
   * in the front that `at` corresponds to.
   */
  fold(at: number, from: number, end: number): number
  /** Passes whole slices through the tables, and returns the register. */
  finish(at: number, register: number, end: number): number
}

export class Crc32cFold {
  readonly #exports = instantiate<Exports>(program()).exports
  readonly #memory = new Uint8Array(this.#exports.memory.buffer)
  readonly #words = new DataView(this.#exports.memory.buffer)

  /** @param tables for slicing, as in crc32c.ts @throws on a processor without vectors */
  constructor(tables: Int32Array) {
    for (let i = 0; i < slices * 256; i++) this.#words.setInt32(4 * i, tables[i]!, true)
  }

  /** Returns the state of the checksum after `bytes`, whose length lies between 512 and `foldedBytesMax`. */
  update(register: number, bytes: Buffer): number {
    const { fold, finish } = this.#exports
    const restBytes = spanBytes + ((bytes.length - spanBytes) % strideBytes)
    const frontEnd = frontAt + bytes.length - restBytes
    const restEnd = restAt + restBytes
    this.#memory.set(bytes, frontAt)
    this.#memory.copyWithin(restAt, frontEnd, frontEnd + restBytes).fill(0, frontEnd, frontEnd + restBytesMax)
    this.#words.setInt32(frontAt, this.#words.getInt32(frontAt, true) ^ register, true)
    fold(frontAt, frontAt - spanBytes, frontEnd)
    fold(restAt, frontEnd - spanBytes, restEnd)
    // Zeros before the remaining bytes complete the first slice, and leave a register of 0 unchanged.
    return finish(restEnd - Math.ceil(restBytes / slices) * slices, 0, restEnd)
  }
}

// WebAssembly's binary format. Both functions take three integers and return the second.

const [at, second, end] = [0, 1, 2]
const get = (local: number) => [0x20, local]
const set = (local: number) => [0x21, local]
/** For numbers below 8192. */
const constant = (value: number) => [0x41, (value & 0x7f) | 0x80, value >> 7]
const add = (local: number, count: number) => [...get(local), ...constant(count), 0x6a, ...set(local)]

/** A function that repeats `round`, and advances `at` by `bytes`, while `at` is below `end`. */
function loop(bytes: number, round: readonly number[]): number[] {
  const repeat = [...get(at), ...get(end), 0x49, 0x0d, 0]
  return sized([0, 0x03, 0x40, ...round, ...add(at, bytes), ...repeat, 0x0b, ...get(second), 0x0b])
}

function foldFunction(): number[] {
  const load = (offset: number) => [0xfd, 0x00, 0, ...unsigned(offset)]
  const store = (offset: number) => [0xfd, 0x0b, 0, ...unsigned(offset)]
  const xor = [0xfd, 0x51]
  const round: number[] = []
  for (let offset = 0; offset < strideBytes; offset += vectorBytes) {
    round.push(...get(at), ...get(at), ...load(offset))
    for (const place of places) round.push(...get(second), ...load(spanBytes + offset - place), ...xor)
    round.push(...store(offset))
  }
  return loop(strideBytes, [...round, ...add(second, strideBytes)])
}

function finishFunction(): number[] {
  const [loadWord, loadByte, and, xor, shiftLeft, shiftRight] = [0x28, 0x2d, 0x71, 0x73, 0x74, 0x76]
  const round = constant(0)
  for (let byte = 0; byte < slices; byte++) {
    round.push(...get(at), loadByte, 0, byte)
    if (byte < 4) round.push(...get(second), ...constant(8 * byte), shiftRight, xor, ...constant(0xff), and)
    round.push(...constant(2), shiftLeft, loadWord, 0, ...unsigned((slices - 1 - byte) * tableBytes), xor)
  }
  return loop(slices, [...round, ...set(second)])
}

/** A module with `Exports`. */
function program(): Uint8Array {
  const i32 = 0x7f
  const name = (text: string) => sized([...Buffer.from(text)])
  const section = (id: number, ...entries: number[][]) => [id, ...sized([entries.length, ...entries.flat()])]
  return Uint8Array.from([
    ...[0x00, 0x61, 0x73, 0x6d, 1, 0, 0, 0],
    ...section(1, [0x60, 3, i32, i32, i32, 1, i32]),
    ...section(3, [0], [0]),
    ...section(5, [0, memoryPages]),
    ...section(7, [...name('memory'), 2, 0], [...name('fold'), 0, 0], [...name('finish'), 0, 1]),
    ...section(10, foldFunction(), finishFunction()),
  ])
}

function sized(bytes: readonly number[]): number[] {
  return [...unsigned(bytes.length), ...bytes]
}

/** LEB128. */
function unsigned(value: number): number[] {
  return value < 128 ? [value] : [(value % 128) + 128, ...unsigned(Math.floor(value / 128))]
}
