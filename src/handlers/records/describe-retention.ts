/** DescribeRetention: reports what retention would decide for each segment, without deleting anything. */
import { Faulted, Refused } from '../../base/errors.ts'
import type { Broker } from '../../broker/broker.ts'
import { isInternalTopic } from '../../broker/partitions/internal-topics.ts'
import { compactionStatus } from '../../broker/partitions/log-cleaner.ts'
import type { Partition } from '../../broker/partitions/partition.ts'
import {
  holdAtExpiryOf,
  holdOf,
  oldestAgeMsOf,
  overdueMsOf,
  type RetentionPlan,
} from '../../broker/retention/outlook.ts'
import {
  type DecideRetention,
  decideForTiers,
  listAtBoundary,
  segmentsOf,
  tierExtentsOf,
} from '../../broker/retention/tiers.ts'
import { checkTieredConfigs, isTiered } from '../../config/tiered-configs.ts'
import {
  checkTopicConfigs,
  type TopicSettings,
  topicConfigOf,
  topicSettings,
} from '../../config/topic-settings.ts'
import { checkTiering } from '../../machines/cluster/tiered-topics.ts'
import { DescribeRetention } from '../../protocol/apis/describe-retention.ts'
import type { RequestOf } from '../../protocol/notation.ts'
import { findPartition } from '../find-partition.ts'
import { handler } from '../handler.ts'
import { catchRefused, checkRepeatedPartitions, noError } from '../request-parts.ts'
import { describeRetentionAccess } from './access.ts'

type Assumed = RequestOf<typeof DescribeRetention>['settings']

/** Converts the times of a partition, which follow the clocks of its replicas, to those of a response. */
interface ResponseTimes {
  of(ms: number): number
  /** When a segment that expires at `ms` is deleted, which may wait for a periodic check; -1: never. */
  ofDeletion(ms: number): number
}

export const describeRetentionHandler = handler(
  DescribeRetention,
  describeRetentionAccess,
  async (request, { broker }) => {
    checkRepeatedPartitions(request.topics.map(({ name, partitions }) => [name, partitions]))
    const timeMs = Math.round(broker.world.clock.now())
    const topics = request.topics.map(async ({ name, partitions }) => ({
      name,
      partitions: await Promise.all(
        partitions.map((partitionIndex) =>
          catchRefused(
            async () => ({
              ...noError,
              partitionIndex,
              ...(await describe(broker, name, partitionIndex, request.settings, timeMs)),
            }),
            (error) => ({ ...error, partitionIndex }),
          ),
        ),
      ),
    }))
    return { timeMs, topics: await Promise.all(topics) }
  },
)

/** @param timeMs the present in the response, to which the partition's own time is converted @throws Refused */
async function describe(broker: Broker, topic: string, index: number, assumed: Assumed, timeMs: number) {
  if (isInternalTopic(topic)) {
    throw new Refused(
      'INVALID_TOPIC_EXCEPTION',
      `retention does not apply to '${topic}': records are removed once an image contains their state`,
    )
  }
  const partition = findPartition(broker, topic, index)
  if (typeof partition === 'string') throw new Refused(partition)
  const configs = new Map(partition.topic.configs)
  for (const { name, value } of assumed) configs.set(name, topicConfigOf(name, value))
  const settings = topicSettings(broker.settings, configs, partition.topic.hasPromptDefault)
  checkServes(partition, settings)
  const { remoteTier, retention } = broker
  const decide: DecideRetention = (segments) => retention.decide(partition, settings, segments)
  const listed =
    remoteTier === null
      ? new Map()
      : await listAtBoundary(partition, decide, (range) => remoteTier.readIndex(range))
  checkServes(partition, settings)
  const plan = decide(segmentsOf(partition, listed))
  const { nowMs } = plan
  const times: ResponseTimes = {
    of: (ms) => Math.round(timeMs + ms - nowMs),
    ofDeletion(ms) {
      const delayMs = Math.max(0, ms - nowMs)
      return orNever(
        Math.round(timeMs + (settings.actsAtDeadlines ? delayMs : retention.untilSweepMs(delayMs))),
      )
    },
  }
  const tiers = tierExtentsOf(partition, settings)
  const isEnabled = broker.settings.get('log.cleaner.enable')
  const time = retention.timeOf(partition)
  const compactionOf = orRefused(() => compactionStatus(partition, settings, { time, isEnabled }))
  const failingMs = remoteTier?.failingMs(partition) ?? null
  const { offset, heldBy } = broker.removalOffsets.of(partition)
  return {
    ...(settings.isCompacted ? { removalOffset: offset, removalHeldBy: heldBy } : {}),
    logStartOffset: partition.start,
    highWatermark: partition.highWatermark,
    tiers,
    isUploadFailing: failingMs !== null,
    uploadFailingMs: Math.round(failingMs ?? -1),
    outlook: outlookOf(plan, settings, times, retention.isSpared(partition)),
    settingsRefusal:
      assumed.length === 0 ? null : settingsRefusalOf(broker, partition.topic.configs, configs),
    segments:
      tiers === null
        ? plan.decisions.map((one) => ({ ...toRow(one, plan, times), compaction: compactionOf(one.segment) }))
        : decideForTiers(partition, settings, plan).map(({ tier, eviction, ...one }) => ({
            ...toRow(one, plan, times),
            compaction: null,
            tier,
            eviction: eviction && {
              ...eviction,
              expiresMs: orNever(times.of(eviction.expiresMs)),
              bytesLeft: orNever(eviction.bytesLeft),
            },
          })),
  }
}

function outlookOf(plan: RetentionPlan, settings: TopicSettings, times: ResponseTimes, isSpared: boolean) {
  const {
    nowMs,
    decisions: [first],
  } = plan
  const ageMs = oldestAgeMsOf(plan)
  const isOpen = first === undefined || ageMs === null || first.heldBy !== null
  const isDue = !isOpen && first.rule !== null
  const delay = !settings.actsAtDeadlines ? 'check interval' : isSpared ? 'listed offset' : null
  return {
    oldestAppendMs: ageMs === null ? -1 : times.of(nowMs - ageMs),
    nextDeletionMs: isOpen ? -1 : times.ofDeletion(isDue ? nowMs : first.expiresMs),
    heldBy: holdOf(plan) ?? (isDue ? delay : null),
    overdueMs: Math.round(overdueMsOf(plan)),
    isPrompt: settings.hasPromptRetention,
  }
}

/** Returns why a change of a topic's configs would be rejected; null if the new configs are valid. */
function settingsRefusalOf(
  broker: Broker,
  before: ReadonlyMap<string, string>,
  after: ReadonlyMap<string, string>,
): string | null {
  try {
    checkTopicConfigs(after)
    checkTiering(broker.image, before, after)
    if (isTiered(after)) checkTieredConfigs(broker.settings, before, after)
    return null
  } catch (error) {
    if (error instanceof Refused) return error.detail
    throw error
  }
}

/**
 * Checks that this broker can describe the partition's retention.
 * @param settings the topic's configs, with any changes that the request wants to preview
 * @throws Refused if `settings` say that the topic is being restored, or if the replica has failed or is not serving
 */
function checkServes(partition: Partition, settings: TopicSettings): void {
  if (settings.restoreSource !== null) {
    throw new Refused(
      'INVALID_REQUEST',
      `topic '${partition.topic.name}' is being restored: if that was interrupted, run \`lograft topic restore\` again`,
    )
  }
  const { replica, isClosed } = partition
  if (replica.fault !== null) throw new Refused('KAFKA_STORAGE_ERROR')
  if (isClosed || !replica.isServing) throw new Refused('NOT_LEADER_OR_FOLLOWER')
}

/** @throws Refused KAFKA_STORAGE_ERROR for a fault */
function orRefused<Result>(read: () => Result): Result {
  try {
    return read()
  } catch (error) {
    if (!(error instanceof Faulted)) throw error
    throw new Refused('KAFKA_STORAGE_ERROR', error.message)
  }
}

function toRow(
  { segment, rule, heldBy, expiresMs, bytesLeft }: RetentionPlan['decisions'][number],
  plan: RetentionPlan,
  times: ResponseTimes,
) {
  const { baseOffset, endOffset, bytes: sizeBytes } = segment
  return {
    ...{ baseOffset, endOffset, sizeBytes, rule, heldBy },
    holdAtExpiry: holdAtExpiryOf(plan, segment),
    firstAppendMs: times.of(segment.firstAppendMs),
    lastAppendMs: times.of(segment.lastAppendMs),
    maxTimestamp: orNever(segment.maxTimestamp),
    expiresMs: times.ofDeletion(expiresMs),
    bytesLeft: orNever(bytesLeft),
  }
}

const orNever = (value: number): number => (Number.isSafeInteger(value) ? value : -1)
