/** What the decisions about consumer groups and share groups read. */
import type { Now, Token } from '../../machine.ts'
import type { GroupSettings } from '../settings.ts'
import type { GroupsState } from '../state.ts'
import type { ModernGroupType } from './group.ts'

export interface CatalogTopic {
  readonly name: string
  readonly id: string
  readonly placements: readonly unknown[]
}

export interface TopicCatalog {
  byName(name: string): CatalogTopic | undefined
  byId(id: string): CatalogTopic | undefined
}

export interface GroupTiming {
  readonly sessionTimeoutMs: number
  readonly heartbeatIntervalMs: number
}

/** The leader's view of the cluster. Only `decide` reads it: the changes contain all that followers need. */
export interface ClusterReader {
  readonly topics: TopicCatalog
  /** Returns a group's timing, from its configs and the broker's defaults. */
  timingOf(groupId: string, type: ModernGroupType): GroupTiming
  /** Whether the leader's disk has space for a new group. If the method is absent, there is space. */
  hasSpace?(): boolean
  /** The groups that any topic names in `lograft.snapshot.pin.groups`. It reads all topics. */
  pinnedGroups?(): ReadonlySet<string>
  /** Whether the feature level allows `GroupRecord.forgottenTopics`. */
  keepsForgottenTopics?(): boolean
}

export const emptyCluster: ClusterReader = {
  topics: { byName: () => undefined, byId: () => undefined },
  timingOf: () => ({ sessionTimeoutMs: 45_000, heartbeatIntervalMs: 5000 }),
}

export interface Context {
  readonly state: Readonly<GroupsState>
  readonly now: Now
  /** The caller of the command. */
  readonly token: Token
  readonly settings: GroupSettings
  readonly cluster: ClusterReader
}
