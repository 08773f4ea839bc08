/** The brokers, the balancer, and the Raft quorums of the controllers and of partitions. */
import { Type } from 'typebox'
import { routes } from './route.ts'
import { int32From, nullableInteger, nullableString, StringOrNull, strict, TopicParams } from './schemas.ts'
import { DescribedConfig } from './topics.ts'

const Cluster = Type.Object({
  clusterId: StringOrNull,
  controllerId: Type.Integer({ description: '-1 while there is none' }),
  brokers: Type.Array(
    Type.Object({
      nodeId: Type.Integer(),
      host: Type.String(),
      port: Type.Integer(),
      rack: StringOrNull,
      isReachable: Type.Boolean({ description: 'from the broker that responds' }),
    }),
  ),
})

const Broker = Type.Object({
  nodeId: Type.Integer(),
  isReachable: Type.Boolean({ description: 'from the broker that responds' }),
  version: nullableString({
    description: 'null if it has not reported',
  }),
  diskBytes: nullableInteger({ description: 'of the volume with its data; null if it has not responded' }),
  freeBytes: nullableInteger(),
})
const BrokerConfig = Type.Object({
  ...DescribedConfig.properties,
  isSensitive: Type.Boolean({ description: 'a secret, whose value is always null' }),
})

const Balancer = Type.Object({
  state: Type.String({
    description: 'off, planning, moving, paused, blocked, balanced, or unknown without a controller',
  }),
  explanation: Type.String(),
  brokers: Type.Array(
    Type.Object({
      nodeId: Type.Integer(),
      hostName: StringOrNull,
      presence: Type.String({ description: 'up, returning, down, absent or unknown' }),
      isDraining: Type.Boolean(),
      replicas: Type.Integer(),
      diskPercent: Type.Union([Type.Integer(), Type.Null()]),
    }),
  ),
  moves: Type.Array(
    Type.Object({
      topic: Type.String(),
      partition: Type.Integer(),
      from: Type.Array(Type.Integer()),
      to: Type.Array(Type.Integer()),
      reason: Type.String({ description: 'absence, drain, growth, disk or balance' }),
    }),
  ),
  waiting: Type.Integer({ description: 'planned moves that have not started' }),
  sharingHost: Type.Integer({ description: 'partitions with two replicas on one host' }),
  shortTopics: Type.Array(
    Type.Object({
      topic: Type.String(),
      growth: Type.String({ description: 'growing, blocked, waiting or kept' }),
    }),
    { description: 'topics with fewer than three replicas, unless their factor was chosen' },
  ),
})

const Replica = Type.Object({
  nodeId: Type.Integer(),
  logEnd: Type.Integer(),
  lag: Type.Integer({ description: 'records behind the leader; -1 when unknown' }),
})
const quorum = {
  leader: Type.Integer(),
  epoch: Type.Integer(),
  highWatermark: Type.Integer(),
  voters: Type.Array(Replica),
  observers: Type.Array(Replica),
}

const Placement = Type.Object({
  topic: Type.String(),
  partition: Type.Integer(),
  leader: Type.Integer({ description: '-1 while there is none' }),
  leaderEpoch: Type.Integer(),
  replicas: Type.Array(Type.Integer()),
  inSync: Type.Array(Type.Integer()),
})

const FullBroker = Type.Object({
  nodeId: Type.Integer(),
  logBytes: nullableInteger({ description: 'of all its replicas; null if it has not described its disk' }),
  otherBytes: nullableInteger({ description: 'of all other files on that disk, including its reserve' }),
  firstStep: nullableString({ description: 'what to try before deleting records; null if there is nothing' }),
  topics: Type.Array(
    Type.Object({
      name: Type.String(),
      bytes: Type.Integer({ description: 'on this broker' }),
      command: nullableString({ description: 'for a POSIX shell; null if no command frees the space' }),
      explanation: Type.String({ description: 'what the command does, or why there is none' }),
    }),
    { description: 'the five largest' },
  ),
})

export const clusterApi = routes('cluster', {
  'GET /api/cluster': {
    id: 'getCluster',
    summary: 'List the brokers',
    responses: { 200: Cluster },
  },
  'GET /api/cluster/quorum': {
    id: 'getClusterQuorum',
    summary: 'Describe the quorum of the controllers',
    description: 'The lag of a member that cannot be reached is unknown.',
    responses: { 200: Type.Object(quorum) },
  },
  'GET /api/cluster/partitions': {
    id: 'listClusterPartitions',
    summary: 'List the leader and the replicas of each partition',
    description: 'It lists and counts only the topics with Describe. Internal topics come last.',
    query: strict({
      search: Type.Optional(Type.String({ description: 'only topics with this text in their name' })),
      offset: Type.Integer({ minimum: 0, default: 0 }),
      limit: Type.Integer({ minimum: 1, maximum: 1000, default: 100 }),
    }),
    responses: { 200: Type.Object({ items: Type.Array(Placement), total: Type.Integer() }) },
  },
  'GET /api/cluster/balancer': {
    id: 'getClusterBalancer',
    summary: 'Describe hosts, drains and what the balancer is doing',
    responses: { 200: Balancer },
  },
  'GET /api/cluster/full-brokers': {
    id: 'listFullBrokers',
    summary: 'List the brokers that are out of disk space, with the commands that free their largest topics',
    description:
      'It names only the topics with Describe, and has commands only for those with DescribeConfigs.',
    responses: { 200: Type.Array(FullBroker) },
  },
  'GET /api/brokers': {
    id: 'listBrokers',
    summary: 'List all registered brokers with their version and free disk space',
    responses: { 200: Type.Array(Broker) },
  },
  'GET /api/brokers/:id/configs': {
    id: 'listBrokerConfigs',
    summary: 'List the configs of a broker, without secrets',
    params: strict({ id: int32From(0) }),
    responses: { 200: Type.Array(BrokerConfig) },
    errors: [404],
  },
  'GET /api/topics/:topic/quorums': {
    id: 'listPartitionQuorums',
    summary: 'Describe the quorum of each partition that has a leader',
    description: 'It also needs Describe on the cluster.',
    params: TopicParams,
    responses: { 200: Type.Array(Type.Object({ partition: Type.Integer(), ...quorum })) },
    errors: [404],
  },
})
