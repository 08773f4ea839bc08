/** The application's handler, as `run` of a consumer and of a share consumer call it. */
import { describeValue } from '../base/describe-value.ts'
import { keepNames } from '../base/error-copies.ts'
import { InvalidArgument, KafkaError, RegistryFailed, SerdeUnavailable } from '../base/errors.ts'
import { attempt } from '../base/failure.ts'
import { isPromise } from '../base/is-promise.ts'
import type { ConsumerRecord } from '../base/record.ts'
import type { Telemetry } from '../telemetry/telemetry.ts'

export interface DeliveredRecord extends ConsumerRecord {
  /**
   * 1 at first. A share group counts the deliveries to all members. A consumer counts only its own, and starts again
   * after a restart or a rebalance.
   */
  readonly deliveryCount: number
}

export interface HandlerContext {
  /**
   * Aborted when the result of the handler no longer counts, so that the record will be delivered again: its lock or
   * partition is lost, `handlerTimeoutMs` is over, or `close` or a rebalance has stopped waiting. Its reason is a
   * KafkaError.
   */
  readonly signal: AbortSignal
}

/** Returning finishes the record. After an exception it is delivered again, unless that is a `RejectRecord`. */
export type Handler<R = DeliveredRecord> = (record: R, context: HandlerContext) => unknown

/** Converts a record for the handler. null finishes the record without a handler. */
export type Decoder<R> = (record: DeliveredRecord) => R | null | PromiseLike<R | null>

/** A handler throws this for a record that can never succeed, which then becomes a dead letter at once. */
export class RejectRecord extends KafkaError {
  override name = 'RejectRecord'
  constructor(message = 'the handler rejected the record', options: { cause?: unknown } = {}) {
    super('RECORD_REJECTED', message, options)
  }
}

keepNames({ RejectRecord })

export function isRejection(cause: unknown): boolean {
  return attempt(() => cause instanceof KafkaError && cause.code === 'RECORD_REJECTED') === true
}

/**
 * Returns whether a serde has failed because of an outage, such as one of the schema registry, while it decoded the
 * record or encoded what the handler sends. Every record would fail in the same way, so this does not count as a
 * delivery attempt.
 */
export function isSerdeOutage(cause: unknown): cause is KafkaError {
  const isOutage = (): boolean =>
    cause instanceof RegistryFailed
      ? cause.retriable || isDenied(cause) || isDenied(cause.cause)
      : cause instanceof SerdeUnavailable
  return attempt(isOutage) === true
}

const isDenied = (error: unknown): boolean =>
  error instanceof RegistryFailed && (error.status === 401 || error.status === 403)

/** One delivery of a record to the handler. */
export class Delivery implements HandlerContext {
  readonly record: DeliveredRecord
  /** This and the content are kept apart from the record, because the handler may assign to its properties. */
  readonly offset: number
  readonly #key: Buffer | null
  readonly #value: Buffer | null
  readonly #headers: DeliveredRecord['headers']
  /** Created on first use, because it costs more than all the rest of a delivery. */
  #controller: AbortController | null = null

  constructor(record: DeliveredRecord, offset = record.offset) {
    this.record = record
    this.offset = offset
    this.#key = record.key
    this.#value = record.value
    this.#headers = record.headers
  }

  /** A copy of the record as it was delivered. */
  original(): DeliveredRecord {
    return { ...this.record, offset: this.offset, key: this.#key, value: this.#value, headers: this.#headers }
  }

  get signal(): AbortSignal {
    this.#controller ??= new AbortController()
    return this.#controller.signal
  }

  get isAborted(): boolean {
    return this.#controller?.signal.aborted === true
  }

  abort(reason: KafkaError): void {
    this.#controller ??= new AbortController()
    this.#controller.abort(reason)
  }
}

/**
 * Decodes a record and calls the handler. It returns and throws what these do, and a promise only if one of them does.
 * @param onStart called just before the handler: the wait for a schema is no part of `handlerTimeoutMs`
 */
export type Invoker<C = HandlerContext> = <D extends Delivery & C>(
  delivery: D,
  onStart: (delivery: D) => void,
) => unknown

/**
 * With OpenTelemetry each delivery has a span, which includes the decoding of its record.
 * @throws InvalidArgument
 */
export function invokerOf<R, C = HandlerContext>(
  handler: (record: R, context: C) => unknown,
  decode: Decoder<R>,
  { instruments }: Telemetry,
  groupId: string | null,
): Invoker<C> {
  if (typeof handler !== 'function')
    throw new InvalidArgument(`run needs a function that handles a record, not ${describeValue(handler)}`)
  function call<D extends Delivery & C>(
    record: R | null,
    delivery: D,
    onStart: (delivery: D) => void,
  ): unknown {
    if (record === null) return undefined
    if (delivery.isAborted) throw delivery.signal.reason
    onStart(delivery)
    return handler(record, delivery)
  }
  const invoke: Invoker<C> = (delivery, onStart) => {
    const decoded = decode(delivery.record)
    return isPromise(decoded)
      ? decoded.then((record) => call(record, delivery, onStart))
      : call(decoded, delivery, onStart)
  }
  if (instruments === null) return invoke
  return (delivery, onStart) => {
    instruments.consumed(groupId, delivery.record)
    return instruments.process(groupId, delivery.record, () => invoke(delivery, onStart))
  }
}

/** @throws InvalidArgument when `run` has been given options, which it would otherwise ignore */
export function refuseOptions(extra: readonly unknown[]): void {
  if (extra[0] === undefined) return
  throw new InvalidArgument(
    'run takes only a handler: pass concurrency and other options when you create the consumer',
  )
}

export function alreadyRunning(): InvalidArgument {
  return new InvalidArgument('run may be called only once; raise concurrency for more handlers')
}
