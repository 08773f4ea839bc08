/** AlterPartitionReassignments: starts or cancels the move of partitions to other brokers. @source KIP-455 */
import { Refused } from '../../base/errors.ts'
import { checkFactorKept } from '../../machines/cluster/reassignments.ts'
import { AlterPartitionReassignments } from '../../protocol/apis/alter-partition-reassignments.ts'
import type { RequestOf } from '../../protocol/notation.ts'
import { handler, type RequestContext } from '../handler.ts'
import {
  catchRefused,
  distinct,
  type ErrorFields,
  groupByTopic,
  mapBounded,
  noError,
  refuseRepeated,
} from '../request-parts.ts'
import { alterPartitionReassignmentsAccess } from './access.ts'

type Request = RequestOf<typeof AlterPartitionReassignments>

interface Reassignment {
  readonly topic: string
  readonly index: number
  /** The new replicas; null cancels the reassignment in progress. */
  readonly replicas: readonly number[] | null
}

export const alterPartitionReassignmentsHandler = handler(
  AlterPartitionReassignments,
  alterPartitionReassignmentsAccess,
  async (request, context) => {
    const reassignments = request.topics.flatMap(({ name: topic, partitions }) =>
      partitions.map(({ partitionIndex: index, replicas }): Reassignment => ({ topic, index, replicas })),
    )
    const parts = distinct(reassignments, ({ topic, index }) => `${topic} ${index}`)
    const results = await mapBounded(parts, async ({ part, isRepeated }) => ({
      ...part,
      error: await catchRefused(
        () => {
          refuseRepeated(isRepeated, `partition ${part.topic}-${part.index}`)
          return reassign(part, request, context)
        },
        (error): ErrorFields => error,
      ),
    }))
    return {
      allowReplicationFactorChange: request.allowReplicationFactorChange,
      ...noError,
      responses: [...groupByTopic(results)].map(([name, rows]) => ({
        name,
        partitions: rows.map(({ index, error }) => ({ partitionIndex: index, ...error })),
      })),
    }
  },
)

async function reassign(
  { topic: name, index, replicas }: Reassignment,
  { allowReplicationFactorChange }: Request,
  { broker }: RequestContext,
): Promise<ErrorFields> {
  const topic = broker.image.topics.byName(name)
  if (topic === undefined) throw new Refused('UNKNOWN_TOPIC_OR_PARTITION', `there is no topic '${name}'`)
  if (topic.placements[index] === undefined) {
    throw new Refused('UNKNOWN_TOPIC_OR_PARTITION', `topic '${name}' has no partition ${index}`)
  }
  const keepsFactor = !allowReplicationFactorChange
  // The controller checks this too, unless it runs an older release.
  if (keepsFactor && replicas !== null) checkFactorKept(topic, index, replicas)
  await broker.controller.reassign({ topicId: topic.id, index, replicas, keepsFactor })
  return noError
}
