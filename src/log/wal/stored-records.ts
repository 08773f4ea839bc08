/**
 * Reads a file of the write-ahead log, which may be larger than the memory. A scan checks its frames piece by piece
 * and notes where the records of each log are. Their batches are read later, and only if a log lacks them.
 */
import { int64At, uint32At } from '../../base/big-endian.ts'
import { crc32c } from '../../base/crc32c.ts'
import { Faulted, isBadSector } from '../../base/errors.ts'
import type { File } from '../../io/world.ts'
import * as batch from '../../records/batch.ts'
import { checkBatch } from '../../records/scan.ts'
import { readAroundBadSectors } from '../files/bad-sectors.ts'
import { frameHeaderBytes, padded, pageBytes, recordHeaderBytes, type WalPlace } from './frames.ts'

/** How much of a file a scan has in memory. */
const windowBytes = 1_048_576
/** What a scan needs of a record: the longest name, the header, and the base offset of the first batch. */
const recordPrefixBytes = 256 + recordHeaderBytes + 8

export interface WalBatch extends WalPlace {
  readonly bytes: Buffer
}

/** The records of one log in one file, in the order of their writes. Each takes 16 bytes, because there may be millions. */
export class StoredRecords {
  readonly #file: File
  #count = 0
  #baseOffsets = new Float64Array(4)
  /** Two numbers for each record: where its header begins in the file, and its size from there. */
  #extents = new Uint32Array(8)

  constructor(file: File) {
    this.#file = file
  }

  get count(): number {
    return this.#count
  }

  baseOffset(index: number): number {
    return this.#baseOffsets[index] as number
  }

  bytes(index: number): number {
    return this.#extents[2 * index + 1] as number
  }

  add(baseOffset: number, start: number, bytes: number): void {
    const index = this.#count++
    if (index === this.#baseOffsets.length) this.#grow()
    this.#baseOffsets[index] = baseOffset
    this.#extents[2 * index] = start
    this.#extents[2 * index + 1] = bytes
  }

  /**
   * Reads a record into `buffer` at `from`, and returns its batches. The read blocks, because the scan has left the
   * file in the page cache. @throws Faulted
   */
  read(index: number, buffer: Buffer, from: number): WalBatch[] {
    const start = this.#extents[2 * index] as number
    const record = buffer.subarray(from, from + this.bytes(index))
    if (this.#file.read(record, start) < record.length) throw this.#changed(start)
    const batches: WalBatch[] = []
    let position = int64At(record, 0)
    let previousCrc = uint32At(record, 8)
    const appendedMs = int64At(record, 12)
    for (let at = recordHeaderBytes; at < record.length;) {
      const check = checkBatch(record, at, record.length)
      if (!check.ok) throw this.#changed(start + at)
      batches.push({ bytes: record.subarray(at, at + check.size), position, previousCrc, appendedMs })
      position += batch.lastOffsetDelta(record, at) + 1
      previousCrc = batch.crc(record, at)
      at += check.size
    }
    return batches
  }

  #changed(position: number): Faulted {
    return new Faulted(
      'disk',
      `read ${this.#file.path}: the bytes at ${position} have changed since they were checked`,
    )
  }

  #grow(): void {
    const [baseOffsets, extents] = [this.#baseOffsets, this.#extents]
    this.#baseOffsets = new Float64Array(2 * baseOffsets.length)
    this.#baseOffsets.set(baseOffsets)
    this.#extents = new Uint32Array(2 * extents.length)
    this.#extents.set(extents)
  }
}

/**
 * Returns the records in the first `size` bytes of a file, by the name of their log.
 * @throws Faulted; 'bytes' when an intact frame follows one that is not
 */
export function scanWalFile(file: File, fileId: Buffer, size: number): Promise<Map<string, StoredRecords>> {
  return new FileScan(file, fileId, size).run()
}

class FileScan {
  readonly #file: File
  readonly #fileId: Buffer
  readonly #size: number
  readonly #records = new Map<string, StoredRecords>()
  /** Holds the bytes [#start, #end) of the file. */
  readonly #window: Buffer
  #start = 0
  #end = 0

  constructor(file: File, fileId: Buffer, size: number) {
    this.#file = file
    this.#fileId = fileId
    this.#size = size
    this.#window = Buffer.allocUnsafeSlow(Math.min(size, windowBytes))
  }

  /** A frame is synced before the next one is written, so only the last one can be torn. */
  async run(): Promise<Map<string, StoredRecords>> {
    for (let end = await this.#addFrames(0); await this.#hasFrameAfter(end);) {
      // Look again: a tool may read the file of a running broker, which has written both frames in the meantime.
      await this.#load(end)
      const before = end
      end = await this.#addFrames(end)
      if (end > before) continue
      throw this.#corrupt(`at byte ${end}`)
    }
    return this.#records
  }

  #corrupt(where: string): Faulted {
    return new Faulted(
      'bytes',
      `the write-ahead log ${this.#file.path} is corrupt ${where}, so acknowledged records may be missing: ` +
        'see "A corrupt write-ahead log" in docs/recovery.md',
    )
  }

  /** Adds the records of the consecutive intact frames from `start` on, and returns where those frames end. */
  async #addFrames(start: number): Promise<number> {
    let frame = start
    for (let size = await this.#intactSize(frame); size > 0; size = await this.#intactSize(frame)) {
      const end = frame + size
      for (let at = frame + frameHeaderBytes; at < end; at = this.#addRecord(at))
        if (!this.#holds(at, Math.min(recordPrefixBytes, end - at))) await this.#load(at)
      frame += padded(size)
    }
    return frame
  }

  /** Returns where the next record begins. */
  #addRecord(start: number): number {
    const window = this.#window
    const at = start - this.#start
    const header = at + 1 + (window[at] as number)
    const name = window.toString('utf8', at + 1, header)
    const bytes = recordHeaderBytes + uint32At(window, header + 20)
    let records = this.#records.get(name)
    if (records === undefined) {
      records = new StoredRecords(this.#file)
      this.#records.set(name, records)
    }
    records.add(batch.baseOffset(window, header + recordHeaderBytes), this.#start + header, bytes)
    return this.#start + header + bytes
  }

  async #hasFrameAfter(end: number): Promise<boolean> {
    for (let at = end + pageBytes; at < this.#size; at += pageBytes) {
      if (this.#holds(at, frameHeaderBytes) && !this.#hasFileId(at)) continue
      if ((await this.#intactSize(at)) > 0) return true
    }
    return false
  }

  /** The size of the frame at `start`, without its padding; 0 if there is no intact one. */
  async #intactSize(start: number): Promise<number> {
    if (start + frameHeaderBytes > this.#size) return 0
    if (!this.#holds(start, frameHeaderBytes)) await this.#load(start)
    if (!this.#hasFileId(start)) return 0
    const expected = uint32At(this.#window, start - this.#start)
    const size = uint32At(this.#window, start - this.#start + 4)
    const end = start + size
    if (size < frameHeaderBytes || end > this.#size) return 0
    let crc = 0
    for (let at = start + 4; at < end; at = this.#end) {
      if (!this.#holds(at, end - at)) await this.#load(at)
      crc = crc32c(this.#window.subarray(at - this.#start, Math.min(end, this.#end) - this.#start), crc)
    }
    return crc === expected ? size : 0
  }

  #hasFileId(frame: number): boolean {
    const at = frame - this.#start
    return this.#fileId.compare(this.#window, at + 8, at + frameHeaderBytes) === 0
  }

  #holds(start: number, bytes: number): boolean {
    return start >= this.#start && start + bytes <= this.#end
  }

  /** Moves the window to `start`. @throws Faulted */
  async #load(start: number): Promise<void> {
    const wanted = this.#window.subarray(0, this.#size - start)
    this.#start = start
    try {
      this.#end = start + (await this.#file.readAsync(wanted, start))
    } catch (error) {
      if (!isBadSector(error)) throw error
      const got = readAroundBadSectors(this.#file, wanted, start, () => {
        throw this.#corrupt('in a sector that cannot be read (EIO)')
      })
      this.#end = start + got
    }
    if (this.#end < start + wanted.length)
      throw new Faulted(
        'disk',
        `read ${this.#file.path}: the file ends at ${this.#end}, not at ${this.#size}`,
      )
  }
}
