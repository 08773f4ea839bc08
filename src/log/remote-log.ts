/** The records of a partition that are only in the object store. src/remote implements it. */
import type { AbortedTransaction, FetchLimits, Log, ReadBatches, RecordPlace } from './log.ts'

export interface RemoteLogs {
  open(options: RemoteLogOptions): RemoteLog
}

export interface RemoteLogOptions {
  /** '<topic name>-<index>', for messages. */
  readonly name: string
  readonly topicId: string
  readonly log: Pick<Log, 'manifest' | 'start' | 'epochOf'>
  readonly expandedBytesMax: () => number
  /** Called when a download that `prepare` has asked for has ended, with or without success. */
  readonly onDownloaded: () => void
}

/**
 * Offsets lie in the manifest. A failure of the store is reported to the operator here, and reaches the caller as
 * Refused: CORRUPT_MESSAGE for a missing or damaged object, else KAFKA_STORAGE_ERROR. It is never a fault of the local log.
 */
export interface RemoteLog {
  /** Whether `readCached` would return batches or throw. If not, about `maxBytes` are downloaded. */
  prepare(offset: number, maxBytes: number): boolean
  /** As `read`, but returns no batches instead of waiting for the store. @throws Refused */
  readCached(offset: number, limits: FetchLimits): RemoteBatches
  /** As `Log.read`, but never beyond the end of an object. Rejects with Refused. */
  read(offset: number, limits: FetchLimits): Promise<RemoteBatches>
  /** As `Log.abortedTransactions`. Rejects with Refused. */
  abortedTransactions(from: number, to: number): Promise<readonly AbortedTransaction[]>
  /** The first record in [from, to) whose timestamp is at least `timestamp`. Rejects with Refused. */
  offsetForTime(timestamp: number, from: number, to: number): Promise<RecordPlace | null>
  /** The first record in [from, to) with the largest timestamp, if that is at least `floor`. Rejects with Refused. */
  offsetOfMaxTimestamp(floor: number, from: number, to: number): Promise<RecordPlace | null>
}

/** Send no other batches together with these, because a transaction in `aborted` may have lost its marker. */
export interface RemoteBatches extends ReadBatches {
  readonly aborted: readonly AbortedTransaction[]
}
