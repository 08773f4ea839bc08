/** Broker settings for consumer groups (KIP-848) and share groups (KIP-932). They are rows of table.ts. */
import { boolean, int, row, text } from './row.ts'

const positive = { min: 1 } as const
const lowest = (config: string) => `The lowest value that a group may set for ${config}.`
const highest = (config: string) => `The highest value that a group may set for ${config}.`

export const groupTable = {
  'group.consumer.session.timeout.ms': int(
    45_000,
    'How long a member of a consumer group may send no heartbeat before it is removed, in ms.',
    positive,
  ),
  'group.consumer.min.session.timeout.ms': int(45_000, lowest('consumer.session.timeout.ms'), positive),
  'group.consumer.max.session.timeout.ms': int(60_000, highest('consumer.session.timeout.ms'), positive),
  'group.consumer.heartbeat.interval.ms': int(
    5000,
    'How often a member of a consumer group sends a heartbeat, in ms.',
    positive,
  ),
  'group.consumer.min.heartbeat.interval.ms': int(5000, lowest('consumer.heartbeat.interval.ms'), positive),
  'group.consumer.max.heartbeat.interval.ms': int(
    15_000,
    highest('consumer.heartbeat.interval.ms'),
    positive,
  ),
  'group.consumer.max.size': int(
    2_147_483_647,
    'How many members a consumer group may have. Further ones get GROUP_MAX_SIZE_REACHED.',
    positive,
  ),
  'group.consumer.assignors': row(
    'list',
    'uniform,range',
    'The assignors that the members of a consumer group may ask for. The first is the default. Others get UNSUPPORTED_ASSIGNOR.',
    { oneOf: ['uniform,range', 'range,uniform', 'uniform', 'range'] },
  ),
  'group.consumer.migration.policy': text(
    'bidirectional',
    'In which directions a group with members may be converted between the classic and the consumer protocol. The values are bidirectional, upgrade, downgrade and disabled.',
    {
      format: {
        pattern: /^(bidirectional|upgrade|downgrade|disabled)$/i,
        description: 'bidirectional, upgrade, downgrade or disabled',
      },
    },
  ),

  'group.share.max.size': int(
    1000,
    'How many members a share group may have. It can be at most 1000, and Kafka defaults to 200. Further members get GROUP_MAX_SIZE_REACHED.',
    { min: 1, max: 1000 },
  ),
  'group.share.session.timeout.ms': int(
    45_000,
    'How long a member of a share group may send no heartbeat before it is removed, in ms.',
    positive,
  ),
  'group.share.min.session.timeout.ms': int(45_000, lowest('share.session.timeout.ms'), positive),
  'group.share.max.session.timeout.ms': int(60_000, highest('share.session.timeout.ms'), positive),
  'group.share.heartbeat.interval.ms': int(
    5000,
    'How often a member of a share group sends a heartbeat, in ms.',
    positive,
  ),
  'group.share.min.heartbeat.interval.ms': int(5000, lowest('share.heartbeat.interval.ms'), positive),
  'group.share.max.heartbeat.interval.ms': int(15_000, highest('share.heartbeat.interval.ms'), positive),

  'group.share.record.lock.duration.ms': int(
    30_000,
    'How long a member of a share group holds an acquired record before it is delivered again, in ms.',
    { min: 1000, max: 3_600_000 },
  ),
  'group.share.min.record.lock.duration.ms': int(15_000, lowest('share.record.lock.duration.ms'), {
    min: 1000,
    max: 30_000,
  }),
  'group.share.max.record.lock.duration.ms': int(60_000, highest('share.record.lock.duration.ms'), {
    min: 30_000,
    max: 3_600_000,
  }),
  'group.share.delivery.count.limit': int(
    5,
    'How many times a record is delivered to a share group before it is archived.',
    { min: 2, max: 10 },
  ),
  'group.share.min.delivery.count.limit': int(1, lowest('share.delivery.count.limit'), { min: 1, max: 5 }),
  'group.share.max.delivery.count.limit': int(10, highest('share.delivery.count.limit'), { min: 5, max: 25 }),
  'group.share.partition.max.record.locks': int(
    2000,
    'How many records of a partition a share group may have in flight: acquired, or waiting to be delivered again. At the limit no new ones are delivered. The rest of a batch may exceed a limit by 10,000 records; a larger one is delivered in parts.',
    { min: 100, max: 10_000 },
  ),
  'group.share.min.partition.max.record.locks': int(100, lowest('share.partition.max.record.locks'), {
    min: 100,
    max: 2000,
  }),
  'group.share.max.partition.max.record.locks': int(4000, highest('share.partition.max.record.locks'), {
    min: 2000,
    max: 10_000,
  }),
  'group.share.max.share.sessions': int(
    2000,
    'How many share sessions this broker keeps. A share consumer has one with each broker that it fetches from. Beyond it, or when their partitions take 1/64 of the heap at 300 bytes each, clients get SHARE_SESSION_LIMIT_REACHED and retry. A session with more partitions than lograft.partitions.max ends with INVALID_REQUEST.',
    positive,
  ),

  'errors.deadletterqueue.topic.name.prefix': text(
    'dlq.',
    "What the name of a share group's dead-letter topic must start with. If empty, every name is allowed.",
    { scope: 'dynamic' },
  ),
  'errors.deadletterqueue.auto.create.topics.enable': boolean(
    false,
    'Whether brokers create a missing dead-letter topic of a share group, with the defaults of a new topic.',
    { scope: 'dynamic' },
  ),
} as const
