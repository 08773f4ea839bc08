/**
 * Reads untrusted bytes: big-endian, in Kafka's encodings. writer.ts writes them.
 *
 * Strings and bytes have two encodings. The classic one begins with a length of int16 or int32, -1 for null.
 * The compact one of flexible versions (KIP-482) begins with an unsigned varint of length + 1, 0 for null.
 */
import { assert } from './assert.ts'
import { int16At, int32At, int64At } from './big-endian.ts'
import { Faulted, Refused } from './errors.ts'
import { uuidAt } from './uuid.ts'

/** The bytes do not have the format that they should have. The message names the field and its position. */
export class Malformed extends Faulted {
  override name = 'Malformed'
  constructor(sentence: string) {
    super('bytes', sentence)
  }
}

/** Kafka's limit for a string in either encoding: the largest int16. */
export const stringSizeMax = 0x7fff

/** The longest ASCII text that is converted by a loop instead of native code. */
export const asciiLoopMax = 64
/** This much text counts as one entry, because it takes about as much heap as an element of a list. */
const textBytesPerEntry = 400
const nothing = Buffer.alloc(0)

/**
 * Reads a Buffer from front to end. Every method takes the name of the field for the message of `Malformed`,
 * which it throws when bytes are missing or wrong. Names are constants, so that they cost nothing in a
 * successful read.
 *
 * `bytes`, `records` and `take` return slices without a copy: each keeps the memory of the whole frame alive.
 */
export class Reader {
  readonly buffer: Buffer
  position: number
  readonly end: number
  /** The most `entries` that this reader accepts. Above it, reading a list or a string throws INVALID_REQUEST. */
  entriesMax = Infinity
  #elements = 0
  #textBytes = 0

  /**
   * @param position of the first byte to read
   * @param end the byte after the last
   */
  constructor(buffer: Buffer, position = 0, end = buffer.length) {
    this.buffer = buffer
    this.position = position
    this.end = end
    assert(position >= 0 && position <= end && end <= buffer.length, 'a Reader stays inside its Buffer')
  }

  get remaining(): number {
    return this.end - this.position
  }

  /** Skips `size` bytes and returns where they begin. */
  skip(size: number, field: string): number {
    const at = this.position
    if (size < 0 || size > this.end - at) this.failShort(size, field)
    this.position = at + size
    return at
  }

  take(size: number, field: string): Buffer {
    const at = this.skip(size, field)
    return size === 0 ? nothing : this.buffer.subarray(at, at + size)
  }

  /** @throws Malformed when bytes are left, which means that the sender used a different layout */
  expectEnd(what: string): void {
    if (this.position !== this.end) this.fail(`${this.remaining} bytes are left after`, what)
  }

  int8(field: string): number {
    return (this.buffer[this.skip(1, field)]! << 24) >> 24
  }

  int16(field: string): number {
    return int16At(this.buffer, this.skip(2, field))
  }

  int32(field: string): number {
    return int32At(this.buffer, this.skip(4, field))
  }

  uint16(field: string): number {
    return int16At(this.buffer, this.skip(2, field)) & 0xffff
  }

  uint32(field: string): number {
    return int32At(this.buffer, this.skip(4, field)) >>> 0
  }

  float64(field: string): number {
    return this.buffer.readDoubleBE(this.skip(8, field))
  }

  /** As in Kafka, any byte but 0 is true. */
  bool(field: string): boolean {
    return this.buffer[this.skip(1, field)] !== 0
  }

  /** @throws Malformed when the number is not a safe integer, since rounding it would go unnoticed */
  int64(field: string): number {
    const value = this.nearest64(field)
    if (!Number.isSafeInteger(value)) this.fail('a number beyond 2^53 in', field)
    return value
  }

  /** The nearest double, which is exact up to 2^53. */
  nearest64(field: string): number {
    return int64At(this.buffer, this.skip(8, field))
  }

  bigint64(field: string): bigint {
    return this.buffer.readBigInt64BE(this.skip(8, field))
  }

  /** Canonical form, lower case: 8-4-4-4-12 hexadecimal digits. */
  uuid(field: string): string {
    return uuidAt(this.buffer, this.skip(16, field))
  }

  /** Unsigned. @throws Malformed when it takes more than five bytes or 32 bits */
  uvarint(field: string): number {
    let value = this.uint8(field)
    if (value < 0x80) return value
    value &= 0x7f
    for (let shift = 7; shift < 28; shift += 7) {
      const byte = this.uint8(field)
      value |= (byte & 0x7f) << shift
      if (byte < 0x80) return value
    }
    const last = this.uint8(field)
    if (last > 0x0f) this.fail('a varint that is too long in', field)
    return ((last << 28) | value) >>> 0
  }

  string(field: string): string {
    return this.stringOf(this.int16(field), field)
  }

  nullableString(field: string): string | null {
    const size = this.int16(field)
    return size === -1 ? null : this.stringOf(size, field)
  }

  compactString(field: string): string {
    return this.stringOf(this.uvarint(field) - 1, field)
  }

  compactNullableString(field: string): string | null {
    const size = this.uvarint(field) - 1
    return size === -1 ? null : this.stringOf(size, field)
  }

  bytes(field: string): Buffer {
    return this.bytesOf(this.int32(field), field)
  }

  nullableBytes(field: string): Buffer | null {
    const size = this.int32(field)
    return size === -1 ? null : this.bytesOf(size, field)
  }

  compactBytes(field: string): Buffer {
    return this.bytesOf(this.uvarint(field) - 1, field)
  }

  compactNullableBytes(field: string): Buffer | null {
    const size = this.uvarint(field) - 1
    return size === -1 ? null : this.bytesOf(size, field)
  }

  /**
   * The number of elements of an array, -1 for null when `isNullable`.
   * @param elementSizeMin the least that an element takes: a count that cannot fit into the rest of the frame
   * is refused before memory is allocated for it
   */
  count(elementSizeMin: number, isNullable: boolean, field: string): number {
    return this.countOf(this.int32(field), elementSizeMin, isNullable, field)
  }

  compactCount(elementSizeMin: number, isNullable: boolean, field: string): number {
    return this.countOf(this.uvarint(field) - 1, elementSizeMin, isNullable, field)
  }

  /** Skips a section of tagged fields (KIP-482) in which no field is known. */
  skipTags(field: string): void {
    for (let count = this.tagCount(field); count > 0; count--) {
      this.uvarint(field)
      this.skip(this.uvarint(field), field)
    }
  }

  /** The number of tagged fields that follow. Each takes two bytes at least, for its tag and its size. */
  tagCount(field: string): number {
    return this.countOf(this.uvarint(field), 2, false, field)
  }

  fail(what: string, field: string): never {
    throw new Malformed(`${what} ${field} at byte ${this.position} of ${this.end}`)
  }

  private uint8(field: string): number {
    return this.buffer[this.skip(1, field)]!
  }

  private stringOf(size: number, field: string): string {
    if (size < 0 || size > stringSizeMax) this.fail(`a string of ${size} bytes in`, field)
    const at = this.skip(size, field)
    this.#textBytes += size
    if (this.entries > this.entriesMax) this.refuseEntries(`${this.#textBytes} bytes of text up to`, field)
    // As in Kafka, bytes that are not UTF-8 become U+FFFD. Each then takes three bytes when the string is
    // sent back.
    const text = this.buffer.toString('utf8', at, at + size)
    if (size > stringSizeMax / 3 && Buffer.byteLength(text) > stringSizeMax)
      this.fail('text that is not UTF-8 in', field)
    return text
  }

  private bytesOf(size: number, field: string): Buffer {
    if (size < 0) this.fail(`${size} bytes in`, field)
    return this.take(size, field)
  }

  private countOf(count: number, elementSizeMin: number, isNullable: boolean, field: string): number {
    if (count < 0 && !(count === -1 && isNullable)) this.fail(`a count of ${count} in`, field)
    if (count * elementSizeMin > this.end - this.position) {
      this.fail(`a count of ${count}, more than the frame can hold, in`, field)
    }
    if (count > 0) this.#elements += count
    if (this.entries > this.entriesMax) this.refuseEntries(`${count} in`, field)
    return count
  }

  /** The number of elements in all lists read so far, and the equivalent of all text. */
  get entries(): number {
    return this.#elements + Math.floor(this.#textBytes / textBytesPerEntry)
  }

  private refuseEntries(what: string, field: string): never {
    throw new Refused(
      'INVALID_REQUEST',
      `with ${what} ${field}, the request has more than ${this.entriesMax} entries`,
    )
  }

  private failShort(size: number, field: string): never {
    return this.fail(`${size} bytes are needed where ${this.remaining} are left, for`, field)
  }
}

export function sizeOf(buffers: readonly { readonly length: number }[]): number {
  let bytes = 0
  for (const buffer of buffers) bytes += buffer.length
  return bytes
}
