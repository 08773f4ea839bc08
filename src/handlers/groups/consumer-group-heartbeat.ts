/** ConsumerGroupHeartbeat: the whole membership protocol of consumer groups. @source KIP-848, KIP-1082 */

import { Refused } from '../../base/errors.ts'
import { shortUuid, uuidOf } from '../../base/uuid.ts'
import { listItems } from '../../config/values.ts'
import { compilePattern } from '../../io/patterns.ts'
import { joinEpoch, staticLeaveEpoch } from '../../machines/groups/modern/member.ts'
import { ConsumerGroupHeartbeat } from '../../protocol/apis/consumer-group-heartbeat.ts'
import type { RequestOf } from '../../protocol/notation.ts'
import { handler, type RequestContext } from '../handler.ts'
import { checkNotBlank, checkRequest, identityOf, respondToHeartbeat } from './member-heartbeat.ts'
import { consumerGroupHeartbeatAccess } from './modern-access.ts'

type Request = RequestOf<typeof ConsumerGroupHeartbeat>

const clientMemberIdsSince = 1
const unchangedTimeout = -1

export const consumerGroupHeartbeatHandler = handler(
  ConsumerGroupHeartbeat,
  consumerGroupHeartbeatAccess,
  (request, context) =>
    respondToHeartbeat(context, request, async () => {
      const { broker } = context
      validate(request, context)
      const {
        groupId,
        memberEpoch,
        instanceId,
        rackId,
        rebalanceTimeoutMs,
        subscribedTopicRegex: regex,
      } = request
      if (regex !== null && regex !== '') await compilePattern(regex)
      return {
        type: 'consumerHeartbeat',
        ...{ groupId, memberEpoch, instanceId, rackId, regex, ...identityOf(context) },
        memberId: request.memberId || shortUuid(uuidOf(broker.world.random.bytes(16))),
        rebalanceTimeoutMs: rebalanceTimeoutMs === unchangedTimeout ? null : rebalanceTimeoutMs,
        topics: request.subscribedTopicNames,
        assignor: request.serverAssignor,
        owned: request.topicPartitions,
        canDefer: false,
      }
    }),
)

/** @throws Refused INVALID_REQUEST, UNSUPPORTED_ASSIGNOR */
function validate(request: Request, { broker, version }: RequestContext): void {
  const { memberEpoch, instanceId, serverAssignor, rebalanceTimeoutMs } = request
  const needsId = version >= clientMemberIdsSince || memberEpoch !== joinEpoch
  checkNotBlank({
    MemberId: needsId ? request.memberId : null,
    GroupId: request.groupId,
    InstanceId: instanceId,
    RackId: request.rackId,
  })
  checkRequest(
    memberEpoch >= staticLeaveEpoch,
    `MemberEpoch is ${memberEpoch}, and must be at least ${staticLeaveEpoch}`,
  )
  checkRequest(
    memberEpoch !== staticLeaveEpoch || instanceId !== null,
    'a static member must send its InstanceId when it leaves',
  )
  checkRequest(
    rebalanceTimeoutMs >= unchangedTimeout,
    `RebalanceTimeoutMs is ${rebalanceTimeoutMs}, and must not be negative`,
  )
  if (memberEpoch === joinEpoch) {
    checkRequest(rebalanceTimeoutMs !== unchangedTimeout, 'a joining member must send RebalanceTimeoutMs')
    checkRequest(
      request.topicPartitions?.length === 0,
      'a joining member must send an empty list as TopicPartitions',
    )
    checkRequest(
      (request.subscribedTopicNames ?? request.subscribedTopicRegex) !== null,
      'a joining member must send SubscribedTopicNames or SubscribedTopicRegex',
    )
  }
  if (serverAssignor === null) return
  const assignors = listItems(broker.settings.get('group.consumer.assignors'))
  if (assignors.includes(serverAssignor)) return
  throw new Refused(
    'UNSUPPORTED_ASSIGNOR',
    `ServerAssignor ${serverAssignor} is not supported. Supported assignors: ${assignors.join(', ')}.`,
  )
}
