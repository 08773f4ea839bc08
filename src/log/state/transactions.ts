/**
 * The transactions of a partition, as they follow from its log: the open ones, and those that a marker has ended.
 *
 * Aborted transactions are remembered for read_committed consumers, who must skip their records. Those whose
 * markers lie in older segments are in the producer snapshots (producer-snapshots.ts), so that only the newest
 * are in memory.
 *
 * @source org.apache.kafka.storage.internals.log: ProducerStateManager, TransactionIndex (4.3.1)
 */

/** A transaction whose marker is in the log. */
export interface EndedTransaction {
  readonly producerId: number
  readonly firstOffset: number
  readonly markerOffset: number
}

/** All aborted transactions with a marker at or above `from`, in the order of their markers. */
export interface AbortedTransactions {
  readonly from: number
  readonly list: readonly EndedTransaction[]
}

/** The value for a log in which no transaction was ever aborted. */
export const noneAborted: AbortedTransactions = { from: 0, list: [] }

export class Transactions {
  /** The first offset of each open transaction, by producer id, ascending. */
  readonly #open = new Map<number, number>()
  /** The ended transactions whose markers are not known to be committed, in the order of their markers. */
  #ended: EndedTransaction[] = []
  /** The aborted transactions whose markers are at or above `#abortedFrom`, in the order of their markers. */
  #aborted: EndedTransaction[] = []
  #abortedFrom = 0

  /** Records that a producer has opened a transaction with its batch at `firstOffset`. */
  begin(producerId: number, firstOffset: number): void {
    this.#open.set(producerId, firstOffset)
  }

  end(transaction: EndedTransaction, isCommit: boolean): void {
    this.#open.delete(transaction.producerId)
    this.#ended.push(transaction)
    if (!isCommit) this.#aborted.push(transaction)
  }

  /** See `ProducerStates.lastStableOffset`. */
  lastStableOffset(highWatermark: number): number {
    if (this.#open.size === 0 && this.#ended.length === 0) return highWatermark
    const [oldest = Infinity] = this.#open.values()
    let bound = Math.min(oldest, highWatermark)
    for (const { firstOffset, markerOffset } of this.#ended)
      if (markerOffset >= highWatermark) bound = Math.min(bound, firstOffset)
    return bound
  }

  /** See `ProducerStates.highWatermarkAdvanced`. */
  highWatermarkAdvanced(highWatermark: number): void {
    if ((this.#ended[0]?.markerOffset ?? Infinity) >= highWatermark) return
    this.#ended = this.#ended.filter(({ markerOffset }) => markerOffset >= highWatermark)
  }

  /** The aborted transactions that are in memory. */
  get aborted(): AbortedTransactions {
    return { from: this.#abortedFrom, list: this.#aborted }
  }

  /** The aborted transactions with a marker in [from, end), as far as they are in memory. */
  abortedBetween(from: number, end: number): readonly EndedTransaction[] {
    const first = this.#aborted.findLastIndex(({ markerOffset }) => markerOffset < from) + 1
    const next = this.#aborted.findLastIndex(({ markerOffset }) => markerOffset < end) + 1
    return this.#aborted.slice(first, next)
  }

  /** Drops the aborted transactions with a marker below `offset` from memory, because a snapshot now has them. */
  forgetAbortedBelow(offset: number): void {
    if (this.#aborted.length === 0 || offset <= this.#abortedFrom) return
    this.#aborted = [...this.abortedBetween(offset, Infinity)]
    this.#abortedFrom = offset
  }

  /** Drops the aborted transactions whose markers compaction removes. It has already removed their records. */
  forgetAborted(markerOffsets: ReadonlySet<number>): void {
    this.#aborted = this.#aborted.filter(({ markerOffset }) => !markerOffsets.has(markerOffset))
  }

  /** Whether `truncate` can go back to `offset`. */
  reachesBackTo(offset: number): boolean {
    return offset >= this.#abortedFrom
  }

  /** @param open producer ids and first offsets of the transactions that are open at `offset` */
  truncate(offset: number, open: readonly (readonly [number, number])[]): void {
    this.#setOpen(open)
    this.#ended = this.#ended.filter(({ markerOffset }) => markerOffset < offset)
    this.#aborted = [...this.abortedBetween(0, offset)]
  }

  /**
   * Restores the state in a snapshot. Ended transactions whose markers are not committed are missing, and
   * not needed: a leader serves only when all that it found in its log is committed. A follower may serve
   * their records earlier, but with their final outcome, which the coordinator had committed before the marker.
   * Truncating such a marker reopens its transaction, so fetches and compaction check that none is open in their range.
   */
  restore(open: readonly (readonly [number, number])[], aborted: AbortedTransactions): void {
    this.#setOpen(open)
    this.#ended = []
    this.#aborted = [...aborted.list]
    this.#abortedFrom = aborted.from
  }

  #setOpen(open: readonly (readonly [number, number])[]): void {
    this.#open.clear()
    for (const [producerId, firstOffset] of open.toSorted(([, a], [, b]) => a - b))
      this.#open.set(producerId, firstOffset)
  }
}
