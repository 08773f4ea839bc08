/**
 * ShareFetch: applies acknowledgements, reclaims leases (lograft's extension of record locks), then acquires records. A
 * session without leases acquires records only after its acknowledgements are durable, so that it holds no new locks
 * while waiting for the disk. If new leases must be stored before delivery, they share the acknowledgements' write.
 */
import { Refused } from '../../base/errors.ts'
import type { PartitionId } from '../../broker/cluster/peer-calls.ts'
import { isQueueOf } from '../../broker/partitions/queue-limit.ts'
import { partitionKey, type ShareSession } from '../../broker/share/share-session.ts'
import { onTopic } from '../../protocol/acl.ts'
import { shareSessionEpoch } from '../../protocol/apis/share-acknowledge.ts'
import { ShareFetch, shareAcquireMode } from '../../protocol/apis/share-fetch.ts'
import type { RequestOf, ResponseInput } from '../../protocol/notation.ts'
import { handler, type NoResponse, noResponse, type RequestContext } from '../handler.ts'
import { untilSuccessorsServe } from '../records/leader-hints.ts'
import { catchRefused, type ErrorFields, noError } from '../request-parts.ts'
import { shareFetchAccess } from './access.ts'
import { ShareFetchPlan } from './share-fetch-plan.ts'
import { ShareFetchResults } from './share-fetch-results.ts'
import {
  acknowledgeAll,
  ledPartition,
  type RequestedPartition,
  requestedPartitions,
  sessionKeyOf,
} from './share-request.ts'

type Request = RequestOf<typeof ShareFetch>
type Response = ResponseInput<typeof ShareFetch> | NoResponse

const refuse = (error: ErrorFields) => ({ ...error, acquisitionLockTimeoutMs: 0, responses: [] })

export const shareFetchHandler = handler(
  ShareFetch,
  shareFetchAccess,
  (request, context) => catchRefused<Response>(() => shareFetch(request, context), refuse),
  { refuse },
)

async function shareFetch(request: Request, context: RequestContext): Promise<Response> {
  const { shareGroups, world } = context.broker
  const deadlineMs = world.clock.monotonic() + request.maxWaitMs
  const member = sessionKeyOf(request)
  const requested = requestedPartitions(request, context)
  const acknowledging = requested.filter(({ batches }) => batches.length > 0)
  const claiming = requested.filter(({ claimed }) => claimed !== null)
  checkRequest(request, acknowledging.length > 0, claiming.length > 0)
  const { shareSessionEpoch: epoch } = request
  let session: ShareSession
  try {
    session =
      epoch === shareSessionEpoch.open
        ? shareGroups.openSession(member, context.connection)
        : shareGroups.session(member)
  } catch (error) {
    // Delay this error, as Kafka does, because clients retry at once.
    if (error instanceof Refused && error.code === 'SHARE_SESSION_LIMIT_REACHED')
      context.delayResponse(request.maxWaitMs)
    throw error
  }
  const isLast = epoch === shareSessionEpoch.close
  if (!isLast) updateSession(session, request, requested, context)
  const confirm = acknowledgeAll(acknowledging, member, request.isRenewAck, context)
  if (isLast) shareGroups.closeSession(session, 'closed')
  const results = new ShareFetchResults(isLast ? acknowledging : requested)
  if (!isLast && claiming.length > 0)
    await Promise.all(claiming.map((one) => claimLeases(one, session, results, context)))
  let isConnected = true
  const quotaBytes = isLast || request.maxBytes <= 0 ? null : context.quota.admitFetch()
  if (quotaBytes !== null) {
    // A plan has state for each partition of the session, and may outlast it or share it with other plans.
    context.chargeEntries(Math.max(0, session.partitions.size - requested.length))
    const plan = new ShareFetchPlan(context, session, results, {
      ...request,
      maxBytes: Math.min(request.maxBytes, context.broker.settings.get('fetch.max.bytes'), quotaBytes),
      isRecordLimit: request.shareAcquireMode === shareAcquireMode.recordLimit,
      deadlineMs,
    })
    isConnected = await plan.run(confirm)
  }
  for (const result of await confirm()) results.acknowledged(result, result.error)
  if (!isConnected) return noResponse
  await untilSuccessorsServe(context.broker, results.misdirected)
  const { recordLockDurationMs, deliveryCountLimit, backoff, deadLetter } = shareGroups.configOf(
    member.groupId,
  )
  const namesake = context.broker.image.topics.byName(member.groupId)
  const isQueue = namesake !== undefined && isQueueOf(namesake, member.groupId)
  const response = results.response(context)
  return {
    ...noError,
    acquisitionLockTimeoutMs: recordLockDurationMs,
    leaseTerms: session.hasLeases
      ? { deliveryLimit: deliveryCountLimit, hasBackoff: backoff !== null, isQueue }
      : null,
    discardsFailed: session.hasLeases && deadLetter === null,
    otherQueues: session.hasLeases ? otherQueuesOf(response.responses, member.groupId, context) : [],
    ...response,
  }
}

function otherQueuesOf(
  topics: readonly { topicId: string }[],
  groupId: string,
  { broker, permissions }: RequestContext,
): string[] {
  return topics.flatMap(({ topicId }) => {
    const topic = broker.image.topics.byId(topicId)
    if (topic === undefined || topic.name === groupId || !isQueueOf(topic, topic.name)) return []
    return permissions?.has(onTopic('Read', topic.name)) === false ? [] : topic.name
  })
}

async function claimLeases(
  requested: RequestedPartition,
  session: ShareSession,
  results: ShareFetchResults,
  context: RequestContext,
): Promise<void> {
  try {
    const partition = ledPartition(requested, context)
    const entry = session.partitions.get(partitionKey(requested))
    if (entry === undefined)
      throw new Refused('INVALID_REQUEST', 'the request claims a partition that it forgets')
    const delivery =
      entry.delivery ?? entry.attach(context.broker.shareGroups.open(session.groupId, partition, session))
    results.claimed(requested, await delivery.claimLeases(session, requested.claimed ?? []))
  } catch (error) {
    if (!(error instanceof Refused)) throw error
    results.failed(requested, error)
  }
}

/** @throws Refused INVALID_REQUEST */
function checkRequest(request: Request, hasAcknowledgements: boolean, hasClaims: boolean): void {
  const { maxBytes, minBytes, maxRecords, maxWaitMs, shareAcquireMode: mode } = request
  if (request.isRenewAck && [maxBytes, minBytes, maxRecords, maxWaitMs].some((value) => value !== 0))
    throw new Refused(
      'INVALID_REQUEST',
      'with IsRenewAck, MaxBytes, MinBytes, MaxRecords and MaxWaitMs must be 0',
    )
  if (request.shareSessionEpoch === shareSessionEpoch.open && hasAcknowledgements)
    throw new Refused('INVALID_REQUEST', 'the request that opens a share session cannot acknowledge records')
  if (hasClaims && (hasAcknowledgements || maxRecords > 0 || !request.wantsLeases))
    throw new Refused(
      'INVALID_REQUEST',
      'a ShareFetch that reclaims leases must request leases, and can neither acknowledge nor acquire records',
    )
  if (mode !== shareAcquireMode.batchOptimized && mode !== shareAcquireMode.recordLimit)
    throw new Refused('INVALID_REQUEST', `there is no share acquire mode ${mode}`)
}

/** @throws Refused INVALID_SHARE_SESSION_EPOCH, INVALID_REQUEST, SHARE_SESSION_LIMIT_REACHED */
function updateSession(
  session: ShareSession,
  request: Request,
  added: readonly PartitionId[],
  { broker }: RequestContext,
): void {
  if (request.shareSessionEpoch !== shareSessionEpoch.open) session.advance(request.shareSessionEpoch)
  session.hasLeases = request.wantsLeases
  session.prefersCommitted = request.prefersCommitted
  const { size } = session.partitions
  for (const id of added) session.add(id)
  for (const { topicId, partitions } of request.forgottenTopicsData) {
    for (const index of partitions) session.forget({ topicId, index })
  }
  if (session.partitions.size > size) broker.shareGroups.sessionGrew(session)
}
