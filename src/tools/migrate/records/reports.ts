/** What the copier reports about a partition. */

import { KafkaError, type TopicPartition } from '../../../../client/client.ts'

export type ProblemKind =
  /** The target has records that were not copied from the source. */
  | 'foreign-records'
  /** The target's records were copied from a source topic with the same name but a different topic id. */
  | 'source-recreated'
  /** The source has lost or replaced records that were copied. */
  | 'source-truncated'
  /** The source has removed a tombstone before it was copied, so the target still has the deleted key. */
  | 'missed-tombstone'
  /** An open transaction in the source hides the records after its first offset. */
  | 'open-transaction'
  /** The source has records that are not copied yet, or has deleted records that the target still has. */
  | 'behind'
  /** The target has deleted records that the source still has, although the target's retention should keep them. */
  | 'missing-records'
  /** The records at an offset differ. */
  | 'different-records'
  /** A request was refused or kept failing, or a batch is damaged. */
  | 'failed'

/** Why a partition cannot be copied, or how it differs between source and target. The message omits its name. */
export class CopyProblem extends Error {
  override name = 'CopyProblem'
  readonly kind: ProblemKind

  constructor(kind: ProblemKind, message: string, options?: ErrorOptions) {
    super(message, options)
    this.kind = kind
  }
}

/** The only advice that deletes records. Whatever the problem is, the source may no longer have them. */
export const copyAgainAdvice =
  'The target may have the only copy of its records: keep them, and leave the topic out with --exclude-topic. ' +
  'To copy it anew, first save them with lograft consume --exit-at-end --json, and only then delete the topic in the target'

/** Converts an authorization error to a `CopyProblem` that names the cluster and the missing permission. */
export function needing<T>(side: 'source' | 'target', right: string, request: Promise<T>): Promise<T> {
  return request.catch((cause: unknown) => {
    if (!(cause instanceof KafkaError) || cause.code !== 'TOPIC_AUTHORIZATION_FAILED') throw cause
    throw new CopyProblem('failed', `the user of the ${side} needs ${right} on the topic`, { cause })
  })
}

export type ComparisonDepth =
  /** Compares the start and end offsets, and the last copied batch. */
  | 'ends'
  /**
   * Like 'ends', plus every record of a compacted partition, because offsets alone do not reveal a missed tombstone.
   */
  | 'compacted'
  /** Like 'ends', plus every record of every partition. */
  | 'contents'

export type CopyState =
  /** The copier checks that the target's records come from the source. */
  | 'verifying'
  | 'copying'
  /** The last attempt has failed with `problem`, and will be retried. */
  | 'retrying'
  /** The target has all requested records. In a one-time copy, this state is final. */
  | 'caught-up'
  /** A copy in `--follow` mode had caught up, but could not confirm that with the source in the last few seconds. */
  | 'stale'
  /** The copy has ended with `problem`. In `--follow` mode, it starts over after a pause. */
  | 'stopped'

/**
 * The progress of one partition's copy. The offsets are -1 until the copier has checked that the target's log matches
 * the source's log.
 */
export interface PartitionProgress extends TopicPartition {
  readonly state: CopyState
  readonly problem: CopyProblem | null
  /** The ids of the topics to which the offsets belong. */
  readonly sourceTopicId: string | null
  readonly targetTopicId: string | null
  /** The source's log start offset and high watermark, as last seen. */
  readonly sourceStart: number
  readonly sourceEnd: number
  /**
   * The target has committed all records below this offset. A consumer group's offset may be copied to the target only
   * if it is at most this offset.
   */
  readonly targetEnd: number
  /** The number of records that this copier has appended. `copiedBytes` is their size. */
  readonly copiedRecords: number
  readonly copiedBytes: number
  /** The number of offsets that the source deleted after the copy had begun, and before the copy reached them. */
  readonly expiredOffsets: number
}

export interface PartitionComparison extends TopicPartition {
  /** null if both sides agree. */
  readonly problem: CopyProblem | null
  /** The log start offsets and high watermarks; -1 if they could not be read. */
  readonly sourceStart: number
  readonly sourceEnd: number
  readonly targetStart: number
  readonly targetEnd: number
}
