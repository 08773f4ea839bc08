/** What removes each segment of a topic, when, and what holds it back. */
import { Type } from '@sinclair/typebox'
import { GroupTypeName } from './groups.ts'
import { operations } from './operation.ts'
import { int32From, nullableInteger, nullableString, strict, TopicParams } from './schemas.ts'

const RetentionQuery = strict({
  partition: Type.Optional(int32From(0, { description: 'all partitions without it' })),
  set: Type.Optional(
    Type.Array(Type.String(), {
      description: 'NAME=VALUE: shows what retention would do with this config; may be repeated',
    }),
  ),
})

const Segment = Type.Object({
  baseOffset: Type.Integer(),
  endOffset: Type.Integer({ description: 'exclusive' }),
  bytes: Type.Integer(),
  ageMs: Type.Integer({ description: "since the broker's last append" }),
  maxTimestamp: nullableInteger({ description: 'of its records; null when unknown' }),
  rule: nullableString({
    description: 'the setting whose limit the segment exceeds; null while it exceeds none',
  }),
  heldBy: nullableString({ description: 'why it stays nevertheless; null when the next check removes it' }),
  expiresInMs: nullableInteger({ description: 'until retention.ms removes it; null: never' }),
  compaction: nullableString({
    description:
      "with cleanup.policy=compact: 'compacted', 'due' for the next round, or what the segment waits for",
  }),
  bytesLeft: nullableInteger({ description: 'to append until retention.bytes removes it; null: never' }),
})

const Tombstones = Type.Object(
  {
    removalOffset: Type.Integer({
      description: 'tombstones and transaction markers from this offset on stay for other replicas',
    }),
    heldBy: Type.Array(
      Type.Object({
        nodeId: Type.Integer(),
        reason: Type.String({
          description: "'offline', 'upgrade', 'replica unavailable', 'reassignment' or 'compaction'",
        }),
      }),
      { description: 'the brokers that keep removalOffset from advancing' },
    ),
  },
  { description: 'only with cleanup.policy=compact' },
)

const partitionRetention = {
  partition: Type.Integer(),
  logStart: Type.Integer(),
  highWatermark: Type.Integer(),
  segments: Type.Array(Segment, { description: 'from oldest to newest; the last one is written to' }),
  tombstones: Type.Optional(Tombstones),
}

const PartitionTimeline = Type.Object({
  ...partitionRetention,
  snapshots: Type.Array(
    Type.Object({ offset: Type.Integer(), bytes: Type.Integer(), savedAtMs: Type.Integer() }),
    {
      description: 'with cleanup.policy=snapshot; oldest first',
    },
  ),
  groups: Type.Array(
    Type.Object({
      groupId: Type.String(),
      type: GroupTypeName,
      offset: Type.Integer(),
      unreadDeleted: Type.Integer({
        description: 'the records in `deletion` that the group has not processed',
      }),
    }),
  ),
  deletion: Type.Object(
    {
      logStart: Type.Integer({ description: 'the log start offset afterwards' }),
      records: Type.Integer({ description: 'offsets; a compacted log holds fewer records' }),
      segments: Type.Integer({ description: 'this many of the oldest are deleted' }),
      bytes: Type.Integer(),
    },
    { description: 'what the next retention check deletes, with the configs of `set` applied' },
  ),
})

export const retentionApi = operations('topics', {
  'GET /api/topics/:topic/retention': {
    id: 'getTopicRetention',
    summary: 'Show what retention does with each segment of the partitions that have a leader',
    params: TopicParams,
    query: RetentionQuery,
    responses: { 200: Type.Array(Type.Object(partitionRetention)) },
    errors: [404],
  },
  'GET /api/topics/:topic/timeline': {
    id: 'getTopicTimeline',
    summary: 'Show segments, snapshots and group positions, and preview what a policy deletes',
    params: TopicParams,
    query: RetentionQuery,
    responses: {
      200: Type.Object({
        timeMs: Type.Integer({ description: 'the present, for `ageMs` and `expiresInMs`' }),
        partitions: Type.Array(PartitionTimeline),
        unavailablePartitions: Type.Array(Type.Integer(), {
          description: 'no leader has responded for them',
        }),
      }),
    },
    errors: [404],
  },
})
