/** Translates the settings of the broker and of a topic into those of logs, replicas, machines and batch validation. */
import { crc32c } from '../../base/crc32c.ts'
import type { Settings } from '../../config/settings.ts'
import { type TopicSettings, topicSettings } from '../../config/topic-settings.ts'
import type { ExecutorSettings } from '../../executor/executor.ts'
import type { LogSettings, RollWindows } from '../../log/log.ts'
import type { Topic } from '../../machines/cluster/state.ts'
import type { TopicRules } from '../../records/produce-rules.ts'
import type { Compression } from '../../records/recompress.ts'
import type { ReplicaSettings } from '../../replica/replica.ts'
import type { HostSettings } from '../../replica/replica-host.ts'

/** The limit for the records of a batch after decompression, unless `max.message.bytes` is higher. */
const expandedBytesMax = 67_108_864
/** A leader is slow when its mean write time is too long in this many windows in a row. */
const slowWindows = 3
const slowWindowMs = 1000
/** A machine writes an image after at most this many bytes of changes. */
const imageEveryBytes = 4_194_304
/** How many commands of one machine may wait for their replies. */
const commandsPendingMax = 10_000

/** By the configs of a topic, which the image replaces and never changes. */
const shared = new WeakMap<Topic['configs'], { settings: Settings; revision: number; value: TopicSettings }>()

/** The settings in force for a topic, computed once for all of its partitions. */
export function sharedTopicSettings(settings: Settings, { configs, hasPromptDefault }: Topic): TopicSettings {
  const known = shared.get(configs)
  if (known?.settings === settings && known.revision === settings.revision) return known.value
  const value = topicSettings(settings, configs, hasPromptDefault)
  shared.set(configs, { settings, revision: settings.revision, value })
  return value
}

export function expandedBytesMaxOf(topic: TopicSettings): number {
  return Math.max(expandedBytesMax, topic.maxMessageBytes)
}

/**
 * @param key identifies the partition, and must be the same on all replicas so that they roll segments at the same
 *   times
 * @param diskLimit see `SpacePlan.segmentBytesMax`
 */
export function logSettings(
  topic: TopicSettings,
  settings: Settings,
  key = '',
  diskLimit = Infinity,
): LogSettings {
  const bytesMax = topic.isSegmentBytesSet ? topic.segmentBytes : Math.min(topic.segmentBytes, diskLimit)
  return {
    segmentBytesMax: topic.halvesSegments ? Math.floor(bytesMax / 2) : bytesMax,
    segmentMs: topic.segmentMs,
    rollWindows: rollWindowsOf(topic, key),
    preallocatedBytesMax: topic.flushMessages === 1 ? settings.get('lograft.preallocate.bytes.max') : 0,
    syncsEveryWrite: topic.flushMessages === 1,
    threadPoolWriteBytesMin: settings.knobs.threadPoolWriteBytesMin,
    recoveryPointBytes: settings.knobs.recoveryPointBytes,
    indexIntervalBytes: topic.indexIntervalBytes,
    indexBytesMax: topic.indexBytesMax,
    expandedBytesMax: expandedBytesMaxOf(topic),
    producerExpirationMs: settings.get('producer.id.expiration.ms'),
    producersMax: settings.get('lograft.partition.producers.max'),
  }
}

function rollWindowsOf({ rollWindowMs: lengthMs }: TopicSettings, key: string): RollWindows | undefined {
  if (lengthMs === Infinity) return undefined
  return { lengthMs, phaseMs: Math.floor((crc32c(Buffer.from(key)) / 2 ** 32) * lengthMs) }
}

export function replicaSettings(topic: TopicSettings, settings: Settings): ReplicaSettings {
  return {
    flushMessages: topic.flushMessages,
    flushMs: topic.flushMs,
    uncommittedBytesMax: settings.knobs.uncommittedBytesMax,
    minInsyncReplicas: topic.minInsyncReplicas,
  }
}

export function hostSettings(settings: Settings): HostSettings {
  const slowMs = settings.get('lograft.slow.leader.ms')
  const { tickMs, appendBytesMax, appendsInFlightMax, syncsInFlightMax } = settings.knobs
  return {
    ...(slowMs === 0 ? {} : { slowLeader: { slowMs, windowMs: slowWindowMs, windows: slowWindows } }),
    tickMs,
    votesAtStart: settings.knobs.votesAtStart === 1,
    limitsCommitNotifications: settings.get('replica.selector.class') === '',
    electionTimeoutMs: settings.get('lograft.election.timeout.ms'),
    heartbeatMs: settings.get('lograft.heartbeat.ms'),
    appendBytesMax,
    inflightAppendsMax: appendsInFlightMax,
    syncsInFlightMax,
  }
}

/** @param partitions the number of machines that divide the heap share among them */
export function executorSettings(settings: Settings, partitions = 1): ExecutorSettings {
  return {
    imageEveryChanges: settings.knobs.imageChangesMax,
    imageEveryBytes,
    commandsPendingMax,
    bytesMaxOf: (kind) => settings.heapShare(kind) / partitions,
  }
}

export function topicRules(settings: TopicSettings): TopicRules {
  return {
    maxBatchBytes: settings.maxMessageBytes,
    expandedBytesMax: expandedBytesMaxOf(settings),
    recordBytesMax: settings.maxDecompressedMessageBytes,
    timestampType: settings.messageTimestampType,
    timestampBeforeMaxMs: settings.messageTimestampBeforeMaxMs,
    timestampAfterMaxMs: settings.messageTimestampAfterMaxMs,
    compression: compressionOf(settings),
    validatesCompressed: settings.validatesCompressed,
    needsKeys: settings.isCompacted,
    needsSchemaIds: settings.validatesValueSchemas,
    retentionMs: settings.isQueue ? Infinity : settings.retentionMs,
  }
}

function compressionOf({ compressionType, compressionLevel }: TopicSettings): Compression | null {
  if (compressionType === 'producer') return null
  return { codec: compressionType === 'uncompressed' ? 'none' : compressionType, level: compressionLevel }
}
