/** The parts of the broker that a `PartitionRunner` uses and notifies. */
import type { TaskScope } from '../../io/task-scope.ts'
import type { Clock } from '../../io/world.ts'
import type { ClusterState } from '../../machines/cluster/state.ts'
import type { Leaders } from '../cluster/leaders.ts'
import type { HostedPartitions } from '../partitions/hosted-partitions.ts'
import type { Partition } from '../partitions/partition.ts'
import type { RepairContext } from '../repair/replica-repair.ts'
import type { DataDirectory } from '../storage/data-directory.ts'
import type { LocalReplicas } from './local-replicas.ts'
import type { PartitionOpener } from './partition-opener.ts'
import type { RemoteSteps } from './remote-steps.ts'
import type { ReplicaDirectories } from './replica-directories.ts'

/** What all runners of a broker share. */
export interface RunnerContext extends RepairContext {
  readonly clock: Clock
  readonly image: Readonly<ClusterState>
  readonly dataDirectory: DataDirectory
  readonly partitions: HostedPartitions
  readonly replicas: Pick<LocalReplicas, 'setAsideDiverged' | 'replayWal' | 'restoreTail'>
  readonly opener: PartitionOpener
  readonly directories: ReplicaDirectories
  readonly remote: RemoteSteps
  /** Cancelled when the broker stops. */
  readonly scope: TaskScope
  readonly listener: PartitionListener
  readonly isAlive: (broker: number) => boolean
  readonly leaders: Pick<Leaders, 'leaderOf' | 'of'>
  /** Called when nothing of the partition is left on this broker. */
  readonly onGone: (partition: { readonly topicId: string; readonly index: number }) => void
}

export interface PartitionListener {
  /** The replica of a partition has been opened, or has changed; see `Replica.onChange`. */
  partitionChanged(partition: Partition): void
  /** The replica could not be opened, has failed, or is about to be set aside. */
  partitionOffline(topicId: string, index: number): void
  /** The replica is about to be closed, for any reason. */
  partitionClosing(partition: Partition): void
  /** The partition has been moved away or deleted. */
  partitionClosed(topicId: string, index: number): void
}
