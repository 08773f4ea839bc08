/** /api/topics: topics, their partitions and configs. */
import { Type } from 'typebox'
import { routes } from './route.ts'
import {
  adminBodyBytesMax,
  int32From,
  nullableInteger,
  PageQuery,
  pageOf,
  StringOrNull,
  sameTopic,
  strict,
  TopicName,
  TopicParams,
} from './schemas.ts'

const NewTopic = strict({
  name: TopicName,
  partitions: Type.Optional(int32From(1)),
  replicationFactor: Type.Optional(Type.Integer({ minimum: 1, maximum: 2 ** 15 - 1 })),
  configs: Type.Optional(
    Type.Unsafe<Record<string, string>>({ type: 'object', additionalProperties: Type.String() }),
  ),
})
const ConfigChanges = Type.Unsafe<Record<string, string | null>>({
  type: 'object',
  additionalProperties: StringOrNull,
  description: 'null restores the default; configs that are not named stay as they are',
})

const identity = { name: Type.String(), topicId: Type.String() }
const counts = { partitions: Type.Integer(), replicationFactor: Type.Integer() }
export const TopicListing = Type.Object({
  ...identity,
  isInternal: Type.Boolean(),
  ...counts,
  cleanupPolicy: Type.Optional(Type.String({ description: 'absent without DescribeConfigs on the topic' })),
})

const Topic = Type.Object({
  ...identity,
  isInternal: Type.Boolean(),
  partitions: Type.Array(
    Type.Object({
      index: Type.Integer(),
      leader: Type.Integer({ description: '-1 while there is none' }),
      leaderEpoch: Type.Integer(),
      replicas: Type.Array(Type.Integer()),
      inSync: Type.Array(Type.Integer()),
      logStart: Type.Integer({ description: 'the first offset; -1 while no leader responds' }),
      highWatermark: Type.Integer({
        description: 'the offset after the last committed record; -1 while no leader responds',
      }),
      bytes: nullableInteger({ description: "the size of the leader's log; null when unknown" }),
      remoteBytes: Type.Optional(
        Type.Integer({ description: 'the size in the object store, if it holds any' }),
      ),
    }),
  ),
})
export const DescribedConfig = Type.Object({
  name: Type.String(),
  value: StringOrNull,
  source: Type.String(),
  isDefault: Type.Boolean(),
  documentation: StringOrNull,
})
const EmptiedPartition = Type.Object({
  index: Type.Integer(),
  logStart: Type.Integer({ description: 'the first remaining offset' }),
  kept: Type.Integer({ description: 'offsets that were not deleted because a transaction is open' }),
})

export const topicApi = routes('topics', {
  'GET /api/topics': {
    id: 'listTopics',
    summary: 'List topics by name',
    description: 'It lists what Metadata would. To get the next page, pass `next` as `after`.',
    query: PageQuery,
    responses: { 200: pageOf(TopicListing) },
  },
  'POST /api/topics': {
    id: 'createTopic',
    summary: 'Create a topic',
    description: 'Create on the topic or on the cluster allows it.',
    body: NewTopic,
    bodyBytesMax: adminBodyBytesMax,
    responses: { 201: Type.Object({ ...identity, ...counts }) },
    errors: [409],
  },
  'GET /api/topics/:topic': {
    id: 'getTopic',
    summary: 'Describe a topic and its partitions',
    params: TopicParams,
    responses: { 200: Topic },
    errors: [404],
  },
  'DELETE /api/topics/:topic': {
    id: 'deleteTopic',
    summary: 'Delete a topic and its records',
    params: TopicParams,
    query: strict(sameTopic),
    responses: { 204: null },
    errors: [404, 409],
  },
  'DELETE /api/topics/:topic/records': {
    id: 'emptyTopic',
    summary: 'Delete all records of a topic',
    description:
      'It deletes from both tiers, up to the first open transaction of each partition. Internal topics, and those with the cleanup policy `snapshot` or only `compact`, get 409.',
    params: TopicParams,
    query: strict(sameTopic),
    responses: { 200: Type.Object({ partitions: Type.Array(EmptiedPartition) }) },
    errors: [404, 409],
  },
  'PATCH /api/topics/:topic': {
    id: 'addPartitions',
    summary: 'Add partitions to a topic',
    description:
      'Keys then belong to different partitions. So without `force`, a topic with the cleanup policy `snapshot` or `compact` gets 409, whose `warning` says what to do first.',
    params: TopicParams,
    query: strict({
      force: Type.Optional(Type.Boolean({ description: 'confirms the warning' })),
      ...sameTopic,
    }),
    body: strict({ partitions: int32From(1, { description: 'the new total' }) }),
    bodyBytesMax: adminBodyBytesMax,
    responses: { 204: null },
    errors: [404, 409],
  },
  'GET /api/topics/:topic/configs': {
    id: 'listTopicConfigs',
    summary: 'List the configs of a topic',
    params: TopicParams,
    responses: { 200: Type.Array(DescribedConfig) },
    errors: [404],
  },
  'PATCH /api/topics/:topic/configs': {
    id: 'alterTopicConfigs',
    summary: 'Change the configs of a topic that the body names; null restores a default',
    params: TopicParams,
    query: strict(sameTopic),
    body: ConfigChanges,
    bodyBytesMax: adminBodyBytesMax,
    responses: { 204: null },
    errors: [404, 409],
  },
})
