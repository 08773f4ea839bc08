/**
 * Lets the cluster of a balancer run grow among the faults. Drains hold the later hosts back, because founding needs
 * every controller and the faults need every broker.
 */
import { type ClusterState, intendedReplicas } from '../../../src/machines/cluster/state.ts'
import { DrainBroker } from '../../../src/protocol/apis/drain-broker.ts'
import type { ClusterClient } from '../cluster-client.ts'
import type { Plan } from '../plan.ts'

/** Begins or ends the drains of the later hosts. Resolves with what went wrong, or null. */
export async function holdBackHosts(
  client: ClusterClient,
  { brokers, balancer }: Plan,
  isDraining: boolean,
): Promise<string | null> {
  const first = balancer?.hosts.slice(0, balancer.growth?.hosts) ?? []
  for (const brokerId of brokers.filter((id) => !first.includes(balancer?.hosts[id - 1] ?? ''))) {
    const response = await client.any().ask(DrainBroker, { brokerId, isDraining })
    if (response?.errorCode !== 0) return `n${brokerId}: ${response?.errorMessage ?? 'no answer'}`
  }
  return null
}

/** Names a partition that has fewer than three replicas although nobody has chosen that; null if there is none. */
export function ungrown(image: ClusterState): string | null {
  for (const topic of image.topics.all()) {
    const index = topic.placements.findIndex((_, at) => intendedReplicas(topic, at).length < 3)
    if (topic.factorSource === 'default' && index >= 0) return `${topic.name}-${index} has not grown`
  }
  return null
}
