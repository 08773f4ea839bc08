/** ConditionalProduce. The produce handler admits the batch, and compares the log end offset as it appends it. */

import { assert } from '../../base/assert.ts'
import { errorName } from '../../base/error-codes.ts'
import { Refused } from '../../base/errors.ts'
import { brokerPrincipal } from '../../base/request-origin.ts'
import type { Broker } from '../../broker/broker.ts'
import { isInternalTopic } from '../../broker/partitions/internal-topics.ts'
import { ConditionalProduce } from '../../protocol/apis/conditional-produce.ts'
import type { RequestOf } from '../../protocol/notation.ts'
import { peerCalls } from '../../protocol/peer/call-kinds.ts'
import { handler, noResponse, type RequestContext } from '../handler.ts'
import { catchRefused, noError } from '../request-parts.ts'
import { noQuota } from '../request-quota.ts'
import { conditionalProduceAccess } from './access.ts'
import { produce } from './produce.ts'

type Request = RequestOf<typeof ConditionalProduce>

/** The first version of Produce with topic ids. */
const produceVersion = 13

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

/** Serves the peer call by which a broker without forwarding sends its conditional appends. */
export function serveAppendIf(broker: Broker): void {
  const { appendIf } = peerCalls
  broker.calls.serve(appendIf, async (request, from) => {
    // The caller retries this error only, and its image may be ahead of this broker's.
    if (broker.image.topics.byId(request.topicId)?.placements[request.index] === undefined)
      throw new Refused('NOT_LEADER_OR_FOLLOWER')
    // The log keeps the batch, while the payload lies in a pooled buffer that the network uses again.
    const records = Buffer.from(request.records)
    await append(
      { ...request, records, timeoutMs: appendIf.timeoutMs },
      {
        broker,
        version: 0,
        quota: noQuota,
        listener: 'HTTP',
        principal: brokerPrincipal(from),
        // The calling broker has authorized the request.
        permissions: null,
        clientId: null,
        clientHost: `/${broker.image.brokers.get(from)?.peerHost ?? ''}`,
        connection: `peer-${from}`,
        arrivedMs: broker.world.clock.now(),
        reserve: () => 0,
        transfer: () => {},
      },
    )
    return { baseOffset: request.expectedEnd }
  })
}

/** Resolves with the log append time when the batch is committed. @throws Refused */
async function append(request: Request, context: RequestContext): Promise<number> {
  const { broker } = context
  const topic = broker.image.topics.byId(request.topicId)
  if (topic === undefined) throw new Refused('UNKNOWN_TOPIC_ID')
  // This includes snapshot topics: publishing a snapshot takes several steps, so it cannot be conditional.
  if (isInternalTopic(topic.name))
    throw new Refused('INVALID_TOPIC_EXCEPTION', `topic '${topic.name}' is internal`)
  const leader = broker.leaders.leaderOf(topic.id, request.index)
  if (leader !== undefined && broker.forwarding?.isUnsupportedBy(leader) === true) {
    // Such a leader does not know this API. It checks the batch, but not whether the topic is internal.
    await broker.calls.call(leader, peerCalls.appendIf, request).catch((error: unknown) => {
      if (!(error instanceof Refused) || error.code !== 'UNSUPPORTED_VERSION') throw error
      throw new Refused(
        'UNSUPPORTED_VERSION',
        `broker ${leader}, the leader of ${topic.name}-${request.index}, must be upgraded: its release has no conditional appends`,
      )
    })
    return -1
  }
  try {
    return await appendHere(request, context)
  } catch (error) {
    // After reading the registry for a schema that was new to it, the produce handler asks for the batch again.
    const validatesSchemas =
      broker.partition(topic.id, request.index)?.settings.validatesValueSchemas === true
    if (!validatesSchemas || !(error instanceof Refused) || error.code !== 'NOT_ENOUGH_REPLICAS') throw error
    return await appendHere(request, context)
  }
}

async function appendHere(request: Request, context: RequestContext): Promise<number> {
  const { topicId, index, expectedEnd, timeoutMs, records } = request
  const topicData = [{ name: '', topicId, partitionData: [{ index, records: [records] }] }]
  const response = await produce(
    { transactionalId: null, acks: -1, timeoutMs, topicData },
    { ...context, version: produceVersion },
    expectedEnd,
  )
  const row = response === noResponse ? undefined : response.responses[0]?.partitionResponses[0]
  assert(row !== undefined, 'Produce with acks=all has a response for each partition')
  if (row.errorCode !== 0) throw new Refused(errorName(row.errorCode), row.errorMessage ?? '')
  return row.logAppendTimeMs
}
