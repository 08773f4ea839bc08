/** A consumer that continues a restored state must see exactly the records that follow that state. */
import { recoveryGapOffsets } from '../../src/protocol/snapshot-format.ts'
import * as batch from '../../src/records/batch.ts'
import { NoOffset } from '../base/errors.ts'
import type { TopicPartition } from '../base/partition.ts'
import type { ConsumerRecord } from '../base/record.ts'
import type { Cluster } from '../connection/cluster.ts'
import type { ManagedState, StateHost, StateReader } from './managed-state.ts'

/** Keeps records from a state that they would make wrong. The partitions of a topic share one. */
export interface RecordGuard {
  /** Makes one attempt to confirm that the records which were just fetched may be delivered. @throws KafkaError */
  confirm?(cluster: Cluster): Promise<void>
  /** Returns false for a record that is left out. @throws KafkaError */
  accepts?(record: ConsumerRecord): boolean
}

export interface RestoredState {
  readonly guard?: RecordGuard | undefined
  /** The metadata of the offsets that the consumer commits by itself. */
  readonly commitMetadata?: string
  /** The topic to which the state belongs. */
  readonly topicId: string
  /** Whether records that compaction has removed are an error. */
  readonly needsEveryRecord: boolean
  /**
   * Replaces the state with a newer snapshot, because `position` is not in the log. Resolves with the offset at which
   * to continue; null if no trim has passed `position`, or if it has moved the reader itself.
   */
  restoreAgain?(cluster: Cluster, position: number): Promise<number | null>
  /** Present if the consumer owns the state. It is called once, with the partition's new reader. */
  manage?(reader: StateReader, host: StateHost): ManagedState
}

/** Called whenever a partition is assigned. */
export type RestoredStates = (partition: TopicPartition) => RestoredState | undefined

/**
 * A snapshot that contains lost records lies inside the gap of a recovery, so the consumer may see less than all of it.
 */
const recoveryGapMin = recoveryGapOffsets / 2

/**
 * Transaction markers and aborted records are fetched like all others, so unused offsets stand for records that
 * compaction or a repair has removed. The exception is the gap of a recovery, which is known by its size.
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
    const unused = [base - expected, next - base - batch.recordCount(bytes, at)]
    if (unused.some((count) => count > 0 && count < recoveryGapMin)) {
      throw new NoOffset(
        `a repair of the log or compaction has removed records of ${name} between offsets ${expected} and ${next}, which the restored snapshot does not contain`,
        'set allowCompacted to continue without them; after compaction that is safe if the latest record of each key is enough, and no tombstone has expired since the snapshot',
      )
    }
    expected = next
  }
}
