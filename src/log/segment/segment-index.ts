/**
 * The sparse index of one segment, by offset, file position and time: about one entry per
 * `index.interval.bytes`.
 *
 *     entry: uint32 offset from the base, uint32 file position, int64 largest timestamp of the records before it
 *
 * All three columns ascend, so each can be searched. The search for the first record at or after time T
 * begins at the last entry whose timestamp is below T. The last entry of a sealed segment is the segment's
 * end: it tells the largest timestamp without a look at a batch, and shows that the index is complete.
 *
 * Kafka has two files, one for offsets and one for times. With one there are half as many files to open, sync
 * and rebuild, and after a truncation the largest timestamp is at most one interval away.
 *
 * The index is a cache. Its blocks carry checksums, and readers check the header of the batch that an entry
 * leads to.
 */

import { int64At, putInt32, putInt64, uint32At } from '../../base/big-endian.ts'
import type { File } from '../../io/world.ts'
import { type Column, IndexFile } from './index-file.ts'

const width = 16
const offsetOf: Column = uint32At
const positionOf: Column = (entries, at) => uint32At(entries, at + 4)
const timestampOf: Column = (entries, at) => int64At(entries, at + 8)

export class SegmentIndex {
  readonly file: File
  readonly #entries: IndexFile

  /** @param isNew the file is empty */
  constructor(file: File, baseOffset: number, isNew: boolean) {
    this.file = file
    this.#entries = new IndexFile(file, width, baseOffset, isNew)
  }

  get count(): number {
    return this.#entries.count
  }

  get sizeBytes(): number {
    return this.#entries.count * width
  }

  append(relativeOffset: number, position: number, timestampBefore: number): void {
    const buffer = this.#entries.push()
    const at = this.#entries.offsetInBlock(this.#entries.count - 1)
    putInt32(buffer, at, relativeOffset)
    putInt32(buffer, at + 4, position)
    putInt64(buffer, at + 8, timestampBefore)
  }

  relativeOffset(entry: number): number {
    return offsetOf(this.#entries.blockOf(entry), this.#entries.offsetInBlock(entry))
  }

  position(entry: number): number {
    return positionOf(this.#entries.blockOf(entry), this.#entries.offsetInBlock(entry))
  }

  timestampBefore(entry: number): number {
    return timestampOf(this.#entries.blockOf(entry), this.#entries.offsetInBlock(entry))
  }

  /** The last entry at or below an offset; -1 when there is none. */
  floorOfOffset(relativeOffset: number): number {
    return this.#entries.findLast(offsetOf, relativeOffset)
  }

  /** The last entry at or below a file position; -1 when there is none. */
  floorOfPosition(position: number): number {
    return this.#entries.findLast(positionOf, position)
  }

  /** The last entry before which every timestamp is below `timestamp`; -1 when there is none. */
  floorOfTime(timestamp: number): number {
    return this.#entries.findLast(timestampOf, timestamp - 1)
  }

  /** Drops the entries above an offset. One at the offset stays, because it describes the batches below it. */
  truncate(relativeOffset: number): void {
    const keep = this.floorOfOffset(relativeOffset) + 1
    if (keep < this.#entries.count) this.#entries.truncate(keep)
  }

  /** See `IndexFile.trim`. */
  trim(): boolean {
    return this.#entries.trim()
  }

  /** Loads the intact entries at or below an offset, after a crash. @throws Faulted */
  loadIntact(relativeOffset: number): void {
    this.#entries.loadIntact(offsetOf, relativeOffset)
  }

  /** Writes the entries that are only in memory. @throws Faulted */
  flush(): void {
    this.#entries.flush()
  }
}
