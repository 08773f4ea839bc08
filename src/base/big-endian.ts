/**
 * Fixed-width integers in network byte order. Nothing is checked: the caller knows that the bytes lie inside
 * the buffer.
 *
 * Byte arithmetic is as fast as a DataView, and creating a DataView for each message costs 80 ns. Buffer's
 * own methods check value and position again, and V8 looks them up at each call, because its concurrent
 * compiler cannot resolve named properties of a typed array.
 */

const two32 = 0x1_0000_0000

export function int16At(buffer: Buffer, at: number): number {
  return ((buffer[at]! << 24) >> 16) | buffer[at + 1]!
}

export function int32At(buffer: Buffer, at: number): number {
  return (buffer[at]! << 24) | (buffer[at + 1]! << 16) | (buffer[at + 2]! << 8) | buffer[at + 3]!
}

export function uint32At(buffer: Buffer, at: number): number {
  return int32At(buffer, at) >>> 0
}

/**
 * Reads an int64 as the nearest number, which is exact up to 2^53. Small values skip the multiplication of the high
 * half: V8 would store the product as a double, which costs 16 more bytes in each object that holds the value.
 */
export function int64At(buffer: Buffer, at: number): number {
  const high = int32At(buffer, at)
  const low = int32At(buffer, at + 4)
  return high === low >> 31 ? low : high * two32 + (low >>> 0)
}

export function putInt16(buffer: Buffer, at: number, value: number): void {
  buffer[at] = value >> 8
  buffer[at + 1] = value
}

export function putInt32(buffer: Buffer, at: number, value: number): void {
  buffer[at] = value >> 24
  buffer[at + 1] = value >> 16
  buffer[at + 2] = value >> 8
  buffer[at + 3] = value
}

/** @param value a safe integer. */
export function putInt64(buffer: Buffer, at: number, value: number): void {
  const low = value | 0
  putInt32(buffer, at, low === value ? low >> 31 : Math.floor(value / two32))
  putInt32(buffer, at + 4, low)
}
