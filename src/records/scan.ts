/**
 * Finds whole batches in bytes that are not trusted. Nothing at or beyond `end` is read, whatever the bytes
 * say.
 */
import {
  baseOffset,
  batchHeaderSize,
  batchSize,
  currentMagic,
  lastOffsetDelta,
  magic,
  verifyCrc,
} from './batch.ts'
import { MalformedRecords } from './errors.ts'

export type BatchCheck =
  | { ok: true; size: number }
  /**
   * - `short`: the bytes end before the batch does, because a write was cut off or the length is wrong
   * - `zeros`: the header consists of zeros: space that was allocated and never written
   * - `corrupt`: the header is invalid, or the checksum is wrong
   */
  | { ok: false; reason: 'short' | 'zeros' | 'corrupt'; detail: string }

/**
 * Whether there is a whole, valid batch at `at`. The checksum does not cover the base offset and the leader
 * epoch, which the caller compares if it knows them.
 */
export function checkBatch(buffer: Buffer, at: number, end: number): BatchCheck {
  const rest = end - at
  if (rest > 0 && isZero(buffer, at, Math.min(end, at + batchHeaderSize))) {
    return { ok: false, reason: 'zeros', detail: 'the header of a batch is blank' }
  }
  if (rest < batchHeaderSize) {
    return { ok: false, reason: 'short', detail: `${rest} bytes where a header takes ${batchHeaderSize}` }
  }
  const fault = headerFault(buffer, at)
  if (fault !== null) return { ok: false, reason: 'corrupt', detail: fault }
  const size = batchSize(buffer, at)
  if (size > rest) {
    return { ok: false, reason: 'short', detail: `${rest} bytes of a batch of ${size}` }
  }
  if (!verifyCrc(buffer, at)) {
    return { ok: false, reason: 'corrupt', detail: `a batch of ${size} bytes fails its checksum` }
  }
  return { ok: true, size }
}

/**
 * The positions of the whole batches from `at` to `end`, without an incomplete last one: brokers may truncate a fetch
 * response anywhere. Checksums are not verified.
 * @throws MalformedRecords for an invalid header
 */
export function* batchPositions(buffer: Buffer, at = 0, end = buffer.length): Generator<number, void, void> {
  let position = at
  while (end - position >= batchHeaderSize) {
    const fault = headerFault(buffer, position)
    if (fault !== null) throw new MalformedRecords(fault)
    const size = batchSize(buffer, position)
    if (size > end - position) return
    yield position
    position += size
  }
}

/** What is invalid about a header of 61 bytes, or null. */
function headerFault(buffer: Buffer, at: number): string | null {
  if (magic(buffer, at) !== currentMagic) return `magic ${magic(buffer, at)}`
  if (batchSize(buffer, at) < batchHeaderSize) return `a batch of ${batchSize(buffer, at)} bytes`
  if (baseOffset(buffer, at) < 0) return `base offset ${baseOffset(buffer, at)}`
  if (lastOffsetDelta(buffer, at) < 0) return `last offset delta ${lastOffsetDelta(buffer, at)}`
  return null
}

function isZero(buffer: Buffer, from: number, end: number): boolean {
  for (let i = from; i < end; i++) if (buffer[i] !== 0) return false
  return true
}
