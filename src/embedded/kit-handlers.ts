/** The request handlers of an embedded broker: the ordinary ones, observed by the kit and subject to its faults. */
import type { ApiHandler, RequestContext } from '../handlers/handler.ts'
import { apiHandlers } from '../handlers/table.ts'
import { Fetch } from '../protocol/apis/fetch.ts'
import { Produce } from '../protocol/apis/produce.ts'
import { SyncGroup } from '../protocol/apis/sync-group.ts'
import type { RequestOf } from '../protocol/notation.ts'
import { batchHeaderSize, maxTimestamp } from '../records/batch.ts'
import type { BrokerProcess } from './broker-process.ts'
import type { KitContext } from './kit-context.ts'

export function kitHandlers(
  { requestFaults, fetches, clock }: KitContext,
  instance: BrokerProcess,
): ApiHandler[] {
  const observe = (handler: ApiHandler): ApiHandler['handle'] => {
    switch (handler.api.key) {
      case Fetch.key:
        return (request, context) => {
          fetches.fetched(request, context)
          return handler.handle(request, context)
        }
      case SyncGroup.key:
        return (request, context) => {
          fetches.assigned(context)
          return handler.handle(request, context)
        }
      case Produce.key:
        return (request, context) =>
          handler.handle(
            request,
            clock.isAdvanced ? onClockOfProducer(request, context, clock.advancedMs) : context,
          )
      default:
        return (request, context) => handler.handle(request, context)
    }
  }
  return apiHandlers.map((handler) =>
    requestFaults.intercept({ ...handler, handle: observe(handler) }, instance),
  )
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
  return isRealTime ? { ...context, arrivedMs: arrivedMs - advancedMs } : context
}
