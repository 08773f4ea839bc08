/** /api/stats: sizes, rates and lag of the whole cluster, whichever broker is asked. */
import { type TSchema, Type } from 'typebox'
import { GroupTypeName, groupIdentity, unreportedBrokers } from './groups.ts'
import { routes } from './route.ts'
import {
  int32From,
  listFilter,
  nullableInteger,
  nullableNumber,
  nullableString,
  oneOfStrings,
  strict,
} from './schemas.ts'
import { TopicListing } from './topics.ts'

const rates = {
  recordsInPerSecond: Type.Number(),
  bytesInPerSecond: Type.Number({ description: 'of batches as producers send them' }),
  bytesOutPerSecond: Type.Number({ description: 'of fetch responses to consumers' }),
}

const Point = Type.Object(
  {
    timeMs: Type.Integer({ description: 'milliseconds since 1970' }),
    ...rates,
    produceP50Ms: nullableNumber({ description: 'estimated from a histogram; null without requests' }),
    produceP99Ms: nullableNumber(),
    syncP99Ms: nullableNumber({ description: 'of syncs on the slowest broker; null without syncs' }),
    lag: Type.Integer({ description: 'records, over all groups' }),
    isLoadPartial: Type.Boolean({
      description: 'the rates and latencies lack a broker that may have served clients',
    }),
    isLagPartial: Type.Boolean({ description: 'the lag lacks a coordinator or a leader' }),
    isAfterGap: Type.Boolean({ description: 'samples are missing before this one, as after a stall' }),
  },
  { description: 'rates and latencies are those since the previous point' },
)

const partitionHealth = {
  leaderlessPartitions: Type.Integer(),
  underReplicatedPartitions: Type.Integer({
    description: 'with a leader, and a replica that is not in sync',
  }),
}

const ClusterStats = Type.Object({
  controllerId: Type.Integer({ description: '-1 while there is none' }),
  brokers: Type.Array(
    Type.Object({
      nodeId: Type.Integer(),
      isReachable: Type.Boolean({ description: 'from the broker that responds' }),
      isOutOfSpace: Type.Boolean(),
      damagedReplicas: nullableInteger({
        description: 'that are not repaired yet; null when it has not reported',
      }),
      slowCause: nullableString({ description: 'cpu, load, disk, link or frozen; null unless it is slow' }),
      degradedBy: nullableString({ description: 'cpu, disk, link or operator; null unless it is degraded' }),
      explanation: nullableString({ description: 'why it is slow or degraded, as a sentence' }),
      loopDelayMs: nullableNumber({
        description: 'median of the last 10 s; null if unknown, like the next three',
      }),
      syncMs: nullableNumber({ description: 'median; a sync that has not ended counts with its age' }),
      roundTripMs: nullableNumber({
        description: 'median on its best link, including the wait behind records',
      }),
      spikeMs: nullableNumber({ description: 'mean time that a round trip loses, as to lost packets' }),
      replicas: Type.Integer(),
      leaders: Type.Integer(),
      bytes: nullableInteger({ description: 'of its replicas; null when it has not reported' }),
      connections: nullableInteger(),
    }),
  ),
  topics: Type.Integer({ description: 'internal ones included' }),
  partitions: Type.Integer(),
  ...partitionHealth,
  partitionsWithoutMajority: Type.Integer({ description: 'that reject acks=all until a repair has ended' }),
  groups: Type.Integer(),
  bytes: Type.Integer({ description: 'of all replicas' }),
  lag: Type.Integer({ description: 'records, over all groups' }),
  unreportedBrokers,
  history: Type.Array(Point, {
    description:
      'the last hour, oldest first, with a point every 10 seconds; in the last 2 minutes also one for each request, at most one a second',
  }),
})

const TopicStats = Type.Object({
  ...TopicListing.properties,
  ...partitionHealth,
  bytes: nullableInteger({ description: "of the leaders' logs; null when a leader has not reported" }),
  remoteBytes: Type.Optional(
    Type.Integer({ description: 'in the object store, if it holds any, by the leaders that have reported' }),
  ),
  records: nullableInteger({
    description:
      'offsets between log start and high watermark, of which compaction and transactions leave some unused',
  }),
  recordsInPerSecond: Type.Number({ description: 'over the last 5 to 10 seconds' }),
  bytesInPerSecond: Type.Number(),
})

const GroupStats = Type.Object({
  ...groupIdentity,
  members: nullableInteger({ description: 'null when the coordinator has not reported' }),
  topics: Type.Array(Type.String()),
  lag: nullableInteger({ description: 'records; null without offsets, or when a high watermark is unknown' }),
})

const sortedBy = <const Field extends string>(fields: readonly Field[]) => ({
  ...listFilter,
  sort: oneOfStrings(fields, { default: fields[0], description: 'unknown values come last' }),
  order: oneOfStrings(['asc', 'desc'], { default: 'asc' }),
  offset: int32From(0, { default: 0 }),
})
const sortedPageOf = <Item extends TSchema>(item: Item) =>
  Type.Object({
    items: Type.Array(item),
    total: Type.Integer({ description: 'of the items that match, on all pages' }),
    unreportedBrokers,
  })

export const statsApi = routes('statistics', {
  'GET /api/stats/cluster': {
    id: 'getClusterStats',
    summary: 'Get the health of the cluster, and its recent throughput, latency and lag',
    description: 'The totals cover all topics and groups. They and all rates leave out unreported brokers.',
    responses: { 200: ClusterStats },
  },
  'GET /api/stats/topics': {
    id: 'listTopicStats',
    summary: 'List topics with their size, record count and rate',
    description: 'It lists and counts only the topics with Describe.',
    query: strict({
      ...sortedBy([
        'name',
        'partitions',
        'replicationFactor',
        'bytes',
        'records',
        'recordsInPerSecond',
        'bytesInPerSecond',
        'leaderlessPartitions',
        'underReplicatedPartitions',
      ]),
      name: Type.Optional(Type.String({ description: 'only the topic with exactly this name' })),
      internal: Type.Boolean({ default: true, description: 'whether internal topics are listed' }),
    }),
    responses: { 200: sortedPageOf(TopicStats) },
  },
  'GET /api/stats/groups': {
    id: 'listGroupStats',
    summary: 'List groups with their lag',
    description: 'It lists and counts only the groups with Describe.',
    query: strict({
      ...sortedBy(['groupId', 'type', 'state', 'members', 'lag']),
      type: Type.Optional(GroupTypeName),
    }),
    responses: { 200: sortedPageOf(GroupStats) },
  },
})
