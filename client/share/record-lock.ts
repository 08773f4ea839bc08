/** One delivery of a record to a share consumer, from its acquisition until its acknowledgement. */
import { isError } from '../../src/base/errors.ts'
import { describeValue } from '../base/describe-value.ts'
import { KafkaError } from '../base/errors.ts'
import type { PartitionId } from '../consumer/member-session.ts'
import type { ConsumerRecord } from '../consumer/partition-reader.ts'

export interface ShareRecord extends ConsumerRecord {
  /** 1 for the first delivery to any member of the group. */
  readonly deliveryCount: number
}

export interface HandlerContext {
  /**
   * Aborted when the result of the handler no longer counts, so that another member may get the record: the lock is
   * lost, `handlerTimeoutMs` is over, or `close` has stopped waiting. Its reason is a KafkaError.
   */
  readonly signal: AbortSignal
}

/** Returning accepts the record, throwing `RejectRecord` rejects it, and throwing anything else releases it. */
export type ShareHandler<R = ShareRecord> = (record: R, context: HandlerContext) => unknown

export type Outcome = 'accepted' | 'released' | 'rejected'

export interface Acknowledgement {
  readonly record: ShareRecord
  readonly outcome: Outcome
  /** Why the record was released or rejected: usually what the handler has thrown. */
  readonly cause: unknown
  /** null when the broker has confirmed the outcome. Otherwise the record may be delivered again. */
  readonly error: KafkaError | null
}

/** A handler throws this for a record that can never succeed. The record is not delivered again. */
export class RejectRecord extends KafkaError {
  override name = 'RejectRecord'
  constructor(message = 'the handler rejected the record', options: { cause?: unknown } = {}) {
    super('RECORD_REJECTED', message, options)
  }
}

/** The record may be delivered again, to any member of the group. */
export class LockLost extends KafkaError {
  override name = 'LockLost'
  constructor(why: string, options: { cause?: unknown } = {}) {
    super('LOCK_LOST', `the lock on the record is lost: ${why}`, options)
  }
}

/** A handler may throw anything, even a value that `String` refuses. */
export function describeCause(cause: unknown): string {
  if (isError(cause)) return String(cause.message)
  return typeof cause === 'string' ? cause : describeValue(cause)
}

/** The session in which a record was acquired. */
export interface LockOwner {
  acknowledge(lock: RecordLock): void
}

export class RecordLock implements HandlerContext {
  readonly record: ShareRecord
  readonly partition: PartitionId
  /** A copy, because the handler may change the record. */
  readonly offset: number
  /** Monotonic milliseconds. */
  renewAt = Infinity
  expiresAt = Infinity
  /** The application has seen the record, and expects to hear of its acknowledgement. */
  isDelivered = false
  outcome: Outcome | null = null
  cause: unknown
  loss: KafkaError | null = null
  readonly #owner: LockOwner
  /** Created on first use, because it costs more than all the rest of a delivery. */
  #controller: AbortController | null = null

  constructor(record: ShareRecord, partition: PartitionId, owner: LockOwner) {
    this.record = record
    this.partition = partition
    this.offset = record.offset
    this.#owner = owner
  }

  get signal(): AbortSignal {
    this.#controller ??= new AbortController()
    return this.#controller.signal
  }

  abort(reason: KafkaError): void {
    this.#controller ??= new AbortController()
    this.#controller.abort(reason)
  }

  lose(reason: KafkaError): void {
    this.loss ??= reason
    if (this.outcome === null) this.abort(reason)
  }

  /** Only the first outcome counts. */
  acknowledge(outcome: Outcome, cause?: unknown): void {
    if (this.outcome !== null) return
    this.outcome = outcome
    this.cause = cause
    this.#owner.acknowledge(this)
  }
}
