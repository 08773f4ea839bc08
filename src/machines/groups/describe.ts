/** Decides DescribeGroups, ListGroups and DeleteGroups. */

import { Refused } from '../../base/errors.ts'
import type { Token } from '../machine.ts'
import type { GroupDescription, GroupListing } from './commands.ts'
import type { GroupDecision } from './draft.ts'
import type { Group } from './group.ts'
import { metadataOf, noAssignment } from './member.ts'
import { metadataBytes } from './metadata.ts'
import { phaseOf } from './modern/group.ts'
import type { GroupsState } from './state.ts'

/** Describes a group. Protocol and metadata are shown only while it is Stable, when all members share a protocol. */
export function describeGroup(group: Readonly<Group>): GroupDescription {
  const isStable = group.phase === 'Stable'
  return {
    groupId: group.id,
    phase: group.phase,
    protocolType: group.protocolType ?? '',
    protocol: isStable ? (group.protocol ?? '') : '',
    members: [...group.members.values()].map((member) => ({
      memberId: member.id,
      instanceId: member.instanceId,
      clientId: member.clientId,
      clientHost: member.clientHost,
      metadata: isStable ? metadataBytes(metadataOf(member, group.protocol)) : noAssignment,
      assignment: member.assignment,
    })),
  }
}

export function listGroups(state: Readonly<GroupsState>): GroupListing[] {
  const listed: GroupListing[] = []
  for (const [groupId, { membership, modern }] of state.groups) {
    const protocolType = membership.protocolType ?? ''
    if (modern !== null)
      listed.push({ groupId, protocolType, phase: phaseOf(modern), groupType: modern.type })
    else if (!state.live.has(groupId)) listed.push({ groupId, protocolType, phase: 'Empty' })
  }
  for (const { id, protocolType, phase } of state.live.values()) {
    listed.push({ groupId: id, protocolType: protocolType ?? '', phase })
  }
  return listed
}

/** @throws Refused NON_EMPTY_GROUP */
export function deleteGroup(group: Readonly<Group>, token: Token): GroupDecision {
  if (group.phase !== 'Empty') {
    throw new Refused('NON_EMPTY_GROUP', `group '${group.id}' has members`)
  }
  const groupId = group.id
  return {
    changes: [{ type: 'groupDeleted', groupId }],
    volatile: [{ type: 'groupRemoved', groupId }],
    replies: [{ to: token, reply: null }],
  }
}
