/** @source RFC 1952 */

import * as zlib from 'node:zlib'
import { isError, messageOf } from '../base/errors.ts'
import { cGzip } from './c-decoders.ts'
import { CorruptPayload, ExpandedTooLarge } from './errors.ts'
import { allocateNew } from './scratch.ts'

/** The magic number, the method (deflate), and flags for no optional fields. */
const plainHeader = 0x1f8b0800
const headerSize = 10
const trailerSize = 8
const ratioMax = 1032

/** @param level 1 to 9; by default zlib's 6 */
export function compressGzip(bytes: Buffer, level?: number): Buffer {
  return zlib.gzipSync(bytes, { ...(level !== undefined && { level }), chunkSize: chunkSize(bytes.length) })
}

/** Several members in a row are read as one, as in Java's GZIPInputStream. */
export function expandGzip(bytes: Buffer, maxBytes: number): Buffer {
  // zlib requires a positive bound. For an empty batch the check below decides.
  const maxOutputLength = Math.max(1, maxBytes)
  let expanded: Buffer
  try {
    expanded = zlib.gunzipSync(bytes, { maxOutputLength, chunkSize: chunkSize(bytes.length * 4) })
  } catch (cause) {
    if (isTooLarge(cause)) throw new ExpandedTooLarge('gzip', maxBytes)
    throw new CorruptPayload('gzip', messageOf(cause))
  }
  if (expanded.length > maxBytes) throw new ExpandedTooLarge('gzip', maxBytes)
  return expanded
}

/**
 * Decompresses one member without optional fields and with nothing after it, which is what Kafka's clients write.
 * Returns null for anything else, valid or not, and for more than `maxBytes`: `expandGzip` then decides.
 */
export function expandSingleGzipMember(
  bytes: Buffer,
  maxBytes: number,
  allocate = allocateNew,
): Buffer | null {
  if (bytes.length < headerSize + trailerSize || bytes.readUInt32BE(0) !== plainHeader) return null
  const deflated = bytes.subarray(headerSize, -trailerSize)
  const size = bytes.readUInt32LE(bytes.length - 4)
  if (size === 0 || size > Math.min(maxBytes, deflated.length * ratioMax)) return null
  const inflate = cGzip()
  if (inflate !== null) {
    const out = allocate(size)
    return inflate(bytes, out) ? out : null
  }
  // Allocate a little more than the declared size, so that zlib needs a single chunk.
  const options = { info: true, maxOutputLength: size, chunkSize: size + zlib.constants.Z_MIN_CHUNK }
  try {
    const { buffer, engine } = zlib.inflateRawSync(deflated, options) as unknown as Inflated
    if (buffer.length !== size || engine.bytesWritten !== deflated.length) return null
    return zlib.crc32(buffer) === bytes.readUInt32LE(bytes.length - trailerSize) ? buffer : null
  } catch {
    return null
  }
}

/** What zlib returns with the option `info`. */
interface Inflated {
  readonly buffer: Buffer
  readonly engine: { readonly bytesWritten: number }
}

/** The size of zlib's output chunks: small ones need many calls, large ones waste memory. */
function chunkSize(expectedBytes: number): number {
  return Math.min(Math.max(1024, expectedBytes), 256 * 1024)
}

function isTooLarge(error: unknown): boolean {
  return isError(error) && (error as NodeJS.ErrnoException).code === 'ERR_BUFFER_TOO_LARGE'
}
