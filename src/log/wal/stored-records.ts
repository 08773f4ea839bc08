/** Reads the frames of a file of the write-ahead log. frames.ts has the format. */
import { int64At, uint32At } from '../../base/big-endian.ts'
import { crc32c } from '../../base/crc32c.ts'
import { Faulted } from '../../base/errors.ts'
import * as batch from '../../records/batch.ts'
import { frameHeaderBytes, padded, pageBytes, recordHeaderBytes, type WalPlace } from './frames.ts'

export interface WalBatch extends WalPlace {
  readonly bytes: Buffer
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
