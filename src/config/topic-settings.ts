/** The settings of a topic: its own configs, and the broker's defaults for the others. */

import { isLimitedSnapshotPolicy, isRetentionLimit } from '../base/cleanup-policy.ts'
import { Refused } from '../base/errors.ts'
import { graceMsOf, rollWindowMsOf, segmentBytesOf } from './retention-schedule.ts'
import { type Row, unlimited } from './row.ts'
import type { Settings } from './settings.ts'
import { type SettingName, type SettingValue, table, topicSettingDefaults } from './table.ts'
import { recordBytesUnlimited, sameAsTotal } from './topic-table.ts'
import { canonicalText, invalidSetting, listItems, parse } from './values.ts'

/** The settings in force for one topic. Sizes are in bytes, times in ms; Infinity is Kafka's "no limit". */
export interface TopicSettings {
  readonly cleanupPolicy: string
  /** Whether `cleanup.policy` contains compact. */
  readonly isCompacted: boolean
  /** Whether `cleanup.policy` contains snapshot. */
  readonly keepsSnapshots: boolean
  readonly deleteRetentionMs: number
  readonly minCleanableDirtyRatio: number
  readonly minCompactionLagMs: number
  readonly maxCompactionLagMs: number
  readonly compressionType: 'producer' | 'uncompressed' | 'gzip' | 'snappy' | 'lz4' | 'zstd'
  /** undefined: the codec's default. */
  readonly compressionLevel: number | undefined
  readonly flushMessages: number
  readonly flushMs: number
  readonly indexIntervalBytes: number
  readonly indexBytesMax: number
  readonly maxMessageBytes: number
  /** For each record of a compressed batch. */
  readonly maxDecompressedMessageBytes: number
  readonly messageTimestampType: 'CreateTime' | 'LogAppendTime'
  readonly messageTimestampBeforeMaxMs: number
  readonly messageTimestampAfterMaxMs: number
  readonly minInsyncReplicas: number
  /** Infinity also for a `cleanup.policy` without delete. */
  readonly retentionBytes: number
  readonly retentionMs: number
  /** `lograft.queue`: retention spares the unfinished jobs of the share group with the topic's name. */
  readonly isQueue: boolean
  /** `lograft.dead.letters.keep`: retention spares the records that have no replay mark. */
  readonly keepsDeadLetters: boolean
  /** `lograft.retention.prompt`. */
  readonly hasPromptRetention: boolean
  /** Whether retention acts at each deadline, instead of every `log.retention.check.interval.ms`. */
  readonly actsAtDeadlines: boolean
  /** The time that a segment may span for prompt retention; Infinity if only `segmentMs` limits it. */
  readonly rollWindowMs: number
  /** 'read-only': what is uploaded stays readable, and nothing more is uploaded. */
  readonly remoteStorage: 'off' | 'on' | 'read-only'
  /** Limits the uploaded segments that stay on the disk, whatever `cleanup.policy` is. Infinity without tiering. */
  readonly localRetentionBytes: number
  readonly localRetentionMs: number
  /** 'CLUSTER ID/TOPIC ID' while the topic is being restored from the object store, else null. */
  readonly restoreSource: string | null
  readonly segmentBytes: number
  /** Whether the segment size is configured explicitly. If not, the broker limits it, so that a full disk can be freed. */
  readonly isSegmentBytesSet: boolean
  /**
   * Whether segments roll at half of their size limit. A partition may exceed `retentionBytes` by that limit, so the
   * other half is left for the records that arrive during a notice period (broker/retention/listed-offsets.ts).
   */
  readonly halvesSegments: boolean
  /**
   * The time after which a new segment begins. In a compacted topic it is capped at `maxCompactionLagMs`, because only
   * closed segments can be compacted.
   */
  readonly segmentMs: number
  readonly snapshotsKept: number
  /** How long a new snapshot deletes nothing. */
  readonly snapshotUndoMs: number
  /** How long an unused version of a snapshot's name holds the log. */
  readonly snapshotRollbackMs: number
  readonly validatesCompressed: boolean
  readonly validatesValueSchemas: boolean
  /** Groups whose committed offsets keep the log start offset from advancing. */
  readonly snapshotPinGroups: readonly string[]
}

/**
 * Checks one config of a topic and returns it as it is stored and described.
 * @throws Refused INVALID_CONFIG with the name of the setting
 */
export function topicConfigOf(name: string, value: string | null): string {
  const broker = topicSettingDefaults.get(name)
  if (broker === undefined)
    throw new Refused('INVALID_CONFIG', `setting '${name}' is not a supported topic config`)
  if (value === null) throw new Refused('INVALID_CONFIG', `setting '${name}' needs a value`)
  const row: Row<unknown> = table[broker]
  const text = canonicalText(name, row, value)
  if (row.topicMin !== undefined && Number(text) < row.topicMin)
    throw invalidSetting(name, `must be at least ${row.topicMin}, not ${text}`)
  return text
}

/**
 * Checks that the configs of one topic are consistent with each other. @throws Refused INVALID_CONFIG
 * @source org.apache.kafka.storage.internals.log.LogConfig#validateTopicLogConfigValues
 */
export function checkTopicConfigs(configs: ReadonlyMap<string, string>): void {
  const policy = configs.get('cleanup.policy') ?? 'delete'
  if (configs.get('lograft.queue') === 'true' && policy !== 'delete')
    throw invalidSetting(
      'cleanup.policy',
      `must be delete in a queue (lograft.queue), not '${policy}': only that policy spares unfinished jobs and frees the space of finished ones. ` +
        'To end the queue, also set lograft.queue=false',
    )
  const [min, max] = [configs.get('min.compaction.lag.ms'), configs.get('max.compaction.lag.ms')]
  if (min === undefined || max === undefined || Number(min) <= Number(max)) return
  throw new Refused(
    'INVALID_CONFIG',
    `min.compaction.lag.ms, ${min}, is larger than max.compaction.lag.ms, ${max}`,
  )
}

/** The stored configs that this release cannot apply because a different one has accepted them, with the reasons. */
export function unusableConfigs(configs: ReadonlyMap<string, string>): Map<string, string> {
  const reasons = new Map<string, string>()
  for (const [name, text] of configs) {
    const broker = topicSettingDefaults.get(name)
    try {
      if (broker !== undefined) parse(name, table[broker], text)
    } catch (error) {
      if (!(error instanceof Refused)) throw error
      reasons.set(name, error.detail)
    }
  }
  return reasons
}

/** The default that the topic's cleanup policy gives a config in place of the broker's; undefined for none. */
export function defaultByPolicy(configs: ReadonlyMap<string, string>, name: string): string | undefined {
  return isRetentionLimit(name) && isLimitedSnapshotPolicy(configs.get('cleanup.policy')) ? '-1' : undefined
}

/**
 * Never fails. The broker's default replaces an unusable config, and the topic then has no cleanup policy, because
 * that default might remove records that the config was meant to keep.
 * @param hasPromptDefault the topic's default of `lograft.retention.prompt`
 */
export function topicSettings(
  settings: Settings,
  configs: ReadonlyMap<string, string>,
  hasPromptDefault = false,
): TopicSettings {
  const unusable = unusableConfigs(configs)
  const value = <N extends SettingName>(broker: N): SettingValue<N> => {
    const row = table[broker] as Row<unknown>
    const own =
      row.topic === undefined || unusable.has(row.topic)
        ? undefined
        : (configs.get(row.topic) ?? defaultByPolicy(configs, row.topic))
    return (
      own === undefined ? settings.get(broker) : parse(row.topic ?? broker, row, own)
    ) as SettingValue<N>
  }
  const isSet = (broker: SettingName): boolean =>
    settings.describe(broker).source !== 'default' || configs.has((table[broker] as Row<unknown>).topic ?? '')
  const limit = (n: number) => (n === unlimited ? Number.POSITIVE_INFINITY : n)
  const isTiered = value('remote.storage.enable')
  const isQueue = value('lograft.queue')
  const keep = value('lograft.dead.letters.keep')
  const keepsDeadLetters =
    keep === 'auto' ? configs.get('errors.deadletterqueue.group.enable') === 'true' : keep === 'true'
  // A tiered topic or a queue is never compacted, even if the default that it inherits has changed since it was checked.
  const policies = listItems(unusable.size > 0 ? '' : value('log.cleanup.policy')).filter(
    (policy) => !(isTiered || isQueue) || policy !== 'compact',
  )
  const isCompacted = policies.includes('compact')
  const retention = (n: number) =>
    n < 0 || !policies.includes('delete') ? Number.POSITIVE_INFINITY : limit(n)
  const localRetention = (local: number, total: number) => {
    const n = local === sameAsTotal ? total : local
    return n < 0 || !isTiered ? Number.POSITIVE_INFINITY : limit(n)
  }
  const compressionType = value('compression.type') as TopicSettings['compressionType']
  const gzipLevel = value('compression.gzip.level')
  const levels: Partial<Record<string, number | undefined>> = {
    gzip: gzipLevel < 0 ? undefined : gzipLevel,
    zstd: value('compression.zstd.level'),
  }
  const recordBytesMax = value('max.decompressed.message.bytes')
  const maxCompactionLagMs = limit(value('log.cleaner.max.compaction.lag.ms'))
  const retentionBytes = retention(value('log.retention.bytes'))
  const retentionMs = retention(value('log.retention.ms'))
  const isPrompt = isSet('lograft.retention.prompt') ? value('lograft.retention.prompt') : hasPromptDefault
  const isDerived = (broker: SettingName): boolean => isPrompt && !isSet(broker)
  const [rollMs, rollWindowMs] = [limit(value('log.roll.ms')), rollWindowMsOf(retentionMs)]
  // Such a segment.ms keeps retention on time, but would leave no part of the grace for the notice period.
  const takesNotice = isPrompt && rollMs > rollWindowMs && rollMs <= graceMsOf(retentionMs)
  return {
    cleanupPolicy: policies.join(','),
    isCompacted,
    keepsSnapshots: policies.includes('snapshot'),
    compressionType,
    compressionLevel: levels[compressionType],
    deleteRetentionMs: limit(value('log.cleaner.delete.retention.ms')),
    minCleanableDirtyRatio: value('log.cleaner.min.cleanable.ratio'),
    minCompactionLagMs: limit(value('log.cleaner.min.compaction.lag.ms')),
    maxCompactionLagMs,
    flushMessages: limit(value('log.flush.interval.messages')),
    flushMs: limit(value('log.flush.interval.ms')),
    indexIntervalBytes: value('log.index.interval.bytes'),
    indexBytesMax: value('log.index.size.max.bytes'),
    maxMessageBytes: value('message.max.bytes'),
    maxDecompressedMessageBytes: recordBytesMax === recordBytesUnlimited ? Infinity : recordBytesMax,
    messageTimestampType:
      value('log.message.timestamp.type') === 'LogAppendTime' ? 'LogAppendTime' : 'CreateTime',
    messageTimestampBeforeMaxMs: limit(value('log.message.timestamp.before.max.ms')),
    messageTimestampAfterMaxMs: limit(value('log.message.timestamp.after.max.ms')),
    minInsyncReplicas: value('min.insync.replicas'),
    retentionBytes,
    retentionMs,
    isQueue,
    // Workers finish the records of a queue, so nobody marks them.
    keepsDeadLetters: keepsDeadLetters && !isQueue,
    hasPromptRetention: isPrompt,
    actsAtDeadlines: isDerived('log.retention.check.interval.ms'),
    rollWindowMs: isDerived('log.roll.ms') || takesNotice ? rollWindowMs : Infinity,
    remoteStorage: !isTiered ? 'off' : value('remote.log.copy.disable') ? 'read-only' : 'on',
    localRetentionBytes: localRetention(value('log.local.retention.bytes'), value('log.retention.bytes')),
    localRetentionMs: localRetention(value('log.local.retention.ms'), value('log.retention.ms')),
    restoreSource: (isTiered && value('lograft.restore.source')) || null,
    segmentBytes: Math.min(
      value('log.segment.bytes'),
      isDerived('log.segment.bytes') ? segmentBytesOf(retentionBytes) : Infinity,
    ),
    isSegmentBytesSet: isSet('log.segment.bytes'),
    halvesSegments: isDerived('log.segment.bytes') && retentionBytes < Infinity,
    segmentMs: Math.min(rollMs, isCompacted ? maxCompactionLagMs : Infinity),
    snapshotsKept: value('lograft.snapshot.keep'),
    snapshotRollbackMs: limit(value('lograft.snapshot.rollback.ms')),
    snapshotUndoMs: limit(value('lograft.snapshot.undo.ms')),
    validatesCompressed: value('lograft.validate.compressed'),
    validatesValueSchemas: value('lograft.value.schema.validation'),
    snapshotPinGroups: listItems(value('lograft.snapshot.pin.groups')),
  }
}
