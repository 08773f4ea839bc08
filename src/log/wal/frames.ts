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
import { putInt32, putInt64 } from '../../base/big-endian.ts'
import { sizeOf } from '../../base/bytes.ts'
import { crc32c, crc32cByTables, crc32cCombine } from '../../base/crc32c.ts'
import * as batch from '../../records/batch.ts'

export const fileIdBytes = 8
export const pageBytes = 4096
export const frameHeaderBytes = 8 + fileIdBytes
export const recordHeaderBytes = 24

/** Where batches belong in their log (position, and CRC of the batch before), and when they were appended. */
export interface WalPlace {
  readonly position: number
  readonly previousCrc: number
  readonly appendedMs: number
}

/** Consecutive batches of one log, with no mark between them. */
export interface WalRecord extends WalPlace {
  /** One batch in each buffer, with a correct CRC. */
  readonly batches: readonly Buffer[]
}

/**
 * Copies records into a frame. Its memory is reused for the next one. The frame's checksum is derived from those of the
 * batches, which were verified on arrival, so that their bytes are not read a second time.
 */
export class FrameBuilder {
  #buffer = Buffer.alloc(0)
  #size = frameHeaderBytes
  /** The checksum of the records so far. */
  #recordsCrc = 0

  /** The size of the frame, including its padding. */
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
    let at = header + recordHeaderBytes
    for (const one of batches) {
      buffer.set(one, at)
      const upToCovered = crc32cByTables(buffer, this.#recordsCrc, this.#size, at + batch.checksummedFrom)
      this.#recordsCrc = crc32cCombine(upToCovered, batch.crc(one, 0), one.length - batch.checksummedFrom)
      at += one.length
      this.#size = at
    }
  }

  /** The frame, which is valid until the next `clear`. */
  finish(fileId: Buffer): Buffer {
    const frame = this.#buffer.subarray(0, this.bytes).fill(0, this.#size)
    putInt32(frame, 4, this.#size)
    frame.set(fileId, 8)
    const headerCrc = crc32c(frame.subarray(4, frameHeaderBytes))
    putInt32(frame, 0, crc32cCombine(headerCrc, this.#recordsCrc, this.#size - frameHeaderBytes))
    return frame
  }

  clear(): void {
    this.#size = frameHeaderBytes
    this.#recordsCrc = 0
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

export function padded(bytes: number): number {
  return Math.ceil(bytes / pageBytes) * pageBytes
}
