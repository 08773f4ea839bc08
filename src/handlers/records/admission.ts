/** Decides what a valid batch has to wait for before it is appended. */
import type { Refused } from '../../base/errors.ts'
import { isBrokerPrincipal } from '../../base/request-origin.ts'
import type { Partition } from '../../broker/partitions/partition.ts'
import type { TransactionVerification } from '../../broker/partitions/transactions.ts'
import { describesSnapshot } from '../../broker/snapshots/snapshots.ts'
import { schemasTopicName } from '../../protocol/schemas-topic.ts'
import { isSnapshotsTopic } from '../../protocol/snapshot-format.ts'
import type { ValidBatch } from '../../records/validate-records.ts'
import type { RequestContext } from '../handler.ts'

/** What the batches of one request share. */
export interface ProduceTerms {
  readonly context: RequestContext
  readonly acks: number
  readonly timeoutMs: number
  readonly transactionalId: string | null
  /** The log end offset that the partition must have for the append (conditional-produce.ts). */
  readonly expectedEnd: number | undefined
}

export type AdmissionStep =
  /** The coordinator must confirm the first batch of a transaction. */
  | 'joinTransaction'
  /** The batch names a schema that this broker has not read yet. */
  | 'loadSchemas'
  /** A snapshot on a different broker may contain the offsets that the batch would get. */
  | 'compareSnapshots'
  /** The leader accepts no proposal at the moment, or other batches are waiting for it. */
  | 'awaitLeader'
  /** A client's batch for `_schemas` is appended if the registry has memory for it. */
  | 'appendToRegistry'
  /** The description of a snapshot is appended when the whole snapshot has been checked. */
  | 'publishSnapshot'
  | 'append'

/** The results of the steps so far. */
export interface Checked {
  readonly verification: TransactionVerification | null
  readonly areSchemasLoaded: boolean
  readonly refusal: Refused | null
}

export const unchecked: Checked = { verification: null, areSchemasLoaded: false, refusal: null }

/** To be called again after every wait, during which the leader or the transaction may have changed. */
export function nextAdmissionStep(
  partition: Partition,
  batch: ValidBatch,
  { transactionalId, context }: ProduceTerms,
  checked: Checked,
): AdmissionStep {
  // A batch that is to be refused goes to `append` too, which chooses the error or recognizes a duplicate.
  if (partition.refusal(-1) !== null) return 'append'
  if (transactionalId !== null && !isVerified(partition, batch, checked)) return 'joinTransaction'
  if (checked.refusal !== null) return 'append'
  if (!checked.areSchemasLoaded && !partition.knowsSchemas(batch)) return 'loadSchemas'
  if (partition.settings.cleanupPolicy === 'snapshot' && context.broker.lostOffsets.mustCompare(partition))
    return 'compareSnapshots'
  if (partition.proposalQueue.mustWait(batch)) return 'awaitLeader'
  const { name } = partition.topic
  if (name === schemasTopicName && !isBrokerPrincipal(context.principal)) return 'appendToRegistry'
  return isSnapshotsTopic(name) && describesSnapshot(batch.records) ? 'publishSnapshot' : 'append'
}

/** A verification becomes void when the previous transaction's marker arrives after it, or a new epoch begins. */
function isVerified(partition: Partition, { records }: ValidBatch, { verification }: Checked): boolean {
  const needed = partition.startVerification(records)
  if (needed === null) return true
  return needed.leaderEpoch === verification?.leaderEpoch && needed.lastOffset === verification.lastOffset
}
