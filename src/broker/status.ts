/** What the HTTP port may know of its own broker: values only, and nothing through which a partition could be reached. */
import type { DenialCount } from '../base/authorizer.ts'

/** The replicas of one topic on this broker. */
export interface TopicStatus {
  readonly name: string
  /** Replicas that are online. */
  readonly partitions: number
  readonly offline: number
  readonly led: number
  readonly bytes: number
  /** The sum of the high watermarks of the partitions that are led here. */
  readonly records: number
  /** Records that the slowest follower is behind, over the partitions that are led here. */
  readonly lag: number
}

export interface GroupOffsetStatus {
  readonly group: string
  readonly topic: string
  readonly partition: number
  readonly offset: number
  /** Whether the partition has a leader that this broker can reach. */
  readonly hasLeader: boolean
}

export interface CompactionTotals {
  readonly bytesRemoved: number
  readonly recordsRemoved: number
  readonly failedPartitions: number
  readonly heldPartitions: number
  readonly dirtyRatioMax: number
}

export interface BrokerStatus {
  readonly nodeId: number
  /** -1 while it is not known. */
  controllerId(): number
  /** Whether this broker is connected to another one. */
  isAlive(nodeId: number): boolean
  topics(): readonly TopicStatus[]
  /** The committed offsets of at most `groupsMax` of the groups that this broker coordinates. */
  groupOffsets(groupsMax: number): readonly GroupOffsetStatus[]
  compaction(): CompactionTotals
  /** null without an authorizer. */
  authorization(): { readonly acls: number; readonly denials: readonly DenialCount[] } | null
}
