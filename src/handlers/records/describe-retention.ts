/** DescribeRetention: reports what retention would decide for each segment, without deleting anything. */
import { Faulted, Refused } from '../../base/errors.ts'
import type { Broker } from '../../broker/broker.ts'
import { isInternalTopic } from '../../broker/partitions/internal-topics.ts'
import { compactionStatus } from '../../broker/partitions/log-cleaner.ts'
import type { Partition } from '../../broker/partitions/partition.ts'
import { decideFor } from '../../broker/partitions/retention.ts'
import { decideForTiers, listAtBoundary, tierExtentsOf } from '../../broker/partitions/tiers.ts'
import { topicConfigOf, topicSettings } from '../../config/topic-settings.ts'
import { DescribeRetention } from '../../protocol/apis/describe-retention.ts'
import type { RequestOf } from '../../protocol/notation.ts'
import { findPartition } from '../find-partition.ts'
import { handler } from '../handler.ts'
import { catchRefused, noError } from '../request-parts.ts'
import { describeRetentionAccess } from './access.ts'

type Assumed = RequestOf<typeof DescribeRetention>['settings']

export const describeRetentionHandler = handler(
  DescribeRetention,
  describeRetentionAccess,
  async (request, { broker }) => {
    const topics = request.topics.map(async ({ name, partitions }) => ({
      name,
      partitions: await Promise.all(
        partitions.map((partitionIndex) =>
          catchRefused(
            async () => ({
              ...noError,
              partitionIndex,
              ...(await describe(broker, name, partitionIndex, request.settings)),
            }),
            (error) => ({ ...error, partitionIndex }),
          ),
        ),
      ),
    }))
    return { timeMs: broker.world.clock.now(), topics: await Promise.all(topics) }
  },
)

/** @throws Refused */
async function describe(broker: Broker, topic: string, index: number, assumed: Assumed) {
  if (isInternalTopic(topic)) {
    throw new Refused(
      'INVALID_TOPIC_EXCEPTION',
      `retention does not apply to '${topic}': records are removed once an image contains their state`,
    )
  }
  const partition = findPartition(broker, topic, index)
  if (typeof partition === 'string') throw new Refused(partition)
  checkServes(partition)
  const configs = new Map(partition.topic.configs)
  for (const { name, value } of assumed) configs.set(name, topicConfigOf(name, value))
  const settings = topicSettings(broker.settings, configs)
  const nowMs = broker.world.clock.now()
  const { remoteTier } = broker
  const listed =
    remoteTier === null
      ? new Map()
      : await listAtBoundary(partition, settings, nowMs, (range) => remoteTier.readIndex(range))
  checkServes(partition)
  const tiers = tierExtentsOf(partition, settings)
  const isEnabled = broker.settings.get('log.cleaner.enable')
  const compactionOf = orRefused(() => compactionStatus(partition, settings, { nowMs, isEnabled }))
  const failingMs = remoteTier?.failingMs(partition) ?? null
  const { offset, heldBy } = broker.removalOffsets.of(partition)
  return {
    ...(settings.isCompacted ? { removalOffset: offset, removalHeldBy: heldBy } : {}),
    logStartOffset: partition.start,
    highWatermark: partition.highWatermark,
    tiers,
    isUploadFailing: failingMs !== null,
    uploadFailingMs: Math.round(failingMs ?? -1),
    segments:
      tiers === null
        ? decideFor(partition, settings, nowMs).map((one) => ({
            ...toRow(one),
            compaction: compactionOf(one.segment),
          }))
        : decideForTiers(partition, settings, nowMs, listed).map(({ tier, eviction, ...one }) => ({
            ...toRow(one),
            ...{ compaction: null, tier, eviction: eviction && { ...eviction, ...limitsOf(eviction) } },
          })),
  }
}

/** @throws Refused */
function checkServes(partition: Partition): void {
  if (partition.isBeingRestored) {
    throw new Refused(
      'INVALID_REQUEST',
      `topic '${partition.topic.name}' is being restored: if that was interrupted, run \`lograft topic restore\` again`,
    )
  }
  const refusal = partition.refusal(-1) ?? (partition.isReady ? null : 'NOT_LEADER_OR_FOLLOWER')
  if (refusal !== null) throw new Refused(refusal)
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

function toRow({ segment, rule, heldBy, expiresMs, bytesLeft }: ReturnType<typeof decideFor>[number]) {
  const { baseOffset, endOffset, bytes: sizeBytes, lastAppendMs } = segment
  return {
    ...{ baseOffset, endOffset, sizeBytes, lastAppendMs, rule, heldBy },
    maxTimestamp: orNever(segment.maxTimestamp),
    ...limitsOf({ expiresMs, bytesLeft }),
  }
}

function limitsOf({ expiresMs, bytesLeft }: { readonly expiresMs: number; readonly bytesLeft: number }) {
  return { expiresMs: orNever(expiresMs), bytesLeft: orNever(bytesLeft) }
}

const orNever = (value: number): number => (Number.isSafeInteger(value) ? value : -1)
