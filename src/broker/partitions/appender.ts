/** Decides whether a produced batch may enter the log of a partition, and proposes it. */

import { sizeOf } from '../../base/bytes.ts'
import type { ErrorName } from '../../base/error-codes.ts'
import { Refused } from '../../base/errors.ts'
import type { BrokerEvent } from '../../base/event.ts'
import type { WritePurpose } from '../../io/world.ts'
import type { Topic } from '../../machines/cluster/state.ts'
import { isSnapshotsTopic } from '../../protocol/snapshot-format.ts'
import * as batch from '../../records/batch.ts'
import type { ProduceCircumstances, ProduceRules, ValidBatch, Verdict } from '../../records/produce-rules.ts'
import { validateHeader, validateRecords } from '../../records/validate.ts'
import type { Proposed } from '../../replica/replica.ts'
import type { DiskSpace } from '../storage/disk-space.ts'
import { diskFull } from '../storage/space-plan.ts'
import { type QueuePartition, queueLimitRefusal } from './queue-limit.ts'
import { type TrafficMeter, UncommittedBatches } from './traffic.ts'
import { checkTransaction, type TransactionVerification } from './transactions.ts'

export interface AppenderOptions {
  /** Refuses batches while disk space is low. Without it, free space is not checked. */
  readonly space?: Pick<DiskSpace, 'allowance'>
  /** Counts the committed batches, if present. */
  readonly meter?: TrafficMeter | undefined
  readonly onEvent: (event: BrokerEvent) => void
}

export interface AppendOptions {
  /** The version of the Produce request. */
  readonly version: number
  readonly nowMs: number
  /** True for acks=all, which refuses the batch while too few replicas are in sync. */
  readonly isForAll?: boolean
  /** Set for a batch that is more urgent on a full disk than those of the topic's producers. */
  readonly purpose?: WritePurpose
  /** For the first batch of a transaction: the result of `startVerification`, once the coordinator has agreed. */
  readonly verification?: TransactionVerification | null
  /** The result of `BatchValidator`, whose batch is appended in place of `records`. Without it, `append` validates. */
  readonly verdict?: Verdict
  /** The caller's reason to refuse a batch that would otherwise be appended. A duplicate is stored already. */
  readonly refusal?: Refused | null
  /** The result of `RetryOrder.check`. It explains a gap in the sequence, and otherwise yields to all other reasons. */
  readonly overtaking?: Refused | null
}

/** The offsets of an appended batch, or those of the original when the batch is a duplicate. */
export interface AppendResult {
  readonly baseOffset: number
  /** The offset after the last record. */
  readonly endOffset: number
  /** The leader epoch, to be passed with `endOffset` to `replica.onCommitted` or `onWritten`. */
  readonly epoch: number
  /** -1 unless the topic has `message.timestamp.type=LogAppendTime`. */
  readonly logAppendTimeMs: number
}

/** What an append needs of `Partition`. */
interface AppendTarget extends QueuePartition {
  readonly topic: Topic
  refusal(clientEpoch: number): ErrorName | null
  produceRules(request: ProduceCircumstances): ProduceRules
}

export class Appender {
  readonly #partition: AppendTarget
  readonly #options: AppenderOptions
  readonly #purpose: WritePurpose
  readonly uncommitted: UncommittedBatches | undefined

  constructor(partition: AppendTarget, options: AppenderOptions) {
    this.#partition = partition
    this.#options = options
    this.#purpose = isSnapshotsTopic(partition.topic.name) ? 'upload' : 'records'
    this.uncommitted = options.meter && new UncommittedBatches(options.meter)
  }

  /** See `Partition.append`. */
  append(records: Buffer, options: AppendOptions): AppendResult {
    try {
      return this.#append(this.#validated(records, options), options)
    } catch (error) {
      if (error instanceof Refused) {
        this.#options.onEvent({
          level: 'debug',
          event: 'produce.refused',
          message: `a batch for ${this.#partition.name} was rejected: ${error.message}`,
          partition: this.#partition.name,
          code: error.code,
        })
      }
      throw error
    }
  }

  /** Appends the validated batches of an ImportRecords request, provided that the log ends at `expectedEnd`. */
  appendImported(batches: readonly Buffer[], expectedEnd: number): void {
    const partition = this.#partition
    const { replica, name } = partition
    const code = partition.refusal(-1) ?? (replica.isReady ? null : 'NOT_LEADER_OR_FOLLOWER')
    if (code !== null) throw new Refused(code)
    if (replica.log.end !== expectedEnd)
      throw new Refused(
        'OFFSET_OUT_OF_RANGE',
        `${name} ends at offset ${replica.log.end}, not at ${expectedEnd}`,
      )
    // Skip the checks for an import without batches: it only deletes records, which must work on a full disk.
    if (batches.length === 0) return
    const refusal = inSyncRefusal(partition) ?? this.#spaceRefusal('records', sizeOf(batches))
    if (refusal) throw refusal
    for (const bytes of batches) {
      const { baseOffset, epoch } = replica.propose(bytes)
      // An imported batch may have gaps in its offsets. The traffic metrics count one record per offset, so report a
      // range that is only as long as the number of records.
      const endOffset = baseOffset + batch.recordCount(bytes, 0)
      if (endOffset > baseOffset) this.uncommitted?.add({ baseOffset, endOffset, epoch }, bytes.length)
    }
  }

  /** Returns the validated batch. @throws Refused when it is invalid, or this broker does not lead */
  #validated(records: Buffer, options: AppendOptions): ValidBatch {
    const code = this.#partition.refusal(-1)
    if (code !== null) throw new Refused(code)
    const verdict = options.verdict ?? this.#validate(records, options)
    if ('code' in verdict) throw new Refused(verdict.code, verdict.detail)
    return verdict
  }

  #validate(records: Buffer, { version, nowMs }: AppendOptions): Verdict {
    const rules = this.#partition.produceRules({ version, nowMs })
    return validateHeader(records, rules) ?? validateRecords(records, rules)
  }

  #append(valid: ValidBatch, options: AppendOptions): AppendResult {
    const partition = this.#partition
    const { replica, settings } = partition
    const { records } = valid
    // Refuse transactions: snapshots are looked up by timestamp, and a marker's timestamp would hide later snapshots.
    if (batch.isTransactional(records, 0) && isSnapshotsTopic(partition.topic.name)) {
      throw new Refused('INVALID_RECORD', 'snapshots cannot be saved in a transaction')
    }
    const isStampedHere = settings.messageTimestampType === 'LogAppendTime'
    if (batch.producerId(records, 0) >= 0) {
      const verdict = replica.log.producers.check(records)
      if (verdict !== 'append' && 'baseOffset' in verdict) {
        return {
          baseOffset: verdict.baseOffset,
          endOffset: verdict.lastOffset + 1,
          // Return the current epoch, not that of the original batch: this leader's log contains the batch, so this
          // leader commits it.
          epoch: replica.epoch,
          logAppendTimeMs: isStampedHere ? verdict.timestamp : -1,
        }
      }
      if (options.overtaking) throw options.overtaking
      if (verdict !== 'append') throw new Refused(verdict.refused, verdict.detail)
      if (batch.isTransactional(records, 0)) checkTransaction(replica, records, options)
    }
    if (isStampedHere) batch.setLogAppendTime(records, 0, options.nowMs)
    const { baseOffset, endOffset, epoch } = this.#propose(records, options)
    return { baseOffset, endOffset, epoch, logAppendTimeMs: isStampedHere ? options.nowMs : -1 }
  }

  #propose(records: Buffer, options: AppendOptions): Proposed {
    const partition = this.#partition
    const refusal =
      (options.isForAll === true ? inSyncRefusal(partition) : null) ??
      this.#spaceRefusal(options.purpose ?? this.#purpose, records.length) ??
      options.refusal ??
      options.overtaking ??
      (partition.settings.isQueue ? queueLimitRefusal(partition) : null)
    if (refusal) throw refusal
    const proposed = partition.replica.propose(records)
    this.uncommitted?.add(proposed, records.length)
    return proposed
  }

  #spaceRefusal(purpose: WritePurpose, bytes: number): Refused | null {
    const { space } = this.#options
    if (space !== undefined && space.allowance(purpose) < bytes) return diskFull(purpose)
    return this.#partition.replica.space.refusal(this.#partition.name, purpose !== 'records')
  }
}

/** The refusal for a batch with acks=all while too few replicas are in sync. */
export function inSyncRefusal({ name, replica, settings }: AppendTarget): Refused | null {
  if (replica.lacksReplicas) {
    const reason = `no majority of the replicas of ${name} is in sync while lost ones are rebuilt`
    return new Refused('NOT_ENOUGH_REPLICAS', reason)
  }
  const { minInsyncReplicas } = settings
  if (minInsyncReplicas <= 1 || !replica.isReady) return null
  const { length } = replica.inSync
  if (length >= minInsyncReplicas) return null
  return new Refused(
    'NOT_ENOUGH_REPLICAS',
    `${length} replicas of ${name} are in sync, and min.insync.replicas is ${minInsyncReplicas}`,
  )
}

/**
 * The refusal for a committed batch with acks=all that waited while voters were removed. A commit never waits for more
 * than all voters, so the batch may be on fewer than `min.insync.replicas` disks.
 */
export function refusalAfterCommit({ name, replica, settings }: AppendTarget): Refused | null {
  const { minInsyncReplicas } = settings
  if (minInsyncReplicas <= 1 || replica.voters.length >= minInsyncReplicas) return null
  return new Refused(
    'NOT_ENOUGH_REPLICAS_AFTER_APPEND',
    `the batch is stored on ${replica.voters.length} replicas of ${name}, and min.insync.replicas is ${minInsyncReplicas}`,
  )
}
