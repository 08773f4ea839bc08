/**
 * What a broker can tell about each of its replicas, from the replica itself and from what its leader has published.
 */
import { OutOfResources } from '../../base/errors.ts'
import { moveOf, type Topic } from '../../machines/cluster/state.ts'
import type { ClusterPeers } from '../cluster/cluster-peers.ts'
import type { Leaders } from '../cluster/leaders.ts'
import type { HostedPartitions } from '../partitions/hosted-partitions.ts'
import type { Reconciler } from '../replicas/reconciler.ts'

export type ReplicaState =
  | 'leading'
  /** It follows the leader, which lists it among the in-sync replicas. */
  | 'inSync'
  /** The partition has a leader, and this replica is not in sync or does not vote yet. */
  | 'behind'
  /** It has lost its log, and is restored from the leader, or when the brokers that are down have returned. */
  | 'lost'
  /** There is no leader, and either all replicas' brokers are connected or too few for an election. */
  | 'leaderless'
  /** No leader is known, but a majority is connected: the leader may be a broker that cannot reach this one yet. */
  | 'leaderUnknown'
  /** It has failed, and nothing is repairing it. */
  | 'offline'

export interface ReplicaFacts {
  readonly nodeId: number
  readonly partitions: Pick<HostedPartitions, 'get' | 'fault'>
  readonly leaders: Pick<Leaders, 'of'>
  readonly peers: Pick<ClusterPeers, 'isAlive'>
  readonly reconciler: Pick<Reconciler, 'isRepairing'>
}

/** Returns null where the partition does not depend on this broker, as while a reassignment copies it here. */
export function replicaState(facts: ReplicaFacts, topic: Topic, index: number): ReplicaState | null {
  const { nodeId, partitions, leaders, peers, reconciler } = facts
  const placement = topic.placements[index] ?? []
  if (!placement.includes(nodeId)) return null
  const reassignment = moveOf(topic, index)
  const replicas = reassignment?.from ?? placement
  if (!replicas.includes(nodeId)) return null
  const fault = partitions.fault(topic.id, index)
  // A replica that lacks disk space or a descriptor is opened again by itself, so it is only behind.
  const hasFault = fault !== undefined && !(fault instanceof OutOfResources)
  if (hasFault && !reconciler.isRepairing(topic.id, index)) return 'offline'
  const replica = fault === undefined ? partitions.get(topic.id, index)?.replica : undefined
  if (replica?.isReady === true) return 'leading'
  const leader = leaders.of(topic.id, index)
  const isLost =
    hasFault ||
    (replica !== undefined && (replica.isNonElectable || !replica.membership.voters.includes(replica.member)))
  if (leader === undefined || leader.leaderId === nodeId || !peers.isAlive(leader.leaderId)) {
    const connected = replicas.filter((id) => peers.isAlive(id)).length
    if (connected === replicas.length) return 'leaderless'
    if (isLost) return 'lost'
    return connected > replicas.length / 2 ? 'leaderUnknown' : 'leaderless'
  }
  // Ignore a replica that has moved away: the leader stops sending to it before the controller records the move.
  if (reassignment?.to.every((id) => id !== nodeId && leader.isr.includes(id)) === true) return null
  if (hasFault) return 'lost'
  const isInSync =
    !isLost &&
    replica?.epoch === leader.epoch &&
    replica.leaderId === leader.leaderId &&
    replica.areVotersFinal &&
    leader.isr.includes(nodeId)
  return isInSync ? 'inSync' : 'behind'
}
