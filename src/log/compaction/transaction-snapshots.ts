/**
 * Updates the aborted transactions in the producer snapshots before a cleaned segment replaces the old ones. A consumer
 * that is told of an aborted transaction expects its marker; if compaction had removed that, the consumer would skip
 * all later records of the producer.
 */
import type { ControlEntries } from '../state/control-entries.ts'
import type { ProducerSnapshots } from '../state/producer-snapshots.ts'
import type { AbortedTransactions, EndedTransaction, Transactions } from '../state/producers.ts'

/** The aborted transactions whose markers lay in the range [from, end) of a cleaned segment. */
export interface CleanedMarkers {
  readonly from: number
  readonly end: number
  readonly aborted: readonly EndedTransaction[]
  /** The offsets of the abort markers that compaction has removed. */
  readonly removed: ReadonlySet<number>
}

/** Updates the snapshots for one cleaned segment. They are durable after `snapshots.sync`. @throws Faulted */
export function updateSnapshots(
  snapshots: ProducerSnapshots,
  transactions: Transactions,
  controlEntries: ControlEntries,
  { from, end, aborted, removed }: CleanedMarkers,
): void {
  // Remove the snapshots inside the range: one may list a transaction as open whose marker is gone, so that it would
  // never end.
  snapshots.removeBetween(from, end)
  let part = snapshots.transactionsAbove(end - 1, controlEntries)
  for (; part !== null; part = snapshots.transactionsAbove(part.offset, controlEntries)) {
    const { offset } = part
    const reachesFar = part.aborted.from <= from || offset > end
    const known: AbortedTransactions = reachesFar ? part.aborted : { from, list: aborted }
    const list = known.list.filter(({ markerOffset }) => !removed.has(markerOffset))
    const snapshot = snapshots.newest(offset, controlEntries)
    if (snapshot?.offset === offset && (!reachesFar || list.length < known.list.length))
      snapshots.replace({ ...snapshot, aborted: { ...known, list } })
    if (removed.size === 0) break
  }
  transactions.forgetAborted(removed)
}
