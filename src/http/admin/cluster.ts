/** The brokers, the balancer, and the Raft quorums of the controllers and of partitions. */
import type { FastifyInstance } from 'fastify'
import type { QuorumReplica, TopicMetadata } from '../../../client/client.ts'
import { partitionsOf } from '../../../client/internal.ts'
import { schemasTopicName } from '../../protocol/schemas-topic.ts'
import { callerOf } from '../access/caller.ts'
import { needsCluster, needsTopic } from '../access/route-access.ts'
import type { HttpContext } from '../context.ts'
import { clusterApi } from '../routes/cluster.ts'
import { serve } from '../serve.ts'
import { fromLeaders, partitionsWithLeaders, readerOf, topicMetadataOf } from './leaders.ts'
import { matching } from './paging.ts'

export function clusterRoutes(app: FastifyInstance, { status }: HttpContext): void {
  serve(app, clusterApi['GET /api/cluster'], needsCluster('Describe'), async (request) => {
    const { clusterId, controllerId, brokers } = await readerOf(request).describeCluster()
    return {
      clusterId,
      controllerId,
      brokers: brokers.map((one) => ({ ...one, isReachable: status.isAlive(one.nodeId) })),
    }
  })

  serve(app, clusterApi['GET /api/cluster/quorum'], needsCluster('Describe'), async (request) => {
    const quorum = await readerOf(request).describeQuorum()
    // The leader remembers the log end of a dead member, which looks caught up until the metadata changes.
    const current = (member: QuorumReplica) =>
      status.isAlive(member.nodeId) ? member : { ...member, lag: -1 }
    return { ...quorum, voters: quorum.voters.map(current), observers: quorum.observers.map(current) }
  })

  serve(app, clusterApi['GET /api/cluster/partitions'], 'per resource', async (request) => {
    const { search, offset, limit } = request.query
    const topics = matching(
      await readerOf(request).listTopics({ internal: true }),
      ({ name }) => name,
      search,
    )
    const rankOf = ({ name, isInternal }: TopicMetadata): number =>
      Number(isInternal || name === schemasTopicName)
    const all = partitionsOf(topics.sort((a, b) => rankOf(a) - rankOf(b)))
    return { items: all.slice(offset, offset + limit), total: all.length }
  })

  serve(app, clusterApi['GET /api/cluster/balancer'], needsCluster('Describe'), (request) =>
    readerOf(request).describeBalancer(),
  )

  serve(app, clusterApi['GET /api/topics/:topic/quorums'], needsTopic('Describe'), async (request) => {
    const topic = await topicMetadataOf(readerOf(request), request.params.topic)
    return await fromLeaders(callerOf(request).client, partitionsWithLeaders(topic), (admin, led) =>
      admin.describeQuorums(led),
    )
  })
}
