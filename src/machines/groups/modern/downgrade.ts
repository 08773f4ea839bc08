/** Converts a consumer group into a classic group when the last member of the consumer protocol is gone. */

import { unpooledCopy } from '../../../base/buffer-pool.ts'
import { encodeSubscription } from '../../../protocol/consumer-protocol.ts'
import type { JoinCommand } from '../commands.ts'
import { Draft, type GroupDecision } from '../draft.ts'
import {
  consumerProtocolType,
  electProtocol,
  emptyGroup,
  type Group,
  metadataBytesMax,
  subscribedTopics,
} from '../group.ts'
import { join } from '../join.ts'
import { type Member, noAssignment } from '../member.ts'
import { metadataLength, splitMetadata } from '../metadata.ts'
import { openJoinPhase } from '../rebalance.ts'
import { simpleMembership } from '../state.ts'
import type { Context } from './context.ts'
import type { Edit } from './edit.ts'
import { classicAssignment } from './embedded-protocol.ts'

export function canDowngrade({ group, context }: Edit, leaving: ReadonlySet<string>): boolean {
  const { migrationPolicy, groupMaxSize } = context.settings
  if (migrationPolicy !== 'bidirectional' && migrationPolicy !== 'downgrade') return false
  let metadataBytes = 0
  for (const { id, profile } of group.members.values()) {
    if (leaving.has(id)) continue
    if (profile.classic === null) return false
    for (const { metadata } of profile.classic.protocols) metadataBytes += metadataLength(metadata)
  }
  const remaining = group.members.size - leaving.size
  return remaining > 0 && remaining <= groupMaxSize && metadataBytes <= metadataBytesMax
}

/** Converts the group, and starts a rebalance that elects a group leader and assigns the free partitions. */
export function downgrade(edit: Edit, leaving: ReadonlySet<string>): Group {
  const { now, settings } = edit.context
  const draft = new Draft(classicGroup(edit, leaving), now, settings)
  for (const member of draft.group.members.values()) draft.renew(member)
  // Store the leaving members with sessions of 0 ms, because the start of a classic rebalance is not replicated. If the
  // coordinator fails before the next generation, their expiry makes its successor rebalance.
  for (const id of leaving) draft.put(expiredMember(id, draft.group.protocol ?? ''))
  draft.store()
  for (const id of leaving) draft.remove(id)
  openJoinPhase(draft)
  for (const id of edit.group.members.keys()) edit.endSession(id)
  edit.include(draft.decision)
  return draft.group
}

/** An empty consumer group becomes a classic group under any migration policy, and keeps its offsets. */
export function joinAsClassicGroup(
  { state, now, token, settings }: Context,
  command: JoinCommand,
): GroupDecision {
  const { groupId } = command
  const membership = state.groups.get(groupId)?.membership ?? simpleMembership
  const group = emptyGroup(groupId, membership)
  const { changes, ...rest } = join(group, command, now, token, settings)
  return { ...rest, changes: [{ type: 'groupStored', groupId, membership }, ...changes] }
}

function classicGroup({ group: modern, context }: Edit, leaving: ReadonlySet<string>): Group {
  const group = emptyGroup(modern.id, { ...simpleMembership, protocolType: consumerProtocolType })
  for (const { id, profile, progress } of modern.members.values()) {
    const { classic, instanceId, clientId, clientHost, rebalanceTimeoutMs } = profile
    if (classic === null || leaving.has(id)) continue
    group.members.set(id, {
      ...{ id, instanceId, clientId, clientHost, rebalanceTimeoutMs, ...classic },
      assignment: unpooledCopy(
        classicAssignment(progress.assigned, classic.protocols, context.cluster.topics),
      ),
      waiting: null,
      isNew: false,
    })
    group.leader ??= id
    // Use the highest member epoch as the generation. With the group epoch, no member could commit until it rejoins.
    group.generation = Math.max(group.generation, progress.epoch)
  }
  group.phase = 'Stable'
  group.changedMs = context.now.wallMs
  group.protocol = electProtocol(group)
  group.subscribedTopics = subscribedTopics(group)
  return group
}

function expiredMember(id: string, protocol: string): Member {
  return {
    ...{ id, instanceId: null, clientId: '', clientHost: '', sessionTimeoutMs: 0, rebalanceTimeoutMs: 0 },
    protocols: [{ name: protocol, metadata: splitMetadata(encodeSubscription({ topics: [] }, 0)) }],
    assignment: noAssignment,
    waiting: null,
    isNew: false,
  }
}
