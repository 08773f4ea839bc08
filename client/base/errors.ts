/**
 * The client's errors. Every one is a `KafkaError`: `code` is the name in Kafka's error table (or one of the
 * few that only a client needs), `retriable` tells whether the same call may succeed later, `advice` tells
 * what a person can do about it.
 */
import { type ErrorName, errorName, isRetriable } from '../../src/base/error-codes.ts'
import { isError, messageOf } from '../../src/base/errors.ts'
import { keepNames, recognizeCopies } from './error-copies.ts'
import { errorMessages } from './error-messages.ts'

/** The names in Kafka's error table, then those of errors that arise in the client. */
export type ErrorCode =
  | ErrorName
  | 'CLIENT_CLOSED'
  | 'ABORTED'
  | 'INVALID_ARGUMENT'
  | 'BUFFER_EXHAUSTED'
  | 'NO_OFFSET'
  | 'LOG_TRUNCATED'
  | 'OFFSET_CONFLICT'
  | 'OPEN_TRANSACTION'
  | 'SERDE_FAILED'
  | 'SERDE_UNAVAILABLE'
  | 'REGISTRY_FAILED'
  | 'TLS_FAILED'
  | 'RECORD_POSTPONED'
  | 'RECORD_REJECTED'
  | 'LOCK_LOST'
  | 'TABLE_FAILED'
  | 'KEY_FAILED'

export interface ErrorOptions {
  readonly retriable?: boolean
  readonly advice?: string
  readonly cause?: unknown
}

/** These may be reported after a broker has appended the records. */
const inconclusive = new Set<ErrorCode>([
  'NETWORK_EXCEPTION',
  'REQUEST_TIMED_OUT',
  'NOT_ENOUGH_REPLICAS_AFTER_APPEND',
  'NOT_LEADER_OR_FOLLOWER',
  'KAFKA_STORAGE_ERROR',
  'UNKNOWN_SERVER_ERROR',
  'CLIENT_CLOSED',
  'ABORTED',
])

/** The base class of all errors. `code` is a name in Kafka's table of errors, or one of the client's own. */
export class KafkaError extends Error {
  override name = 'KafkaError'
  /** Identifies the cause for programs. */
  readonly code: ErrorCode
  /** Whether the same call may succeed later. */
  readonly retriable: boolean
  /** What a person can do about the error; may be empty. */
  readonly advice: string

  constructor(code: ErrorCode, message: string, options: ErrorOptions = {}) {
    super(message, options.cause === undefined ? undefined : { cause: options.cause })
    this.code = code
    this.retriable = options.retriable ?? false
    this.advice = options.advice ?? ''
  }

  /**
   * For an error of a producer or a transaction: true when the record may be stored or the transaction committed, now
   * or later. False when it is not and never will be.
   */
  get mayHaveSucceeded(): boolean {
    // A response that cannot be decoded may have been an acknowledgement.
    return this instanceof NotKafka || (inconclusive.has(this.code) && !(this instanceof TransactionAborted))
  }
}
recognizeCopies(KafkaError)

/**
 * A broker has responded with an error code. `what` names what the request was about, such as 'topic orders' or
 * 'partition orders-3'.
 */
export class BrokerRefused extends KafkaError {
  override name = 'BrokerRefused'
  readonly what: string

  constructor(
    code: ErrorName,
    what: string,
    detail: string | null = null,
    advice = defaultAdvice(code, detail),
  ) {
    const message =
      detail?.replace(/\.$/, '') || errorMessages[code]?.message || 'the broker refused the request'
    super(code, `${what}: ${message} (${code})`, {
      retriable: isRetriable(code),
      advice,
    })
    this.what = what
  }
}

/** A refusal at too low a feature level has no error code of its own, and its message already names the remedy. */
function defaultAdvice(code: ErrorName, detail: string | null): string {
  return detail?.includes('`lograft cluster upgrade`') ? '' : (errorMessages[code]?.advice ?? '')
}

/** A record names a partition that its topic does not have. */
export class NoSuchPartition extends BrokerRefused {
  constructor(topic: string, partition: number, count: number) {
    const what = `partition ${topic}-${partition}`
    super('UNKNOWN_TOPIC_OR_PARTITION', what, `no such partition, the topic has ${count}`)
  }
}

/** A broker did not accept the snapshot of an application, and has changed nothing. */
export class SnapshotRefused extends KafkaError {
  override name = 'SnapshotRefused'
  constructor(what: string, cause: BrokerRefused) {
    super(cause.code, `${what}: ${cause.message.replace(`${cause.what}: `, '')}`, { cause })
  }
}

/** Nothing was appended, because the partition does not end at the expected offset. */
export class OffsetConflict extends KafkaError {
  override name = 'OffsetConflict'
  readonly expectedOffset: number
  /** Where the log ended, including records that were not committed yet; -1 if the broker has not told. */
  readonly endOffset: number
  readonly topic: string
  readonly partition: number
  constructor(
    { topic, partition }: { readonly topic: string; readonly partition: number },
    expectedOffset: number,
    cause: KafkaError,
    endOffset = -1,
  ) {
    const why = cause.message.replace(/^partition \S+: | \(\w+\)$/g, '')
    super('OFFSET_CONFLICT', `nothing was appended: ${why}`, {
      cause,
      advice: 'read the new records, and decide again',
    })
    this.expectedOffset = expectedOffset
    this.endOffset = endOffset
    this.topic = topic
    this.partition = partition
  }
}

/** No connection to the broker could be opened. */
export class ConnectFailed extends KafkaError {
  override name = 'ConnectFailed'
  readonly address: string

  constructor(address: string, why: string, options: { cause?: unknown } = {}) {
    super('NETWORK_EXCEPTION', `broker ${address} ${why}`, {
      ...options,
      retriable: true,
      advice: 'check that the address is right and that a broker is running there',
    })
    this.address = address
  }
}

/** The connection closed before the response arrived. The broker may have carried out the request. */
export class ConnectionLost extends KafkaError {
  override name = 'ConnectionLost'
  readonly address: string

  constructor(address: string, why: string, options: { cause?: unknown } = {}) {
    super('NETWORK_EXCEPTION', `lost the connection to broker ${address}: ${why}`, {
      ...options,
      retriable: true,
      advice: "the broker's log may say why",
    })
    this.address = address
  }
}

/** The peer is not a Kafka broker, expects TLS, or has sent a response that this client cannot decode. */
export class NotKafka extends KafkaError {
  override name = 'NotKafka'
  readonly address: string

  constructor(address: string, why: string, options: { cause?: unknown } = {}) {
    super('INVALID_REQUEST', `${address} does not speak the Kafka protocol: ${why}`, {
      ...options,
      advice:
        'check that the port is a listener of the broker, and turn TLS on for an SSL or SASL_SSL listener',
    })
    this.address = address
  }
}

/**
 * No response arrived in time, or a response was lost and the retry has failed with `cause`. The broker may have carried
 * out the request.
 */
export class TimedOut extends KafkaError {
  override name = 'TimedOut'
  /** @param timeoutMs null when `cause` has ended the attempts before any time limit */
  constructor(what: string, timeoutMs: number | null, options: Omit<ErrorOptions, 'retriable'> = {}) {
    const why =
      timeoutMs === null ? 'the outcome is unknown' : `no success within ${Math.round(timeoutMs)} ms`
    const last = isError(options.cause) ? `; the last error was: ${options.cause.message}` : ''
    super('REQUEST_TIMED_OUT', `${what}: ${why}${last}`, {
      advice: 'check that the brokers are reachable and not overloaded, or raise the timeout',
      ...options,
      retriable: true,
    })
  }
}

/** An attempt may have been carried out, and `cause` keeps the client from finding out. */
export class OutcomeUnknown extends TimedOut {
  constructor(what: string, cause: KafkaError) {
    super(what, null, { cause, advice: cause.advice })
  }
}

/** The broker and this client have no version of the API in common. */
export class UnsupportedVersion extends KafkaError {
  override name = 'UnsupportedVersion'
  constructor(address: string, api: string, detail: string) {
    super(
      'UNSUPPORTED_VERSION',
      `broker ${address} supports no version of ${api} that this client knows: ${detail}`,
      {
        advice: 'use a broker whose Kafka version has this feature',
      },
    )
  }
}

/** The client, producer or consumer was closed. */
export class ClientClosed extends KafkaError {
  override name = 'ClientClosed'
  constructor(what: string, consequence?: string) {
    super('CLIENT_CLOSED', `the ${what} is closed${consequence === undefined ? '' : `: ${consequence}`}`)
  }
}

/** An argument or a setting is invalid. The message names it. */
export class InvalidArgument extends KafkaError {
  override name = 'InvalidArgument'
  constructor(message: string) {
    super('INVALID_ARGUMENT', message)
  }
}

/** One record exceeds the producer's `requestBytesMax` before compression. */
export class RecordTooLarge extends KafkaError {
  override name = 'RecordTooLarge'
  constructor(topic: string, bytes: number, bytesMax: number) {
    super(
      'MESSAGE_TOO_LARGE',
      `a record of ${bytes} bytes for topic ${topic} is over the limit of ${bytesMax} (requestBytesMax)`,
      {
        advice:
          'raise requestBytesMax of the producer and max.message.bytes of the topic, or send smaller records',
      },
    )
  }
}

/** @internal The application's partitioner has thrown `cause`. */
export class PartitionerFailed extends KafkaError {
  constructor(cause: unknown) {
    const advice =
      'correct the partitioner; to make transform wait instead, throw a KafkaError with retriable: true'
    super('UNKNOWN_SERVER_ERROR', messageOf(cause), { cause, advice })
  }
}

/** The producer's buffer stayed full, or too many records wait for it. */
export class BufferExhausted extends KafkaError {
  override name = 'BufferExhausted'
  constructor(detail: string, options: { cause?: unknown } = {}) {
    super('BUFFER_EXHAUSTED', `the producer's buffer is full: ${detail}`, {
      ...options,
      retriable: true,
      advice: 'await earlier sends before the next ones, or raise bufferBytesMax',
    })
  }
}

/**
 * A consumer's position is outside the log and `offsetReset` is 'none'. Java's client throws
 * OffsetOutOfRangeException.
 */
export class NoOffset extends KafkaError {
  override name = 'NoOffset'
  constructor(what: string, advice = "call seek(), or set offsetReset to 'earliest' or 'latest'") {
    super('NO_OFFSET', what, { advice })
  }
}

/**
 * Records that a consumer has read are no longer in the log, because an unclean leader election discarded
 * them. Other records may have their offsets now.
 * @source KIP-320
 */
export interface Truncation {
  readonly topic: string
  readonly partition: number
  /** The consumer's position: the offset that it would have read next. */
  readonly position: number
  /** The first offset at which the log differs from what was read. */
  readonly divergedAt: number
}

/** The consumer found a `Truncation`, and `offsetReset` is 'none'. */
export class LogTruncated extends KafkaError {
  override name = 'LogTruncated'
  readonly truncation: Truncation

  constructor(truncation: Truncation) {
    const { topic, partition, position, divergedAt } = truncation
    super(
      'LOG_TRUNCATED',
      `partition ${topic}-${partition} lost the records from offset ${divergedAt} on, and the consumer had read up to ${position}`,
      { advice: 'undo the effects of the lost records, then seek to divergedAt' },
    )
    this.truncation = truncation
  }
}

/** A key or a value could not be serialized or deserialized. */
export class SerdeFailed extends KafkaError {
  override name = 'SerdeFailed'
  constructor(message: string, options: { cause?: unknown } = {}) {
    super('SERDE_FAILED', message, {
      ...options,
      advice: "compare the topic's declared serdes with what its producers write",
    })
  }
}

/** A serde lacks an option without which it would have to guess. The record is not at fault, so no table or consumer skips it. */
export class SerdeOptionMissing extends SerdeFailed {}

/**
 * A serde throws this when something that it depends on is unavailable, such as a key service. The record is not at
 * fault: `run` waits and tries again without counting a delivery.
 */
export class SerdeUnavailable extends KafkaError {
  override name = 'SerdeUnavailable'
  constructor(message: string, options: Omit<ErrorOptions, 'retriable'> = {}) {
    super('SERDE_UNAVAILABLE', message, { ...options, retriable: true })
  }
}

/**
 * The schema registry refused a request or did not respond. `status` is the HTTP status and `errorCode` the
 * registry's own; both are 0 when there was no response. A serde reports a 4xx as 502, with the original as `cause`.
 */
export class RegistryFailed extends KafkaError {
  override name = 'RegistryFailed'
  readonly status: number
  readonly errorCode: number

  constructor(message: string, status: number, errorCode: number, options: ErrorOptions = {}) {
    super('REGISTRY_FAILED', message, {
      retriable: status === 0 || status === 429 || status >= 500,
      advice: registryAdvice[status] ?? '',
      ...options,
    })
    this.status = status
    this.errorCode = errorCode
  }
}

const registryAdvice: { readonly [status: number]: string } = {
  0: 'check that the address is right and that a schema registry is running there',
  401: 'check the credentials in the auth option',
  403: 'ask an operator for access to the subject',
  409: "make the schema compatible with the earlier versions, or change the subject's compatibility level",
}

/**
 * The caller's AbortSignal ended the call; `cause` is its reason. The brokers may still carry out the
 * request.
 */
export class Aborted extends KafkaError {
  override name = 'AbortError'
  constructor(what: string, reason: unknown) {
    super('ABORTED', `${what} was aborted`, { cause: reason })
  }
}

/**
 * The transaction was aborted: none of its records or offsets count. `cause` is the reason. `retriable` tells
 * whether another attempt may succeed.
 */
export class TransactionAborted extends KafkaError {
  override name = 'TransactionAborted'
  override readonly cause: KafkaError

  constructor(cause: KafkaError) {
    super(cause.code, `the transaction was aborted: ${cause.message}`, {
      cause,
      retriable: isCurable(cause),
      advice: cause.advice,
    })
    this.cause = cause
  }
}

function isCurable(error: KafkaError): boolean {
  if (error instanceof RegistryFailed || error instanceof PartitionerFailed) return error.retriable
  // A garbled response has the code INVALID_REQUEST, but the next connection may work.
  return error instanceof NotKafka || !hopelessInTransactions.has(error.code)
}

/** Errors after which a retry of the same transaction would fail again. */
const hopelessInTransactions = new Set<ErrorCode>([
  'CLIENT_CLOSED',
  'INVALID_ARGUMENT',
  'SERDE_FAILED',
  'MESSAGE_TOO_LARGE',
  'RECORD_LIST_TOO_LARGE',
  'INVALID_RECORD',
  'INVALID_TIMESTAMP',
  'INVALID_TOPIC_EXCEPTION',
  'INVALID_REQUIRED_ACKS',
  'INVALID_REQUEST',
  'INVALID_GROUP_ID',
  'INVALID_COMMIT_OFFSET_SIZE',
  'OFFSET_METADATA_TOO_LARGE',
  'INVALID_TRANSACTION_TIMEOUT',
  'FENCED_INSTANCE_ID',
  'UNSUPPORTED_COMPRESSION_TYPE',
  'UNSUPPORTED_FOR_MESSAGE_FORMAT',
  'UNSUPPORTED_VERSION',
  'TLS_FAILED',
  'SASL_AUTHENTICATION_FAILED',
  'UNSUPPORTED_SASL_MECHANISM',
  'ILLEGAL_SASL_STATE',
  'TOPIC_AUTHORIZATION_FAILED',
  'GROUP_AUTHORIZATION_FAILED',
  'CLUSTER_AUTHORIZATION_FAILED',
  'TRANSACTIONAL_ID_AUTHORIZATION_FAILED',
])

/**
 * A newer producer with the same `transactionalId` has taken over. This one can do nothing any more; its
 * transaction was aborted.
 */
export class ProducerFenced extends KafkaError {
  override name = 'ProducerFenced'
  constructor(transactionalId: string, options: { cause?: unknown } = {}) {
    super(
      'PRODUCER_FENCED',
      `a newer producer with the transactional id '${transactionalId}' has taken over`,
      {
        ...options,
        advice:
          'close this producer, and give each that runs at the same time a transactionalId of its own; with ' +
          'transaction.version 1 a transaction that took longer than transactionTimeoutMs looks the same',
      },
    )
  }
}

/** The message of a `PartialFailure` quotes this many of its errors. */
const quotedMax = 5

/** Some items of a call failed. `errors` has one error for each of them; all other items succeeded. */
export class PartialFailure extends KafkaError {
  override name = 'PartialFailure'
  readonly errors: readonly KafkaError[]

  constructor(errors: readonly KafkaError[]) {
    const [first] = errors
    const more = errors.length > quotedMax ? `; and ${errors.length - quotedMax} more` : ''
    const quoted = errors.slice(0, quotedMax).map(({ message }) => message)
    super(first?.code ?? 'UNKNOWN_SERVER_ERROR', `${quoted.join('; ')}${more}`, {
      retriable: errors.every((e) => e.retriable),
      advice: first?.advice ?? '',
    })
    this.errors = errors
  }
}

keepNames({
  KafkaError,
  BrokerRefused,
  NoSuchPartition,
  SnapshotRefused,
  OffsetConflict,
  ConnectFailed,
  ConnectionLost,
  NotKafka,
  TimedOut,
  OutcomeUnknown,
  UnsupportedVersion,
  ClientClosed,
  InvalidArgument,
  RecordTooLarge,
  PartitionerFailed,
  BufferExhausted,
  NoOffset,
  LogTruncated,
  SerdeFailed,
  SerdeOptionMissing,
  SerdeUnavailable,
  RegistryFailed,
  Aborted,
  TransactionAborted,
  ProducerFenced,
  PartialFailure,
})

/** @throws BrokerRefused unless `code` is 0 (NONE) */
export function expectNoError(code: number, what: string, detail?: string | null): void {
  if (code !== 0) throw refused(code, what, detail)
}

export function refused(code: number, what: string, detail?: string | null): BrokerRefused {
  return new BrokerRefused(errorName(code), what, detail)
}

/** Like `refused`, for reading a partition. Here CORRUPT_MESSAGE means stored data, which no retry can repair. */
export function readError(code: number, what: string, detail?: string | null): KafkaError {
  if (errorName(code) !== 'CORRUPT_MESSAGE') return refused(code, what, detail)
  return new KafkaError(
    'CORRUPT_MESSAGE',
    `${what}: stored records are missing or damaged (CORRUPT_MESSAGE)`,
    {
      advice: "see the broker's log; to continue without these records, start at a later offset",
    },
  )
}

/** @throws the error when there is one, PartialFailure when there are several */
export function throwErrors(errors: readonly KafkaError[]): void {
  const [first] = errors
  if (first === undefined) return
  throw errors.length === 1 ? first : new PartialFailure(errors)
}

/** Returns a KafkaError as it is and wraps anything else that was thrown. */
export function asKafkaError(thrown: unknown): KafkaError {
  if (thrown instanceof KafkaError) return thrown
  const message = messageOf(thrown)
  return new KafkaError('UNKNOWN_SERVER_ERROR', message, { cause: thrown })
}

/** The error for a partition or another item that the request has named and the response has left out. */
export function missingFromResponse(what: string): BrokerRefused {
  return new BrokerRefused('UNKNOWN_SERVER_ERROR', what, 'it is missing from the response')
}
