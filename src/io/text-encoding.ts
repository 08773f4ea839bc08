/**
 * Reads text as editors and shells save it: in UTF-8 with or without a byte-order mark, or in UTF-16 with one, as
 * Notepad and PowerShell write it.
 */
import { TextDecoder } from 'node:util'

const marks = [
  { bytes: Buffer.from([0xef, 0xbb, 0xbf]), encoding: 'utf-8' },
  { bytes: Buffer.from([0xff, 0xfe]), encoding: 'utf-16le' },
  { bytes: Buffer.from([0xfe, 0xff]), encoding: 'utf-16be' },
] as const

/**
 * Removes a byte-order mark, and converts UTF-16 to UTF-8. Other bytes are left as they are.
 * @throws TypeError ERR_ENCODING_INVALID_ENCODED_DATA for invalid UTF-16
 */
export async function* toUtf8(chunks: AsyncIterable<Buffer>): AsyncGenerator<Buffer, void, void> {
  let head: Buffer | null = Buffer.alloc(0)
  let decoder: TextDecoder | null = null
  for await (const chunk of chunks) {
    let bytes = chunk
    if (head !== null) {
      head = Buffer.concat([head, chunk])
      if (isStartOfMark(head)) continue
      const mark = markOf(head)
      if (mark !== undefined && mark.encoding !== 'utf-8')
        decoder = new TextDecoder(mark.encoding, { fatal: true })
      bytes = head.subarray(mark?.bytes.length ?? 0)
      head = null
    }
    yield decoder === null ? bytes : Buffer.from(decoder.decode(bytes, { stream: true }))
  }
  if (head !== null && head.length > 0) yield head
  if (decoder !== null) yield Buffer.from(decoder.decode())
}

/** Decodes a whole file. */
export function decodeText(bytes: Buffer): string {
  return new TextDecoder(markOf(bytes)?.encoding ?? unmarkedEncoding(bytes)).decode(bytes)
}

/** Whether `decodeText` replaces nothing. */
export function isWellEncoded(bytes: Buffer): boolean {
  try {
    new TextDecoder(markOf(bytes)?.encoding ?? unmarkedEncoding(bytes), { fatal: true }).decode(bytes)
    return true
  } catch {
    return false
  }
}

/** The encoding of text that begins with a byte-order mark or with an ASCII character in UTF-16. */
export function encodingOf(bytes: Buffer): string | undefined {
  const encoding = unmarkedEncoding(bytes.subarray(0, 2))
  return markOf(bytes)?.encoding ?? (bytes.length === 0 || encoding === 'utf-8' ? undefined : encoding)
}

/** Guesses the encoding of text without a byte-order mark: in UTF-16, every other byte of Latin text is zero. */
function unmarkedEncoding(bytes: Buffer): string {
  const isZeroAt = (parity: number) => bytes.every((byte, at) => (byte === 0) === (at % 2 === parity))
  if (bytes.length % 2 === 1) return 'utf-8'
  return isZeroAt(1) ? 'utf-16le' : isZeroAt(0) ? 'utf-16be' : 'utf-8'
}

function markOf(bytes: Buffer) {
  return marks.find((mark) => bytes.subarray(0, mark.bytes.length).equals(mark.bytes))
}

function isStartOfMark(bytes: Buffer): boolean {
  return marks.some(
    (mark) => bytes.length < mark.bytes.length && mark.bytes.subarray(0, bytes.length).equals(bytes),
  )
}
