/** Decides whether a produced batch may enter the log of a partition, and proposes it. */
import type { ErrorName } from '../../base/error-codes.ts'
import { Refused } from '../../base/errors.ts'
import type { BrokerEvent } from '../../base/event.ts'
import type { TopicSettings } from '../../config/topic-settings.ts'
import type { Topic } from '../../machines/cluster/state.ts'
import { isSnapshotsTopic } from '../../protocol/snapshot-format.ts'
import * as batch from '../../records/batch.ts'
import { validateHeader } from '../../records/validate.ts'
import { type ValidBatch, type Verdict, validateRecords } from '../../records/validate-records.ts'
import type { Proposed, Replica } from '../../replica/replica.ts'
import type { DiskSpace } from '../storage/disk-space.ts'
import { produceRules } from './produce-rules.ts'
import { type ProducerSequence, producerSequence, type RefusedSequences } from './refused-sequences.ts'
import { checkSchemas, type RegisteredSchemas } from './schema-validation.ts'
import { type TrafficMeter, UncommittedBatches } from './traffic.ts'
import { checkTransaction, type TransactionVerification } from './transactions.ts'

export interface AppenderOptions {
  /** Absent: the disk always has room. */
  readonly space?: Pick<DiskSpace, 'refusal'>
  /** Absent: no topic asks for values with a registered schema. */
  readonly schemas?: RegisteredSchemas
  /** Absent: batches are not counted. */
  readonly meter?: TrafficMeter | undefined
  readonly onEvent: (event: BrokerEvent) => void
}

export interface AppendOptions {
  /** The version of the Produce request. */
  readonly version: number
  readonly nowMs: number
  /** acks=all: the batch is refused while fewer than `min.insync.replicas` are in sync. */
  readonly isForAll?: boolean
  /** For the first batch of a transaction: what `startVerification` returned, now that the coordinator agrees. */
  readonly verification?: TransactionVerification | null
  /** From `BatchValidator`; its batch is the one that is appended. Absent: the batch is validated here. */
  readonly verdict?: Verdict
  /** The caller's reason to refuse the batch. It does not apply to a duplicate, which is stored already. */
  readonly refusal?: Refused | null
}

/** The offsets of an appended batch, or those of the original when the batch is a duplicate. */
export interface AppendResult {
  readonly baseOffset: number
  /** Exclusive. */
  readonly endOffset: number
  /** For `replica.onCommitted` and `onWritten`, which take it with `endOffset`. */
  readonly epoch: number
  /** -1 unless the topic's timestamps are the broker's. */
  readonly logAppendTimeMs: number
  /** For `refusedSequences`; null without a producer id. */
  readonly sequence: ProducerSequence | null
}

/** What an append needs of `Partition`. */
interface AppendTarget {
  readonly topic: Topic
  readonly name: string
  readonly replica: Replica
  readonly settings: TopicSettings
  readonly refusedSequences: RefusedSequences
  refusal(clientEpoch: number): ErrorName | null
}

export class Appender {
  readonly #partition: AppendTarget
  readonly #options: AppenderOptions
  readonly uncommitted: UncommittedBatches | undefined

  constructor(partition: AppendTarget, options: AppenderOptions) {
    this.#partition = partition
    this.#options = options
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

  /** @throws Refused also when this broker does not lead */
  #validated(records: Buffer, options: AppendOptions): ValidBatch {
    const partition = this.#partition
    const code = partition.refusal(-1)
    const verdict =
      code === null ? (options.verdict ?? this.#validate(records, options)) : { code, detail: '' }
    if (!('code' in verdict)) return verdict
    if (code !== null || verdict.code === 'NOT_LEADER_OR_FOLLOWER') {
      partition.refusedSequences.refused(producerSequence(records), verdict.code)
    }
    throw new Refused(verdict.code, verdict.detail)
  }

  #validate(records: Buffer, options: AppendOptions): Verdict {
    const rules = produceRules(this.#partition, options)
    return validateHeader(records, rules) ?? validateRecords(records, rules)
  }

  #append(valid: ValidBatch, options: AppendOptions): AppendResult {
    const partition = this.#partition
    const { replica, settings, refusedSequences } = partition
    const { records } = valid
    // A transaction ends with a marker, whose timestamp would hide later snapshots.
    if (batch.isTransactional(records, 0) && isSnapshotsTopic(partition.topic.name)) {
      throw new Refused('INVALID_RECORD', 'snapshots cannot be saved in a transaction')
    }
    const isStampedHere = settings.messageTimestampType === 'LogAppendTime'
    const sequence = producerSequence(records)
    if (sequence !== null) {
      const verdict = replica.log.producers.check(records)
      if (verdict !== 'append' && 'baseOffset' in verdict) {
        refusedSequences.placed(sequence.producerId)
        return {
          baseOffset: verdict.baseOffset,
          endOffset: verdict.lastOffset + 1,
          // The present epoch, not that of the original: the log of this leader contains the batch, so this
          // leader commits it.
          epoch: replica.epoch,
          logAppendTimeMs: isStampedHere ? verdict.timestamp : -1,
          sequence,
        }
      }
      const refusal = refusedSequences.refusalOfPipelined(sequence)
      if (refusal !== null) {
        refusedSequences.refused(sequence, refusal)
        throw new Refused(
          refusal,
          `the batch before sequence ${sequence.baseSequence} was rejected; send it again first`,
        )
      }
      if (verdict !== 'append') throw new Refused(verdict.refused, verdict.detail)
      if (batch.isTransactional(records, 0)) checkTransaction(replica, sequence, options)
    }
    checkSchemas(partition, valid, this.#options.schemas)
    if (isStampedHere) batch.setLogAppendTime(records, 0, options.nowMs)
    const { baseOffset, endOffset, epoch } = this.#propose(records, options, sequence)
    return { baseOffset, endOffset, epoch, logAppendTimeMs: isStampedHere ? options.nowMs : -1, sequence }
  }

  #propose(records: Buffer, options: AppendOptions, sequence: ProducerSequence | null): Proposed {
    const partition = this.#partition
    const { replica, refusedSequences } = partition
    try {
      const refusal =
        options.refusal ??
        (options.isForAll === true ? inSyncRefusal(partition) : null) ??
        this.#options.space?.refusal() ??
        shortageRefusal(partition)
      if (refusal !== null) throw refusal
      const proposed = replica.propose(records)
      this.uncommitted?.add(proposed, records.length)
      if (sequence !== null) refusedSequences.placed(sequence.producerId)
      return proposed
    } catch (error) {
      if (error instanceof Refused) refusedSequences.refused(sequence, error.code)
      throw error
    }
  }
}

/** The refusal for a batch with acks=all while too few replicas are in sync. */
function inSyncRefusal({ name, replica, settings }: AppendTarget): Refused | null {
  const { minInsyncReplicas } = settings
  if (minInsyncReplicas <= 1 || !replica.isReady) return null
  const { length } = replica.inSync
  if (length >= minInsyncReplicas) return null
  return new Refused(
    'NOT_ENOUGH_REPLICAS',
    `${length} replicas of ${name} are in sync, and min.insync.replicas is ${minInsyncReplicas}`,
  )
}

/** Records that were accepted before wait for room already. */
function shortageRefusal({ name, replica }: AppendTarget): Refused | null {
  const { shortage } = replica.log
  return shortage && new Refused('KAFKA_STORAGE_ERROR', `${name} cannot be written now: ${shortage.message}`)
}
