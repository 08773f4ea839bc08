/** What removes each segment of a topic, when, and what holds it back. */
import { Type } from 'typebox'
import { GroupTypeName } from './groups.ts'
import { routes } from './route.ts'
import {
  int32From,
  nullableInteger,
  nullableString,
  oneOfStrings,
  sameTopic,
  strict,
  TopicParams,
} from './schemas.ts'

const RetentionQuery = strict({
  partition: Type.Optional(int32From(0, { description: 'all partitions without it' })),
  set: Type.Optional(
    Type.Array(Type.String(), {
      description: 'NAME=VALUE: shows what retention would do with this config; may be repeated',
    }),
  ),
})

const Eviction = Type.Object(
  {
    rule: nullableString({ description: 'the local limit that the segment exceeds' }),
    heldBy: nullableString({ description: "why it stays nevertheless, such as 'upload'" }),
    expiresInMs: nullableInteger({ description: 'by local.retention.ms; null: never' }),
    bytesLeft: nullableInteger({ description: 'by local.retention.bytes; null: never' }),
  },
  { description: 'with tiered storage: when a local segment leaves the disk' },
)

const Segment = Type.Object({
  baseOffset: Type.Integer(),
  endOffset: Type.Integer({ description: 'exclusive' }),
  bytes: Type.Integer(),
  ageMs: Type.Integer({ description: "since the broker's last append" }),
  oldestAgeMs: Type.Optional(Type.Integer({ description: 'since the first append, as far as it is known' })),
  maxTimestamp: nullableInteger({ description: 'of its records; null when unknown' }),
  rule: nullableString({
    description: 'the setting whose limit the segment exceeds; null while it exceeds none',
  }),
  heldBy: nullableString({ description: 'why it stays nevertheless; null when the next check removes it' }),
  holdAtExpiry: Type.Optional(Type.String({ description: 'what would hold it back if it exceeded a limit' })),
  expiresInMs: nullableInteger({ description: 'until retention.ms removes it; null: never' }),
  compaction: nullableString({
    description:
      "with cleanup.policy=compact: 'compacted', 'due' for the next round, or what the segment waits for",
  }),
  bytesLeft: nullableInteger({ description: 'to append until retention.bytes removes it; null: never' }),
  tier: Type.Optional(
    oneOfStrings(['remote', 'both', 'local'], {
      description: 'only with tiered storage; a remote entry may stand for many objects',
    }),
  ),
  eviction: Type.Optional(Eviction),
})

const Tiers = Type.Object(
  {
    localStart: Type.Integer({ description: "the first offset on the leader's disk" }),
    uploadedEnd: Type.Integer({ description: 'the object store holds the offsets below it' }),
    localBytes: Type.Integer(),
    remoteBytes: Type.Integer(),
  },
  { description: 'only with tiered storage' },
)

const Tombstones = Type.Object(
  {
    removalOffset: Type.Integer({
      description: 'tombstones and transaction markers from this offset on stay for other replicas',
    }),
    heldBy: Type.Array(
      Type.Object({
        nodeId: Type.Integer(),
        reason: Type.String({
          description: "'offline', 'replica unavailable', 'reassignment' or 'compaction'",
        }),
      }),
      { description: 'the brokers that keep removalOffset from advancing' },
    ),
  },
  { description: 'only with cleanup.policy=compact' },
)

const Outlook = Type.Object({
  oldestAgeMs: nullableInteger({ description: 'of the oldest record; null without records' }),
  nextDeletionInMs: nullableInteger({
    description: 'until the oldest segment is deleted; null: not by time, or it is held back',
  }),
  heldBy: nullableString({
    description: "why the oldest records stay, such as 'open transaction' or 'clocks'",
  }),
  overdueMs: Type.Integer({
    description: 'by how much the oldest record has outlived retention.ms and its grace',
  }),
  isPrompt: Type.Boolean({ description: 'lograft.retention.prompt' }),
})

const Snapshots = Type.Array(
  Type.Object({
    offset: Type.Integer(),
    bytes: Type.Integer(),
    savedAtMs: Type.Integer(),
    name: Type.Optional(
      Type.String({ description: 'name and version are absent for version 1 of the default name' }),
    ),
    version: Type.Optional(Type.Integer()),
  }),
  { description: 'with cleanup.policy=snapshot; oldest first' },
)

const Holders = Type.Array(
  Type.Object({
    name: Type.String(),
    version: Type.Integer(),
    holdsFrom: Type.Integer({ description: 'it needs the records from this offset on' }),
    reason: Type.String({ description: "'snapshot', 'no snapshot' or 'history'" }),
    disputedFrom: nullableInteger({
      description: 'instances disagree about its snapshots from this offset on',
    }),
    usedAtMs: nullableInteger({ description: 'to the hour' }),
    retiredInMs: nullableInteger({
      description: 'if only other versions are in use; null for the one used last',
    }),
    stall: Type.Optional(
      Type.Object(
        {
          cause: Type.String({ description: "'unused', 'all unused' or 'later version'" }),
          stalledMs: Type.Integer(),
          message: Type.String({ description: 'the cause and the remedy' }),
        },
        { description: 'present if it keeps the log from shrinking until someone acts' },
      ),
    ),
  }),
  { description: 'the names and versions of snapshots; absent if there are only unnamed snapshots' },
)

const SnapshotName = Type.String({
  pattern: '^[A-Za-z0-9][A-Za-z0-9._-]{0,99}$',
  description: 'unnamed snapshots have `default`',
})
const SnapshotVersion = Type.Optional(
  Type.Integer({ minimum: 0, maximum: Number.MAX_SAFE_INTEGER, description: 'all versions without it' }),
)

const partitionRetention = {
  partition: Type.Integer(),
  logStart: Type.Integer(),
  highWatermark: Type.Integer(),
  segments: Type.Array(Segment, { description: 'from oldest to newest; the last one is written to' }),
  outlook: Type.Optional(Outlook),
  snapshots: Type.Optional(Snapshots),
  holders: Type.Optional(Holders),
  tombstones: Type.Optional(Tombstones),
  tiers: Type.Optional(Tiers),
  settingsRefusal: Type.Optional(
    Type.String({ description: 'why the topic cannot have the configs of `set`' }),
  ),
}

const deletion = {
  logStart: Type.Integer({ description: 'the log start offset afterwards' }),
  records: Type.Integer({ description: 'offsets; a compacted log holds fewer records' }),
  segments: Type.Integer({ description: 'this many of the oldest are deleted' }),
  bytes: Type.Integer(),
}

const PartitionTimeline = Type.Object({
  ...partitionRetention,
  snapshots: Snapshots,
  groups: Type.Array(
    Type.Object({
      groupId: Type.String(),
      type: GroupTypeName,
      offset: Type.Integer(),
      unreadDeleted: Type.Integer({
        description: 'the records in `deletion` that the group has not processed',
      }),
      unreadSoon: Type.Integer({ description: 'the same for `deletionSoon`' }),
    }),
  ),
  deletion: Type.Object(deletion, {
    description: 'what the next retention check deletes, with the configs of `set` applied',
  }),
  deletionSoon: Type.Object(
    { ...deletion, inMs: Type.Integer({ description: 'until the last of these records expires' }) },
    { description: 'what expires after `deletion` and within an hour, if nothing is appended' },
  ),
  deletionHeld: Type.Object(
    { ...deletion, heldBy: nullableString({ description: 'null without such records' }) },
    { description: 'what exceeds a limit within that hour too, but stays until `heldBy` ends' },
  ),
})

export const retentionApi = routes('topics', {
  'GET /api/topics/:topic/retention': {
    id: 'getTopicRetention',
    summary: 'Show what retention does with each segment of the partitions that have a leader',
    description: 'It also needs Describe on the topic.',
    params: TopicParams,
    query: RetentionQuery,
    responses: { 200: Type.Array(Type.Object(partitionRetention)) },
    errors: [404],
  },
  'GET /api/topics/:topic/snapshots/state': {
    id: 'getSavedState',
    summary: "Read a key's state from the newest snapshots of the topic's tables",
    description: 'It lists each name and version that has the key. A topic that keeps no snapshots gets 409.',
    params: TopicParams,
    query: strict({ key: Type.String(), name: Type.Optional(SnapshotName), version: SnapshotVersion }),
    responses: {
      200: Type.Array(
        Type.Object({
          name: Type.String(),
          version: Type.Integer(),
          partition: Type.Integer(),
          offset: Type.Integer({ description: 'of the snapshot; later events are not applied' }),
          savedAtMs: Type.Integer(),
          state: Type.Unknown({ description: 'a Map or a Set is a list, and a bigint is a string' }),
        }),
      ),
    },
    errors: [404, 409],
  },
  'DELETE /api/topics/:topic/snapshots': {
    id: 'retireSnapshots',
    summary: 'Retire a name of snapshots, or one of its versions',
    description:
      'The records that only it holds are deleted. Without `allowLoss`, it gets 409 if its state cannot be rebuilt, or if only it keeps the history. It also needs Read on the topic.',
    params: TopicParams,
    query: strict({
      name: SnapshotName,
      version: SnapshotVersion,
      allowLoss: Type.Optional(Type.Boolean()),
      ...sameTopic,
    }),
    responses: { 204: null },
    errors: [404, 409],
  },
  'GET /api/topics/:topic/timeline': {
    id: 'getTopicTimeline',
    summary: 'Show segments, snapshots and group positions, and preview what a policy deletes',
    description:
      'The preview does not predict what compaction removes. It lists only the groups with Describe, may pin only those, and also needs Describe on the topic.',
    params: TopicParams,
    query: RetentionQuery,
    responses: {
      200: Type.Object({
        timeMs: Type.Integer({ description: 'the present, for `ageMs` and `expiresInMs`' }),
        refusal: nullableString({
          description: 'why the topic cannot have the configs of `set`; null if it can',
        }),
        warnings: Type.Optional(
          Type.Array(Type.String(), { description: 'the limits that have no effect, after `set`' }),
        ),
        risks: Type.Optional(
          Type.Array(Type.String(), { description: 'what `set` means for snapshots and queues' }),
        ),
        partitions: Type.Array(PartitionTimeline),
        delayedJobs: Type.Array(Type.Object({ groupId: Type.String(), jobs: Type.Integer() }), {
          description:
            'if `set` shortens the retention: the jobs that are not due yet, and may expire before they are',
        }),
        unavailablePartitions: Type.Array(Type.Integer(), {
          description: 'no leader has responded for them',
        }),
      }),
    },
    errors: [404],
  },
})
