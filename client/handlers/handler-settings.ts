/** The settings of `run` that consumers and share consumers have in common. */
import { describeValue } from '../base/describe-value.ts'
import { InvalidArgument } from '../base/errors.ts'
import { checkOptions } from '../base/options.ts'
import { checkTopic } from '../base/partition.ts'
import { checkMinimum } from '../base/settings.ts'
import type { FailureHook } from './failure-hook.ts'

/**
 * A dead letter has the original key, value and headers, and the headers `__dlq.errors.topic`, `.partition`, `.offset`,
 * `.group`, `.delivery.count` and `.message`, which is the `reason` of the `FailureDescription`. `.class`, `.code` and `.stack`
 * follow unless they make it too large. It is compressed with gzip. If it still exceeds the topic's
 * `max.message.bytes`, the record stays unfinished until that limit is raised.
 */
export interface DeadLetterOptions {
  /**
   * The consumer creates it if it is missing. Its records do not expire until they are replayed or dismissed: `run`
   * configures the topic for that, or fails with INVALID_CONFIG if its user may not. On Apache Kafka, it lifts the
   * retention limits that are not set on the topic itself, and fails without DescribeConfigs on the topic.
   */
  readonly topic: string
  /**
   * The delivery after which a record that still fails goes to `topic`, by default 5. In a share group it
   * counts failed attempts, and is the group's share.delivery.count.limit by default and at most. On
   * Apache Kafka, it counts all deliveries and must be below that limit, by default by one. Unless this option is 1,
   * `run` fails there if its user may not read the limit, which needs DescribeConfigs on the group, and before Kafka 4.3
   * also on the cluster.
   */
  readonly deliveriesMax?: number
}

/** The options of `run`, for consumers and share consumers. A loop rejects them. */
export interface HandlerOptions {
  /** How many handlers run at the same time. */
  readonly concurrency?: number
  /**
   * How long a record waits for its next delivery after its handler has failed. The record occupies no handler
   * meanwhile. The default is 500 ms, doubling up to 30 s. A function gets the number of failed attempts.
   * In a share group, the record waits at the broker. It does not wait after the group's last attempt. If the group has
   * its own backoff, the default is no further delay. On Apache Kafka, the client needs DescribeConfigs on the group to
   * apply these two rules, the record stays locked during the delay, and a shutdown or crash ends the delay early.
   */
  readonly retryDelayMs?: number | ((deliveryCount: number) => number)
  /**
   * The topic for records that are rejected or keep failing. Without this option, a consumer retries such a record
   * without limit, and a share consumer needs the group's own dead-letter topic or `discardFailed`. The client's user
   * needs Write on the topic, and on Apache Kafka also the rights that `DeadLetterOptions` names. If a dead letter cannot be
   * written, the consumer logs why and keeps trying. The record stays unfinished meanwhile, and in a share group it
   * counts towards `concurrency`.
   */
  readonly deadLetter?: DeadLetterOptions
  /**
   * A handler that takes longer has failed, and its signal is aborted. Infinity means no limit, and a consumer's
   * default is `maxPollIntervalMs`.
   *
   * A handler that ignores the signal keeps its place in `concurrency`, and in a consumer its key, for this time once
   * more. After that, or when a rebalance has given up on it, it no longer counts and may overlap with later records of
   * its key.
   */
  readonly handlerTimeoutMs?: number
  /**
   * Called with a `FailedDelivery` for each delivery that counts as failed, which excludes the outage of a serde. It is
   * not awaited, and what it throws is only logged.
   */
  readonly onFailure?: FailureHook
}

export type HandlerSettings = Required<Omit<HandlerOptions, 'deadLetter' | 'onFailure'>> &
  Pick<HandlerOptions, 'deadLetter' | 'onFailure'>

export const handlerDefaults = {
  concurrency: 1,
  retryDelayMs: (deliveryCount: number): number => Math.min(250 * 2 ** deliveryCount, 30_000),
  handlerTimeoutMs: 300_000,
}

/** @throws InvalidArgument naming the setting */
export function checkHandlerSettings(
  settings: HandlerSettings,
  isSubscribed: (topic: string) => boolean,
): void {
  const { concurrency, retryDelayMs, deadLetter, handlerTimeoutMs, onFailure } = settings
  if (onFailure !== undefined && typeof onFailure !== 'function')
    throw invalid('onFailure', 'a function', onFailure)
  checkInteger('concurrency', concurrency, 1, 100_000)
  checkMinimum('handlerTimeoutMs', handlerTimeoutMs, 1)
  if (typeof retryDelayMs !== 'function') checkRetryDelay(retryDelayMs)
  if (deadLetter === undefined) return
  checkOptions('deadLetter', deadLetter, ['topic', 'deliveriesMax'])
  checkTopic(deadLetter.topic)
  if (isSubscribed(deadLetter.topic))
    throw new InvalidArgument(
      `deadLetter: ${deadLetter.topic} is one of topics, so its records would be redelivered in a loop`,
    )
  if (deadLetter.deliveriesMax !== undefined)
    checkInteger('deadLetter.deliveriesMax', deadLetter.deliveriesMax, 1, 2 ** 15 - 1)
}

/** @throws InvalidArgument, or what the application's function throws */
export function retryDelayOf({ retryDelayMs }: HandlerSettings, deliveryCount: number): number {
  if (typeof retryDelayMs === 'number') return retryDelayMs
  const delayMs = retryDelayMs(deliveryCount)
  checkRetryDelay(delayMs)
  return delayMs
}

/** The part of a timeout for which handlers are awaited. The rest is kept to tell the brokers what has been done. */
export function drainTimeOf(timeoutMs: number): number {
  return timeoutMs - Math.min(timeoutMs / 4, 2_000)
}

function checkRetryDelay(delayMs: number): void {
  if (!Number.isFinite(delayMs) || delayMs < 0) throw invalid('retryDelayMs', 'milliseconds from 0', delayMs)
}

export function checkInteger(name: string, value: number, min: number, max: number): void {
  if (!Number.isInteger(value) || value < min || value > max)
    throw invalid(name, `a whole number from ${min} to ${max}`, value)
}

export function invalid(name: string, expected: string, value: unknown): InvalidArgument {
  return new InvalidArgument(`${name} must be ${expected}, not ${describeValue(value)}`)
}
