/** The settings of a share consumer and their defaults. */
import { InvalidArgument } from '../base/errors.ts'
import { checkList, checkOptions, checkTypes } from '../base/options.ts'
import { checkTopic } from '../base/partition.ts'
import { checkMinimum, withoutUndefined } from '../base/settings.ts'
import {
  checkHandlerSettings,
  checkInteger,
  type HandlerOptions,
  handlerDefaults,
  invalid,
} from '../handlers/handler-settings.ts'
import type { Acknowledgement } from './record-lock.ts'

export interface ShareConsumerOptions extends HandlerOptions {
  /** group.id: each record goes to one member of this share group at a time. */
  readonly groupId: string
  /** The topics to work on. The consumer waits for those that do not exist yet. */
  readonly topics: readonly string[]
  /**
   * Whether the group also gets the records that were sent before it first subscribed. Without it, the group config
   * share.auto.offset.reset applies. Where that is not set, the group starts at the beginning on lograft, and at the end
   * on Apache Kafka. With this option, the consumer sets that config if it may, which only Kafka needs.
   */
  readonly from?: 'beginning' | 'end'
  /**
   * Accepts that a record is lost when it is rejected or fails its last attempt in a group without a dead-letter topic.
   * Without this option or `deadLetter`, `run` refuses such a group.
   */
  readonly discardFailed?: boolean
  /**
   * The most records that wait for a handler. A consumer acquires one record for each free handler and, when handlers
   * take less than 50 ms, as many more as they finish in that time. It releases those that no handler has started after
   * 5 s or at shutdown. On Apache Kafka, that counts as a delivery; 0 avoids it.
   */
  readonly prefetchMax?: number
  /**
   * The default of `timeoutMs` in `close`, which also applies to `client.close()` and `signal`. With Infinity, a
   * shutdown waits for each running handler up to its `handlerTimeoutMs`. That is the default in a declared queue, and
   * elsewhere it is the client's `requestTimeoutMs`.
   */
  readonly closeTimeoutMs?: number
  /** fetch.max.wait.ms */
  readonly fetchWaitMs?: number
  /** fetch.max.bytes */
  readonly fetchBytesMax?: number
  /** The largest size of a batch after decompression. */
  readonly expandedBytesMax?: number
  /**
   * Called once for each delivery, when the broker has confirmed its outcome or the acknowledgement has failed. Without
   * it, the client logs a warning for each failed record or acknowledgement.
   */
  readonly onAcknowledgement?: (acknowledgement: Acknowledgement) => void
  /** Aborting this signal closes the consumer. */
  readonly signal?: AbortSignal
}

const optional = ['from', 'closeTimeoutMs', 'deadLetter', 'onFailure', 'onAcknowledgement', 'signal'] as const
type Optional = (typeof optional)[number]

export type ShareSettings = Required<Omit<ShareConsumerOptions, Optional>> &
  Pick<ShareConsumerOptions, Optional>

const defaults = {
  ...handlerDefaults,
  discardFailed: false,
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
  prefetchMax: [0, 100_000],
  fetchWaitMs: [1, 300_000],
  fetchBytesMax: [1, 2 ** 31 - 1],
} as const

/** Whether failed records depend on the group's own dead-letter topic. */
export function needsDeadLetters({ deadLetter, discardFailed }: ShareSettings): boolean {
  return deadLetter === undefined && !discardFailed
}

/** @throws InvalidArgument naming the setting */
export function shareSettingsOf(options: ShareConsumerOptions): ShareSettings {
  const names = ['groupId', 'topics', ...Object.keys(defaults), ...optional]
  for (const [name, config] of Object.entries(groupConfigs)) {
    if (Object.hasOwn(options ?? {}, name))
      throw new InvalidArgument(
        `${name} is the same for all members of a share group: set the group config ${config}`,
      )
  }
  checkOptions('shareConsumer', options, names)
  checkTypes(defaults, options)
  const { groupId, topics, from, onAcknowledgement } = options
  if (typeof groupId !== 'string' || groupId === '') throw invalid('groupId', 'the name of a group', groupId)
  checkList('topics', topics)
  if (topics.length === 0) throw new InvalidArgument('topics must name at least one topic')
  for (const topic of topics) checkTopic(topic)
  if (from !== undefined && from !== 'beginning' && from !== 'end')
    throw invalid('from', "'beginning' or 'end'", from)
  if (options.discardFailed === true && options.deadLetter !== undefined)
    throw new InvalidArgument('discardFailed and deadLetter exclude each other')
  if (onAcknowledgement !== undefined && typeof onAcknowledgement !== 'function')
    throw invalid('onAcknowledgement', 'a function', onAcknowledgement)
  if (options.closeTimeoutMs !== undefined) {
    checkTypes({ closeTimeoutMs: 0 }, options)
    checkMinimum('closeTimeoutMs', options.closeTimeoutMs, 0)
  }
  const settings = {
    ...defaults,
    ...withoutUndefined(options),
    groupId,
    topics: [...new Set(topics)],
  }
  for (const [name, [min, max]] of Object.entries(ranges))
    checkInteger(name, settings[name as keyof typeof ranges], min, max)
  checkMinimum('expandedBytesMax', settings.expandedBytesMax, 1)
  checkHandlerSettings(settings, (topic) => topics.includes(topic))
  return settings
}
