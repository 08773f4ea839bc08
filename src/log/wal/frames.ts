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

/** Batches of one log that are adjacent in the Raft log: no other Raft entry lies between them. */
export interface WalRecord extends WalPlace {
  /** One batch in each buffer, with a correct CRC. */
  readonly batches: readonly Buffer[]
}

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
    const memory = this.#memory
    let checked = this.#start + this.#size
    const header = checked + 1 + name.length
    memory[checked] = name.length
    memory.set(name, checked + 1)
    putInt64(memory, header, position)
    putInt32(memory, header + 8, previousCrc)
    putInt64(memory, header + 12, Math.round(appendedMs))
    putInt32(memory, header + 20, sizeOf(batches))
    let at = header + recordHeaderBytes
    for (const one of batches) {
      memory.set(one, at)
      const upToCovered = crc32cByTables(memory, this.#recordsCrc, checked, at + batch.checksummedFrom)
      this.#recordsCrc = crc32cCombine(upToCovered, batch.crc(one, 0), one.length - batch.checksummedFrom)
      at += one.length
      checked = at
    }
    this.#size = checked - this.#start
    return memory.subarray(header + recordHeaderBytes, at)
  }

  /** Completes the frame, and returns it with its padding. */
  finish(fileId: Buffer): Buffer {
    const frame = this.#memory.subarray(this.#start, this.#start + padded(this.#size)).fill(0, this.#size)
    putInt32(frame, 4, this.#size)
    frame.set(fileId, 8)
    const headerCrc = crc32c(frame.subarray(4, frameHeaderBytes))
    putInt32(frame, 0, crc32cCombine(headerCrc, this.#recordsCrc, this.#size - frameHeaderBytes))
    return frame
  }
}

export function padded(bytes: number): number {
  return Math.ceil(bytes / pageBytes) * pageBytes
}
