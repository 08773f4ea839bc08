/**
 * What a round of cleaning knows of transactions while it goes through the log. The records of an aborted one are
 * removed, and those of a committed one lose their transactional flag. The marker is then removed like a tombstone:
 * in a later round, after `delete.retention.ms`.
 * @source org.apache.kafka.storage.internals.log.CleanedTransactionMetadata
 */
import * as batch from '../../records/batch.ts'
import { readEndTransactionMarker } from '../../records/end-transaction-marker.ts'
import type { AbortedTransaction } from '../log.ts'
import type { EndedTransaction } from '../state/transactions.ts'

interface OpenTransaction {
  readonly firstOffset: number
  hasRecords: boolean
}

export class CleanedTransactions {
  /** The aborted transactions that the cleaner has not reached yet, ordered by first offset. */
  #listed: AbortedTransaction[] = []
  /** The aborted transactions that the cleaner has entered and whose marker is still to come, by producer id. */
  readonly #aborted = new Map<number, OpenTransaction>()
  /** The ids of producers whose committed transaction has records. */
  readonly #committed = new Set<number>()

  /** Adds the aborted transactions that may have records in the next segment. */
  add(transactions: readonly AbortedTransaction[]): void {
    if (transactions.length === 0) return
    this.#listed = [...this.#listed, ...transactions].sort((a, b) => a.firstOffset - b.firstOffset)
  }

  /** Whether the records of the batch at `at` belong to an aborted transaction. To be called for each batch. */
  isAborted(buffer: Buffer, at: number): boolean {
    if (!batch.isTransactional(buffer, at) || batch.recordCount(buffer, at) === 0) return false
    this.#reach(batch.lastOffset(buffer, at))
    const producerId = batch.producerId(buffer, at)
    const aborted = this.#aborted.get(producerId)
    if (aborted === undefined) this.#committed.add(producerId)
    else aborted.hasRecords = true
    return aborted !== undefined
  }

  /**
   * Ends the transaction of the marker at `at`. Returns whether the transaction had records and, if it was aborted, its
   * entry for the index of aborted transactions.
   */
  end(buffer: Buffer, at: number): { hasRecords: boolean; aborted: EndedTransaction | null } {
    const marker = readEndTransactionMarker(buffer, at)
    if (marker === null) return { hasRecords: true, aborted: null } // not known here, so it stays
    const markerOffset = batch.baseOffset(buffer, at)
    this.#reach(markerOffset)
    const { producerId } = marker
    if (marker.isCommit) return { hasRecords: this.#committed.delete(producerId), aborted: null }
    const open = this.#aborted.get(producerId)
    this.#aborted.delete(producerId)
    if (open === undefined) return { hasRecords: false, aborted: null }
    const { firstOffset, hasRecords } = open
    return { hasRecords, aborted: { producerId, firstOffset, markerOffset } }
  }

  #reach(offset: number): void {
    let next = this.#listed[0]
    for (; next !== undefined && next.firstOffset <= offset; next = this.#listed[0]) {
      this.#listed.shift()
      if (!this.#aborted.has(next.producerId))
        this.#aborted.set(next.producerId, { firstOffset: next.firstOffset, hasRecords: false })
    }
  }
}
