import { assert } from './assert.ts'
import { putInt16, putInt32, putInt64 } from './big-endian.ts'
import { asciiLoopMax, stringSizeMax } from './bytes.ts'
import { ChunkedBuffer } from './chunked-buffer.ts'
import { putUuid } from './uuid.ts'

/** Writes the encodings that Reader reads. A value that its type cannot hold fails an assertion. */
export class Writer extends ChunkedBuffer {
  int8(value: number): void {
    if ((value << 24) >> 24 !== value) this.refuse(value, 'int8')
    this.byte(value)
  }

  int16(value: number): void {
    if ((value << 16) >> 16 !== value) this.refuse(value, 'int16')
    const at = this.reserve(2)
    putInt16(this.buffer, at, value)
  }

  int32(value: number): void {
    if ((value | 0) !== value) this.refuse(value, 'int32')
    const at = this.reserve(4)
    putInt32(this.buffer, at, value)
  }

  uint16(value: number): void {
    if ((value & 0xffff) !== value) this.refuse(value, 'uint16')
    const at = this.reserve(2)
    putInt16(this.buffer, at, value)
  }

  uint32(value: number): void {
    if (value >>> 0 !== value) this.refuse(value, 'uint32')
    const at = this.reserve(4)
    putInt32(this.buffer, at, value)
  }

  float64(value: number): void {
    const at = this.reserve(8)
    this.buffer.writeDoubleBE(value, at)
  }

  bool(value: boolean): void {
    this.byte(value ? 1 : 0)
  }

  int64(value: number): void {
    if (!Number.isSafeInteger(value)) this.refuse(value, 'safe int64')
    const at = this.reserve(8)
    putInt64(this.buffer, at, value)
  }

  /** Writes the nearest int64: a value beyond its range becomes the bound. */
  nearest64(value: number): void {
    if (Number.isSafeInteger(value)) {
      this.int64(value)
      return
    }
    if (!Number.isInteger(value)) this.refuse(value, 'integer')
    const bounded = value >= 2 ** 63 ? 2n ** 63n - 1n : BigInt(Math.max(value, -(2 ** 63)))
    const at = this.reserve(8)
    this.buffer.writeBigInt64BE(bounded, at)
  }

  bigint64(value: bigint): void {
    if (BigInt.asIntN(64, value) !== value) this.refuse(value, 'int64')
    const at = this.reserve(8)
    this.buffer.writeBigInt64BE(value, at)
  }

  uuid(value: string): void {
    const at = this.reserve(16)
    if (!putUuid(this.buffer, at, value)) this.refuse(value, 'uuid')
  }

  uvarint(value: number): void {
    if (value >>> 0 !== value) this.refuse(value, 'uint32')
    let rest = value
    for (; rest >= 0x80; rest >>>= 7) this.byte((rest & 0x7f) | 0x80)
    this.byte(rest)
  }

  string(value: string): void {
    const size = this.stringSize(value)
    this.int16(size)
    this.text(value, size)
  }

  nullableString(value: string | null): void {
    if (value === null) this.int16(-1)
    else this.string(value)
  }

  compactString(value: string): void {
    const size = this.stringSize(value)
    this.uvarint(size + 1)
    this.text(value, size)
  }

  compactNullableString(value: string | null): void {
    if (value === null) this.uvarint(0)
    else this.compactString(value)
  }

  bytes(value: Buffer): void {
    this.int32(value.length)
    this.raw(value)
  }

  nullableBytes(value: Buffer | null): void {
    if (value === null) this.int32(-1)
    else this.bytes(value)
  }

  compactBytes(value: Buffer): void {
    this.uvarint(value.length + 1)
    this.raw(value)
  }

  compactNullableBytes(value: Buffer | null): void {
    if (value === null) this.uvarint(0)
    else this.compactBytes(value)
  }

  /** Begins a part that is preceded by its size as an unsigned varint. Returns the mark for `endSized`. */
  beginSized(): number {
    this.reserve(1)
    return this.size
  }

  /** Writes the size of the part since `beginSized`, which must not contain spliced buffers. */
  endSized(mark: number): void {
    const size = this.size - mark
    assert(size < this.openSize, 'a sized part lies in one chunk')
    let extra = 0
    for (let rest = size; rest >= 0x80; rest >>>= 7) extra++
    // Reserving may move the part to a larger buffer.
    const from = this.reserve(extra) - size
    if (extra > 0) this.buffer.copyWithin(from + extra, from, from + size)
    const after = this.position
    this.position = from - 1
    this.uvarint(size)
    this.position = after
  }

  private byte(value: number): void {
    const at = this.reserve(1)
    this.buffer[at] = value
  }

  private stringSize(value: string): number {
    const size = Buffer.byteLength(value)
    assert(size <= stringSizeMax, 'a string takes at most 32767 bytes')
    return size
  }

  private text(value: string, size: number): void {
    const at = this.reserve(size)
    // Text with as many bytes as characters is ASCII. For short text a loop is five times as fast as the call
    // into native code.
    if (size === value.length && size <= asciiLoopMax) {
      for (let i = 0; i < size; i++) this.buffer[at + i] = value.charCodeAt(i)
    } else {
      this.buffer.write(value, at, size, 'utf8')
    }
  }

  private refuse(value: unknown, type: string): never {
    assert(false, `${String(value)} is of type ${type}`)
    throw new Error('unreachable')
  }
}
