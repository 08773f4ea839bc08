/** CreatePartitions. The response is sent when the added partitions are ready for requests. */

import { CreatePartitions } from '../../protocol/apis/create-partitions.ts'
import type { RequestOf, ResponseInput } from '../../protocol/notation.ts'
import { handler, type RequestContext } from '../handler.ts'
import { rejectSince } from '../request-context.ts'
import { catchRefused, distinct, mapBounded, noError, refuseRepeated } from '../request-parts.ts'
import { createPartitionsAccess } from './access.ts'

type RequestedTopic = RequestOf<typeof CreatePartitions>['topics'][number]
type TopicResult = ResponseInput<typeof CreatePartitions>['results'][number]

export const createPartitionsHandler = handler(
  CreatePartitions,
  createPartitionsAccess,
  async (request, context) => {
    const topics = distinct(request.topics, ({ name }) => name)
    const results = await mapBounded(topics, ({ part: topic, isRepeated }) =>
      catchRefused(
        () => {
          refuseRepeated(isRepeated, `topic '${topic.name}'`)
          return addPartitions(topic, request.validateOnly, context)
        },
        (error): TopicResult => ({ name: topic.name, ...error }),
      ),
    )
    return { results }
  },
)

async function addPartitions(
  { name, count, assignments }: RequestedTopic,
  validateOnly: boolean,
  { broker, quota, version }: RequestContext,
): Promise<TopicResult> {
  const existing = broker.image.topics.byName(name)?.placements.length ?? count
  await quota.mutate(validateOnly ? 0 : count - existing, rejectSince(3, version), () =>
    broker.controller.createPartitions({
      topic: name,
      count,
      assignment: assignments === null ? null : assignments.map(({ brokerIds }) => brokerIds),
      validateOnly,
    }),
  )
  return { ...noError, name }
}
