/** JoinGroup: the response is sent when the members of the next generation have joined. */

import { Refused } from '../../base/errors.ts'
import { uuidOf } from '../../base/uuid.ts'
import { entryLimitsOf } from '../../config/request-entries.ts'
import type { JoinCommand, JoinReply } from '../../machines/groups/commands.ts'
import { consumerProtocolType } from '../../machines/groups/group.ts'
import type { Deferred } from '../../machines/groups/modern/commands.ts'
import { JoinGroup } from '../../protocol/apis/join-group.ts'
import { checkSubscriptions } from '../../protocol/consumer-protocol.ts'
import type { RequestOf, ResponseInput } from '../../protocol/notation.ts'
import { handler, type RequestContext } from '../handler.ts'
import { joinGroupAccess } from './access.ts'
import { askCoordinator, checkGroupId } from './group-coordinator.ts'

type Request = RequestOf<typeof JoinGroup>
type Response = ResponseInput<typeof JoinGroup>
type Joined = Exclude<JoinReply, Deferred>

const noErrorCode = 0
const memberIdRequired = 79
/** The limit for the client id or instance id at the start of a member id, which must fit into a protocol string. */
const memberIdPrefixMax = 255

export const joinGroupHandler = handler(JoinGroup, joinGroupAccess, async (request, context) => {
  const { groupId, memberId, reason } = request
  context.broker.event({
    level: 'debug',
    event: 'group.join',
    message: `${memberId || context.clientId || 'a client'} joins group '${groupId}'`,
    groupId,
    memberId,
    reason: reason ?? 'not provided',
  })
  return await askCoordinator(
    context,
    groupId,
    async (coordinator) => {
      checkGroupId(groupId)
      const { broker } = context
      if (request.protocolType === consumerProtocolType)
        checkSubscriptions(
          request.protocols.map(({ metadata }) => metadata),
          entryLimitsOf(broker.settings, broker.image.topics.partitions).request,
        )
      if (!context.admitWait())
        throw new Refused('COORDINATOR_NOT_AVAILABLE', 'the request is too large to wait for its group')
      const command = commandOf(request, context)
      const reply = await broker.coordinators.targets.executeMember<Joined>(
        coordinator,
        groupId,
        broker,
        (deferred) =>
          coordinator.execute({
            ...command,
            memberId: deferred?.memberId ?? memberId,
            canDefer: deferred === null,
          }),
      )
      return responseOf(reply, context)
    },
    (errorCode, error): Response => ({
      ...emptyResponse(context),
      errorCode,
      memberId: error === 'GROUP_MAX_SIZE_REACHED' ? '' : memberId,
    }),
  )
})

function commandOf(request: Request, context: RequestContext): JoinCommand {
  const { version, broker } = context
  const clientId = context.clientId ?? ''
  // Do not split a surrogate pair: half of one would reach the client as U+FFFD, and the id would never match.
  const prefix = (request.groupInstanceId ?? clientId)
    .slice(0, memberIdPrefixMax)
    .replace(/\p{Surrogate}$/u, '')
  return {
    type: 'join',
    groupId: request.groupId,
    memberId: request.memberId,
    instanceId: request.groupInstanceId,
    clientId,
    clientHost: context.clientHost,
    sessionTimeoutMs: request.sessionTimeoutMs,
    // Fall back to the session timeout: version 0 has no such field, and -1 would cause endless rebalances (brod #465).
    rebalanceTimeoutMs:
      request.rebalanceTimeoutMs <= 0 ? request.sessionTimeoutMs : request.rebalanceTimeoutMs,
    protocolType: request.protocolType,
    protocols: request.protocols,
    freshMemberId: `${prefix}-${uuidOf(broker.world.random.bytes(16))}`,
    canBeSentBack: version >= 4,
    canSkipAssignment: version >= 9,
  }
}

function responseOf(reply: Joined, context: RequestContext): Response {
  if (reply.type === 'memberIdRequired') {
    return { ...emptyResponse(context), errorCode: memberIdRequired, memberId: reply.memberId }
  }
  return {
    errorCode: noErrorCode,
    generationId: reply.generation,
    protocolType: reply.protocolType,
    protocolName: reply.protocol ?? (context.version < 7 ? '' : null),
    leader: reply.leader,
    skipAssignment: reply.skipAssignment,
    memberId: reply.memberId,
    members: reply.members.map(({ memberId, instanceId, metadata }) => ({
      memberId,
      groupInstanceId: instanceId,
      metadata,
    })),
  }
}

function emptyResponse({ version }: RequestContext) {
  return {
    generationId: -1,
    protocolType: null,
    protocolName: version < 7 ? '' : null,
    leader: '',
    members: [],
  }
}
