/** What a produced batch is validated against, and the verdict. All of it is plain data, for the worker threads. */
import type { ErrorName } from '../base/error-codes.ts'
import type { TimestampType } from './batch.ts'
import type { Compression } from './recompress.ts'

export interface ProduceRules {
  /** The partition's name, for messages. */
  readonly partition: string
  readonly topic: TopicRules
  readonly request: ProduceCircumstances
}

/** The rules that follow from the settings of a topic. */
export interface TopicRules {
  /** `max.message.bytes`: the limit for the batch as it was sent, and as it is stored. */
  readonly maxBatchBytes: number
  /** The limit for the records of a batch after decompression. */
  readonly expandedBytesMax: number
  /** `max.decompressed.message.bytes`: the limit for each record of a compressed batch, or Infinity. */
  readonly recordBytesMax: number
  /** `message.timestamp.type`. */
  readonly timestampType: TimestampType
  /** `message.timestamp.before.max.ms`: how old a record may be. */
  readonly timestampBeforeMaxMs: number
  /** `message.timestamp.after.max.ms`: how far in the future a timestamp may be. */
  readonly timestampAfterMaxMs: number
  /** `compression.type`; null keeps the producer's codec. */
  readonly compression: Compression | null
  /** `lograft.validate.compressed`. */
  readonly validatesCompressed: boolean
  /** Whether the topic is compacted. */
  readonly needsKeys: boolean
  /** `lograft.value.schema.validation`. */
  readonly needsSchemaIds: boolean
  /** `retention.ms`, which limits delays; Infinity if records are not deleted by age. */
  readonly retentionMs: number
}

/** What all batches of one request share. */
export interface ProduceCircumstances {
  /** Whether the records are a broker's copies of stored ones, which no size limit may reject. */
  readonly ignoresSizeLimits?: boolean
  /** The version of the Produce request. */
  readonly version: number
  readonly nowMs: number
  /** Shifts the range of valid timestamps into the past. */
  readonly producerClockLagMs?: number | undefined
}

export type Verdict = ValidBatch | BatchFault

export interface ValidBatch {
  readonly records: Buffer
  /**
   * The schema ids that the values name, each with the index of the first record that does; null unless the
   * rules ask for them.
   */
  readonly schemaIds: ReadonlyMap<number, number> | null
}

/** `detail` and `recordErrors` are in Produce responses since version 8 (KIP-467). */
export interface BatchFault {
  readonly code: ErrorName
  readonly detail: string
  readonly recordErrors?: readonly RecordError[]
}

export interface RecordError {
  readonly batchIndex: number
  readonly batchIndexErrorMessage: string
}

/** A batch may have millions of records, and each error takes about 100 bytes of the response. */
export const recordErrorsMax = 1000
