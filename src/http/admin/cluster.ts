/**
 * /api/cluster: the brokers, and the quorum of the controllers; /api/topics/{topic}/quorums: those of
 * partitions.
 */

import { type Static, Type } from '@sinclair/typebox'
import type { FastifyInstance } from 'fastify'
import { callerOf } from '../access/caller.ts'
import { needsCluster, needsTopic } from '../access/route-access.ts'
import type { HttpContext } from '../context.ts'
import { TopicParams } from './schemas.ts'

const Cluster = Type.Object({
  clusterId: Type.Union([Type.String(), Type.Null()]),
  controllerId: Type.Integer({ description: '-1 while there is none' }),
  brokers: Type.Array(
    Type.Object({
      nodeId: Type.Integer(),
      host: Type.String(),
      port: Type.Integer(),
      rack: Type.Union([Type.String(), Type.Null()]),
      isReachable: Type.Boolean({ description: 'from the broker that answers' }),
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
const Quorum = Type.Object(quorum)
const PartitionQuorum = Type.Object({ partition: Type.Integer(), ...quorum })

export function clusterRoutes(app: FastifyInstance, { status }: HttpContext): void {
  app.get(
    '/api/cluster',
    {
      config: { access: needsCluster('Describe') },
      schema: { tags: ['cluster'], response: { 200: Cluster } },
    },
    async (request) => {
      const { clusterId, controllerId, brokers } = await callerOf(request).client.admin().describeCluster()
      return {
        clusterId,
        controllerId,
        brokers: brokers.map((one) => ({ ...one, isReachable: status.isAlive(one.nodeId) })),
      }
    },
  )
  app.get(
    '/api/cluster/quorum',
    {
      config: { access: needsCluster('Describe') },
      schema: { tags: ['cluster'], response: { 200: Quorum } },
    },
    (request) => callerOf(request).client.admin().describeQuorum(),
  )
  app.get<{ Params: Static<typeof TopicParams> }>(
    '/api/topics/:topic/quorums',
    {
      config: { access: needsTopic('Describe') },
      schema: { tags: ['topics'], params: TopicParams, response: { 200: Type.Array(PartitionQuorum) } },
    },
    async (request) => {
      const {
        params: { topic },
      } = request
      const admin = callerOf(request).client.admin()
      const [found] = await admin.describeTopics([topic])
      const led = (found?.partitions ?? []).filter(({ leader }) => leader >= 0)
      return admin.describeQuorums(led.map(({ index }) => ({ topic, partition: index })))
    },
  )
}
