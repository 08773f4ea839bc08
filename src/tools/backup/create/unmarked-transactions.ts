/**
 * Finds the transactions whose outcome does not follow from the batches of a copy. Where a log has continued from the
 * object store, a marker may be missing, and the producer id's next marker then belongs to a different transaction.
 */
import { type AbortedTransaction, AbortedTransactions } from '../../../../client/internal.ts'
import * as batch from '../../../records/batch.ts'
import { readEndTransactionMarker } from '../../../records/end-transaction-marker.ts'
import type { UnmarkedTransaction } from '../format/documents.ts'

/**
 * Returns the unmarked transactions after `batches`. One leaves the list when its next marker confirms its outcome.
 * @param aborted from the response that had the batches; null if their outcome is left to their markers
 */
export function unmarkedAfter(
  before: readonly UnmarkedTransaction[],
  batches: readonly Buffer[],
  aborted: readonly AbortedTransaction[] | null,
): UnmarkedTransaction[] {
  const outcomes = aborted && new AbortedTransactions(aborted)
  let unmarked = [...before]
  for (const bytes of batches.filter((one) => batch.isTransactional(one, 0))) {
    const producerId = batch.producerId(bytes, 0)
    const isOpen = (one: UnmarkedTransaction): boolean => one.isOpen && one.producerId === producerId
    const isCommit = outcomes && !outcomes.includes(bytes, 0)
    if (batch.isControl(bytes, 0)) {
      const marker = readEndTransactionMarker(bytes, 0)
      unmarked = unmarked
        .filter((one) => !isOpen(one) || one.isCommit !== marker?.isCommit)
        .map((one) => (isOpen(one) ? { ...one, isOpen: false } : one))
    } else if (isCommit !== null) {
      const [baseOffset, endOffset] = [batch.baseOffset(bytes, 0), batch.nextOffset(bytes, 0)]
      const at = unmarked.findLastIndex(isOpen)
      const last = unmarked[at]
      if (last?.isCommit === isCommit) unmarked[at] = { ...last, endOffset }
      else unmarked.push({ producerId, baseOffset, endOffset, isCommit, isOpen: true })
    }
  }
  return unmarked
}
