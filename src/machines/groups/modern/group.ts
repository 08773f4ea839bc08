/**
 * A group whose coordinator assigns the partitions: a consumer group (KIP-848) or a share group (KIP-932). Kafka
 * calls both modern groups. Everything here is replicated, or derived from replicated state by `apply`.
 *
 *     group epoch        grows when the members, their subscriptions or the subscribed topics change
 *     assignment epoch   the group epoch for which the target assignment was computed
 *     member epoch       the assignment epoch that the member has reached, after revoking what it had to
 */
import { Refused } from '../../../base/errors.ts'
import type { ModernMember, Subscription } from './member.ts'
import type { StartPosition } from './start-positions.ts'

export type ModernGroupType = 'consumer' | 'share'

export type ModernPhase = 'Empty' | 'Assigning' | 'Reconciling' | 'Stable'

export interface ModernGroup {
  readonly id: string
  readonly type: ModernGroupType
  epoch: number
  assignmentEpoch: number
  /** The topics of the target assignment, by name. */
  topics: ReadonlyMap<string, AssignedTopic>
  readonly members: Map<string, ModernMember>
  /** Member ids by instance id. */
  readonly instances: Map<string, string>
  /** The distinct subscriptions by key. Members with equal subscriptions share one object. */
  readonly subscriptions: Map<string, { readonly subscription: Subscription; members: number }>
  /** Member ids by topic id and partition, including partitions that are being revoked. Empty in a share group. */
  readonly owners: Map<string, Map<number, string>>
  /** By the name of each topic to which a share group has subscribed. They outlast its members, and the topic. */
  readonly startPositions: Map<string, StartPosition>
}

export interface AssignedTopic {
  readonly name: string
  readonly topicId: string
  readonly partitions: number
}

/** The epoch of a new group. Members cannot have epoch 0, which means that they join. */
export const firstEpoch = 1

export function newModernGroup(id: string, type: ModernGroupType, epoch: number): ModernGroup {
  return {
    ...{ id, type, epoch, assignmentEpoch: epoch },
    topics: new Map(),
    members: new Map(),
    instances: new Map(),
    subscriptions: new Map(),
    owners: new Map(),
    startPositions: new Map(),
  }
}

export function isTargetStale(group: Readonly<ModernGroup>): boolean {
  return group.assignmentEpoch < group.epoch
}

/** Computes the phase. It scans all members, so it is too slow to be called for each heartbeat. */
export function phaseOf(group: Readonly<ModernGroup>): ModernPhase {
  if (group.members.size === 0) return 'Empty'
  if (group.type === 'share') return 'Stable'
  if (isTargetStale(group)) return 'Assigning'
  for (const { progress } of group.members.values()) {
    if (progress.epoch !== group.assignmentEpoch || progress.isWaiting) return 'Reconciling'
  }
  return 'Stable'
}

/** The topics that members name, and those that their regular expressions matched at the last assignment. */
export function subscribedTopicsOf(group: Readonly<ModernGroup>): Set<string> {
  const names = new Set<string>()
  for (const { subscription } of group.subscriptions.values()) {
    for (const name of subscription.topics) names.add(name)
  }
  if (hasRegex(group)) for (const name of group.topics.keys()) names.add(name)
  return names
}

export function hasRegex(group: Readonly<ModernGroup>): boolean {
  for (const { subscription } of group.subscriptions.values()) if (subscription.regex !== '') return true
  return false
}

export function staticMemberOf(
  group: Readonly<ModernGroup>,
  instanceId: string | null,
): ModernMember | undefined {
  const memberId = instanceId === null ? undefined : group.instances.get(instanceId)
  return memberId === undefined ? undefined : group.members.get(memberId)
}

/** @throws Refused UNKNOWN_MEMBER_ID; FENCED_INSTANCE_ID when a different member has the instance id */
export function modernMemberOf(
  group: Readonly<ModernGroup>,
  memberId: string,
  instanceId: string | null,
): ModernMember {
  const member = instanceId === null ? group.members.get(memberId) : staticMemberOf(group, instanceId)
  if (member === undefined) {
    const missing = instanceId === null ? `member '${memberId}'` : `instance '${instanceId}'`
    throw new Refused('UNKNOWN_MEMBER_ID', `group '${group.id}' has no ${missing}`)
  }
  if (member.id === memberId) return member
  throw new Refused('FENCED_INSTANCE_ID', `instance '${instanceId}' is member '${member.id}' now`)
}

/** @throws Refused GROUP_MAX_SIZE_REACHED */
export function checkCapacity(group: Readonly<ModernGroup>, sizeMax: number): void {
  if (group.members.size < sizeMax) return
  throw new Refused(
    'GROUP_MAX_SIZE_REACHED',
    `group '${group.id}' has reached group.${group.type}.max.size, ${sizeMax} members`,
  )
}
