/**
 * The format of the write-ahead log. One commit round writes one frame, padded to whole pages so that no page is
 * written twice.
 *
 *     frame:  uint32 crc32c of the rest, uint32 size of the frame, 8 bytes id of the file, records
 *     record: uint8 size of the name, name of the log, int64 position, uint32 CRC of the previous batch,
 *             int64 time of the append, uint32 size of the batches, batches
 *
 * Files are reused, and each use has a new random id. So neither a frame of an earlier use nor bytes that a client
 * has sent can pass for a frame.
 */
import { int64At, putInt32, putInt64, uint32At } from '../../base/big-endian.ts'
import { sizeOf } from '../../base/buffers.ts'
import { crc32c } from '../../base/crc32c.ts'
import { Faulted } from '../../base/errors.ts'
import * as batch from '../../records/batch.ts'

export const fileIdBytes = 8
const pageBytes = 4096
const frameHeaderBytes = 8 + fileIdBytes
const recordHeaderBytes = 24

/** Where batches continue their log. */
export interface WalPlace {
  readonly position: number
  readonly previousCrc: number
  readonly appendedMs: number
}

/** Consecutive batches of one log, with no mark between them. */
export interface WalRecord extends WalPlace {
  readonly batches: readonly Buffer[]
}

export interface WalBatch extends WalPlace {
  readonly bytes: Buffer
}

/** Copies records into a frame. Its memory is reused for the next one. */
export class FrameBuilder {
  #buffer = Buffer.alloc(0)
  #size = frameHeaderBytes

  /** Including the padding. */
  get bytes(): number {
    return padded(this.#size)
  }

  add(name: Buffer, { position, previousCrc, appendedMs, batches }: WalRecord): void {
    const bytes = sizeOf(batches)
    const header = this.#size + 1 + name.length
    const buffer = this.#reserve(header + recordHeaderBytes + bytes)
    buffer[this.#size] = name.length
    buffer.set(name, this.#size + 1)
    putInt64(buffer, header, position)
    putInt32(buffer, header + 8, previousCrc)
    putInt64(buffer, header + 12, Math.round(appendedMs))
    putInt32(buffer, header + 20, bytes)
    this.#size = header + recordHeaderBytes
    for (const one of batches) {
      buffer.set(one, this.#size)
      this.#size += one.length
    }
  }

  /** The frame, which is valid until the next `clear`. */
  finish(fileId: Buffer): Buffer {
    const frame = this.#buffer.subarray(0, this.bytes).fill(0, this.#size)
    putInt32(frame, 4, this.#size)
    frame.set(fileId, 8)
    putInt32(frame, 0, crc32c(frame.subarray(4, this.#size)))
    return frame
  }

  clear(): void {
    this.#size = frameHeaderBytes
  }

  #reserve(size: number): Buffer {
    if (size > this.#buffer.length) {
      const larger = Buffer.allocUnsafeSlow(padded(2 * size))
      this.#buffer.copy(larger, 0, 0, this.#size)
      this.#buffer = larger
    }
    return this.#buffer
  }
}

/**
 * The batches in a file, by log, in the order of their writes. A frame is synced before the next one is written, so
 * only the last one can be torn.
 * @throws Faulted 'bytes' when an intact frame follows one that is not
 */
export function decodeFrames(file: Buffer, fileId: Buffer, path: string): Map<string, WalBatch[]> {
  const logs = new Map<string, WalBatch[]>()
  let end = 0
  for (let frame = frameAt(file, end, fileId); frame !== null; frame = frameAt(file, end, fileId)) {
    for (let at = frameHeaderBytes; at < frame.length; ) at = decodeRecord(frame, at, logs)
    end += padded(frame.length)
  }
  for (let at = end + pageBytes; at < file.length; at += pageBytes) {
    if (frameAt(file, at, fileId) === null) continue
    throw new Faulted(
      'bytes',
      `the write-ahead log ${path} is corrupt at byte ${end}, so acknowledged records may be missing: ` +
        'see "A corrupt write-ahead log" in docs/recovery.md',
    )
  }
  return logs
}

function frameAt(file: Buffer, at: number, fileId: Buffer): Buffer | null {
  if (at + frameHeaderBytes > file.length) return null
  if (fileId.compare(file, at + 8, at + frameHeaderBytes) !== 0) return null
  const size = uint32At(file, at + 4)
  if (size < frameHeaderBytes || at + size > file.length) return null
  const frame = file.subarray(at, at + size)
  return uint32At(frame, 0) === crc32c(frame.subarray(4)) ? frame : null
}

/** Returns where the next record begins. */
function decodeRecord(frame: Buffer, start: number, logs: Map<string, WalBatch[]>): number {
  const header = start + 1 + frame.readUInt8(start)
  const name = frame.toString('utf8', start + 1, header)
  const batches = logs.get(name) ?? []
  logs.set(name, batches)
  let position = int64At(frame, header)
  let previousCrc = uint32At(frame, header + 8)
  const appendedMs = int64At(frame, header + 12)
  const end = header + recordHeaderBytes + uint32At(frame, header + 20)
  for (let at = header + recordHeaderBytes; at < end; at += batch.batchSize(frame, at)) {
    const bytes = frame.subarray(at, at + batch.batchSize(frame, at))
    batches.push({ bytes, position, previousCrc, appendedMs })
    position += batch.lastOffsetDelta(bytes, 0) + 1
    previousCrc = batch.crc(bytes, 0)
  }
  return end
}

function padded(bytes: number): number {
  return Math.ceil(bytes / pageBytes) * pageBytes
}
