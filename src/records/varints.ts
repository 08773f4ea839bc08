/**
 * The zig-zag varints of records. (Those of the protocol are unsigned, and are read by its Reader.) Every
 * record has six or more of them, so that they are read directly from the buffer.
 */
import { MalformedRecords } from './errors.ts'

/** A position in `buffer` that advances as fields are read. Nothing at or beyond `end` is read. */
export class RecordCursor {
  readonly buffer: Buffer
  at: number
  end: number

  constructor(buffer: Buffer, at: number, end: number) {
    this.buffer = buffer
    this.at = at
    this.end = end
  }

  /** An int32 of five bytes at most. Most take one or two, and that path is small enough for V8 to inline. */
  varint(): number {
    const { buffer, at } = this
    if (at + 1 >= this.end) return this.#longVarint()
    let value = buffer[at]!
    if (value < 0x80) this.at = at + 1
    else {
      const second = buffer[at + 1]!
      if (second >= 0x80) return this.#longVarint()
      value = (value & 0x7f) | (second << 7)
      this.at = at + 2
    }
    return (value >> 1) ^ -(value & 1)
  }

  #longVarint(): number {
    let value = 0
    for (let shift = 0; shift < 35; shift += 7) {
      const byte = this.byte()
      if (shift === 28 && byte > 0x0f) break
      value |= (byte & 0x7f) << shift
      if (byte < 0x80) return (value >>> 1) ^ -(value & 1)
    }
    throw new MalformedRecords('a varint is longer than 32 bits')
  }

  /** An int64 of ten bytes at most. Beyond 2^53 it is the nearest number. */
  varlong(): number {
    const first = this.byte()
    // The lowest bit is the sign, the others are the magnitude (one less for negative numbers).
    let magnitude = (first & 0x7f) >>> 1
    let byte = first
    for (let scale = 64; byte >= 0x80; scale *= 128) {
      byte = this.byte()
      if (scale === 2 ** 62 && byte > 1) throw new MalformedRecords('a varint is longer than 64 bits')
      magnitude += (byte & 0x7f) * scale
    }
    return (first & 1) === 0 ? magnitude : -magnitude - 1
  }

  /** Bytes with a length prefix, -1 for null. A slice, not a copy. */
  nullableBytes(): Buffer | null {
    const length = this.varint()
    return length === -1 ? null : this.bytes(length)
  }

  bytes(length: number): Buffer {
    const from = this.at
    this.skip(length)
    return this.buffer.subarray(from, this.at)
  }

  skip(length: number): void {
    if (length < 0 || length > this.end - this.at) throw this.#beyondEnd(length)
    this.at += length
  }

  #beyondEnd(length: number): MalformedRecords {
    return new MalformedRecords(`${length} bytes where ${this.end - this.at} follow`)
  }

  byte(): number {
    if (this.at >= this.end) throw new MalformedRecords('a record ends inside a field')
    return this.buffer[this.at++]!
  }
}

/** The size of a varint, 1 to 5 bytes. */
export function varintSize(value: number): number {
  const zigzag = ((value << 1) ^ (value >> 31)) >>> 0
  if (zigzag < 0x80) return 1
  if (zigzag < 0x4000) return 2
  if (zigzag < 0x200000) return 3
  return zigzag < 0x10000000 ? 4 : 5
}

/** Writes an int32 and returns the position after it. */
export function writeVarint(buffer: Buffer, at: number, value: number): number {
  let zigzag = ((value << 1) ^ (value >> 31)) >>> 0
  let to = at
  for (; zigzag >= 0x80; zigzag >>>= 7) buffer[to++] = (zigzag & 0x7f) | 0x80
  buffer[to++] = zigzag
  return to
}

/** The size of a varlong, 1 to 10 bytes. */
export function varlongSize(value: number): number {
  let size = 1
  for (let magnitude = Math.floor(zigzagHalf(value) / 64); magnitude > 0; size++) {
    magnitude = Math.floor(magnitude / 128)
  }
  return size
}

/** Writes an int64, exact up to 2^53, and returns the position after it. */
export function writeVarlong(buffer: Buffer, at: number, value: number): number {
  const half = zigzagHalf(value)
  let rest = Math.floor(half / 64)
  let to = at
  buffer[to++] = ((half % 64) << 1) | (value < 0 ? 1 : 0) | (rest > 0 ? 0x80 : 0)
  while (rest > 0) {
    const next = Math.floor(rest / 128)
    buffer[to++] = (rest % 128) | (next > 0 ? 0x80 : 0)
    rest = next
  }
  return to
}

/** The zig-zag form without its lowest bit, the sign: 0, 1, 2 for both 0, 1, 2 and -1, -2, -3. */
function zigzagHalf(value: number): number {
  return value < 0 ? -value - 1 : value
}
