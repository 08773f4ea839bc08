/** The commands for consumer groups and share groups, and their replies. */
import type { AssignedTopic, ModernGroupType, ModernPhase } from './group.ts'
import type { ClientIdentity, ModernMember } from './member.ts'
import type { Assignment, PartitionList } from './partitions.ts'

/** A field that is null has not changed since the member's last heartbeat. */
interface MemberHeartbeat extends ClientIdentity {
  readonly groupId: string
  readonly memberId: string
  readonly memberEpoch: number
  readonly rackId: string | null
  readonly topics: readonly string[] | null
  /** The caller can handle the reply `Deferred`. */
  readonly canDefer: boolean
}

export interface ConsumerHeartbeatCommand extends MemberHeartbeat {
  readonly type: 'consumerHeartbeat'
  readonly instanceId: string | null
  readonly rebalanceTimeoutMs: number | null
  /** '' removes the regular expression. */
  readonly regex: string | null
  readonly assignor: string | null
  readonly owned: PartitionList | null
}

export interface ShareHeartbeatCommand extends MemberHeartbeat {
  readonly type: 'shareHeartbeat'
  /** The value is 'every-partition' if the member asks to be assigned all partitions of its topics. */
  readonly assignor?: string | null
}

/**
 * The reply when the command has changed the group, which now needs a new target assignment. The caller computes it and
 * repeats the command with this member id, so that the client gets its partitions in the same response.
 */
export interface Deferred {
  readonly type: 'deferred'
  readonly memberId: string
}

export interface MemberStatus {
  readonly type: 'status'
  readonly memberId: string
  readonly memberEpoch: number
  readonly heartbeatIntervalMs: number
  /** The member's partitions; null when the client knows them already. */
  readonly assignment: PartitionList | null
}

/** A target assignment that was computed outside the machine (target.ts). The group may have changed since. */
export interface InstallTargetCommand {
  readonly type: 'installTarget'
  readonly groupId: string
  /** The group epoch for which it was computed. */
  readonly epoch: number
  readonly topics: readonly AssignedTopic[]
  /** The targets by member id. An unchanged target is the same object that the member already has. */
  readonly targets: ReadonlyMap<string, Assignment>
}

export interface ModernGroupDescription {
  readonly groupId: string
  readonly phase: ModernPhase
  readonly epoch: number
  readonly assignmentEpoch: number
  readonly assignor: string
  readonly members: readonly ModernMember[]
}

export type ModernCommand =
  | ConsumerHeartbeatCommand
  | ShareHeartbeatCommand
  | InstallTargetCommand
  | { readonly type: 'describeModernGroup'; readonly groupId: string; readonly groupType: ModernGroupType }

export type ModernReplies = {
  consumerHeartbeat: MemberStatus | Deferred
  shareHeartbeat: MemberStatus | Deferred
  /** Whether the target was installed. It is not when the group has changed so that it no longer fits. */
  installTarget: boolean
  describeModernGroup: ModernGroupDescription
}
