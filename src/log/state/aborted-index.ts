/**
 * Finds the aborted transactions whose records a read_committed consumer has to skip. The newest are in memory, the
 * others in the producer snapshots at the ends of segments. Where a snapshot is missing or damaged, or does not
 * reach back far enough because compaction has joined segments, its part is built again from the batches.
 * @source org.apache.kafka.storage.internals.log: TransactionIndex#collectAbortedTxns (4.3.1)
 */

import { assert } from '../../base/assert.ts'
import { BoundedMap } from '../../base/maps.ts'
import type { AbortedTransaction } from '../log.ts'
import type { LogParts } from '../log-parts.ts'
import { scanFile } from '../segment/scan.ts'
import { damaged, type Segment } from '../segment/segment.ts'
import type { TransactionSummary } from './producer-snapshots.ts'
import { Producers } from './producers.ts'
import type { EndedTransaction } from './transactions.ts'

/** The number of segments whose rebuilt summaries are kept in memory. */
const rebuiltMax = 16
/** The options for replaying a segment: no producer expires or is evicted. */
const unlimited = { producerExpirationMs: Infinity, producersMax: Infinity }
const still = { now: () => 0, monotonic: () => 0 }

export class AbortedIndex {
  readonly #parts: LogParts
  /** The rebuilt summaries by segment, oldest first. `end` is the segment's end at that time: the active one grows. */
  readonly #rebuilt = new BoundedMap<
    Segment,
    { readonly end: number; readonly summary: Promise<TransactionSummary | null> }
  >(rebuiltMax)
  #truncations = 0

  constructor(parts: LogParts) {
    this.#parts = parts
  }

  /** See `Log.abortedTransactions`. */
  find(from: number, to: number): readonly AbortedTransaction[] | Promise<readonly AbortedTransaction[]> {
    const { transactions } = this.#parts.producers
    if (from >= transactions.aborted.from) return begunBelow(to, transactions.abortedBetween(from, Infinity))
    const truncations = this.#truncations
    return this.#search(from, to).then((found) =>
      this.#truncations === truncations ? found : this.find(from, to),
    )
  }

  async #search(from: number, to: number): Promise<readonly AbortedTransaction[]> {
    const { producers, snapshots, controlLog } = this.#parts
    const { controlEntries } = controlLog
    const { transactions } = producers
    const found: EndedTransaction[] = []
    let next = from
    while (next < transactions.aborted.from) {
      // Skip what retention has deleted since the caller chose the range, which may be all of it.
      next = Math.max(next, controlEntries.base.offset)
      if (next >= transactions.aborted.from) break
      let part = snapshots.transactionsAbove(next, controlEntries)
      if (part === null || part.aborted.from > next) part = await this.#rebuild(next)
      if (part === null) continue
      for (const transaction of part.aborted.list)
        if (transaction.markerOffset >= next) found.push(transaction)
      next = part.offset
      if (next >= to && part.firstOpen >= to) return begunBelow(to, found)
    }
    return begunBelow(to, [...found, ...transactions.abortedBetween(next, Infinity)])
  }

  /** Drops the rebuilt summaries after a truncation, because the segments may now get different batches. */
  truncated(): void {
    this.#truncations++
    this.#rebuilt.clear()
  }

  /**
   * Reads the batches up to the end of the segment that holds `offset`. Resolves with null when a segment was
   * deleted meanwhile. @throws Faulted
   */
  #rebuild(offset: number): Promise<TransactionSummary | null> {
    const { segments } = this.#parts
    const last = segments.holding(offset)
    assert(last !== undefined && last.endOffset > offset, 'the log holds what is read')
    const known = this.#rebuilt.get(last)
    if (known?.end === last.endOffset) return known.summary
    const read = segments.list.slice(0, segments.indexOf(offset) + 1)
    const rebuilding = this.#replay(read, last).catch((error: unknown) => {
      this.#rebuilt.delete(last)
      if (read.some(({ isRemoved }) => isRemoved)) return null
      throw error
    })
    this.#rebuilt.set(last, { end: last.endOffset, summary: rebuilding })
    return rebuilding
  }

  async #replay(read: readonly Segment[], last: Segment): Promise<TransactionSummary> {
    const { snapshots, controlLog } = this.#parts
    const { controlEntries } = controlLog
    // What is appended to the last segment from here on is not part of the summary.
    const { endOffset, bytes: lastBytes } = last
    const snapshot = snapshots.newest(last.baseOffset, controlEntries)
    const from = snapshot?.offset ?? controlEntries.base.offset
    const producers = new Producers(unlimited, still)
    producers.restore(snapshot?.entries ?? [], from, { from, list: [] })
    for (const segment of read) {
      if (segment.endOffset <= from) continue
      const { problem } = await scanFile(segment, {
        ...segment.locate(Math.max(from, segment.baseOffset)),
        fileSize: segment === last ? lastBytes : segment.bytes,
        onBatch: (bytes, at) => producers.append(bytes, at),
      })
      if (problem !== null) throw damaged(segment.file.path, problem.position, problem.detail)
    }
    const { aborted } = producers.transactions
    return { offset: endOffset, aborted, firstOpen: producers.lastStableOffset(Infinity) }
  }
}

function begunBelow(offset: number, transactions: readonly EndedTransaction[]): AbortedTransaction[] {
  const begun: AbortedTransaction[] = []
  for (const { producerId, firstOffset } of transactions)
    if (firstOffset < offset) begun.push({ producerId, firstOffset })
  return begun
}
