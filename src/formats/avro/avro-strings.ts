/** Avro's strings are UTF-8. Node would replace whatever is not, on reading and on writing, with U+FFFD. */

/** avsc's cursor over the bytes of one value. */
interface Tap {
  readonly buf: Buffer
  pos: number
  readLong(): number
  /** Returns undefined after the end of the bytes, which avsc reports later. */
  readString(): string | undefined
}

const isUtf8 = (bytes: Buffer): boolean => Buffer.from(bytes.toString()).equals(bytes)

/** Returns a base value. Bytes that are not UTF-8 are kept, because a reader may skip them, or read them as `bytes`. */
export function readString(tap: Tap): string | Buffer | undefined {
  const start = tap.pos
  const text = tap.readString()
  if (text?.includes('\ufffd') !== true) return text
  const end = tap.pos
  tap.pos = start
  const bytes = tap.buf.subarray(end - tap.readLong(), end)
  tap.pos = end
  return isUtf8(bytes) ? text : Buffer.from(bytes)
}

/** avsc writes half of a surrogate pair as these three bytes, so stored records may have them. */
const halfPair = /\xed[\xa0-\xbf][\x80-\xbf]/g

/** Returns the text of a base value of `string` or `bytes`. @throws Error */
export function decodeString(base: string | Buffer): string {
  if (typeof base === 'string') return base
  if (isUtf8(Buffer.from(base.toString('latin1').replace(halfPair, '?'), 'latin1'))) return base.toString()
  throw new Error("a string is not UTF-8: a reader's schema with bytes in its place reads it")
}
