/** The settings of a share consumer and their defaults. */
import { describeValue } from '../base/describe-value.ts'
import { InvalidArgument } from '../base/errors.ts'
import { checkList, checkOptions, checkTypes } from '../base/options.ts'
import { checkTopic } from '../base/partition.ts'
import { checkMinimum, withoutUndefined } from '../base/settings.ts'
import type { Acknowledgement } from './record-lock.ts'

export interface DeadLetterOptions {
  readonly topic: string
  /**
   * The delivery after which a record that still fails goes to `topic`. It must be below the group's
   * share.delivery.count.limit, and is one less by default.
   */
  readonly deliveriesMax?: number
}

export interface ShareConsumerOptions {
  /** group.id: each record goes to one member of this share group at a time. */
  readonly groupId: string
  readonly topics: readonly string[]
  /** How many handlers run at the same time. */
  readonly concurrency?: number
  /**
   * Where the group starts in partitions that it has never read. It sets the group config share.auto.offset.reset,
   * which needs the AlterConfigs permission on the group. Without it that config applies, by default the end.
   */
  readonly from?: 'beginning' | 'end'
  /** Receives the records that are rejected or keep failing. Without it, the group discards them. */
  readonly deadLetter?: DeadLetterOptions
  /** How long a record whose handler has failed stays locked before it is released. It occupies no handler. */
  readonly retryDelayMs?: number | ((deliveryCount: number) => number)
  /** A handler that takes longer has failed, and its signal is aborted. */
  readonly handlerTimeoutMs?: number
  /** The most records that wait for a handler. Only handlers that take a few milliseconds have any waiting. */
  readonly prefetchMax?: number
  /** fetch.max.wait.ms, fetch.max.bytes */
  readonly fetchWaitMs?: number
  readonly fetchBytesMax?: number
  /** The largest size of a batch after decompression. */
  readonly expandedBytesMax?: number
  /** Called once for each delivery, when the broker has confirmed its outcome or the acknowledgement has failed. */
  readonly onAcknowledgement?: (acknowledgement: Acknowledgement) => void
  /** Aborting this signal closes the consumer. */
  readonly signal?: AbortSignal
}

const optional = ['from', 'deadLetter', 'onAcknowledgement', 'signal'] as const
type Optional = (typeof optional)[number]

export type ShareSettings = Required<Omit<ShareConsumerOptions, Optional>> &
  Pick<ShareConsumerOptions, Optional>

const defaults = {
  concurrency: 1,
  handlerTimeoutMs: 300_000,
  prefetchMax: 200,
  fetchWaitMs: 500,
  fetchBytesMax: 16 * 1024 * 1024,
  expandedBytesMax: 128 * 1024 * 1024,
}

/** Options of `client.consumer` that are group configs here. */
const groupConfigs = {
  isolation: 'share.isolation.level',
  offsetReset: 'share.auto.offset.reset',
  sessionTimeoutMs: 'share.session.timeout.ms',
  heartbeatIntervalMs: 'share.heartbeat.interval.ms',
}

/** The smallest and the largest value of the settings that requests carry as integers. */
const ranges = {
  concurrency: [1, 100_000],
  prefetchMax: [0, 100_000],
  fetchWaitMs: [1, 300_000],
  fetchBytesMax: [1, 2 ** 31 - 1],
} as const

/** @throws InvalidArgument naming the setting */
export function shareSettingsOf(options: ShareConsumerOptions): ShareSettings {
  const names = ['groupId', 'topics', 'retryDelayMs', ...Object.keys(defaults), ...optional]
  for (const [name, config] of Object.entries(groupConfigs)) {
    if (Object.hasOwn(options ?? {}, name))
      throw new InvalidArgument(
        `${name} is the same for all members of a share group: set the group config ${config}`,
      )
  }
  checkOptions('shareConsumer', options, names)
  checkTypes(defaults, options)
  const { groupId, topics, from, deadLetter, onAcknowledgement, retryDelayMs = 0 } = options
  if (typeof groupId !== 'string' || groupId === '') throw invalid('groupId', 'the name of a group', groupId)
  checkList('topics', topics)
  if (topics.length === 0) throw new InvalidArgument('topics must name at least one topic')
  for (const topic of topics) checkTopic(topic)
  if (from !== undefined && from !== 'beginning' && from !== 'end')
    throw invalid('from', "'beginning' or 'end'", from)
  if (onAcknowledgement !== undefined && typeof onAcknowledgement !== 'function')
    throw invalid('onAcknowledgement', 'a function', onAcknowledgement)
  if (typeof retryDelayMs !== 'function') checkRetryDelay(retryDelayMs)
  if (deadLetter !== undefined) checkDeadLetter(deadLetter, topics)
  const settings = {
    ...defaults,
    ...withoutUndefined(options),
    groupId,
    topics: [...new Set(topics)],
    retryDelayMs,
  }
  for (const [name, [min, max]] of Object.entries(ranges))
    checkInteger(name, settings[name as keyof typeof ranges], min, max)
  for (const name of ['handlerTimeoutMs', 'expandedBytesMax'] as const) checkMinimum(name, settings[name], 1)
  return settings
}

/** @throws InvalidArgument */
export function checkRetryDelay(delayMs: number): void {
  if (!Number.isFinite(delayMs) || delayMs < 0) throw invalid('retryDelayMs', 'milliseconds from 0', delayMs)
}

function checkDeadLetter(deadLetter: DeadLetterOptions, topics: readonly string[]): void {
  checkOptions('deadLetter', deadLetter, ['topic', 'deliveriesMax'])
  checkTopic(deadLetter.topic)
  if (topics.includes(deadLetter.topic))
    throw new InvalidArgument(
      `deadLetter: ${deadLetter.topic} is one of topics, so its records would be redelivered in a loop`,
    )
  if (deadLetter.deliveriesMax !== undefined)
    checkInteger('deadLetter.deliveriesMax', deadLetter.deliveriesMax, 1, 2 ** 15 - 1)
}

function checkInteger(name: string, value: number, min: number, max: number): void {
  if (!Number.isInteger(value) || value < min || value > max)
    throw invalid(name, `a whole number from ${min} to ${max}`, value)
}

function invalid(name: string, expected: string, value: unknown): InvalidArgument {
  return new InvalidArgument(`${name} must be ${expected}, not ${describeValue(value)}`)
}
