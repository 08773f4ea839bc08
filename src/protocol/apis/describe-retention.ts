import { api, array, bool, int16, int32, int64, string, struct } from '../notation.ts'

/**
 * A retention preview reports records as expiring "soon" if they expire within this time. The response lists such
 * records separately from those that expire later.
 */
export const soonMs = 3_600_000

/**
 * What retention does with each segment of a partition, and why: now, or with other settings. Only the leader
 * of the partition decides this.
 *
 * Kafka has no such API. lograft's own APIs have keys from 30000 on: Kafka counts up from 0, and the brokers of
 * Confluent have used 10000 and more for years, so clients ignore keys that they do not know.
 */
export const DescribeRetention = api({
  key: 30_000,
  name: 'DescribeRetention',
  versions: [0, 0],
  flexible: 0,
  request: {
    topics: array({ name: string, partitions: array(int32) }),
    /** Settings of the topics that are assumed instead of the present ones. */
    settings: array({ name: string, value: string }),
  },
  response: {
    throttleTimeMs: int32.or(0),
    /** The broker's clock, which the other times are to be compared with. */
    timeMs: int64,
    topics: array({
      name: string,
      partitions: array({
        partitionIndex: int32,
        errorCode: int16,
        errorMessage: string.nullable.or(null),
        logStartOffset: int64.or(-1),
        highWatermark: int64.or(-1),
        segments: array({
          baseOffset: int64,
          endOffset: int64,
          sizeBytes: int64,
          lastAppendMs: int64,
          /** The setting whose limit the segment exceeds. */
          rule: string.nullable,
          /** Why the segment stays although it exceeds a limit. */
          heldBy: string.nullable,
          /** When retention.ms removes the segment; -1: never. */
          expiresMs: int64,
          /**
           * In a compacted topic: 'compacted', 'due' for the next round, or what the segment waits for, such as
           * 'min.cleanable.dirty.ratio'.
           */
          compaction: string.nullable,
          /** The bytes that can be appended before retention.bytes removes the segment; -1: it never does. */
          bytesLeft: int64,
          /** The largest timestamp of its records; -1: none. */
          maxTimestamp: int64.or(-1).tag(0),
          /** With tiered storage: 'remote', 'both' or 'local'. A remote row may stand for many objects. */
          tier: string.nullable.or(null).tag(1),
          /** With tiered storage: what removes a local segment from the disk. The fields are as those above. */
          eviction: struct({
            rule: string.nullable,
            heldBy: string.nullable,
            expiresMs: int64,
            bytesLeft: int64,
          })
            .nullable.or(null)
            .tag(2),
          /** -1: unknown. */
          firstAppendMs: int64.or(-1).tag(3),
          /**
           * The reason why this segment would still be kept after its retention has expired; null if there is none.
           * Having to wait for the deletion of an earlier segment does not count as a reason.
           */
          holdAtExpiry: string.nullable.or(null).tag(4),
        }).or([]),
        /** In a compacted topic: tombstones and transaction markers from this offset on stay. Else -1. */
        removalOffset: int64.or(-1).tag(0),
        /** The brokers whose replicas delay their removal; protocol/compaction-holders.ts lists the reasons. */
        removalHeldBy: array({ nodeId: int32, reason: string }).or([]).tag(1),
        /** With tiered storage: the store holds the offsets below `uploadedEnd`, the disk those from `localStart` on. */
        tiers: struct({ localStart: int64, uploadedEnd: int64, localBytes: int64, remoteBytes: int64 })
          .nullable.or(null)
          .tag(2),
        /** With tiered storage: the leader's last attempt to write to the store has failed. */
        isUploadFailing: bool.or(false).tag(3),
        /** For how long this leader's attempts have failed. */
        uploadFailingMs: int64.or(-1).tag(4),
        /** The partition as a whole. */
        outlook: struct({
          /** When the oldest record was appended; -1: there is none. */
          oldestAppendMs: int64,
          /** When the oldest segment is deleted; -1: not by time, or not while it is held back. */
          nextDeletionMs: int64,
          /** Why the oldest records stay beyond their limit. */
          heldBy: string.nullable,
          overdueMs: int64,
          /** `lograft.retention.prompt`. */
          isPrompt: bool,
        })
          .nullable.or(null)
          .tag(5),
        /** Why the previewed settings would be rejected; null if they are valid. */
        settingsRefusal: string.nullable.or(null).tag(6),
      }),
    }),
  },
})
