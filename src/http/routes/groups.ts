/** /api/groups: groups of all types, their lag, and resets of their offsets. */

import { Type } from 'typebox'
import { routes } from './route.ts'
import {
  adminBodyBytesMax,
  GroupParams,
  int32From,
  int64From,
  nullableInteger,
  nullableNumber,
  nullableString,
  oneOfStrings,
  PageQuery,
  pageOf,
  pointInTime,
  StringOrNull,
  strict,
  TopicName,
  TopicParams,
} from './schemas.ts'

const groupTypeNames = ['classic', 'consumer', 'share'] as const
export const GroupTypeName = oneOfStrings(groupTypeNames, {
  description: 'classic: JoinGroup and SyncGroup; consumer: KIP-848; share: KIP-932',
})

export const groupIdentity = { groupId: Type.String(), type: GroupTypeName, state: Type.String() }

const Partition = Type.Object({ topic: Type.String(), partition: Type.Integer() })
const Member = Type.Object({
  memberId: Type.String(),
  groupInstanceId: StringOrNull,
  clientId: Type.String(),
  host: Type.String(),
  memberEpoch: nullableInteger({ description: 'null in a classic group' }),
  assignment: Type.Array(Partition),
  targetAssignment: Type.Optional(Type.Array(Partition, { description: 'only in a consumer group' })),
})

const committed = Type.Integer({ description: "a share group's start offset; -1 when there is none" })
const start = Type.Integer({
  description: 'the log start offset; the records below it were deleted; -1 while no leader responds',
})
const end = Type.Integer({ description: 'the high watermark; -1 while no leader responds' })
const lag = Type.Integer({
  description:
    'records, in a share group the unfinished ones; -1 without a committed offset or a high watermark',
})

const Group = Type.Object({
  ...groupIdentity,
  isQueue: Type.Optional(
    Type.Boolean({
      description: 'true for the group of a declared queue, given DescribeConfigs on its topic',
    }),
  ),
  protocol: Type.String({ description: 'the assignor' }),
  coordinator: Type.Integer(),
  groupEpoch: nullableInteger({ description: 'null for a classic group' }),
  assignmentEpoch: nullableInteger({ description: 'null for a classic group' }),
  members: Type.Array(Member),
  partitions: Type.Array(
    Type.Object({
      topic: Type.String(),
      partition: Type.Integer(),
      committed,
      start,
      end,
      lag,
      lagSeconds: nullableNumber({
        description:
          'the age of the oldest unprocessed record, even a delayed one; null when unknown, or without Read on the topic',
      }),
      memberId: nullableString({
        description: 'its owner; the partitions of a share group have none',
      }),
    }),
  ),
})

const Reset = strict({
  to: Type.Union(
    [
      oneOfStrings(['beginning', 'end']),
      int64From(0, { description: 'an offset' }),
      strict({ timestamp: pointInTime() }),
      strict({ shiftBy: int64From(-Number.MAX_SAFE_INTEGER, { description: 'from the committed offset' }) }),
    ],
    {
      description:
        '`beginning`, `end`, an offset, or an object with `timestamp` or `shiftBy`; an offset outside the log is replaced by the nearest one inside it',
    },
  ),
  topics: Type.Optional(
    Type.Array(TopicName, {
      minItems: 1,
      description: 'without `topics` and `partitions`: every partition with a committed offset',
    }),
  ),
  partitions: Type.Optional(
    Type.Array(strict({ topic: TopicName, partition: int32From(0) }), { minItems: 1 }),
  ),
  type: Type.Optional(
    oneOfStrings(groupTypeNames, {
      description: "'share' creates a share group where there is no group yet",
    }),
  ),
  dryRun: Type.Optional(
    Type.Boolean({ default: false, description: 'return what would change, and change nothing' }),
  ),
  previewed: Type.Optional(
    Type.Array(
      strict({
        topic: TopicName,
        partition: int32From(0),
        from: int64From(-1),
        to: int64From(0),
        start: Type.Optional(int64From(0)),
        end: Type.Optional(int64From(0)),
      }),
      {
        description:
          "the response to the same request with `dryRun`. The reset goes to its offsets, although records have arrived since; it gets 409 if the group's offsets or their partitions have changed",
      },
    ),
  ),
})
const ResetOffset = Type.Object({
  topic: Type.String(),
  partition: Type.Integer(),
  from: Type.Integer({ description: '-1 when no offset was committed' }),
  to: Type.Integer(),
  start,
  end: Type.Integer({ description: 'the high watermark; the lag after the reset is `end - to`' }),
})

export const unreportedBrokers = Type.Array(Type.Integer(), {
  description:
    'brokers that are down or have not responded within two seconds; what only they know is missing',
})

const TopicConsumers = Type.Object({
  items: Type.Array(
    Type.Object({
      ...groupIdentity,
      members: Type.Integer(),
      lag: nullableInteger({ description: 'records in this topic; null when a high watermark is unknown' }),
      partitions: Type.Array(Type.Object({ partition: Type.Integer(), committed, end, lag })),
    }),
  ),
  unreportedBrokers,
})

const LagHistory = Type.Object({
  points: Type.Array(
    Type.Object({
      timeMs: Type.Integer({ description: 'milliseconds since 1970' }),
      lag: nullableInteger({ description: 'records; null where it is unknown' }),
    }),
    { description: 'oldest first; 10 seconds apart, or more with over 2,000 pairs of a group and a topic' },
  ),
})

export const inFlightRangesMax = 1000
const deliveredRange = {
  ...Partition.properties,
  firstOffset: Type.Integer(),
  lastOffset: Type.Integer({ description: 'inclusive' }),
  deliveryCount: Type.Integer({ description: 'including a delivery in progress' }),
}
const Deliveries = Type.Object({
  acquired: Type.Integer({ description: 'records that members hold' }),
  awaitingRetry: Type.Integer({
    description: 'records that wait to be delivered again, except in a backoff or retry delay',
  }),
  inFlight: Type.Array(
    Type.Object({ ...deliveredRange, memberId: nullableString({ description: 'null while they wait' }) }),
    { description: `the records of both counts, in at most ${inFlightRangesMax} ranges` },
  ),
  failures: Type.Array(
    Type.Object({
      ...deliveredRange,
      timeMs: Type.Integer({ description: 'milliseconds since 1970' }),
      cause: Type.String({
        description:
          'reject, release, crash (the end of a lease), expiry (of a plain lock) or disconnect (of its member)',
      }),
      reason: nullableString({ description: 'what the worker has said; null without Read on the topic' }),
      isDiscarded: Type.Boolean({ description: 'rejected, or at the delivery limit' }),
    }),
    {
      description:
        'newest first; each broker keeps the last 50 discarded and 50 other ranges until it restarts',
    },
  ),
  unreportedBrokers,
})

export const jobCountFields = {
  ready: Type.Integer({ description: 'jobs that wait only for a worker' }),
  delayed: Type.Integer({ description: 'jobs that are not due yet, because of a delay or a backoff' }),
  active: Type.Integer({ description: 'jobs that a worker has locked' }),
  failed: Type.Integer({
    description: 'dead letters that are not replayed; without a dead-letter topic, discarded jobs',
  }),
  incomplete: Type.Array(oneOfStrings(['ready', 'delayed', 'active', 'failed']), {
    description: 'the counts that are only lower bounds',
  }),
}

const JobCounts = Type.Object({
  deadLetterTopic: nullableString({ description: 'null if the group has none, or without Describe on it' }),
  topics: Type.Array(
    Type.Object({
      topic: Type.String(),
      ...jobCountFields,
    }),
  ),
})

const ListedJob = Type.Object({
  ...Partition.properties,
  offset: Type.Integer(),
  dueMs: nullableInteger({ description: 'milliseconds since 1970; null if the job has not had to wait' }),
  attempts: Type.Integer({ description: 'that have failed' }),
})
const NextJobs = Type.Object({
  ready: Type.Array(ListedJob, {
    description: 'the oldest of each partition in turn, at most 100',
  }),
  delayed: Type.Array(ListedJob, { description: 'those that are due first, at most 100' }),
  nowMs: Type.Integer({ description: "the broker's time" }),
  isComplete: Type.Boolean({ description: 'false if not all partitions could be read' }),
})

const JobHistory = Type.Object({
  points: Type.Array(
    Type.Object({
      timeMs: Type.Integer({ description: 'milliseconds since 1970' }),
      due: nullableInteger({ description: 'jobs that are ready or active; null where it is unknown' }),
    }),
    { description: 'oldest first, as in the history of the lag' },
  ),
})

export const groupApi = routes('groups', {
  'GET /api/groups': {
    id: 'listGroups',
    summary: 'List groups by id',
    description: 'It lists what ListGroups would. To get the next page, pass `next` as `after`.',
    query: PageQuery,
    responses: { 200: pageOf(Type.Object({ ...groupIdentity, protocolType: Type.String() })) },
  },
  'GET /api/groups/:group': {
    id: 'getGroup',
    summary: 'Describe a group, its members and its lag',
    description:
      'It lists every partition of its topics, also those without an offset. Offsets and assignments need Describe on their topic.',
    params: GroupParams,
    responses: { 200: Group },
    errors: [404],
  },
  'GET /api/groups/:group/lag-history': {
    id: 'getGroupLagHistory',
    summary: "Get a group's lag over the last hour",
    description: 'It counts only the topics with Describe. A group that was never sampled has no points.',
    params: GroupParams,
    responses: { 200: LagHistory },
  },
  'GET /api/groups/:group/deliveries': {
    id: 'getGroupDeliveries',
    summary: "List a share group's records in flight, and its newest failed deliveries",
    description: 'It lists and counts only the topics with Describe. Groups of other types have none.',
    params: GroupParams,
    responses: { 200: Deliveries },
    errors: [404],
  },
  'GET /api/groups/:group/jobs': {
    id: 'getGroupJobs',
    summary: "Count a share group's ready, delayed, active and failed jobs",
    description: 'It lists only the topics with Describe. Groups of other types have none.',
    params: GroupParams,
    responses: { 200: JobCounts },
    errors: [404],
  },
  'GET /api/groups/:group/next-jobs': {
    id: 'listNextJobs',
    summary: "List a share group's first ready and delayed jobs",
    description: 'It lists only the topics with Describe. Groups of other types have none.',
    params: GroupParams,
    responses: { 200: NextJobs },
    errors: [404],
  },
  'GET /api/groups/:group/job-history': {
    id: 'getGroupJobHistory',
    summary: "Get the number of a share group's due jobs over the last hour",
    description: 'Unlike the lag, it leaves out delayed jobs. It counts only the topics with Describe.',
    params: GroupParams,
    responses: { 200: JobHistory },
  },
  'DELETE /api/groups/:group': {
    id: 'deleteGroup',
    summary: 'Delete a group without members, and its offsets',
    description:
      'Without its group, a declared queue runs its finished jobs again. `DELETE /api/queues/{queue}` deletes the whole queue.',
    params: GroupParams,
    responses: { 204: null },
    errors: [404, 409],
  },
  'POST /api/groups/:group/reset-offsets': {
    id: 'resetGroupOffsets',
    summary: 'Reset the offsets of a group without members, or preview the reset',
    description:
      'A group with members, or one that continues from snapshots, gets 409, also in a preview. It also needs Read on the topics.',
    params: GroupParams,
    body: Reset,
    // A preview may list all partitions of a large cluster.
    bodyBytesMax: 4 * adminBodyBytesMax,
    responses: { 200: Type.Array(ResetOffset) },
    errors: [404, 409],
  },
  'GET /api/topics/:topic/consumers': {
    id: 'listTopicConsumers',
    summary: 'List the groups that have offsets or members in a topic',
    description: 'It lists only the groups with Describe.',
    params: TopicParams,
    responses: { 200: TopicConsumers },
    errors: [404],
  },
})
