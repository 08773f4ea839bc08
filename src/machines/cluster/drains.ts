/** A draining broker gets no new replicas, and the balancer moves away those that it has. */
import { Refused } from '../../base/errors.ts'
import { countHosts } from '../../base/hosts.ts'
import type { ClusterChange } from './changes.ts'
import type { ClusterCommand } from './commands.ts'
import { type ClusterState, openBrokers } from './state.ts'

export function drainBroker(
  state: Readonly<ClusterState>,
  { id, isDraining }: Extract<ClusterCommand, { type: 'drainBroker' }>,
): { changes: ClusterChange[]; reply: null } {
  const known = state.brokers.get(id)
  if (known === undefined) throw new Refused('BROKER_ID_NOT_REGISTERED', `broker ${id} is not registered`)
  if (isDraining === (known.isDraining ?? false)) return { changes: [], reply: null }
  if (isDraining) checkOthersSuffice(state, id)
  return { changes: [{ type: 'brokerRegistered', ...known, isDraining }], reply: null }
}

/** Refuses a drain that could never finish, or would keep an earlier one from finishing. @throws Refused */
function checkOthersSuffice(state: Readonly<ClusterState>, id: number): void {
  const others = openBrokers(state).filter((broker) => broker.id !== id)
  if (others.length === 0)
    throw new Refused(
      'INVALID_REQUEST',
      `broker ${id} cannot be drained: no other broker could take replicas`,
    )
  const hosts = countHosts(others)
  const staying = new Set(others.map((broker) => broker.id))
  for (const topic of state.topics.all()) {
    for (const [index, holders] of topic.placements.entries()) {
      const replicas = topic.reassignments.get(index)?.to ?? holders
      if (replicas.length <= hosts || replicas.every((holder) => staying.has(holder))) continue
      throw new Refused(
        'INVALID_REPLICATION_FACTOR',
        `broker ${id} cannot be drained: ${topic.name}-${index} has ${replicas.length} replicas, and the other brokers ` +
          `are on ${hosts} host${hosts === 1 ? '' : 's'}. Add a broker on another host, or reassign the topic to fewer replicas`,
      )
    }
  }
}
