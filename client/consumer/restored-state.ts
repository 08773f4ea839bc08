/** A consumer that continues a restored state must see exactly the records that follow that state. */
import * as batch from '../../src/records/batch.ts'
import { NoOffset } from '../base/errors.ts'

export interface RestoredState {
  /** The topic to which the state belongs. */
  readonly topicId: string
  /** Whether records that compaction has removed are an error. */
  readonly needsEveryRecord: boolean
}

/**
 * Transaction markers and aborted records are fetched like all others, so only compaction leaves offsets unused.
 * @param batches the positions of the batches in `bytes`, which were fetched from `offset`
 * @throws NoOffset
 */
export function checkNotCompacted(
  name: string,
  offset: number,
  bytes: Buffer,
  batches: readonly number[],
): void {
  let expected = offset
  for (const at of batches) {
    const [base, next] = [batch.baseOffset(bytes, at), batch.nextOffset(bytes, at)]
    if (base > expected || batch.recordCount(bytes, at) < next - base) {
      throw new NoOffset(
        `compaction has removed records of ${name} between offsets ${expected} and ${next}, which the restored snapshot does not contain`,
        'set allowCompacted if the latest record of each key is enough, and no tombstone has expired since the snapshot',
      )
    }
    expected = next
  }
}
