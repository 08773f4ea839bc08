/** The brokers, and the Raft quorums of the controllers and of partitions. */
import type { FastifyInstance } from 'fastify'
import { callerOf } from '../access/caller.ts'
import { needsCluster, needsTopic } from '../access/route-access.ts'
import type { HttpContext } from '../context.ts'
import { clusterApi } from '../operations/cluster.ts'
import { serve } from '../serve.ts'

export function clusterRoutes(app: FastifyInstance, { status }: HttpContext): void {
  serve(app, clusterApi['GET /api/cluster'], needsCluster('Describe'), async (request) => {
    const { clusterId, controllerId, brokers } = await callerOf(request).client.admin().describeCluster()
    return {
      clusterId,
      controllerId,
      brokers: brokers.map((one) => ({ ...one, isReachable: status.isAlive(one.nodeId) })),
    }
  })

  serve(app, clusterApi['GET /api/cluster/quorum'], needsCluster('Describe'), (request) =>
    callerOf(request).client.admin().describeQuorum(),
  )

  serve(app, clusterApi['GET /api/topics/:topic/quorums'], needsTopic('Describe'), async (request) => {
    const { topic } = request.params
    const admin = callerOf(request).client.admin()
    const [found] = await admin.describeTopics([topic])
    const led = (found?.partitions ?? []).filter(({ leader }) => leader >= 0)
    return admin.describeQuorums(led.map(({ index }) => ({ topic, partition: index })))
  })
}
