/** Turns the bytes of a text file or request into text, as the WHATWG Encoding Standard does. */
import { getBOMEncoding, legacyHookDecode, TextDecoder } from '@exodus/bytes/encoding-lite.js'

/** The message is a sentence about "it", so that a caller can put the name of the input in front. */
export class InvalidText extends Error {
  override name = 'InvalidText'
}

const markBytesMax = 3

/**
 * A byte-order mark takes precedence over `charset`, and is removed.
 * @throws InvalidText; RangeError for an unknown charset
 */
export function decodeText(bytes: Uint8Array, charset = 'utf-8'): string {
  const decoder = new TextDecoder(getBOMEncoding(bytes) ?? charset, { fatal: true })
  const text = decodeWith(decoder, bytes, false)
  if (text.includes('\0'))
    throw new InvalidText('it has NUL characters, like UTF-16 without a byte-order mark: save it as UTF-8')
  return text
}

/** Like `decodeText`, but replaces what is invalid. It is for input that may be binary, or whose comments do not matter. */
export const decodeLossy = (bytes: Uint8Array): string => legacyHookDecode(bytes)

/**
 * Removes a byte-order mark from a stream, and converts the UTF-16 that it announces. All other bytes stay as they are,
 * because they become records.
 * @throws InvalidText
 */
export async function* toUtf8(chunks: AsyncIterable<Buffer>): AsyncGenerator<Buffer, void, void> {
  let head: Buffer | null = Buffer.alloc(0)
  let decoder: InstanceType<typeof TextDecoder> | null = null
  for await (const chunk of chunks) {
    let bytes = chunk
    if (head !== null) {
      bytes = head = Buffer.concat([head, chunk])
      // No mark begins with an ASCII character, so a short line that is typed or piped does not wait for more.
      if (head.length < markBytesMax && head.every((byte) => byte >= 0x80)) continue
      head = null
      const encoding = getBOMEncoding(bytes)
      if (encoding === 'utf-8') bytes = bytes.subarray(markBytesMax)
      else if (encoding !== null) decoder = new TextDecoder(encoding, { fatal: true })
    }
    yield decoder === null ? bytes : Buffer.from(decodeWith(decoder, bytes, true))
  }
  if (head !== null && getBOMEncoding(head) === null) yield head
  if (decoder !== null) yield Buffer.from(decodeWith(decoder, new Uint8Array(), false))
}

function decodeWith(decoder: InstanceType<typeof TextDecoder>, bytes: Uint8Array, stream: boolean): string {
  try {
    return decoder.decode(bytes, { stream })
  } catch (cause) {
    throw new InvalidText(`it is not valid ${decoder.encoding.toUpperCase()}: save it as UTF-8`, { cause })
  }
}
