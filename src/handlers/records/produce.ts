/**
 * Produce. Before its first await the handler starts every batch (produced-batch.ts), which fixes their order for each
 * partition. So the connection may start its next produce request while this one is in progress.
 *
 * | acks | the response is sent when                                                                      |
 * |------|------------------------------------------------------------------------------------------------|
 * | all  | every batch is committed or refused, or `timeoutMs` ends (REQUEST_TIMED_OUT: outcome unknown)  |
 * | 1    | the batches are written to the leader's log                                                    |
 * | 0    | never; an error closes the connection, so that the client looks for the leader again           |
 */

import { errorCode } from '../../base/error-codes.ts'
import { Refused } from '../../base/errors.ts'
import type { Clock } from '../../io/world.ts'
import { Produce } from '../../protocol/apis/produce.ts'
import type { RequestOf } from '../../protocol/notation.ts'
import { findTopic } from '../find-partition.ts'
import { handler, type NoResponse, noResponse, type RequestContext } from '../handler.ts'
import { produceAccess } from './access.ts'
import { LeaderHints, untilSuccessorsServe } from './leader-hints.ts'
import { ProducedBatch } from './produced-batch.ts'

type Request = RequestOf<typeof Produce>

const nothing = Buffer.alloc(0)
const noRecordErrors: readonly never[] = []
/** The first version that names the new leader (KIP-951). */
const leaderHintsSince = 10
const topicIdsSince = 13

export const produceHandler = handler(Produce, produceAccess, produce, {
  ordering: 'pipelined',
  releasesFrame: true,
})

function produce(request: Request, context: RequestContext) {
  const { acks, timeoutMs, transactionalId } = request
  const { broker, version } = context
  const terms = { context, acks, timeoutMs, transactionalId, condition: undefined }
  const areAcksValid = acks === 0 || acks === 1 || acks === -1
  const batches: ProducedBatch[] = []
  for (const requested of request.topicData) {
    const topic = areAcksValid
      ? findTopic(broker, requested, version >= topicIdsSince)
      : 'INVALID_REQUIRED_ACKS'
    for (const { index, records } of requested.partitionData)
      batches.push(new ProducedBatch(terms, topic, index, records?.[0] ?? nothing))
  }
  ProducedBatch.start(batches)
  const respond = () => {
    if (acks === 0) return noResponseTo(batches)
    const succession = batches.some(awaitsHint)
      ? untilSuccessorsServe(broker, batches.filter(awaitsHint))
      : null
    return (
      succession?.then(() => responseTo(request, batches, context)) ?? responseTo(request, batches, context)
    )
  }
  if (batches.every(({ state }) => state === 'done')) return respond()
  return untilDone(batches, broker.world.clock).then(respond)
}

/**
 * Resolves when all batches are done, by a timeout if necessary. As in Kafka, the timeout starts after validation.
 * Until then the validator reads the request's memory, which must not be released.
 */
export async function untilDone(
  batches: readonly ProducedBatch[],
  clock: Pick<Clock, 'setTimer'>,
): Promise<void> {
  let timeoutMs = Infinity
  for (const batch of batches) {
    if (batch.state === 'validating') await batch.changed()
    timeoutMs = Math.min(timeoutMs, batch.timeoutMs)
  }
  const timeOut = (): void => {
    for (const batch of batches) batch.timeOut()
  }
  const timer = timeoutMs === Infinity ? null : clock.setTimer(timeoutMs, timeOut)
  for (const batch of batches) while (batch.state !== 'done') await batch.changed()
  timer?.cancel()
}

/** @throws Refused when a batch was refused, which closes the connection */
function noResponseTo(batches: readonly ProducedBatch[]): NoResponse {
  for (const { index, refusal } of batches)
    if (refusal !== null) throw new Refused(refusal.code, `partition ${index}: ${refusal.detail}`)
  return noResponse
}

/** @param batches in the order of the request */
function responseTo({ topicData }: Request, batches: readonly ProducedBatch[], context: RequestContext) {
  const hints =
    context.version >= leaderHintsSince && batches.some(isMisdirected) ? new LeaderHints(context) : null
  let end = 0
  const responses = topicData.map(({ name, topicId, partitionData }) => {
    end += partitionData.length
    const own = batches.slice(end - partitionData.length, end)
    return { name, topicId, partitionResponses: own.map((batch) => partitionResponse(batch, hints)) }
  })
  return { responses, nodeEndpoints: hints?.endpoints ?? [] }
}

function partitionResponse(batch: ProducedBatch, hints: LeaderHints | null) {
  const { index, refusal } = batch
  return {
    index,
    errorCode: refusal === null ? 0 : errorCode(refusal.code),
    errorMessage: refusal === null || refusal.detail === '' ? null : refusal.detail,
    recordErrors: batch.recordErrors ?? noRecordErrors,
    baseOffset: refusal === null ? batch.baseOffset : -1,
    logAppendTimeMs: refusal === null ? batch.logAppendTimeMs : -1,
    logStartOffset: batch.logStartOffset,
    currentLeader: isMisdirected(batch) ? hints?.of({ id: batch.topicId }, index) : undefined,
  }
}

function isMisdirected({ refusal }: ProducedBatch): boolean {
  return refusal?.code === 'NOT_LEADER_OR_FOLLOWER'
}

/**
 * A batch without a sequence number is refused at once. While the refusal waited, its producer could find the
 * successor, which cannot tell that the later batches overtake a retry.
 */
function awaitsHint(batch: ProducedBatch): boolean {
  return isMisdirected(batch) && batch.sequence !== null
}
