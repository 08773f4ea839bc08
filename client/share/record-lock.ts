/** One delivery of a record to a share consumer, from its acquisition until its acknowledgement. */
import type { LeaseTerms, OutcomeKind } from '../../src/protocol/leases.ts'
import { keepNames } from '../base/error-copies.ts'
import { ClientClosed, KafkaError } from '../base/errors.ts'
import type { FailureDescription } from '../base/failure.ts'
import type { PartitionId } from '../consumer/member-session.ts'
import { type DeliveredRecord, Delivery, type Handler, type HandlerContext } from '../handlers/handler.ts'
import type { EndSettlement } from '../telemetry/instruments.ts'

export type ShareRecord = DeliveredRecord

/** Returning accepts the record, throwing `RejectRecord` rejects it, `PostponeRecord` postpones it, and anything else releases it. */
export type ShareHandler<R = ShareRecord> = Handler<R>

/** The second argument of a share consumer's handler. */
export interface JobContext extends HandlerContext {
  /**
   * The attempt number: 1 at first, and one more after each failure. Crashes, shutdowns and postponements do not count.
   * On Apache Kafka, it is the record's `deliveryCount`.
   */
  readonly attempt: number
  /**
   * Whether this is the job's last attempt, so that a failure is not retried.
   *
   * On Apache Kafka, the consumer takes the attempt limit from the option `deadLetter` or from the group's configs.
   * Reading those configs needs the DescribeConfigs permission. With neither source, the consumer assumes a limit of 5.
   */
  readonly isLastAttempt: boolean
  /**
   * Aborted when the consumer begins to close. The handler then has two choices:
   * - Finish the job. The result is acknowledged as usual.
   * - Throw any error but `RejectRecord`. A different worker then gets the job. On a lograft broker, this does not
   *   count as a failed attempt, provided that the handler has read this property.
   */
  readonly shutdownSignal: AbortSignal
}

/** A `ShareHandler` that gets a `JobContext`. */
export type JobHandler<R = ShareRecord> = (record: R, context: JobContext) => unknown

/**
 * The parameter of `run`. In a call and in `Parameters`, `Side` is `never`, which leaves a plain `JobHandler`. Only inside
 * a test double of `run` is it unresolved, and there the handler may be called with just `signal`. That signature is a
 * method's, because only then does the compiler accept a handler that needs all of `JobContext`. `JobHandler` comes
 * last, because inference uses the last signature.
 */
export type CallableJobHandler<R, Side> = {
  call(
    record: R,
    context: { double: HandlerContext & Partial<JobContext> }[[Side] extends [never] ? never : 'double'],
  ): unknown
}['call'] &
  JobHandler<R>

export type Outcome = 'accepted' | 'released' | 'rejected'

export interface Acknowledgement {
  readonly record: ShareRecord
  /** 'accepted', 'released' or 'rejected'. */
  readonly outcome: Outcome
  /** Why the record was released or rejected: usually what the handler has thrown. */
  readonly cause: unknown
  /** null when the broker has confirmed the outcome. Otherwise the record may be delivered again. */
  readonly error: KafkaError | null
}

/**
 * A share consumer has lost its lock by expiry or, unless it is a lease, with the connection or the leader. The record
 * may be delivered again, to any member of the group.
 */
export class LockLost extends KafkaError {
  override name = 'LockLost'
  constructor(why: string, options: { cause?: unknown } = {}) {
    super('LOCK_LOST', `the lock on the record is lost: ${why}`, options)
  }
}

keepNames({ LockLost })

/** What the broker says about a record whose lock is a lease. */
export interface Lease extends LeaseTerms {
  /** Whether the group has no dead-letter topic. */
  readonly discardsFailed: boolean
  /** The earlier deliveries that have ended without an acknowledgement. They are part of `deliveryCount`. */
  readonly crashes: number
  /** Whether the record was the only one running in its worker process when that process last crashed. */
  readonly hasCrashedAlone: boolean
}

/** What the acknowledgement of a lease says besides its outcome. See src/protocol/leases.ts. */
export interface Report {
  readonly kind: OutcomeKind
  readonly delayMs?: number
  readonly dueMs?: number
  readonly copyTopic?: string | null
}

/** Sends the acknowledgements of a record. */
export interface LockOwner {
  acknowledge(lock: RecordLock): void
  announce(lock: RecordLock, report: Report): void
}

export class RecordLock extends Delivery implements JobContext {
  readonly partition: PartitionId
  /** null for a plain lock, which ends with its connection or leader, and whose every delivery uses an attempt. */
  readonly lease: Lease | null
  readonly attempt: number
  /** Whether a failure of this delivery is final. It is set before the handler starts. */
  isLastAttempt = false
  /** Monotonic milliseconds. */
  renewAt = Infinity
  expiresAt = Infinity
  /** The application has seen the record, and expects to hear of its acknowledgement. */
  isDelivered = false
  outcome: Outcome | null = null
  report: Report | null = null
  /** Set for a rejected plain lock whose record has its dead letter, if the broker would write another. */
  isSentAsAccepted = false
  cause: unknown
  /** Set when the delivery counts as failed. */
  failure: FailureDescription | null = null
  loss: KafkaError | null = null
  /** Why an acknowledgement that may have taken effect is sent again. */
  sendError: KafkaError | null = null
  /** With OpenTelemetry, from the outcome until its confirmation. */
  endSettlement: EndSettlement | null = null
  readonly #owner: LockOwner
  /** The controller of `shutdownSignal`, created when the handler reads that property. */
  #shutdown: AbortController | null = null
  #shutdownReason: ClientClosed | null = null
  #onAnnounced: ((isConfirmed: boolean) => void) | null = null

  constructor(record: ShareRecord, partition: PartitionId, lease: Lease | null, owner: LockOwner) {
    super(record)
    this.partition = partition
    this.lease = lease
    this.attempt = record.deliveryCount - (lease?.crashes ?? 0)
    this.#owner = owner
  }

  get shutdownSignal(): AbortSignal {
    this.#shutdown ??= new AbortController()
    if (this.#shutdownReason !== null) this.#shutdown.abort(this.#shutdownReason)
    return this.#shutdown.signal
  }

  signalShutdown(): void {
    this.#shutdownReason ??= new ClientClosed('share consumer')
    this.#shutdown?.abort(this.#shutdownReason)
  }

  get hasReadShutdownSignal(): boolean {
    return this.#shutdown !== null
  }

  /**
   * Tells the broker that this record is about to be the only one running in this process. If the process then crashes,
   * the broker can blame this record. Resolves with whether the broker has confirmed the announcement.
   */
  announceAlone(): Promise<boolean> {
    return new Promise((resolve) => {
      this.#onAnnounced = resolve
      this.#owner.announce(this, { kind: 'startingAlone' })
    })
  }

  announced(isConfirmed: boolean): void {
    this.#onAnnounced?.(isConfirmed)
    this.#onAnnounced = null
  }

  lose(reason: KafkaError): void {
    this.loss ??= reason
    this.announced(false)
    if (this.outcome === null) this.abort(reason)
  }

  /** Only the first outcome counts. The broker gets `report` only if this is a lease. */
  acknowledge(outcome: Outcome, cause?: unknown, report: Report | null = null): void {
    if (this.outcome !== null) return
    this.outcome = outcome
    this.cause = cause
    this.report = this.lease && report
    this.announced(false)
    this.#owner.acknowledge(this)
  }
}
