/**
 * Converts a classic group into a consumer group when the first member of the consumer protocol joins. The classic
 * members keep their partitions, and their generation becomes their member epoch (KIP-848, online migration).
 */
import { Malformed } from '../../../base/bytes.ts'
import { Refused } from '../../../base/errors.ts'
import { decodeAssignment, decodeSubscription } from '../../../protocol/consumer-protocol.ts'
import { consumerProtocolType, type Group } from '../group.ts'
import { groupOf } from '../lookup.ts'
import type { Member } from '../member.ts'
import { metadataBytes, noMetadata } from '../metadata.ts'
import { classicProfile } from './classic-profile.ts'
import type { Context } from './context.ts'
import { Edit } from './edit.ts'
import { byTopicId } from './embedded-protocol.ts'
import { firstEpoch } from './group.ts'
import type { ModernMember } from './member.ts'
import {
  assignmentOf,
  type Holdings,
  HoldingsBuilder,
  holds,
  listHoldings,
  type PartitionList,
} from './partitions.ts'

/** The assignors whose user data may be dropped: it only serves stickiness, which the coordinator also provides. */
const standardAssignors = new Set(['range', 'roundrobin', 'sticky', 'cooperative-sticky'])

/**
 * Begins an edit of a new consumer group, which has the members of the classic group if there is one.
 * @throws Refused GROUP_ID_NOT_FOUND when the classic group cannot be converted; POLICY_VIOLATION
 */
export function upgrade(context: Context, groupId: string): Edit {
  const classic = groupOf(context.state, groupId)
  if (classic === undefined || classic.members.size === 0)
    return Edit.creating(context, { groupId, groupType: 'consumer' })
  checkUpgrade(classic, context)
  const members = convertMembers(classic, context)
  const epoch = Math.max(classic.generation, firstEpoch)
  const edit = Edit.creating(context, { groupId, groupType: 'consumer', epoch, members })
  for (const member of members) edit.renew(member, 'stop')
  for (const { waiting } of classic.members.values()) {
    if (waiting === null) continue
    edit.replies.push({
      to: waiting,
      refused: 'REBALANCE_IN_PROGRESS',
      detail: 'the group has become a consumer group',
    })
  }
  // Force a new assignment: the classic group may have been rebalancing, with some partitions unassigned.
  edit.bumpEpoch()
  return edit
}

function cannotUpgrade({ id }: Readonly<Group>, reason: string): Refused {
  return new Refused(
    'GROUP_ID_NOT_FOUND',
    `classic group '${id}' cannot become a consumer group while it has members: ${reason}`,
  )
}

function checkUpgrade(group: Readonly<Group>, { settings }: Context): void {
  const { migrationPolicy, consumerGroupMaxSize } = settings
  if (migrationPolicy !== 'bidirectional' && migrationPolicy !== 'upgrade') {
    throw cannotUpgrade(group, `group.consumer.migration.policy is '${migrationPolicy}'`)
  }
  if (group.protocolType !== consumerProtocolType)
    throw cannotUpgrade(group, `its protocol type is '${group.protocolType}'`)
  if (group.members.size > consumerGroupMaxSize)
    throw cannotUpgrade(group, 'it is larger than group.consumer.max.size')
}

function convertMembers(group: Readonly<Group>, context: Context): ModernMember[] {
  const epoch = group.generation
  const claimed = new HoldingsBuilder()
  /** Gives each partition to the first member that claims it, because classic assignments are unchecked. */
  const claim = (list: PartitionList): Holdings => {
    const own = new HoldingsBuilder()
    for (const { topicId, partitions } of list) {
      for (const index of partitions) {
        if (holds(claimed.holdings, topicId, index)) continue
        claimed.add(topicId, index, epoch)
        own.add(topicId, index, epoch)
      }
    }
    return own.holdings
  }
  // Omit members whose first join is parked: they own nothing, may not know their id, and will join again.
  const decoded = [...group.members.values()]
    .filter(({ isNew }) => !isNew)
    .map((member) => decodeMember(group, member, context))
  return decoded
    .map((member) => ({ ...member, assigned: claim(member.assignment) }))
    .map(({ id, profile, assigned, owned }) => ({
      id,
      profile,
      // Treat owned but unassigned partitions as being revoked: a cooperative member may not have released them yet.
      progress: { epoch, previousEpoch: epoch, assigned, revoking: claim(owned), isWaiting: false },
      target: assignmentOf(listHoldings(assigned)),
    }))
}

function decodeMember(group: Readonly<Group>, member: Member, { cluster }: Context) {
  try {
    const subscription = decodeSubscription(metadataBytes(member.protocols[0]?.metadata ?? noMetadata))
    const assignment = member.assignment.length === 0 ? null : decodeAssignment(member.assignment)
    if ((assignment?.userData?.length ?? 0) > 0 && !standardAssignors.has(group.protocol ?? '')) {
      throw cannotUpgrade(group, `the user data of its custom assignor '${group.protocol}' would be lost`)
    }
    return {
      id: member.id,
      profile: classicProfile(member, subscription),
      assignment: byTopicId(assignment?.assignedPartitions ?? [], cluster.topics),
      owned: byTopicId(subscription.ownedPartitions, cluster.topics),
    }
  } catch (error) {
    if (!(error instanceof Malformed)) throw error
    throw cannotUpgrade(group, `the subscription or assignment of member '${member.id}' is malformed`)
  }
}
