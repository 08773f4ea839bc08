import type { LoopBudget } from '../../io/loop-budget.ts'
import * as batch from '../../records/batch.ts'
import { withoutRecords } from '../../records/empty-batch.ts'
import type { Producers } from '../state/producers.ts'
import type { EndedTransaction } from '../state/transactions.ts'
import type { BatchFilter } from './batch-filter.ts'
import type { Chunk } from './chunks.ts'
import type { CleanedSegment } from './cleaned-segment.ts'
import type { CleanedTransactions } from './cleaned-transactions.ts'

export interface SegmentCleanerOptions {
  readonly budget: Pick<LoopBudget, 'yieldIfSpent'>
  readonly filter: BatchFilter
  readonly cleaned: CleanedSegment
  readonly producers: Pick<Producers, 'has' | 'lastOffset'>
  readonly transactions: CleanedTransactions
  /**
   * The producers whose transaction is open where the segment begins, by the producer snapshot there. null: there is
   * no snapshot, so that all markers stay.
   */
  readonly openProducers: ReadonlySet<number> | null
}

/** Copies the retained records of adjacent segments into one cleaned segment. */
export class SegmentCleaner {
  readonly #options: SegmentCleanerOptions
  readonly #openProducers: Set<number>
  recordsRemoved = 0
  /** The size of the markers that stay, each with the empty batch that it may keep apart from the next one. */
  markerBytes = 0
  /** Whether a batch was built again. */
  hasRebuilt = false
  /** The aborted transactions whose markers stay. */
  readonly aborted: EndedTransaction[] = []
  /** The offsets of the removed markers of aborted transactions. */
  readonly removedMarkers = new Set<number>()

  constructor(options: SegmentCleanerOptions) {
    this.#options = options
    this.#openProducers = new Set(options.openProducers)
  }

  async add({ buffer, positions }: Chunk): Promise<void> {
    const { budget, cleaned } = this.#options
    /** [from, end) is the current run of unchanged batches, which is added in one piece. */
    let from = 0
    let end = 0
    for (const at of positions) {
      await budget.yieldIfSpent()
      const bytes = await this.#clean(buffer, at)
      end = at + batch.batchSize(buffer, at)
      if (bytes === 'same') continue
      if (at > from) cleaned.add(buffer.subarray(from, at))
      from = end
      if (bytes === null) cleaned.addRemoved(buffer, at)
      else cleaned.add(bytes)
      this.hasRebuilt ||= bytes !== null
    }
    if (end > from) cleaned.add(buffer.subarray(from, end))
  }

  /** Returns what stays of the batch at `at`; null if nothing does. */
  async #clean(buffer: Buffer, at: number): Promise<Buffer | null | 'same'> {
    const { filter, transactions, producers } = this.#options
    if (batch.isControl(buffer, at)) return await this.#cleanMarker(buffer, at)
    const isAborted = transactions.isAborted(buffer, at)
    const { removed, bytes } = await filter.filter(buffer, at, isAborted)
    this.recordsRemoved += removed
    if (bytes !== null && !isAborted && batch.isTransactional(buffer, at))
      return asCommitted(bytes === 'same' ? buffer.subarray(at, at + batch.batchSize(buffer, at)) : bytes)
    if (bytes !== null || !producers.has(buffer, at)) return bytes
    return removed === 0 ? 'same' : withoutRecords(buffer, at)
  }

  async #cleanMarker(buffer: Buffer, at: number): Promise<Buffer | null | 'same'> {
    const { filter, transactions, producers, openProducers } = this.#options
    const { hasRecords, aborted } = transactions.end(buffer, at)
    const producerId = batch.producerId(buffer, at)
    const offset = batch.baseOffset(buffer, at)
    // Keep the last marker of a producer, because it tells other replicas the producer's epoch.
    const mustStay = openProducers === null || producers.lastOffset(producerId) === offset
    const wasOpen = this.#openProducers.delete(producerId)
    if (!hasRecords && !mustStay && !wasOpen && filter.mayRemove(buffer, at, offset)) {
      if (aborted !== null) this.removedMarkers.add(offset)
      return null
    }
    if (aborted !== null) this.aborted.push(aborted)
    this.markerBytes += batch.batchSize(buffer, at) + batch.batchHeaderSize
    return hasRecords ? 'same' : await filter.withDeleteHorizon(buffer, at)
  }
}

/**
 * Copies a batch of a committed transaction without the transactional flag, so that it no longer needs its marker.
 * A new replica may get the batch from this one, and the rest of the log from another that has removed the marker.
 */
function asCommitted(bytes: Buffer): Buffer {
  const copy = Buffer.from(bytes)
  copy.writeInt16BE(batch.attributes(copy, 0) & ~batch.attributeBits.transactional, 21)
  batch.writeCrc(copy, 0)
  return copy
}
