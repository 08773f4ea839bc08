/** Plans which replicas take over the leadership of a broker's partitions. */

import type { BrokerVitals } from '../../src/protocol/apis/describe-vitals.ts'
import type { TopicPartition } from '../base/partition.ts'
import { partitionsOf, type TopicMetadata } from '../connection/metadata.ts'

export interface LeaderTransfer extends TopicPartition {
  readonly from: number
  readonly to: number
  /** All replicas in their present order. */
  readonly replicas: readonly number[]
}

export interface TransferPlan {
  readonly transfers: readonly LeaderTransfer[]
  /** Partitions that the broker leads and for which no other replica is in sync and may lead. */
  readonly notTransferable: readonly TopicPartition[]
}

/**
 * Transfers the leadership of all partitions that `from` leads: to the broker `to`, or by default each to the
 * in-sync replica that leads the fewest partitions. By default, a slow or degraded broker comes last.
 */
export function planTransfers(
  topics: readonly TopicMetadata[],
  from: number,
  to: number | null = null,
  vitals: readonly Pick<BrokerVitals, 'nodeId' | 'acceptsLeadership' | 'slowCause' | 'degradedBy'>[] = [],
): TransferPlan {
  const byId = new Map(vitals.map((one) => [one.nodeId, one]))
  const isEligible = (id: number): boolean =>
    to === null ? id !== from && byId.get(id)?.acceptsLeadership !== false : id === to
  const penaltyOf = (id: number): number => (byId.get(id)?.degradedBy ? 2 : byId.get(id)?.slowCause ? 1 : 0)
  const leaderCounts = new Map<number, number>()
  const countOf = (id: number): number => leaderCounts.get(id) ?? 0
  const partitions = partitionsOf(topics)
  for (const { leader } of partitions) leaderCounts.set(leader, countOf(leader) + 1)
  const transfers: LeaderTransfer[] = []
  const notTransferable: TopicPartition[] = []
  for (const { topic, partition, leader, inSync, replicas } of partitions) {
    if (leader !== from) continue
    const candidates = replicas.filter((id) => inSync.includes(id) && isEligible(id))
    const newLeader = candidates.sort((a, b) => penaltyOf(a) - penaltyOf(b) || countOf(a) - countOf(b))[0]
    if (newLeader === undefined) {
      notTransferable.push({ topic, partition })
      continue
    }
    leaderCounts.set(newLeader, countOf(newLeader) + 1)
    transfers.push({ topic, partition, from, to: newLeader, replicas })
  }
  return { transfers, notTransferable }
}
