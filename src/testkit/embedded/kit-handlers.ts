/** The request handlers of an embedded broker: the ordinary ones, observed by the kit and subject to its faults. */
import { errorCode } from '../../base/error-codes.ts'
import type { ApiHandler, RequestContext } from '../../handlers/handler.ts'
import { apiHandlers } from '../../handlers/table.ts'
import { joinEpoch } from '../../machines/groups/modern/member.ts'
import { ConsumerGroupHeartbeat } from '../../protocol/apis/consumer-group-heartbeat.ts'
import { Fetch } from '../../protocol/apis/fetch.ts'
import { Heartbeat } from '../../protocol/apis/heartbeat.ts'
import { JoinGroup } from '../../protocol/apis/join-group.ts'
import { LeaveGroup } from '../../protocol/apis/leave-group.ts'
import { OffsetCommit } from '../../protocol/apis/offset-commit.ts'
import { Produce } from '../../protocol/apis/produce.ts'
import { ShareGroupHeartbeat } from '../../protocol/apis/share-group-heartbeat.ts'
import { SyncGroup } from '../../protocol/apis/sync-group.ts'
import type { AnyApi, RequestOf } from '../../protocol/notation.ts'
import { batchHeaderSize, maxTimestamp } from '../../records/batch.ts'
import type { BrokerProcess } from './broker-process.ts'
import type { KitContext } from './kit-context.ts'
import type { JoinResult, MemberRequest } from './stale-members.ts'

/** Returns a response, or undefined to leave the request to the handler. */
type Observer = (request: never, context: RequestContext, handler: ApiHandler) => unknown

export function kitHandlers(kit: KitContext, instance: BrokerProcess): ApiHandler[] {
  const { requestFaults, clock } = kit
  const observers = observersOf(kit)
  return apiHandlers.map((handler) => {
    const observe = observers.get(handler.api)
    const handle: ApiHandler['handle'] = (request, context) => {
      const response = observe?.(request, context, handler)
      if (response !== undefined) return response
      const isShifted = clock.advancedMs > 0 && handler.api === Produce
      return handler.handle(
        request,
        isShifted ? onClockOfProducer(request, context, clock.advancedMs) : context,
      )
    }
    return requestFaults.intercept({ ...handler, handle }, instance)
  })
}

function observersOf({ fetches, staleMembers }: KitContext): Map<AnyApi, Observer> {
  const heard = (request: MemberRequest) => staleMembers.heardFrom(request)
  const leaves = (request: RequestOf<typeof LeaveGroup>): void => {
    for (const { memberId } of request.members.length > 0 ? request.members : [request])
      staleMembers.leaves(memberId)
  }
  const heartbeat = (request: MemberRequest & { memberEpoch: number }, context: RequestContext) => {
    if (request.memberEpoch < joinEpoch) staleMembers.leaves(request.memberId)
    else if (request.memberEpoch === joinEpoch) {
      staleMembers.joinsWithId(request, context.clientId ?? '')
      fetches.assigned(context)
    } else if (staleMembers.has(request.memberId)) {
      heard(request)
      // The checkpoint may not have the group, and clients give up after GROUP_ID_NOT_FOUND.
      return { errorCode: errorCode('UNKNOWN_MEMBER_ID') }
    }
    return undefined
  }
  const join = (request: MemberRequest, context: RequestContext, handler: ApiHandler) => {
    const joinAs = async (memberId: string) =>
      handler.handle({ ...request, memberId } as never, context) as JoinResult
    return staleMembers.areRejoining ? staleMembers.join(request, context, joinAs) : undefined
  }
  return new Map<AnyApi, Observer>([
    [ConsumerGroupHeartbeat, heartbeat],
    [ShareGroupHeartbeat, heartbeat],
    [Fetch, (request, context) => fetches.fetched(request, context)],
    [JoinGroup, join],
    [SyncGroup, (_, context) => fetches.assigned(context)],
    [Heartbeat, heard],
    [OffsetCommit, heard],
    [LeaveGroup, leaves],
  ])
}

/**
 * Producers keep real time when the cluster's clock is advanced, unless the test fakes their clock, too. So that
 * message.timestamp.before.max.ms rejects neither, timestamps are judged by the clock to which they are closer.
 */
function onClockOfProducer(
  { topicData }: RequestOf<typeof Produce>,
  context: RequestContext,
  advancedMs: number,
): RequestContext {
  const { broker, arrivedMs } = context
  const isRealTime = topicData.every(({ name, topicId, partitionData }) => {
    const topic = broker.image.topics.byName(name) ?? broker.image.topics.byId(topicId)
    return partitionData.every(({ index, records }) => {
      const [batch] = records ?? []
      const partition = topic && broker.partition(topic.id, index)
      if (partition === undefined || batch === undefined || batch.length < batchHeaderSize) return true
      return (
        partition.settings.messageTimestampType === 'CreateTime' &&
        maxTimestamp(batch, 0) < arrivedMs - advancedMs / 2
      )
    })
  })
  return isRealTime ? { ...context, producerClockLagMs: advancedMs } : context
}
