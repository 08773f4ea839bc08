/**
 * The totals of a segment's batches, and the rule for where its index has entries. Appending, recovery and
 * the rebuilding of an index share it, so that they agree.
 */
import * as batch from '../../records/batch.ts'

/** The base offset of a batch and its position in the segment's file, as in Kafka's class of this name. */
export interface OffsetPosition {
  readonly offset: number
  readonly position: number
}

/** Receives an index entry: offset, file position, largest timestamp before it. */
export type OnIndexEntry = (offset: number, position: number, timestampBefore: number) => void

export class SegmentTotals {
  endOffset: number
  bytes: number
  maxTimestamp: number
  /** Bytes since the last index entry. */
  unindexedBytes: number

  constructor(endOffset: number, bytes = 0, maxTimestamp = -1, unindexedBytes = 0) {
    this.endOffset = endOffset
    this.bytes = bytes
    this.maxTimestamp = maxTimestamp
    this.unindexedBytes = unindexedBytes
  }

  /** Adds the next batch, which begins `at` in `buffer`. */
  add(buffer: Buffer, at: number, indexIntervalBytes: number, onEntry: OnIndexEntry): void {
    if (this.unindexedBytes > indexIntervalBytes) this.addEntry(onEntry)
    const size = batch.batchSize(buffer, at)
    this.unindexedBytes += size
    this.bytes += size
    this.endOffset = batch.nextOffset(buffer, at)
    const timestamp = batch.maxTimestamp(buffer, at)
    if (timestamp > this.maxTimestamp) this.maxTimestamp = timestamp
  }

  addEntry(onEntry: OnIndexEntry): void {
    onEntry(this.endOffset, this.bytes, this.maxTimestamp)
    this.unindexedBytes = 0
  }
}

/** Index entries in memory, as three numbers each: 6 MB for a segment of 1 GiB. */
export class EntryList {
  readonly #numbers: number[] = []

  readonly add: OnIndexEntry = (offset, position, timestampBefore) => {
    this.#numbers.push(offset, position, timestampBefore)
  }

  forEach(onEntry: OnIndexEntry): void {
    const numbers = this.#numbers
    for (let i = 0; i + 2 < numbers.length; i += 3) {
      onEntry(numbers[i] as number, numbers[i + 1] as number, numbers[i + 2] as number)
    }
  }
}
