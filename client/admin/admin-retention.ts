/** What retention does with the segments of a topic. Brokers of lograft support this, others do not. */
import { DescribeRetention } from '../../src/protocol/apis/describe-retention.ts'
import { checkOptions } from '../base/options.ts'
import type { TopicPartition } from '../base/partition.ts'
import type { Cluster } from '../connection/cluster.ts'
import { plainConfigs, type WithConfigValues } from './admin-configs.ts'
import { retryFailedPartitions } from './item-results.ts'

export interface SegmentRetention {
  readonly baseOffset: number
  /** Exclusive. */
  readonly endOffset: number
  readonly bytes: number
  /** The time since the broker's last append to the segment, to which retention.ms applies. */
  readonly ageMs: number
  /** The time since the first append, as far as it is known. */
  readonly oldestAgeMs?: number
  /** The largest timestamp of its records. Absent without one. */
  readonly maxTimestamp?: number
  /** The setting whose limit the segment exceeds, such as 'retention.ms'; null while it exceeds none. */
  readonly rule: string | null
  /** Why it stays although it exceeds a limit, such as 'high watermark'; null when the next check removes it. */
  readonly heldBy: string | null
  /**
   * What will block the segment's deletion once retention is due, such as 'unfinished jobs'. Absent if nothing will.
   */
  readonly holdAtExpiry?: string
  /** How long until retention.ms removes it, if nothing is appended to it; null: never. */
  readonly expiresInMs: number | null
  /** The bytes that can be appended before retention.bytes removes the segment; null: it never does. */
  readonly bytesLeft: number | null
  /**
   * In a topic with cleanup.policy=compact: 'compacted', 'due' for the next round, or what the segment waits for,
   * such as 'min.cleanable.dirty.ratio'; else null.
   */
  readonly compaction: string | null
  /**
   * Where it is stored; absent without tiered storage. A 'remote' entry is a range of offsets that may stand for many
   * objects. Its age and limits are those of its newest records.
   */
  readonly tier?: 'remote' | 'both' | 'local'
  /** When it leaves the disk, by local.retention.ms and .bytes; absent for 'remote' and without tiered storage. */
  readonly eviction?: SegmentEviction
}

/** As in `SegmentRetention`. `heldBy` is 'upload' while the object store lacks the segment. */
export type SegmentEviction = Pick<SegmentRetention, 'rule' | 'heldBy' | 'expiresInMs' | 'bytesLeft'>

/** The two tiers of a partition. They overlap between `localStart` and `uploadedEnd`. */
export interface PartitionTiers {
  /** The first offset on the leader's disk. */
  readonly localStart: number
  /** The object store holds the offsets from the log start up to this one, exclusive. */
  readonly uploadedEnd: number
  readonly localBytes: number
  readonly remoteBytes: number
}

/** Tombstones and transaction markers are removed only where every replica has compacted its log. */
export interface TombstoneRetention {
  /** Those below this offset are removed after `delete.retention.ms`; the others stay. */
  readonly removalOffset: number
  /**
   * The brokers that keep the offset from advancing. `reason` is 'offline',
   * 'replica unavailable', 'reassignment', or 'compaction' (it has not compacted that far).
   */
  readonly heldBy: readonly { readonly nodeId: number; readonly reason: string }[]
}

/** What retention does with a partition as a whole. */
export interface RetentionOutlook {
  /** The age of the oldest record; null if there is none. */
  readonly oldestAgeMs: number | null
  /** How long until the oldest segment is deleted, if nothing is appended to it; null: not by time, or it is held back. */
  readonly nextDeletionInMs: number | null
  /**
   * Why the oldest records stay beyond their limit: 'open transaction', 'high watermark', 'clocks', 'newer records',
   * 'unfinished jobs', 'listed offset' or 'check interval'; null if they do not.
   */
  readonly heldBy: string | null
  /** For how long the oldest record has outlived retention.ms plus a tenth, or plus five seconds. */
  readonly overdueMs: number
  /** The topic's `lograft.retention.prompt`. */
  readonly isPrompt: boolean
}

export interface PartitionRetention extends TopicPartition {
  readonly logStart: number
  readonly highWatermark: number
  /** The leader's time, in milliseconds since 1970. Ages count up to it, and waiting times from it. */
  readonly timeMs?: number
  readonly outlook?: RetentionOutlook
  /** From oldest to newest; the last one is written to. */
  readonly segments: readonly SegmentRetention[]
  /** Absent unless the topic is compacted. */
  readonly tombstones?: TombstoneRetention
  /** Absent without tiered storage. */
  readonly tiers?: PartitionTiers
  /** Present while the leader cannot write to the object store. Its log has the cause. */
  readonly isUploadFailing?: true
  /** For how long that has lasted on the present leader. */
  readonly uploadFailingMs?: number
  /** Why the previewed settings would be rejected. Absent if they are valid. */
  readonly settingsRefusal?: string
}

export interface RetentionOptions {
  /** Settings of the topic that are assumed instead of the present ones. Nothing is changed. */
  readonly settings?: { readonly [name: string]: string }
}

export async function describeRetention(
  cluster: Cluster,
  partitions: readonly TopicPartition[],
  options: WithConfigValues<RetentionOptions, 'settings'>,
): Promise<PartitionRetention[]> {
  checkOptions('describeRetention', options, ['settings'])
  const settings = Object.entries(plainConfigs(options.settings ?? {})).map(([name, value]) => ({
    name,
    value,
  }))
  const rows = await retryFailedPartitions(
    cluster,
    'retention of partitions',
    partitions,
    async (leader, items) => {
      const topics = items.map(({ topic, partition }) => ({ name: topic, partitions: [partition] }))
      const response = await cluster.request(leader, DescribeRetention, { topics, settings })
      return response.topics.map(
        ({ partitions: [row] }) => row && { ...row, responseTimeMs: response.timeMs },
      )
    },
  )
  return rows.map(([item, row]) => toRetention(item, row, row.responseTimeMs))
}

type Row = ReturnType<typeof DescribeRetention.decodeResponse>['topics'][number]['partitions'][number]

function toRetention({ topic, partition }: TopicPartition, row: Row, timeMs: number): PartitionRetention {
  const limitsOf = ({ expiresMs, bytesLeft }: { expiresMs: number; bytesLeft: number }) => ({
    expiresInMs: expiresMs < 0 ? null : Math.max(0, expiresMs - timeMs),
    bytesLeft: bytesLeft < 0 ? null : bytesLeft,
  })
  return {
    ...{ topic, partition },
    logStart: row.logStartOffset,
    highWatermark: row.highWatermark,
    timeMs,
    ...(row.outlook !== null && { outlook: toOutlook(row.outlook, timeMs) }),
    segments: row.segments.map(
      ({
        sizeBytes,
        firstAppendMs,
        lastAppendMs,
        expiresMs,
        bytesLeft,
        maxTimestamp,
        tier,
        eviction,
        holdAtExpiry,
        ...segment
      }) => ({
        ...segment,
        ...(maxTimestamp >= 0 && { maxTimestamp }),
        ...(holdAtExpiry !== null && { holdAtExpiry }),
        bytes: sizeBytes,
        ageMs: timeMs - lastAppendMs,
        ...(firstAppendMs >= 0 && { oldestAgeMs: timeMs - firstAppendMs }),
        ...limitsOf({ expiresMs, bytesLeft }),
        ...(tier !== null && { tier: tier as NonNullable<SegmentRetention['tier']> }),
        ...(eviction !== null && {
          eviction: { rule: eviction.rule, heldBy: eviction.heldBy, ...limitsOf(eviction) },
        }),
      }),
    ),
    ...(row.removalOffset < 0
      ? {}
      : { tombstones: { removalOffset: row.removalOffset, heldBy: row.removalHeldBy } }),
    ...(row.tiers !== null && { tiers: row.tiers }),
    ...(row.settingsRefusal !== null && { settingsRefusal: row.settingsRefusal }),
    ...(row.isUploadFailing && { isUploadFailing: true }),
    ...(row.uploadFailingMs >= 0 && { uploadFailingMs: row.uploadFailingMs }),
  }
}

function toOutlook(
  { oldestAppendMs, nextDeletionMs, ...rest }: NonNullable<Row['outlook']>,
  timeMs: number,
): RetentionOutlook {
  return {
    oldestAgeMs: oldestAppendMs < 0 ? null : timeMs - oldestAppendMs,
    nextDeletionInMs: nextDeletionMs < 0 ? null : Math.max(0, nextDeletionMs - timeMs),
    ...rest,
  }
}
