/**
 * The settings of a consumer and their defaults. Comments give Kafka's name of a setting where there is one.
 */

import { describeValue } from '../base/describe-value.ts'
import { InvalidArgument, type Truncation } from '../base/errors.ts'
import { checkPosition, type Isolation, type Position } from '../base/offsets.ts'
import { checkOptions, checkTypes } from '../base/options.ts'
import { checkPartition, checkTopic, distinctPartitions, type TopicPartition } from '../base/partition.ts'
import { checkMinimum, withoutUndefined } from '../base/settings.ts'
import {
  checkHandlerSettings,
  type HandlerOptions,
  handlerDefaults,
  invalid,
} from '../handlers/handler-settings.ts'
import { type Assignor, kafkajsRoundRobin, range, roundRobin } from './assignors.ts'
import type { ConsumerExtension } from './extension.ts'
import type { Order } from './partition-jobs.ts'
import type { RestoredStates } from './restored-state.ts'
import { cooperativeSticky, sticky } from './sticky-assignor.ts'
import { toRe2, toRegExp } from './topic-pattern.ts'

/**
 * Called when a rebalance changes the assignment of a group member, like Java's ConsumerRebalanceListener.
 * The group waits for promises that the hooks return.
 */
export interface RebalanceHooks {
  /**
   * These partitions are new. None of their records are delivered before the hook has completed, so it may
   * call `seek`.
   */
  readonly assigned?: (partitions: readonly TopicPartition[]) => void | Promise<void>
  /**
   * These partitions are about to move to other members, and the loop has stopped processing them. Processed
   * records are committed after the hook.
   */
  readonly revoked?: (partitions: readonly TopicPartition[]) => void | Promise<void>
  /**
   * These partitions were lost, for example because the session timed out. Other members may read them
   * already. Defaults to `revoked`.
   */
  readonly lost?: (partitions: readonly TopicPartition[]) => void | Promise<void>
}

export interface ConsumerOptions extends HandlerOptions {
  /**
   * The topics to read. With `groupId`, the group shares their partitions; without it, the consumer reads all of them.
   * An added partition is noticed within `metadataMaxAgeMs`, and read from its beginning whatever `from` is. When one
   * of several topics is deleted, the consumer logs a warning and continues. When its only topic is deleted, or with
   * `stopAtEnd`, the loop throws after `topicTimeoutMs`.
   */
  readonly topics?: readonly string[]
  /**
   * Also reads the topics that match, now or later. A string must match the whole name, as in other clients; a RegExp
   * may match any part of it. With groupProtocol 'consumer' the brokers evaluate it, so it must be valid in RE2. It
   * then cannot be combined with `stopAtEnd`. Otherwise the client evaluates it every `metadataMaxAgeMs`.
   */
  readonly topicPattern?: string | RegExp
  /** Fixed partitions instead of `topics`, each optionally with its own start. */
  readonly assignments?: readonly (TopicPartition & { readonly from?: Position })[]
  /**
   * group.id: offsets are committed for this group. Without one, nothing is committed. Commits name a topic by its id,
   * so they never reach a re-created topic; for brokers before Kafka 4.2 the client compares the id just before each
   * commit.
   */
  readonly groupId?: string
  /**
   * group.protocol: with 'consumer' (KIP-848) the coordinator assigns the partitions, and a rebalance interrupts only
   * those that move. `sessionTimeoutMs`, `heartbeatIntervalMs` and `assignors` belong to 'classic'. It is an error to
   * pass an option of the other protocol. 'consumer' needs Kafka 4.0; the group configs `consumer.session.timeout.ms`
   * and `consumer.heartbeat.interval.ms` then apply. A member that is cut off stops after 45 s, or after the configured
   * session timeout if the interval is not the default and the member has DescribeConfigs on its group.
   */
  readonly groupProtocol?: 'classic' | 'consumer'
  /** group.remote.assignor: the coordinator's assignor with groupProtocol 'consumer', 'uniform' or 'range'. */
  readonly remoteAssignor?: string
  /**
   * group.instance.id: a static member keeps its partitions when it restarts within the session timeout. A second
   * member with the same id fences the first with 'classic'. With 'consumer' it fails with UNRELEASED_INSTANCE_ID until
   * the first has closed or its session has ended.
   */
  readonly groupInstanceId?: string
  /**
   * Where to start: 'beginning', 'end', an offset or `{ timestamp }`. Defaults to 'beginning' with a `groupId`, and to
   * 'end' without one. A group applies it to each named topic that exists when the member starts, and in which the
   * group has never had an offset. Added partitions, re-created topics and new matches of `topicPattern` are read from
   * their beginning. Apache Kafka forgets a deleted topic's offsets, so there `from` applies again if the topic is
   * re-created while the group is stopped. A start other than 'beginning' is committed before the partition's first
   * record is delivered, even without `autoCommit`.
   */
  readonly from?: Position
  /**
   * auto.offset.reset: where to continue when a position is outside the log, or when the topic was deleted and created
   * again. 'none' makes it an error; a timestamp stands for the first record with it or a later one (KIP-1106).
   * By default the consumer logs a warning and reads every record that remains. Only a position beyond the end follows
   * `from`, and is an error if that is an offset or a timestamp. Records that were already fetched are delivered
   * first, unless an unclean election has removed them. If the address leads to a different cluster, such as a standby,
   * a group continues at its committed offset there, unless this option is set to 'none'.
   */
  readonly offsetReset?: 'earliest' | 'latest' | 'none' | { readonly timestamp: number }
  /**
   * isolation.level: 'read_committed' skips the records of aborted transactions, and waits for open ones.
   * 'read_uncommitted' delivers both.
   */
  readonly isolation?: Isolation
  /**
   * client.rack: reads from an in-sync replica with this broker.rack, if the brokers have a replica selector. The
   * consumer asks the leader again after `metadataMaxAgeMs`, a seek or a change of leader. When that replica fails, it
   * reads from the leader for 5 s, and twice as long after each further failure, up to `metadataMaxAgeMs`.
   */
  readonly rack?: string
  /**
   * Which records `run` handles one after the other: all of a partition ('partition'), or those of a partition that
   * have the same key ('key'). With 'key', records without a key have no order.
   */
  readonly order?: Order
  /**
   * Ends the loop when every partition has been read to the end that it had at first. Use this instead of comparing
   * offsets with `highWatermark`, because the last offsets may belong to markers, or to aborted or compacted records.
   * With 'read_committed' it waits for the transactions that were open then, and logs that. If one still holds up a partition
   * after a minute, the loop throws OPEN_TRANSACTION, once it has read the other partitions.
   */
  readonly stopAtEnd?: boolean
  /** enable.auto.commit: commit processed records periodically. On by default with `groupId`. */
  readonly autoCommit?: boolean
  /** auto.commit.interval.ms */
  readonly autoCommitIntervalMs?: number
  /** fetch.min.bytes */
  readonly fetchBytesMin?: number
  /** fetch.max.wait.ms */
  readonly fetchWaitMs?: number
  /** fetch.max.bytes */
  readonly fetchBytesMax?: number
  /** max.partition.fetch.bytes */
  readonly partitionBytesMax?: number
  /**
   * The size of fetched records that are not delivered yet, over all partitions. When backlogs have filled it for a
   * second, a partition without records in memory may still fetch its share, or one batch. With `run`, a partition runs
   * ahead of its oldest unfinished record by at most its share, at about 450 bytes per record plus the content, and
   * until 1,000 of its records wait for a retry or a dead letter.
   */
  readonly prefetchBytesMax?: number
  /** The largest size of a batch after decompression. */
  readonly expandedBytesMax?: number
  /** max.poll.records: the number of records in a batch of `batches()`. */
  readonly batchRecordsMax?: number
  /** session.timeout.ms */
  readonly sessionTimeoutMs?: number
  /** heartbeat.interval.ms */
  readonly heartbeatIntervalMs?: number
  /**
   * max.poll.interval.ms: a consumer whose loop has not asked for a record for this time leaves its group, so that
   * others read its partitions. It joins again when the loop continues (KIP-62).
   */
  readonly maxPollIntervalMs?: number
  /** How long a rebalance waits for the loop's current records, or for handlers. Defaults to `maxPollIntervalMs`. */
  readonly rebalanceTimeoutMs?: number
  /**
   * partition.assignment.strategy, in order of preference. All members of a group must have one in common: 'range' and
   * 'roundrobin' exist in most clients, 'cooperative-sticky' in Java and librdkafka, and 'RoundRobinAssigner' in
   * kafkajs. If all are cooperative, a member keeps reading its remaining partitions during a rebalance.
   */
  readonly assignors?: readonly AssignorName[]
  /** `RebalanceHooks`, which are called when partitions are assigned, revoked or lost. */
  readonly rebalance?: RebalanceHooks
  /**
   * Called when records that were read are no longer in the log after an unclean leader election, before
   * `offsetReset` applies. It is not awaited: a position that it sets with `seek` before it returns is kept.
   */
  readonly onTruncated?: (truncation: Truncation) => void
  /** Aborting this signal closes the consumer and ends its loop, within `requestTimeoutMs`. */
  readonly signal?: AbortSignal
}

type Nullable = 'groupId' | 'groupInstanceId' | 'remoteAssignor' | 'topicPattern' | 'assignments'
type Hooks = 'rebalance' | 'onTruncated' | 'signal' | 'deadLetter' | 'onFailure'

export interface ConsumerSettings
  extends Required<Omit<ConsumerOptions, Nullable | Hooks>>,
    Pick<ConsumerOptions, Hooks> {
  readonly groupId: string | null
  readonly groupInstanceId: string | null
  readonly remoteAssignor: string | null
  /** In RE2 syntax. */
  readonly topicPattern: string | null
  readonly assignments: ConsumerOptions['assignments'] | null
  /** False when `offsetReset` is derived from `from`. It then applies only beyond the end of the log. */
  readonly hasOffsetReset: boolean
  /** For the consumers of `client.snapshots`. */
  readonly restored?: RestoredStates | undefined
  readonly extension?: ConsumerExtension | undefined
}

/** @throws InvalidArgument naming the setting */
export function consumerSettingsOf(
  options: ConsumerOptions,
  extension?: ConsumerExtension,
): ConsumerSettings {
  const defaults = {
    ...handlerDefaults,
    handlerTimeoutMs: options?.maxPollIntervalMs ?? 300_000,
    order: 'partition' as const,
    groupId: null,
    groupInstanceId: null,
    groupProtocol: 'classic' as const,
    remoteAssignor: null,
    isolation: 'read_committed' as const,
    rack: '',
    stopAtEnd: false,
    autoCommit: options?.groupId !== undefined,
    autoCommitIntervalMs: 5_000,
    fetchBytesMin: 1,
    fetchWaitMs: 500,
    fetchBytesMax: 16 * 1024 * 1024,
    partitionBytesMax: 1024 * 1024,
    prefetchBytesMax: 32 * 1024 * 1024,
    expandedBytesMax: 128 * 1024 * 1024,
    batchRecordsMax: 500,
    sessionTimeoutMs: 45_000,
    heartbeatIntervalMs: 3_000,
    maxPollIntervalMs: 300_000,
    rebalanceTimeoutMs: options?.maxPollIntervalMs ?? 300_000,
    assignors: ['range', 'roundrobin', 'RoundRobinAssigner'] as const,
  }
  checkOptions('consumer', options, [...Object.keys(defaults), ...otherOptions])
  checkTypes(defaults, options)
  checkGroupProtocol(options)
  const { groupId, topics = [], assignments, rebalance = {} } = options
  const { from = groupId == null ? 'end' : 'beginning' } = options
  for (const [name, list] of Object.entries({ topics, assignments: assignments ?? [] })) {
    if (!Array.isArray(list)) throw new InvalidArgument(`${name} must be a list, not ${describeValue(list)}`)
  }
  for (const topic of topics) checkTopic(topic)
  for (const item of assignments ?? []) checkOptions('assignments', item, ['topic', 'partition', 'from'])
  checkOptions('rebalance', rebalance, ['assigned', 'revoked', 'lost'])
  const settings: ConsumerSettings = {
    offsetReset: from === 'beginning' ? 'earliest' : from === 'end' ? 'latest' : 'none',
    ...defaults,
    ...withoutUndefined(options),
    from,
    topics: [...new Set(topics)],
    topicPattern: options.topicPattern === undefined ? null : toRe2(options.topicPattern),
    assignments: assignments === undefined ? null : distinctPartitions(assignments),
    hasOffsetReset: options.offsetReset !== undefined,
    extension,
  }
  if (!['read_committed', 'read_uncommitted'].includes(settings.isolation)) {
    const given = describeValue(settings.isolation)
    throw new InvalidArgument(`isolation must be 'read_committed' or 'read_uncommitted', not ${given}`)
  }
  const hasTopics = settings.topics.length > 0 || settings.topicPattern !== null || extension !== undefined
  if (hasTopics === (settings.assignments !== null)) {
    throw new InvalidArgument('a consumer needs topics or assignments, and not both')
  }
  if (settings.groupId === '') throw new InvalidArgument('groupId must not be empty')
  if (settings.autoCommit && settings.groupId === null)
    throw new InvalidArgument('autoCommit needs a groupId')
  for (const name of settings.assignors) {
    if (assignorNamed(name) === undefined) throw new InvalidArgument(`assignors: there is no '${name}'`)
  }
  if (settings.assignors.length === 0) throw new InvalidArgument('assignors must name at least one')
  checkPosition('from', settings.from)
  if (typeof settings.offsetReset === 'object') checkPosition('offsetReset', settings.offsetReset)
  else if (!['earliest', 'latest', 'none'].includes(settings.offsetReset))
    throw new InvalidArgument(
      `offsetReset must be 'earliest', 'latest', 'none' or { timestamp }, not ${describeValue(settings.offsetReset)}`,
    )
  for (const { partition, from } of settings.assignments ?? []) {
    checkPartition(partition)
    if (from !== undefined) checkPosition('from', from)
  }
  for (const name of counts) checkMinimum(name, settings[name], 1)
  for (const name of durations) checkMinimum(name, settings[name], 0)
  if (!['partition', 'key'].includes(settings.order))
    throw invalid('order', "'partition' or 'key'", settings.order)
  checkHandlerSettings(settings, (topic) => isSubscribed(settings, topic))
  return settings
}

export function fromOf({ from, extension }: ConsumerSettings, topic: string): Position {
  return extension?.fromOf?.(topic) ?? from
}

export function isSubscribed(
  { topics, assignments, topicPattern }: ConsumerSettings,
  topic: string,
): boolean {
  if (topics.includes(topic) || assignments?.some((assigned) => assigned.topic === topic) === true)
    return true
  return topicPattern !== null && toRegExp(topicPattern)?.test(topic) === true
}

/** The options that a loop cannot honour. */
export const runOptions = [
  'concurrency',
  'order',
  'retryDelayMs',
  'deadLetter',
  'handlerTimeoutMs',
  'onFailure',
] as const

const otherOptions = [
  'topics',
  'topicPattern',
  'assignments',
  'from',
  'offsetReset',
  'rebalance',
  'onTruncated',
  'deadLetter',
  'onFailure',
  'signal',
]

const counts = [
  'fetchBytesMax',
  'partitionBytesMax',
  'prefetchBytesMax',
  'expandedBytesMax',
  'batchRecordsMax',
  'autoCommitIntervalMs',
  'sessionTimeoutMs',
  'heartbeatIntervalMs',
  'maxPollIntervalMs',
] as const
const durations = ['fetchBytesMin', 'fetchWaitMs', 'rebalanceTimeoutMs'] as const

const knownAssignors: readonly Assignor[] = [range, roundRobin, kafkajsRoundRobin, sticky, cooperativeSticky]

export type AssignorName = 'range' | 'roundrobin' | 'RoundRobinAssigner' | 'sticky' | 'cooperative-sticky'

export function assignorNamed(name: string): Assignor | undefined {
  return knownAssignors.find((assignor) => assignor.name === name)
}

/** What replaces each option of the classic protocol. */
const classicOptions = {
  sessionTimeoutMs: 'set the group config consumer.session.timeout.ms',
  heartbeatIntervalMs: 'set the group config consumer.heartbeat.interval.ms',
  assignors: 'the coordinator assigns the partitions, so use remoteAssignor',
} as const

/** @throws InvalidArgument naming an option that the protocol would ignore */
function checkGroupProtocol(options: ConsumerOptions): void {
  const { groupProtocol = 'classic', remoteAssignor, topicPattern } = options
  if (groupProtocol === 'classic') {
    if (remoteAssignor !== undefined)
      throw new InvalidArgument("remoteAssignor needs groupProtocol: 'consumer'")
    if (topicPattern !== undefined && toRegExp(toRe2(topicPattern)) === null)
      throw new InvalidArgument(
        `topicPattern is not a valid regular expression: ${describeValue(topicPattern)}`,
      )
    return
  }
  if (groupProtocol !== 'consumer') {
    const given = describeValue(groupProtocol)
    const hint = groupProtocol === 'share' ? '; for a share group, use client.shareConsumer()' : ''
    throw new InvalidArgument(`groupProtocol must be 'classic' or 'consumer', not ${given}${hint}`)
  }
  if (options.groupId === undefined || options.assignments !== undefined)
    throw new InvalidArgument("groupProtocol 'consumer' needs a groupId, and topics or topicPattern")
  for (const [name, instead] of Object.entries(classicOptions)) {
    if (options[name as keyof typeof classicOptions] !== undefined)
      throw new InvalidArgument(`${name} does not apply to groupProtocol 'consumer': ${instead}`)
  }
  if (remoteAssignor !== undefined && (typeof remoteAssignor !== 'string' || remoteAssignor === ''))
    throw new InvalidArgument(
      `remoteAssignor must be a name such as 'range', not ${describeValue(remoteAssignor)}`,
    )
  if (options.stopAtEnd === true && topicPattern !== undefined)
    throw new InvalidArgument(
      "stopAtEnd cannot be used with topicPattern and groupProtocol 'consumer': brokers resolve it in the background",
    )
}
