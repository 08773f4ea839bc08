/** Reads the log where a share partition has available records, until an acquisition has what it wants. */
import { releaseAll, retainAll } from '../../base/buffer-pool.ts'
import { Faulted, Refused } from '../../base/errors.ts'
import { baseOffset, batchSize } from '../../records/batch.ts'
import type { IsolationLevel, Partition } from '../partitions/partition.ts'
import { acquireBatches } from './acquire-batches.ts'
import type { Acquisition } from './acquisition.ts'
import type { SharePartition } from './share-partition.ts'

export interface ReadBudget {
  readonly maxBytes: number
  /** The first batch is returned even if it is larger (KIP-74). */
  readonly minOne: boolean
  /** Reserves memory for the response, and returns how many bytes were granted. */
  readonly reserve: (bytes: number) => number
}

export interface AcquiredRecords {
  readonly records: Buffer[]
  bytes: number
  hasSkipped: boolean
}

/** These bound the work of one acquisition, which may have to skip a large aborted transaction. */
const readsMax = 32
const readBytesMax = 1024 * 1024
const totalBytesMax = 8 * readBytesMax

export class BatchReader {
  readonly #partition: Partition
  /** The log is read by bytes and acquired by offsets. This estimate from the last read relates the two. */
  #bytesPerOffset = 256
  /** A read returns only whole batches, so it needs room for one more to cover the wanted offsets. */
  #bytesPerBatch = 0
  /** A read from `offset` has found no batch below `end`, so there is no point in repeating it. */
  #emptyRead = { offset: -1, end: -1 }

  constructor(partition: Partition) {
    this.#partition = partition
  }

  canRead(offset: number, isolation: IsolationLevel): boolean {
    const end = this.#partition.readableEnd(isolation)
    return offset < end && !(offset === this.#emptyRead.offset && end === this.#emptyRead.end)
  }

  /** The caller releases the buffers. @throws Refused, Faulted, but not once anything is acquired */
  async acquire(
    share: SharePartition,
    acquisition: Acquisition,
    isolation: IsolationLevel,
    budget: ReadBudget,
  ): Promise<AcquiredRecords> {
    const partition = this.#partition
    const result: AcquiredRecords = { records: [], bytes: 0, hasSkipped: false }
    let from = 0
    let totalBytes = 0
    for (let reads = 0; reads < readsMax && totalBytes < totalBytesMax && acquisition.wanted > 0; reads++) {
      const offset = share.nextOffset(Math.max(from, partition.start), acquisition.options.maxRecordLocks)
      if (!this.canRead(offset, isolation)) break
      // Reads grow with the bytes that were skipped, to pass aborted records quickly.
      const estimate =
        Math.ceil(acquisition.wanted * this.#bytesPerOffset) + this.#bytesPerBatch + totalBytes - result.bytes
      const room = budget.minOne && result.bytes === 0 ? Infinity : budget.maxBytes - result.bytes
      const wantedBytes = Math.max(1, Math.min(estimate, readBytesMax, budget.maxBytes - result.bytes))
      const maxBytes = budget.reserve(wantedBytes)
      if (maxBytes < wantedBytes && room !== Infinity) break
      const found = await this.#read(offset, maxBytes, isolation, result.bytes > 0)
      if (found === null) break
      const { read, aborted } = found
      const acquired = read.bytes <= room ? acquireBatches(share, acquisition, offset, read, aborted) : null
      retainAll(acquired?.records ?? [])
      releaseAll(read.batches)
      if (acquired === null) break
      result.records.push(...acquired.records)
      result.bytes += acquired.bytes
      result.hasSkipped ||= acquired.hasSkipped
      totalBytes += read.bytes
      from = read.nextOffset
    }
    return result
  }

  /** Returns null when there is nothing to read. @param isOptional a failure is left for the next fetch to report */
  async #read(offset: number, maxBytes: number, isolation: IsolationLevel, isOptional: boolean) {
    const partition = this.#partition
    const boundOffset = partition.readableEnd(isolation)
    let batches: readonly Buffer[] = []
    try {
      const read = await partition.read(offset, { maxBytes, minOne: true, boundOffset })
      batches = read.batches
      const [first] = batches
      if (first === undefined || read.bytes === 0) {
        this.#emptyRead = { offset, end: boundOffset }
        return null
      }
      this.#bytesPerOffset = read.bytes / (read.nextOffset - baseOffset(first, 0))
      this.#bytesPerBatch = batchSize(first, 0)
      const aborted =
        isolation === 'read_committed' ? await partition.abortedTransactions(offset, read.nextOffset) : []
      return { read, aborted }
    } catch (error) {
      releaseAll(batches)
      if (!(error instanceof Refused || error instanceof Faulted)) throw error
      // Retention may remove the records during the read. The next one starts at the new log start offset.
      if (isOptional || offset < partition.start) return null
      throw error
    }
  }
}
