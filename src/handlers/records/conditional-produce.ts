/** ConditionalProduce: produces one batch, and checks its condition as it is appended. */

import { releaseAll } from '../../base/buffer-pool.ts'
import { Faulted, Refused } from '../../base/errors.ts'
import { isInternalTopic } from '../../broker/partitions/internal-topics.ts'
import { withTimeout } from '../../io/waiting.ts'
import { onTopic } from '../../protocol/acl.ts'
import { ConditionalProduce } from '../../protocol/apis/conditional-produce.ts'
import type { RequestOf } from '../../protocol/notation.ts'
import { isTransactional } from '../../records/batch.ts'
import { batchPositions } from '../../records/scan.ts'
import { handler, type RequestContext } from '../handler.ts'
import { catchRefused, noError } from '../request-parts.ts'
import { conditionalProduceAccess } from './access.ts'
import { AppendCondition, type LeaderLogEnd } from './append-condition.ts'
import { untilDone } from './produce.ts'
import { ProducedBatch } from './produced-batch.ts'

type Request = RequestOf<typeof ConditionalProduce>

/** The version of Produce whose rules apply to the batch. */
const produceVersion = 13
/** Bounds the records in a response, which no fetch budget covers. For larger ones, a Fetch adds little to the cost. */
const returnedBytesMax = 64 * 1024
const noRecords: Buffer = Buffer.alloc(0)

export const conditionalProduceHandler = handler(
  ConditionalProduce,
  conditionalProduceAccess,
  (received, context) => {
    const request = permittedPartOf(received, context)
    const condition = new AppendCondition(request, context.broker)
    return catchRefused(
      async () => {
        const { logAppendTimeMs, baseOffset } = await append(request, condition, context)
        return {
          ...noError,
          logAppendTimeMs,
          passedOffsets: baseOffset - request.expectedEnd,
          endOffset: -1,
          committedRecords: await readBack(request, condition, context),
        }
      },
      (error) => ({
        ...error,
        logAppendTimeMs: -1,
        passedOffsets: 0,
        endOffset: condition.conflict?.endOffset ?? -1,
        committedRecords: noRecords,
      }),
    )
  },
  { ordering: 'pipelined', releasesFrame: true },
)

/**
 * A table's fields need Read, which every table has. Without it, the append is a plain one, because its outcome would
 * reveal the recent keys, and its turn would delay the readers' updates.
 */
function permittedPartOf(request: Request, { broker, permissions }: RequestContext): Request {
  const { topicId, wantsRecords, writerId, keyHashes, producerKeyHashes } = request
  const isPlain = !wantsRecords && writerId === 0 && keyHashes.length + producerKeyHashes.length === 0
  if (permissions === null || isPlain) return request
  const topic = broker.image.topics.byId(topicId)
  if (topic !== undefined && permissions.has(onTopic('Read', topic.name))) return request
  return { ...request, wantsRecords: false, writerId: 0, keyHashes: [], producerKeyHashes: [] }
}

/** Resolves when the batch is committed. @throws Refused */
async function append(
  request: Request,
  condition: AppendCondition,
  context: RequestContext,
): Promise<ProducedBatch> {
  const { broker } = context
  const topic = broker.image.topics.byId(request.topicId)
  if (topic === undefined) throw new Refused('UNKNOWN_TOPIC_ID')
  // Refuse internal topics, including snapshot topics: publishing takes several steps, so it cannot be conditional.
  if (isInternalTopic(topic.name))
    throw new Refused('INVALID_TOPIC_EXCEPTION', `topic '${topic.name}' is internal`)
  const { index, timeoutMs, records } = request
  const terms = {
    context: { ...context, version: produceVersion },
    acks: -1,
    timeoutMs,
    transactionalId: null,
    condition,
  }
  const batch = new ProducedBatch(terms, topic, index, records)
  ProducedBatch.start([batch])
  await untilDone([batch], broker.world.clock)
  if (request.isRetry && condition.conflict !== null) await untilFinal(condition.conflict, timeoutMs, context)
  if (batch.refusal !== null) throw new Refused(batch.refusal.code, batch.refusal.detail)
  return batch
}

/**
 * Reads the committed batch and those that it has passed, which saves the writer a Fetch. Only a Fetch can tell which
 * transactions were aborted. A failed read returns nothing, because the append has succeeded.
 */
async function readBack(
  { wantsRecords, expectedEnd }: Request,
  { appended }: AppendCondition,
  { quota }: RequestContext,
): Promise<Buffer> {
  if (!wantsRecords || appended === null || quota.limitsFetchedBytes) return noRecords
  const { partition, endOffset } = appended
  if (partition.refusal(appended.epoch) !== null || partition.lastStableOffset < endOffset) return noRecords
  try {
    const limits = { maxBytes: returnedBytesMax, minOne: false, boundOffset: endOffset }
    const { batches } = await partition.readLocal(expectedEnd, limits)
    const records = Buffer.concat(batches)
    releaseAll(batches)
    return [...batchPositions(records)].some((at) => isTransactional(records, at)) ? noRecords : records
  } catch (error) {
    if (error instanceof Refused || error instanceof Faulted) return noRecords
    throw error
  }
}

/** Once the conflicting records are committed, no leader can accept an earlier attempt after them. @throws Refused */
async function untilFinal(
  conflict: LeaderLogEnd,
  timeoutMs: number,
  { broker }: RequestContext,
): Promise<void> {
  const { partition, endOffset } = conflict
  if (partition.replica.epoch !== conflict.epoch) throw new Refused('NOT_LEADER_OR_FOLLOWER')
  if (partition.highWatermark >= endOffset) return
  const committed = new Promise<void>((resolve, reject) =>
    partition.replica.onCommitted(endOffset, conflict.epoch, (refusal) =>
      refusal === null ? resolve() : reject(refusal),
    ),
  )
  await withTimeout(broker.world.clock, committed, partition.commitTimeoutMs(timeoutMs), () => {
    throw new Refused('REQUEST_TIMED_OUT', `the last records of ${partition.name} are not committed yet`)
  })
}
