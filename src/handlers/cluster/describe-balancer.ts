/** DescribeBalancer: the controller's account of its balancer, and the rest from this broker's image. */

import { sharingHost } from '../../base/hosts.ts'
import type { Broker } from '../../broker/broker.ts'
import { balancerMoves } from '../../machines/cluster/state.ts'
import { DescribeBalancer } from '../../protocol/apis/describe-balancer.ts'
import { handler } from '../handler.ts'
import { noError } from '../request-parts.ts'
import { describeBalancerAccess } from './access.ts'

export const describeBalancerHandler = handler(
  DescribeBalancer,
  describeBalancerAccess,
  async (_, { broker }) => {
    const { image } = broker
    const { brokers: judged, ...status } = await broker.balancer.describe()
    const { replicas, sharing } = await countReplicas(broker)
    const { controllerTarget } = broker.balancer
    const brokers = [...image.brokers.values()].map(({ id, hostName, isDraining = false }) => {
      const { presence = 'unknown', diskPercent = -1 } = judged.find((one) => one.id === id) ?? {}
      return {
        nodeId: id,
        hostName: hostName || null,
        presence,
        isDraining,
        replicas: replicas.get(id) ?? 0,
        diskPercent,
        isOutOfSpace: broker.isOutOfSpace(id),
        shouldVote: controllerTarget.includes(id),
      }
    })
    return {
      ...noError,
      ...status,
      brokers: brokers.sort((a, b) => a.nodeId - b.nodeId),
      moves: balancerMoves(image).map(({ topic, index, from, to, reason }) => ({
        topic: topic.name,
        partition: index,
        from,
        to,
        reason,
      })),
      sharingHost: sharing,
    }
  },
)

async function countReplicas({ image, loopBudget }: Broker) {
  const replicas = new Map<number, number>()
  let sharing = 0
  for (const topic of image.topics.all()) {
    for (const [index, holders] of topic.placements.entries()) {
      if (loopBudget.isSpent) await loopBudget.nextTurn()
      for (const id of holders) replicas.set(id, (replicas.get(id) ?? 0) + 1)
      if (sharingHost(image.brokers, topic.reassignments.get(index)?.to ?? holders).length > 0) sharing++
    }
  }
  return { replicas, sharing }
}
