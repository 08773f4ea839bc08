/**
 * Serves the classic protocol in a consumer group, during a migration. JoinGroup reconciles the member, with its
 * member epoch as the generation. SyncGroup returns the result. Heartbeat asks the member to join again when it can
 * make progress. No member is the group leader, and no request is parked.
 */
import { Malformed } from '../../../base/bytes.ts'
import type { ErrorName } from '../../../base/error-codes.ts'
import { Refused } from '../../../base/errors.ts'
import { type ConsumerProtocolSubscription, decodeSubscription } from '../../../protocol/consumer-protocol.ts'
import type { HeartbeatCommand, JoinCommand, LeaveCommand, SyncCommand } from '../commands.ts'
import type { GroupDecision } from '../draft.ts'
import { consumerProtocolType } from '../group.ts'
import { checkJoin, join } from '../join.ts'
import { noAssignment, offerOf, type Protocol } from '../member.ts'
import { classicProfile } from './classic-profile.ts'
import { canDowngrade, downgrade, joinAsClassicGroup } from './downgrade.ts'
import type { Edit } from './edit.ts'
import { byTopicId, classicAssignment } from './embedded-protocol.ts'
import { checkCapacity, type ModernGroup, modernMemberOf, staticMemberOf } from './group.ts'
import { defer } from './heartbeat.ts'
import type { ModernMember } from './member.ts'
import { isTargetAvailable, reconcile } from './reconcile.ts'
import { removeMembers } from './removal.ts'

/** @throws Refused as the classic `join` */
export function classicJoin(edit: Edit, command: JoinCommand): GroupDecision {
  const { group, context } = edit
  const { memberId, instanceId, freshMemberId, canDefer = false } = command
  checkJoin(command, context.settings)
  const subscription = subscriptionIn(command)
  const before = joiningMember(group, command, subscription)
  checkProtocols(edit, command, before)
  if (before === undefined) checkCapacity(group, context.settings.consumerGroupMaxSize)
  if (memberId === '' && instanceId === null && command.canBeSentBack) {
    return edit.reply({ type: 'memberIdRequired', memberId: freshMemberId })
  }
  // Downgrade the group when this classic member replaces the last static member of the consumer protocol.
  if (before?.profile.classic === null && group.members.size === 1) {
    edit.remove(before.id)
    return edit.include(joinAsClassicGroup(context, command))
  }
  if (before?.profile.classic === null && canDowngrade(edit, new Set([before.id]))) {
    const classic = downgrade(edit, new Set([before.id]))
    return edit.include(join(classic, command, context.now, context.token, context.settings))
  }
  const profile = classicProfile({ ...command, ...offerOf(command, []) }, subscription)
  const member = edit.store(memberId || freshMemberId, profile, before)
  if (edit.isBumped && canDefer) return defer(edit, member)

  const owned = byTopicId(subscription.ownedPartitions, context.cluster.topics)
  const progress = reconcile(group, member, { epoch: member.progress.epoch, owned })
  edit.setProgress(member, progress)
  edit.renew(member, 'restart')
  return edit.reply({
    type: 'joined',
    memberId: member.id,
    generation: progress.epoch,
    protocolType: consumerProtocolType,
    protocol: command.protocols[0]?.name ?? null,
    leader: '',
    skipAssignment: false,
    members: [],
  })
}

/** @throws Refused as the classic `sync` */
export function classicSync(edit: Edit, command: SyncCommand): GroupDecision {
  const { group, context } = edit
  const { member, protocols } = classicMember(group, command)
  const protocol = protocols[0]?.name ?? null
  if (
    (command.protocolType ?? consumerProtocolType) !== consumerProtocolType ||
    (command.protocol ?? protocol) !== protocol
  ) {
    throw new Refused(
      'INCONSISTENT_GROUP_PROTOCOL',
      `member '${member.id}' has joined with protocol '${protocol}'`,
    )
  }
  const { epoch, assigned, revoking } = member.progress
  if (epoch < group.assignmentEpoch && revoking.size === 0) {
    throw new Refused('REBALANCE_IN_PROGRESS', `group '${group.id}' has a newer assignment: join again`)
  }
  edit.renew(member, 'stop')
  const assignment = classicAssignment(assigned, protocols, context.cluster.topics)
  return edit.reply({ protocolType: consumerProtocolType, protocol, assignment })
}

/** @throws Refused as the classic `heartbeat` */
export function classicHeartbeat(edit: Edit, command: HeartbeatCommand): GroupDecision {
  const { group, context } = edit
  const { member } = classicMember(group, command)
  const { epoch, revoking, isWaiting } = member.progress
  const mustJoin =
    epoch < group.assignmentEpoch || revoking.size > 0 || (isWaiting && isTargetAvailable(group, member))
  edit.renew(member, mustJoin ? 'start' : 'keep')
  if (!mustJoin) return edit.reply(null)
  edit.replies.push({
    to: context.token,
    refused: 'REBALANCE_IN_PROGRESS',
    detail: `group '${group.id}' is rebalancing: join again`,
  })
  return edit.decision
}

/** Handles LeaveGroup, with which administrators remove members of either protocol. */
export function classicLeave(edit: Edit, command: LeaveCommand): GroupDecision {
  const leaving = new Set<string>()
  const errorOf = ({ memberId, instanceId }: LeaveCommand['members'][number]): ErrorName => {
    const member =
      instanceId === null ? edit.group.members.get(memberId) : staticMemberOf(edit.group, instanceId)
    if (member === undefined || leaving.has(member.id)) return 'UNKNOWN_MEMBER_ID'
    if (memberId !== '' && memberId !== member.id) return 'FENCED_INSTANCE_ID'
    leaving.add(member.id)
    return 'NONE'
  }
  const members = command.members.map((member) => ({ ...member, error: errorOf(member) }))
  if (leaving.size > 0) removeMembers(edit, leaving)
  return edit.reply({ members })
}

function subscriptionIn({ groupId, protocolType, protocols }: JoinCommand): ConsumerProtocolSubscription {
  try {
    if (protocolType === consumerProtocolType)
      return decodeSubscription(protocols[0]?.metadata ?? noAssignment)
  } catch (error) {
    if (!(error instanceof Malformed)) throw error
  }
  throw new Refused(
    'INCONSISTENT_GROUP_PROTOCOL',
    `group '${groupId}' is a consumer group, and this member is not a consumer`,
  )
}

/** Returns the member that rejoins, or the static member that is being replaced; undefined for a new member. */
function joiningMember(
  group: Readonly<ModernGroup>,
  { memberId, instanceId }: JoinCommand,
  { ownedPartitions }: ConsumerProtocolSubscription,
): ModernMember | undefined {
  if (memberId === '') return staticMemberOf(group, instanceId)
  // Accept an unknown id as a new member, because ids from MEMBER_ID_REQUIRED are not remembered. A client that owns
  // partitions is not new: it was removed, and must learn that it has lost them.
  const isNewcomer =
    instanceId === null &&
    !group.members.has(memberId) &&
    ownedPartitions.every(({ partitions }) => partitions.length === 0)
  return isNewcomer ? undefined : modernMemberOf(group, memberId, instanceId)
}

/** Checks that the classic members share a protocol, since the group may become a classic group again. */
function checkProtocols(
  { group, context }: Edit,
  command: JoinCommand,
  before: ModernMember | undefined,
): void {
  if (context.settings.migrationPolicy === 'disabled' && before?.profile.classic == null) {
    throw new Refused(
      'INCONSISTENT_GROUP_PROTOCOL',
      `group '${group.id}' is a consumer group, and group.consumer.migration.policy is 'disabled'`,
    )
  }
  let shared = command.protocols
  for (const { id, profile } of group.members.values()) {
    const offered = id === before?.id ? undefined : profile.classic?.protocols
    if (offered !== undefined)
      shared = shared.filter(({ name }) => offered.some((other) => other.name === name))
  }
  if (shared.length > 0) return
  throw new Refused(
    'INCONSISTENT_GROUP_PROTOCOL',
    `the classic members of group '${group.id}' share no protocol with this one`,
  )
}

function classicMember(
  group: Readonly<ModernGroup>,
  { memberId, instanceId, generation }: HeartbeatCommand | SyncCommand,
): { member: ModernMember; protocols: readonly Protocol[] } {
  const member = modernMemberOf(group, memberId, instanceId)
  const { classic } = member.profile
  if (classic === null)
    throw new Refused('UNKNOWN_MEMBER_ID', `member '${memberId}' does not use the classic protocol`)
  if (generation !== member.progress.epoch) {
    throw new Refused('ILLEGAL_GENERATION', `member '${memberId}' is in generation ${member.progress.epoch}`)
  }
  return { member, protocols: classic.protocols }
}
