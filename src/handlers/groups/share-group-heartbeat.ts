import { everyPartition } from '../../machines/groups/assignors/share.ts'
import { joinEpoch, leaveEpoch } from '../../machines/groups/modern/member.ts'
import { onTopic } from '../../protocol/acl.ts'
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
    respondToHeartbeat(context, request, async () => {
      const { subscriptions } = context.broker
      const { groupId, memberId, memberEpoch, rackId, subscribedTopicNames: topics, offsetReset } = request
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
      checkRequest(['', 'earliest', 'latest'].includes(offsetReset), 'OffsetReset must be earliest or latest')
      const command = {
        type: 'shareHeartbeat',
        groupId,
        memberId,
        memberEpoch,
        rackId,
        topics,
        assignor: request.wantsEveryPartition ? everyPartition : null,
        ...identityOf(context),
        canDefer: false,
      } as const
      const joined = memberEpoch === joinEpoch ? (topics ?? []) : null
      if (joined !== null && request.needsDeadLetters) await subscriptions.checkDeadLetters(groupId, joined)
      const isUnchosen =
        joined !== null && request.prefersEarliest
          ? await subscriptions.unchosenStarts(groupId, joined)
          : null
      const resetOf = (topic: string) => offsetReset || (isUnchosen?.(topic) === true ? 'earliest' : '')
      // The choice can make the group skip records, so it takes the rights of a reset. The member's fetch is denied anyway.
      await subscriptions.beforeHeartbeat(command, (topic) =>
        context.permissions?.has(onTopic('Read', topic)) === false ? '' : resetOf(topic),
      )
      return command
    }),
)
