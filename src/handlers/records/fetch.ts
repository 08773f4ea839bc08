/**
 * Fetch: reads at once when there is enough to read, an error, or no time to wait. Otherwise the request
 * waits in the purgatory first. The available bytes are counted from the indexes, so that nothing is read
 * twice.
 *
 * A *full* request lists all its partitions and may open a session. An *incremental* one lists what has changed
 * in its session, and so does its response (KIP-227).
 */
import { type ErrorName, errorCode } from '../../base/error-codes.ts'
import { FetchSession, type SessionEntry } from '../../broker/fetch/fetch-session.ts'
import { noSessionId } from '../../broker/fetch/fetch-sessions.ts'
import { usesImplicitSession } from '../../broker/fetch/implicit-sessions.ts'
import { Fetch, fetchSessionEpoch, isFullFetch } from '../../protocol/apis/fetch.ts'
import type { RequestOf, ResponseInput } from '../../protocol/notation.ts'
import { handler, type NoResponse, noResponse, type RequestContext } from '../handler.ts'
import { fetchAccess } from './access.ts'
import { FetchPlan } from './fetch-plan.ts'
import { type FetchedTopics, FetchResponse } from './fetch-response.ts'
import { untilSuccessorsServe } from './leader-hints.ts'

type Request = RequestOf<typeof Fetch>
type Response = ResponseInput<typeof Fetch>

const topicIdsSince = 13

export const fetchHandler = handler(Fetch, fetchAccess, (request, context) =>
  isFullFetch(request) ? fetchFull(request, context) : fetchIncremental(request, context),
)

function fetchFull(request: Request, context: RequestContext): Response | Promise<Response | NoResponse> {
  context.broker.fetchSessions.close(request.sessionId, context.principal)
  const quotaBytes = context.quota.admitFetch()
  if (quotaBytes === null) return withoutPartitions('NONE')
  return usesImplicitSession(request)
    ? fetchInImplicitSession(request, context, quotaBytes)
    : fetchInNewSession(request, context, quotaBytes)
}

async function fetchInNewSession(
  request: Request,
  context: RequestContext,
  quotaBytes: number,
): Promise<Response | NoResponse> {
  const { broker, principal, version } = context
  const session = new FetchSession(principal, version >= topicIdsSince)
  session.update(request.topics)
  let sessionId = noSessionId
  try {
    const read = await serve(request, context, session, quotaBytes)
    if (read === null) return noResponse
    if (request.sessionEpoch === fetchSessionEpoch.open && session.size > 0)
      sessionId = broker.fetchSessions.add(session, context.connection)
    return { errorCode: 0, sessionId, ...read }
  } finally {
    if (sessionId === noSessionId) session.close()
  }
}

async function fetchInImplicitSession(
  request: Request,
  context: RequestContext,
  quotaBytes: number,
): Promise<Response | NoResponse> {
  const { broker, connection, principal, version } = context
  const { implicit } = broker.fetchSessions
  const usesTopicIds = version >= topicIdsSince
  let session = implicit.take(connection)
  if (session === undefined || session.principal !== principal || session.usesTopicIds !== usesTopicIds) {
    session?.close()
    session = new FetchSession(principal, usesTopicIds)
  }
  let read: FetchedTopics | null = null
  try {
    read = await serve(request, context, session, quotaBytes, session.replace(request.topics))
    return read === null ? noResponse : { errorCode: 0, sessionId: noSessionId, ...read }
  } finally {
    if (read === null || session.isClosed) session.close()
    else implicit.keep(connection, session)
  }
}

async function fetchIncremental(request: Request, context: RequestContext): Promise<Response | NoResponse> {
  const { broker, principal, version } = context
  const { fetchSessions } = broker
  const { sessionId } = request
  const session = fetchSessions.get(sessionId, principal)
  if (session === undefined) return withoutPartitions('FETCH_SESSION_ID_NOT_FOUND')
  // Refuse a client that has missed the previous response, because an incremental response builds on that one.
  if (session.epoch !== request.sessionEpoch || session.isInUse)
    return withoutPartitions('INVALID_FETCH_SESSION_EPOCH')
  if (session.usesTopicIds !== version >= topicIdsSince)
    return withoutPartitions('FETCH_SESSION_TOPIC_ID_ERROR')
  session.update(request.topics)
  session.forget(request.forgottenTopicsData)
  session.advanceEpoch()
  if (session.size === 0) {
    fetchSessions.close(sessionId, principal)
    return withoutPartitions('NONE')
  }
  fetchSessions.touch(sessionId)
  if (session.isClosed) return withoutPartitions('FETCH_SESSION_ID_NOT_FOUND')
  // Throttle only after updating the session, because the client does not repeat its changes.
  const quotaBytes = context.quota.admitFetch()
  if (quotaBytes === null) return { errorCode: 0, sessionId, responses: [] }
  const read = await serve(request, context, session, quotaBytes)
  if (read !== null) return { errorCode: 0, sessionId, ...read }
  if (session.isClosed) return withoutPartitions('FETCH_SESSION_ID_NOT_FOUND')
  // No response is sent, so close the session: the client has to open a new one.
  fetchSessions.close(sessionId, principal)
  return noResponse
}

/**
 * Resolves with null when the connection or the session was closed during the wait.
 * @param listed see `FetchResponse.read`
 */
async function serve(
  request: Request,
  context: RequestContext,
  session: FetchSession,
  quotaBytes: number,
  listed?: readonly SessionEntry[],
) {
  const { settings } = context.broker
  const { maxWaitMs } = request
  const limit = Math.min(request.maxBytes, settings.get('fetch.max.bytes'), quotaBytes)
  // Cap `minBytes` at the response limits; otherwise the fetch would always wait for its timeout.
  const minBytes = Math.min(request.minBytes, limit, session.bytesMax)
  const plan = new FetchPlan(request, context, session)
  try {
    const emptyMs = Math.min(maxWaitMs, settings.knobs.emptyFetchWaitMsMax)
    const wantsWait = maxWaitMs > 0 && !plan.isDue(minBytes)
    if (wantsWait && !context.admitWait()) {
      // Such fetches would only evict each other's sessions, which costs more than having none.
      if (listed !== undefined) session.close()
      if (plan.availableBytes === 0) context.delayResponse(emptyMs)
    } else if (wantsWait) {
      let isWanted = await plan.wait(emptyMs, minBytes)
      if (isWanted && emptyMs < maxWaitMs && plan.availableBytes > 0 && !plan.isDue(minBytes))
        isWanted = await plan.wait(maxWaitMs - emptyMs, minBytes)
      if (!isWanted) return null
    }
    const succession = untilSuccessorsServe(context.broker, plan.misdirected)
    if (succession !== null) {
      await succession
      if (session.isClosed) return null
      plan.timePassed()
    }
    // Records that cannot be deferred wait in memory, so a response has only as many as may wait for one client.
    const heldMax = Math.min(limit, Math.max(minBytes, settings.knobs.connectionOutboundBytesMax))
    // Limit the read to the reservation only when memory is short, because `availableBytes` is estimated from the
    // sparse index and may be too low.
    const needed = Math.min(heldMax, plan.availableBytes)
    const shortage = context.memoryShortage?.() ?? null
    const granted = context.reserve(needed)
    const heldBytes = Math.min(granted < needed ? granted : heldMax, shortage?.windowBytes ?? Infinity)
    const limits = { bytes: limit, heldBytes, shortage }
    return await new FetchResponse(request, context, plan, limits).read(session, listed)
  } finally {
    session.endFetch()
  }
}

function withoutPartitions(error: ErrorName): Response {
  return { errorCode: errorCode(error), sessionId: noSessionId, responses: [] }
}
