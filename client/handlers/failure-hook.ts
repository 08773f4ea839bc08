/** Tells the application of a failed delivery (`onFailure`). */
import { describeFailure, type FailureDescription, oneLine } from '../base/failure.ts'
import type { Logger } from '../base/settings.ts'
import type { DeliveredRecord, Delivery } from './handler.ts'

/** The argument of `onFailure`. */
export interface FailedDelivery {
  /** The record as it is stored, also in a typed consumer. */
  readonly record: DeliveredRecord
  /** What the handler has thrown, or the KafkaError of a timeout or a serde. */
  readonly error: unknown
  /** The `FailureDescription` that describes `error`. */
  readonly failure: FailureDescription
  /**
   * What the consumer does next: 'retry', 'deadLetter' or 'discard'. 'discard' means that a share consumer without
   * `deadLetter` leaves a finally failed record to the broker. That writes a dead letter if the group has a dead-letter
   * topic, as every declared queue has.
   */
  readonly action: 'retry' | 'deadLetter' | 'discard'
}

export type FailureHook = (failed: FailedDelivery) => unknown

/** Describes the error, and calls the hook. A hook only observes, so its own failure is just logged. */
export function reportFailure(
  hook: FailureHook | undefined,
  logger: Logger,
  delivery: Delivery,
  { error, action }: Pick<FailedDelivery, 'error' | 'action'>,
): FailureDescription {
  const failure = describeFailure(error)
  if (hook === undefined) return failure
  const call = async () => hook({ record: delivery.original(), error, failure: { ...failure }, action })
  call().catch((thrown: unknown) => {
    const own = describeFailure(thrown)
    logger.error({ failure: own }, `consumer: onFailure has failed: ${oneLine(own.reason)}`)
  })
  return failure
}
