/** ConditionalProduce: produces one batch, and compares the log end offset as it is appended. */

import { Refused } from '../../base/errors.ts'
import { isInternalTopic } from '../../broker/partitions/internal-topics.ts'
import type { Partition } from '../../broker/partitions/partition.ts'
import { ConditionalProduce } from '../../protocol/apis/conditional-produce.ts'
import type { RequestOf } from '../../protocol/notation.ts'
import { findPartition } from '../find-partition.ts'
import { handler, type RequestContext } from '../handler.ts'
import { catchRefused, noError } from '../request-parts.ts'
import { conditionalProduceAccess } from './access.ts'
import { type Turn, takeTurn } from './append-turns.ts'
import { untilDone } from './produce.ts'
import { ProducedBatch } from './produced-batch.ts'

type Request = RequestOf<typeof ConditionalProduce>

/** The version of Produce whose rules apply to the batch. */
const produceVersion = 13

const turns = new WeakMap<Partition, Turn | null>()

export const conditionalProduceHandler = handler(
  ConditionalProduce,
  conditionalProduceAccess,
  (request, context) =>
    catchRefused(
      async () => ({ ...noError, logAppendTimeMs: await append(request, context) }),
      (error) => ({ ...error, logAppendTimeMs: -1 }),
    ),
  { isPipelined: true, releasesFrame: true },
)

/** Resolves with the log append time when the batch is committed. @throws Refused */
async function append(request: Request, context: RequestContext): Promise<number> {
  const { broker } = context
  const topic = broker.image.topics.byId(request.topicId)
  if (topic === undefined) throw new Refused('UNKNOWN_TOPIC_ID')
  // Refuse internal topics, including snapshot topics: publishing takes several steps, so it cannot be conditional.
  if (isInternalTopic(topic.name))
    throw new Refused('INVALID_TOPIC_EXCEPTION', `topic '${topic.name}' is internal`)
  const { index, expectedEnd, timeoutMs, records } = request
  if (request.writerId !== 0) checkTurn(topic.name, request, context)
  const terms = {
    context: { ...context, version: produceVersion },
    acks: -1,
    timeoutMs,
    transactionalId: null,
    expectedEnd,
  }
  const batch = new ProducedBatch(terms, topic, index, records)
  ProducedBatch.start([batch])
  await untilDone([batch], broker.world.clock)
  if (batch.refusal !== null) throw new Refused(batch.refusal.code, batch.refusal.detail)
  return batch.logAppendTimeMs
}

/** @throws Refused if the next append is reserved for a different writer */
function checkTurn(topic: string, request: Request, { broker }: RequestContext): void {
  const partition = findPartition(broker, topic, request.index)
  if (typeof partition === 'string' || partition.refusal(-1) !== null) return
  const isAtEnd = request.expectedEnd === partition.replica.log.end
  const now = broker.world.clock.monotonic()
  const { mustYield, turn } = takeTurn(turns.get(partition) ?? null, request, isAtEnd, now)
  turns.set(partition, turn)
  if (mustYield)
    throw new Refused('OFFSET_OUT_OF_RANGE', `a different writer has the turn in ${partition.name}`)
}
