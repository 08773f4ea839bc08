/**
 * Fetch: reads at once when there is enough to read, an error, or no time to wait. Otherwise the request
 * waits in the purgatory first. The available bytes are counted from the indexes, so that nothing is read
 * twice.
 *
 * Sessions (KIP-227) are declined: a full request gets session id 0, after which clients only send full
 * requests. The session of an incremental request does not exist.
 */
import { type ErrorName, errorCode } from '../../base/error-codes.ts'
import { Fetch } from '../../protocol/apis/fetch.ts'
import type { RequestOf } from '../../protocol/notation.ts'
import { findTopic } from '../find-partition.ts'
import { handler, noResponse, type RequestContext } from '../handler.ts'
import { fetchAccess } from './access.ts'
import { FetchPlan, type RequestedTopic } from './fetch-plan.ts'
import { isolationOf } from './isolation.ts'

const topicIdsSince = 13
const initialEpoch = 0
const finalEpoch = -1

export const fetchHandler = handler(Fetch, fetchAccess, async (request, context) => {
  if (request.sessionEpoch !== initialEpoch && request.sessionEpoch !== finalEpoch) {
    return { errorCode: errorCode('FETCH_SESSION_ID_NOT_FOUND'), sessionId: 0, responses: [] }
  }
  const quotaBytes = context.quota.admitFetch()
  if (quotaBytes === null) return { errorCode: 0, sessionId: 0, responses: [] }
  const { maxWaitMs } = request
  const plan = new FetchPlan(context, requestedTopics(request, context), isolationOf(request))
  const limit = Math.min(request.maxBytes, context.broker.settings.get('fetch.max.bytes'), quotaBytes)
  // More than the limits allow would never be available, so that the request would always wait for its time-out.
  const minBytes = Math.min(request.minBytes, limit, plan.possibleBytes)
  if (maxWaitMs > 0 && !plan.isDue(minBytes)) {
    const emptyMs = Math.min(maxWaitMs, context.broker.settings.knobs.emptyFetchWaitMsMax)
    let isConnected = await plan.wait(emptyMs, minBytes)
    if (isConnected && emptyMs < maxWaitMs && plan.availableBytes > 0 && !plan.isDue(minBytes))
      isConnected = await plan.wait(maxWaitMs - emptyMs, minBytes)
    if (!isConnected) return noResponse
  }
  // Available bytes are counted in steps of the index, and may be too few. So they limit the reading only
  // when memory is short.
  const needed = Math.min(limit, plan.availableBytes)
  const granted = context.reserve(needed)
  const bytesMax = granted < needed ? granted : limit
  const read = await plan.read(bytesMax)
  return { errorCode: 0, sessionId: 0, ...read }
})

/** The partitions of the request, with their topics. */
function requestedTopics(request: RequestOf<typeof Fetch>, context: RequestContext): RequestedTopic[] {
  // Replicas do not use this API. A client that claims to be one would read uncommitted records
  // (CVE-2018-1288).
  const isReplica = Math.max(request.replicaId, request.replicaState.replicaId) >= 0
  const refusal: ErrorName | null = isReplica ? 'TOPIC_AUTHORIZATION_FAILED' : null
  return request.topics.map(({ topic, topicId, partitions }) => {
    const found = findTopic(context.broker, { name: topic, topicId }, context.version >= topicIdsSince)
    return { topic, topicId, found: refusal ?? found, partitions }
  })
}
