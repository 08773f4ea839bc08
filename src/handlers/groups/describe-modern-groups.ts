/** ConsumerGroupDescribe and ShareGroupDescribe. A group of a different type is not found. */
import type { Broker } from '../../broker/broker.ts'
import { withTopicNames } from '../../machines/groups/modern/embedded-protocol.ts'
import type { ModernGroupType } from '../../machines/groups/modern/group.ts'
import { type ModernMember, ownedBy } from '../../machines/groups/modern/member.ts'
import { listAssignment, listHoldings } from '../../machines/groups/modern/partitions.ts'
import { ConsumerGroupDescribe } from '../../protocol/apis/consumer-group-describe.ts'
import { ShareGroupDescribe } from '../../protocol/apis/share-group-describe.ts'
import type { RequestOf } from '../../protocol/notation.ts'
import { handler, type RequestContext } from '../handler.ts'
import { describeParts } from '../repeated-parts.ts'
import { groupOperations, operationsOmitted } from '../security/authorized-operations.ts'
import { checkGroupId, coordinatorErrorFields } from './group-coordinator.ts'
import { consumerGroupDescribeAccess, failedGroup, shareGroupDescribeAccess } from './modern-access.ts'

const memberTypes = { classic: 0, consumer: 1 }

export const consumerGroupDescribeHandler = handler(
  ConsumerGroupDescribe,
  consumerGroupDescribeAccess,
  (request, context) =>
    describeGroups('consumer', request, context, (member) => ({
      ...describeMember(member, context.broker),
      instanceId: member.profile.instanceId,
      subscribedTopicRegex: member.profile.subscription.regex,
      targetAssignment: {
        topicPartitions: withTopicNames(listAssignment(member.target), context.broker.image.topics),
      },
      memberType: member.profile.classic === null ? memberTypes.consumer : memberTypes.classic,
    })),
  { isWide: true },
)

export const shareGroupDescribeHandler = handler(
  ShareGroupDescribe,
  shareGroupDescribeAccess,
  (request, context) =>
    describeGroups('share', request, context, (member) => describeMember(member, context.broker)),
  { isWide: true },
)

async function describeGroups<Row>(
  groupType: ModernGroupType,
  request: RequestOf<typeof ConsumerGroupDescribe>,
  context: RequestContext,
  rowOf: (member: ModernMember) => Row,
) {
  const { coordinators } = context.broker
  const groups = await describeParts(request.groupIds, String, context, async (groupId) => {
    try {
      checkGroupId(groupId)
      const group = await coordinators
        .forGroup(groupId)
        .execute({ type: 'describeModernGroup', groupId, groupType })
      return {
        errorCode: 0,
        groupId,
        groupState: group.phase,
        groupEpoch: group.epoch,
        assignmentEpoch: group.assignmentEpoch,
        assignorName: group.assignor,
        members: group.members.map(rowOf),
        authorizedOperations: request.includeAuthorizedOperations
          ? groupOperations(context, groupId)
          : operationsOmitted,
      }
    } catch (error) {
      return failedGroup(coordinatorErrorFields(error), groupId)
    }
  })
  return { throttleTimeMs: 0, groups }
}

function describeMember({ id, profile, progress }: ModernMember, { image }: Broker) {
  return {
    memberId: id,
    rackId: profile.rackId,
    memberEpoch: progress.epoch,
    clientId: profile.clientId,
    clientHost: profile.clientHost,
    subscribedTopicNames: [...profile.subscription.topics],
    assignment: { topicPartitions: withTopicNames(listHoldings(ownedBy(progress)), image.topics) },
  }
}
