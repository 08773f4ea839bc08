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
 * Holds a record's header and the start of a batch while they are checksummed. The ring's memory is a resizable
 * ArrayBuffer, and functions that have indexed one of those become slower for all other buffers.
 */
const scratch = Buffer.allocUnsafeSlow(256 + recordHeaderBytes)

/** The size of a record in a frame, whose batches have a size of `bytes`. */
export function recordBytes(name: Buffer, bytes: number): number {
  return 1 + name.length + recordHeaderBytes + bytes
}

/**
 * Copies records into a frame. The frame's checksum is derived from those of the batches, which were verified on
 * arrival, so that their bytes are not read a second time.
 */
export class FrameBuilder {
  readonly #memory: Buffer
  readonly #start: number
  #size = frameHeaderBytes
  /** The checksum of the records so far. */
  #recordsCrc = 0

  /** The frame begins at `start` in `memory`. The caller makes sure that each record fits. */
  constructor(memory: Buffer, start: number) {
    this.#memory = memory
    this.#start = start
  }

  /** The size of the frame without its padding. */
  get size(): number {
    return this.#size
  }

  /** Returns the copy of the record's batches. */
  add(name: Buffer, { position, previousCrc, appendedMs, batches }: WalRecord): Buffer {
    const header = 1 + name.length
    scratch[0] = name.length
    scratch.set(name, 1)
    putInt64(scratch, header, position)
    putInt32(scratch, header + 8, previousCrc)
    putInt64(scratch, header + 12, Math.round(appendedMs))
    putInt32(scratch, header + 20, sizeOf(batches))
    this.#recordsCrc = crc32cByTables(scratch, this.#recordsCrc, 0, header + recordHeaderBytes)
    this.#put(scratch.subarray(0, header + recordHeaderBytes))
    const from = this.#start + this.#size
    for (const one of batches) {
      const upToCovered = crc32cByTables(one, this.#recordsCrc, 0, batch.checksummedFrom)
      this.#recordsCrc = crc32cCombine(upToCovered, batch.crc(one, 0), one.length - batch.checksummedFrom)
      this.#put(one)
    }
    return this.#memory.subarray(from, this.#start + this.#size)
  }

  /** Completes the frame, and returns it with its padding. */
  finish(fileId: Buffer): Buffer {
    const header = scratch.subarray(0, frameHeaderBytes)
    putInt32(header, 4, this.#size)
    header.set(fileId, 8)
    const headerCrc = crc32c(header.subarray(4))
    putInt32(header, 0, crc32cCombine(headerCrc, this.#recordsCrc, this.#size - frameHeaderBytes))
    const frame = this.#memory.subarray(this.#start, this.#start + padded(this.#size))
    frame.set(header)
    return frame.fill(0, this.#size)
  }

  #put(bytes: Buffer): void {
    this.#memory.set(bytes, this.#start + this.#size)
    this.#size += bytes.length
  }
}

export function padded(bytes: number): number {
  return Math.ceil(bytes / pageBytes) * pageBytes
}
