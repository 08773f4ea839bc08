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
import { sizeOf } from '../../base/bytes.ts'
import { crc32c, crc32cByTables, crc32cCombine } from '../../base/crc32c.ts'
import { Faulted } from '../../base/errors.ts'
import * as batch from '../../records/batch.ts'

export const fileIdBytes = 8
const pageBytes = 4096
const frameHeaderBytes = 8 + fileIdBytes
const recordHeaderBytes = 24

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

export interface WalBatch extends WalPlace {
  readonly bytes: Buffer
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

/** The records in a file. They are decoded for one log at a time, because a file may have millions. */
export class StoredRecords {
  readonly #file: Buffer
  /** For each log, where its records continue after their name. */
  readonly #headers = new Map<string, number[]>()

  /**
   * A frame is synced before the next one is written, so only the last one can be torn.
   * @throws Faulted 'bytes' when an intact frame follows one that is not
   */
  constructor(file: Buffer, fileId: Buffer, path: string) {
    this.#file = file
    let end = 0
    for (let frame = frameAt(file, end, fileId); frame !== null; frame = frameAt(file, end, fileId)) {
      for (let at = end + frameHeaderBytes; at < end + frame.length; ) at = this.#addRecord(at)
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
  }

  /** The names of the logs that have records. */
  get names(): Iterable<string> {
    return this.#headers.keys()
  }

  /** The batches of a log, in the order of their writes. */
  batchesOf(name: string): WalBatch[] {
    return (this.#headers.get(name) ?? []).flatMap((header) => decodeRecord(this.#file, header))
  }

  /** Returns where the next record begins. */
  #addRecord(start: number): number {
    const header = start + 1 + this.#file.readUInt8(start)
    const name = this.#file.toString('utf8', start + 1, header)
    const headers = this.#headers.get(name)
    if (headers === undefined) this.#headers.set(name, [header])
    else headers.push(header)
    return recordEnd(this.#file, header)
  }
}

function frameAt(file: Buffer, at: number, fileId: Buffer): Buffer | null {
  if (at + frameHeaderBytes > file.length) return null
  if (fileId.compare(file, at + 8, at + frameHeaderBytes) !== 0) return null
  const size = uint32At(file, at + 4)
  if (size < frameHeaderBytes || at + size > file.length) return null
  const frame = file.subarray(at, at + size)
  return uint32At(frame, 0) === crc32c(frame.subarray(4)) ? frame : null
}

function decodeRecord(file: Buffer, header: number): WalBatch[] {
  const batches: WalBatch[] = []
  let position = int64At(file, header)
  let previousCrc = uint32At(file, header + 8)
  const appendedMs = int64At(file, header + 12)
  const end = recordEnd(file, header)
  for (let at = header + recordHeaderBytes; at < end; at += batch.batchSize(file, at)) {
    const bytes = file.subarray(at, at + batch.batchSize(file, at))
    batches.push({ bytes, position, previousCrc, appendedMs })
    position += batch.lastOffsetDelta(bytes, 0) + 1
    previousCrc = batch.crc(bytes, 0)
  }
  return batches
}

function recordEnd(file: Buffer, header: number): number {
  return header + recordHeaderBytes + uint32At(file, header + 20)
}

function padded(bytes: number): number {
  return Math.ceil(bytes / pageBytes) * pageBytes
}
