/** What retention does with the segments of a topic. Brokers of lograft answer this, others do not. */
import { DescribeRetention } from '../../src/protocol/apis/describe-retention.ts'
import { checkOptions } from '../base/options.ts'
import { partitionName, type TopicPartition } from '../base/partition.ts'
import type { Cluster } from '../connection/cluster.ts'
import { requestFromLeaders } from './leader-requests.ts'

export interface SegmentRetention {
  readonly baseOffset: number
  /** Exclusive. */
  readonly endOffset: number
  readonly bytes: number
  /** The time since the broker's last append to the segment, by which retention.ms goes. */
  readonly ageMs: number
  /** The largest timestamp of its records. Absent without one, and from brokers of older releases. */
  readonly maxTimestamp?: number
  /** The setting whose limit the segment exceeds, such as 'retention.ms'; null while it exceeds none. */
  readonly rule: string | null
  /** Why it stays although it exceeds a limit, such as 'high watermark'; null when the next check removes it. */
  readonly heldBy: string | null
  /** How long until retention.ms removes it, if nothing is appended to it; null: never. */
  readonly expiresInMs: number | null
  /** The bytes that can be appended before retention.bytes removes the segment; null: it never does. */
  readonly bytesLeft: number | null
  /**
   * In a topic with cleanup.policy=compact: 'compacted', 'due' for the next round, or what the segment waits for,
   * such as 'min.cleanable.dirty.ratio'; else null.
   */
  readonly compaction: string | null
}

/** Tombstones and transaction markers are removed only where every replica has compacted its log. */
export interface TombstoneRetention {
  /** Those below this offset go after `delete.retention.ms`; the others stay. */
  readonly removalOffset: number
  /**
   * The brokers that keep the offset from advancing. `reason` is 'offline', 'upgrade' (it runs an older release),
   * 'replica unavailable', 'reassignment', or 'compaction' (it has not compacted that far).
   */
  readonly heldBy: readonly { readonly nodeId: number; readonly reason: string }[]
}

export interface PartitionRetention extends TopicPartition {
  readonly logStart: number
  readonly highWatermark: number
  /** From oldest to newest; the last one is written to. */
  readonly segments: readonly SegmentRetention[]
  /** Absent unless the topic is compacted, and from brokers of older releases. */
  readonly tombstones?: TombstoneRetention
}

export interface RetentionOptions {
  /** Settings of the topic that are assumed instead of the present ones. Nothing is changed. */
  readonly settings?: { readonly [name: string]: string }
}

export async function describeRetention(
  cluster: Cluster,
  partitions: readonly TopicPartition[],
  options: RetentionOptions,
): Promise<PartitionRetention[]> {
  checkOptions('describeRetention', options, ['settings'])
  const settings = Object.entries(options.settings ?? {}).map(([name, value]) => ({ name, value }))
  const rows = await requestFromLeaders(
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
  return partitions.flatMap((item) => {
    const row = rows.get(partitionName(item))
    return row === undefined ? [] : toRetention(item, row, row.responseTimeMs)
  })
}

type Row = ReturnType<typeof DescribeRetention.decodeResponse>['topics'][number]['partitions'][number]

function toRetention({ topic, partition }: TopicPartition, row: Row, timeMs: number): PartitionRetention {
  return {
    ...{ topic, partition },
    logStart: row.logStartOffset,
    highWatermark: row.highWatermark,
    segments: row.segments.map(
      ({ sizeBytes, lastAppendMs, expiresMs, bytesLeft, maxTimestamp, ...segment }) => ({
        ...segment,
        ...(maxTimestamp >= 0 && { maxTimestamp }),
        bytes: sizeBytes,
        ageMs: timeMs - lastAppendMs,
        expiresInMs: expiresMs < 0 ? null : Math.max(0, expiresMs - timeMs),
        bytesLeft: bytesLeft < 0 ? null : bytesLeft,
      }),
    ),
    ...(row.removalOffset < 0
      ? {}
      : { tombstones: { removalOffset: row.removalOffset, heldBy: row.removalHeldBy } }),
  }
}
