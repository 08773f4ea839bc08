/** Turns the client's errors, and the error codes of responses, into the errors of kafkajs. */
import { type ErrorName, errorCode, errorName } from '../../src/base/error-codes.ts'
import {
  BrokerRefused,
  ClientClosed,
  ConnectFailed,
  ConnectionLost,
  KafkaError,
  NotKafka,
  OutcomeUnknown,
  ProducerFenced,
  RecordTooLarge,
  refused,
  TimedOut,
  TransactionAborted,
  UnsupportedVersion,
} from '../base/errors.ts'
import { AuthenticationFailed } from '../base/security-errors.ts'
import {
  KafkaJSBrokerNotFound,
  KafkaJSConnectionClosedError,
  KafkaJSConnectionError,
  KafkaJSError,
  KafkaJSNonRetriableError,
  KafkaJSProtocolError,
  KafkaJSRequestTimeoutError,
  KafkaJSSASLAuthenticationError,
  KafkaJSServerDoesNotSupportApiKey,
} from './errors.ts'

/** Kafka has renamed these errors, and kafkajs has kept the former names. */
const formerNames: { readonly [Name in ErrorName]?: string } = {
  UNKNOWN_SERVER_ERROR: 'UNKNOWN',
  NOT_LEADER_OR_FOLLOWER: 'NOT_LEADER_FOR_PARTITION',
  COORDINATOR_LOAD_IN_PROGRESS: 'GROUP_LOAD_IN_PROGRESS',
  COORDINATOR_NOT_AVAILABLE: 'GROUP_COORDINATOR_NOT_AVAILABLE',
  NOT_COORDINATOR: 'NOT_COORDINATOR_FOR_GROUP',
}

/** What brokers report instead in the older versions of requests that kafkajs sends. */
const olderErrors: { readonly [Name in ErrorName]?: ErrorName } = {
  PRODUCER_FENCED: 'INVALID_PRODUCER_EPOCH',
  UNKNOWN_TOPIC_ID: 'UNKNOWN_TOPIC_OR_PARTITION',
  STALE_MEMBER_EPOCH: 'ILLEGAL_GENERATION',
}

/** Programs recognize these errors by their text, some of them by comparing all of it. */
const fixedMessages: { readonly [Name in ErrorName]?: string } = {
  UNKNOWN_TOPIC_OR_PARTITION: 'This server does not host this topic-partition',
  LEADER_NOT_AVAILABLE:
    'There is no leader for this topic-partition as we are in the middle of a leadership election',
  COORDINATOR_NOT_AVAILABLE: 'The group coordinator is not available',
  NOT_COORDINATOR: 'This is not the correct coordinator for this group',
  ILLEGAL_GENERATION: 'Specified group generation id is not valid',
  UNKNOWN_MEMBER_ID: 'The coordinator is not aware of this member',
  REBALANCE_IN_PROGRESS: 'The group is rebalancing, so a rejoin is needed',
  TOPIC_ALREADY_EXISTS: 'Topic with this name already exists',
}

/** The details of a request that has timed out, for its error. */
export const lateRequests = new WeakMap<KafkaError, object>()

/** The error for a code in a response. `what` names the topic, partition or group. */
export function protocolError(code: number, what: string, detail?: string | null): KafkaJSProtocolError {
  return toProtocolError(refused(code, what, detail))
}

/** @throws KafkaJSProtocolError unless the row has the code 0 */
export function expectSuccess(row: { errorCode: number; errorMessage?: string | null }, what: string): void {
  if (row.errorCode !== 0) throw protocolError(row.errorCode, what, row.errorMessage)
}

export function createErrorFromCode(code: number): KafkaJSProtocolError {
  return protocolError(code, `error ${errorName(code)}`)
}

function toProtocolError({ code, message, retriable }: KafkaError): KafkaJSProtocolError {
  const name = olderErrors[code as ErrorName] ?? (code as ErrorName)
  const error = new KafkaJSProtocolError({
    message: fixedMessages[name] ?? message,
    retriable,
    type: formerNames[name] ?? name,
    code: errorCode(name),
  })
  // The fixed message names no topic or group, so the stack gets the detailed one.
  if (error.message !== message) error.stack += `\n  Caused by: ${message}`
  return error
}

/** Converts an error of the client. Any other value is returned unchanged. */
export function toKafkaJSError(error: unknown): unknown {
  if (!(error instanceof KafkaError)) return error
  const { message, cause, retriable } = error
  if (error instanceof BrokerRefused || error instanceof ProducerFenced || error instanceof RecordTooLarge)
    return toProtocolError(error)
  if (error instanceof AuthenticationFailed)
    return error.code === 'SASL_AUTHENTICATION_FAILED'
      ? new KafkaJSSASLAuthenticationError(message)
      : toProtocolError(error)
  if (error instanceof ConnectFailed) return toConnectionError(error)
  if (error instanceof ConnectionLost || error instanceof NotKafka) {
    const [, host = '', port] = /^(.*):(\d+)$/.exec(error.address) ?? []
    return new KafkaJSConnectionClosedError(`Closed connection: ${message}`, { host, port: Number(port) })
  }
  if (error instanceof UnsupportedVersion) return new KafkaJSServerDoesNotSupportApiKey(message)
  if (error instanceof ClientClosed) return new KafkaJSNonRetriableError(message)
  // On its own, the final error of a retry would suggest that the earlier attempt has failed too.
  if (error instanceof OutcomeUnknown && fieldsOf(cause).retriable === false)
    return new KafkaJSRequestTimeoutError(message)
  // These only wrap the error of the last attempt, of a record, or of the application's own code.
  const isWrapper =
    error instanceof TimedOut ||
    error instanceof TransactionAborted ||
    ['UNKNOWN_SERVER_ERROR', 'NETWORK_EXCEPTION'].includes(error.code)
  if (isWrapper && cause !== undefined) return toKafkaJSError(cause)
  if (error instanceof TimedOut) return new KafkaJSRequestTimeoutError(message, lateRequests.get(error))
  if (error.code === 'BROKER_NOT_AVAILABLE') return new KafkaJSBrokerNotFound(message)
  return retriable ? new KafkaJSError(message) : new KafkaJSNonRetriableError(message)
}

function toConnectionError({ address: broker, cause }: ConnectFailed): KafkaJSConnectionError {
  if (cause === undefined) return new KafkaJSConnectionError('Connection timeout', { broker })
  const { message, code } = cause as NodeJS.ErrnoException
  return new KafkaJSConnectionError(`Connection error: ${message || code}`, { broker, code })
}

export function rethrow(error: unknown): never {
  throw toKafkaJSError(error)
}

/** Gives access to the fields of a thrown value, which need not be an object. */
export function fieldsOf(
  thrown: unknown,
): Partial<KafkaJSProtocolError> & { retryCount?: number; retryTime?: number } {
  return typeof thrown === 'object' && thrown !== null ? thrown : { message: String(thrown) }
}

export function isRebalancing(error: unknown): boolean {
  const { type = '' } = fieldsOf(error)
  return ['REBALANCE_IN_PROGRESS', 'NOT_COORDINATOR_FOR_GROUP', 'ILLEGAL_GENERATION'].includes(type)
}

export function isKafkaJSError(error: unknown): error is KafkaJSError {
  return error instanceof KafkaJSError
}

/** Rejects an argument. @throws KafkaJSNonRetriableError */
export function check(condition: unknown, message: string): asserts condition {
  if (!condition) throw new KafkaJSNonRetriableError(message)
}
