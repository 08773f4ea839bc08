/** A static member whose process has restarted joins without its member id and replaces itself (KIP-345). */
import type { Token } from '../machine.ts'
import type { JoinCommand, JoinReply } from './commands.ts'
import type { Draft } from './draft.ts'
import { consumerProtocolType, electProtocol, type Group, topicsOf } from './group.ts'
import { type Member, metadataOf, offerOf } from './member.ts'
import { joined, parkJoin } from './rebalance.ts'

/**
 * Replaces a static member. It gets a new id, and requests with the old id are fenced (KAFKA-8500). A Stable group
 * continues without a rebalance, unless the member's protocols or topics have changed. In CompletingRebalance a new
 * rebalance starts, because the group leader may be assigning partitions to the old id.
 */
export function joinStaticAgain(draft: Draft, command: JoinCommand, before: Member, token: Token): void {
  const { group } = draft
  const leaderBefore = group.leader
  const member = replace(draft, command, before)
  if (group.phase !== 'Stable' || isAffected(group, before, member)) {
    parkJoin(draft, member, token)
    return
  }
  draft.store()
  draft.reply(token, settled(group, member, command.canSkipAssignment ? null : leaderBefore))
}

function replace(draft: Draft, command: JoinCommand, before: Member): Member {
  const { group } = draft
  const { assignment } = draft.refuseParked(
    before,
    'FENCED_INSTANCE_ID',
    `instance '${before.instanceId}' has joined with a different member id`,
  )
  const member: Member = {
    id: command.freshMemberId,
    instanceId: before.instanceId,
    clientId: command.clientId,
    clientHost: command.clientHost,
    ...offerOf(command, group.members.values()),
    assignment,
    waiting: null,
    isNew: false,
  }
  draft.put(member)
  draft.renew(member)
  if (group.leader === before.id) group.leader = member.id
  if (group.unsynced.has(before.id)) group.unsynced.add(member.id)
  draft.remove(before.id)
  return member
}

/**
 * Whether the new protocols or topics of the member ask for another assignment. Metadata is not compared
 * byte for byte: the cooperative and sticky assignors put data into it that a restarted process cannot
 * know. (Kafka compares the protocol alone, so that a static member whose topics have changed joins
 * again and again in vain.)
 */
function isAffected(group: Readonly<Group>, before: Member, member: Member): boolean {
  if (electProtocol(group) !== group.protocol) return true
  if (group.protocolType !== consumerProtocolType) return false
  const topicsBefore = topicsOf(metadataOf(before, group.protocol))
  const topics = topicsOf(metadataOf(member, group.protocol))
  if (topicsBefore === null || topics === null) return false
  const known = new Set(topicsBefore)
  return known.size !== new Set(topics).size || topics.some((topic) => !known.has(topic))
}

/**
 * The reply to a static member that rejoins without a rebalance. A group leader is told to skip the assignment
 * (KIP-814). An older client gets the leader's old id instead, so that it does not take itself for the leader.
 */
function settled(group: Readonly<Group>, member: Member, leaderToTell: string | null): JoinReply {
  const reply = joined(group, member)
  if (reply.type !== 'joined') return reply
  if (leaderToTell === null) return { ...reply, skipAssignment: group.leader === member.id }
  return { ...reply, leader: leaderToTell, members: [] }
}
