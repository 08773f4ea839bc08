/** The brokers, and the Raft quorums of the controllers and of partitions. */
import { Type } from '@sinclair/typebox'
import { operations } from './operation.ts'
import { StringOrNull, TopicParams } from './schemas.ts'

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

export const clusterApi = operations('cluster', {
  'GET /api/cluster': {
    id: 'getCluster',
    summary: 'List the brokers',
    responses: { 200: Cluster },
  },
  'GET /api/cluster/quorum': {
    id: 'getClusterQuorum',
    summary: 'Describe the quorum of the controllers',
    responses: { 200: Type.Object(quorum) },
  },
  'GET /api/topics/:topic/quorums': {
    id: 'listPartitionQuorums',
    summary: 'Describe the quorum of each partition that has a leader',
    params: TopicParams,
    responses: { 200: Type.Array(Type.Object({ partition: Type.Integer(), ...quorum })) },
    errors: [404],
  },
})
