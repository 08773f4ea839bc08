/** The schemas of /api/queues. A job queue consists of a topic, a share group and its dead letters. */
import { Type } from 'typebox'
import { jobCountFields } from './groups.ts'
import { routes } from './route.ts'
import {
  adminBodyBytesMax,
  int32From,
  int64From,
  nullableInteger,
  nullableString,
  PageQuery,
  pageOf,
  strict,
  TopicName,
} from './schemas.ts'

const QueueParams = strict({ queue: TopicName })

const listing = { name: Type.String(), partitions: Type.Integer(), replicationFactor: Type.Integer() }

const NewQueue = strict({
  name: TopicName,
  partitions: Type.Optional(int32From(1)),
  replicationFactor: Type.Optional(Type.Integer({ minimum: 1, maximum: 32767 })),
  attempts: Type.Optional(int32From(1, { description: 'how often a job is tried; 5 by default' })),
  backoffMs: Type.Optional(
    int32From(0, {
      'x-unit': 'milliseconds',
      description: 'the wait after the first failure; "5s" by default',
    }),
  ),
  bytesMax: Type.Optional(
    int64From(1, { 'x-unit': 'bytes', description: 'the limit of each partition; "10GiB" by default' }),
  ),
  deadLetterTopic: Type.Optional(TopicName),
})

const CreatedQueue = Type.Object({ ...listing, deadLetterTopic: Type.String(), isNew: Type.Boolean() })

const Queue = Type.Object({
  ...listing,
  attempts: Type.Integer(),
  backoffMs: Type.Integer(),
  bytesMax: nullableInteger({ description: 'null without a limit' }),
  deadLetterTopic: nullableString({ description: 'null if failed jobs are discarded' }),
  workers: Type.Integer(),
  jobs: Type.Optional(
    Type.Object(jobCountFields, {
      description: 'absent after its group was deleted: all jobs then run again',
    }),
  ),
})

export const queueApi = routes('queues', {
  'GET /api/queues': {
    id: 'listQueues',
    summary: 'List declared queues by name',
    description:
      'It lists the queues with DescribeConfigs on their topic. To get the next page, pass `next` as `after`.',
    query: PageQuery,
    responses: {
      200: pageOf(
        Type.Object({
          ...listing,
          hasGroup: Type.Optional(Type.Boolean({ description: 'absent without Describe on the group' })),
        }),
      ),
    },
  },
  'POST /api/queues': {
    id: 'createQueue',
    summary: 'Create a queue, or change the given options of one that exists',
    description:
      'It needs Create and DescribeConfigs on both topics, Read on the topic, and Read and AlterConfigs on the group. A topic with a different use gets 409.',
    query: strict({
      onlyNew: Type.Optional(
        Type.Boolean({ description: 'changes nothing, and gets 409, if a topic or group has the name' }),
      ),
    }),
    body: NewQueue,
    bodyBytesMax: adminBodyBytesMax,
    responses: { 200: CreatedQueue, 201: CreatedQueue },
    errors: [409],
  },
  'GET /api/queues/:queue': {
    id: 'getQueue',
    summary: 'Describe a queue and count its jobs',
    description: 'It also needs Describe and DescribeConfigs on the group.',
    params: QueueParams,
    responses: { 200: Queue },
    errors: [404],
  },
  'DELETE /api/queues/:queue': {
    id: 'deleteQueue',
    summary: 'Delete a queue without workers: its jobs, its group and its dead letters',
    description:
      'It also needs DescribeConfigs on both topics, Delete on the dead-letter topic, and Delete and AlterConfigs on the group.',
    params: QueueParams,
    query: strict({ keepDeadLetters: Type.Boolean({ default: false }) }),
    responses: {
      200: Type.Object({
        name: Type.String(),
        keptDeadLetterTopic: nullableString({
          description: 'a topic that was to be kept, is not named `dlq.NAME`, or has a different use',
        }),
      }),
    },
    errors: [404, 409],
  },
})
