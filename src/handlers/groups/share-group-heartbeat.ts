/** ShareGroupHeartbeat: the membership protocol of share groups. @source KIP-932 */
import { checkEnabled } from '../../machines/cluster/features.ts'
import { joinEpoch, leaveEpoch } from '../../machines/groups/modern/member.ts'
import { ShareGroupHeartbeat } from '../../protocol/apis/share-group-heartbeat.ts'
import { handler } from '../handler.ts'
import { checkNotBlank, checkRequest, identityOf, respondToHeartbeat } from './member-heartbeat.ts'
import { shareGroupHeartbeatAccess } from './modern-access.ts'

/** Kafka's limit, which is the length of a uuid. */
const memberIdLengthMax = 36

export const shareGroupHeartbeatHandler = handler(
  ShareGroupHeartbeat,
  shareGroupHeartbeatAccess,
  (request, context) =>
    respondToHeartbeat(context, request, () => {
      const { image, features } = context.broker
      const { groupId, memberId, memberEpoch, rackId, subscribedTopicNames: topics } = request
      checkEnabled(image, 'shareGroups', 'a share group', features.level)
      checkNotBlank({ MemberId: memberId, GroupId: groupId, RackId: rackId })
      checkRequest(
        memberId.length <= memberIdLengthMax,
        `MemberId must not be longer than ${memberIdLengthMax} characters`,
      )
      checkRequest(
        memberEpoch >= leaveEpoch,
        `MemberEpoch is ${memberEpoch}, and must be at least ${leaveEpoch}`,
      )
      checkRequest(
        memberEpoch !== joinEpoch || (topics?.length ?? 0) > 0,
        'a joining member must send SubscribedTopicNames',
      )
      return {
        type: 'shareHeartbeat',
        groupId,
        memberId,
        memberEpoch,
        rackId,
        topics,
        ...identityOf(context),
        canDefer: false,
      }
    }),
)
