/** What can be wrong with a partition. The broker's metrics and events and `cluster status` share these rules. */

export const partitionProblems = ['leaderless', 'underReplicated', 'underMinInSync', 'withoutSpace'] as const
export type PartitionProblem = (typeof partitionProblems)[number]

export interface ReplicaCounts {
  /** Whether it is a coordinator's partition, which is written even on full disks. */
  readonly hasMachine: boolean
  readonly hasLeader: boolean
  readonly inSync: number
  /** The expected number of replicas. During a reassignment, it is the smaller of the old and the new number. */
  readonly replicas: number
  readonly minInSync: number
  /** The number of replicas on brokers that are out of disk space. */
  readonly full: number
  /** The number of in-sync replicas on brokers that have disk space. */
  readonly inSyncWithSpace: number
}

export function countSpace(
  { replicas, inSync }: { readonly replicas: readonly number[]; readonly inSync: readonly number[] },
  isOutOfSpace: (broker: number) => boolean,
): Pick<ReplicaCounts, 'full' | 'inSyncWithSpace'> {
  return {
    full: replicas.filter(isOutOfSpace).length,
    inSyncWithSpace: inSync.filter((broker) => !isOutOfSpace(broker)).length,
  }
}

/** Whether the partition has `problem`. A leaderless one has no other, as only a leader knows who is in sync. */
export function hasProblem(
  { hasMachine, hasLeader, inSync, replicas, minInSync, full, inSyncWithSpace }: ReplicaCounts,
  problem: PartitionProblem,
): boolean {
  if (problem === 'leaderless') return !hasLeader
  if (problem === 'withoutSpace')
    return hasLeader && !hasMachine && full > 0 && inSyncWithSpace <= replicas / 2
  return hasLeader && inSync < (problem === 'underReplicated' ? replicas : minInSync)
}
