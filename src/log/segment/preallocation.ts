/**
 * Zeros written after the end of a segment, which the next small batches overwrite:
 *
 *     | batches ........ | zeros ............ |
 *                        ^ end of the segment ^ end of the file
 *
 * A sync of a file that has grown writes its data, its length and its list of blocks, one after the other; of
 * a file that has not, the data alone. Zeros cost a second write of their size, so large batches, which grow
 * the file by much themselves, get none. The file is truncated when the segment is sealed. After a crash,
 * recovery does not take zeros for a torn tail (`isZeros`). @see docs/internals/storage.md#the-write-ahead-log
 */
import { sizeOf } from '../../base/bytes.ts'
import { isBadSector, OutOfResources } from '../../base/errors.ts'
import type { File } from '../../io/world.ts'

/** Zeros are written only if `bytesMax` of them would last for this many writes of the current size. */
const writesMin = 8

/** A buffer of zeros that all segments share. It grows to the longest run that was needed. */
let zeros: Buffer = Buffer.alloc(0)

export class Preallocation {
  readonly #file: File
  /** Where the zeros end; 0 when there are none. */
  #end = 0

  constructor(file: File) {
    this.#file = file
  }

  /**
   * Writes `batches` at `position`, the end of the segment's data. If a small write passes the preallocated space, the
   * file is extended with zeros, unless the disk is full. The extension is as large as the segment, up to `bytesMax`.
   * Returns the number of zeros added. @throws Faulted
   */
  write(batches: readonly Buffer[], position: number, bytesMax: number): number {
    const bytes = sizeOf(batches)
    const end = position + bytes
    if (end <= this.#end || bytes * writesMin > bytesMax) {
      this.#file.write(batches, position)
      return 0
    }
    const ahead = zerosOf(Math.min(bytesMax, end))
    const before = Math.max(this.#end, end)
    try {
      this.#file.write([...batches, ahead], position)
    } catch (error) {
      if (!(error instanceof OutOfResources)) throw error
      // Keep the earlier zeros: on a full disk they may be the only space for these batches.
      this.#file.truncate(Math.max(position, this.#end))
      this.#file.write(batches, position)
      return 0
    }
    this.#end = end + ahead.length
    return this.#end - before
  }

  /** Truncates the file to `end`, where the segment ends. @throws Faulted */
  trim(end: number): void {
    if (this.#end > end) this.#file.truncate(end)
    this.#end = 0
  }

  /** A write has failed on a full disk: removes what it left after `end`. @throws Faulted */
  removePartialWrite(end: number): void {
    this.#end = Infinity // if the file cannot be truncated now, it is by `trim`
    this.trim(end)
  }

  /** Forgets the zeros after a truncation of the segment, whose writer removes them when it truncates the file. */
  forget(): void {
    this.#end = 0
  }
}

function zerosOf(bytes: number): Buffer {
  if (zeros.length < bytes) zeros = Buffer.alloc(bytes)
  return zeros.subarray(0, bytes)
}

/** Whether a file holds only zeros from `position` to `end`. */
export async function isZeros(
  file: Pick<File, 'readAsync'>,
  position: number,
  end: number,
): Promise<boolean> {
  const chunk = Buffer.allocUnsafe(Math.min(65_536, end - position))
  for (let at = position; at < end;) {
    const got = await file.readAsync(chunk.subarray(0, end - at), at).catch((error: unknown) => {
      if (isBadSector(error)) return 0
      throw error
    })
    if (got === 0 || !chunk.subarray(0, got).equals(zerosOf(got))) return false
    at += got
  }
  return true
}
