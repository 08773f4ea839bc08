/** DescribeShareGroupOffsets. The coordinator has the state, and asks the leaders for the offsets that give the lag. */
import { Refused } from '../../base/errors.ts'
import { zeroUuid } from '../../base/uuid.ts'
import { partitionKey } from '../../broker/share/share-session.ts'
import {
  lagOf,
  type SharePartitionId,
  type StoredProgress,
  startOffsetOf,
} from '../../machines/share-state/state.ts'
import { DescribeShareGroupOffsets } from '../../protocol/apis/describe-share-group-offsets.ts'
import type { RequestOf, ResponseInput } from '../../protocol/notation.ts'
import { peerCalls } from '../../protocol/peer/call-kinds.ts'
import { handler, type RequestContext } from '../handler.ts'
import { describeParts } from '../repeated-parts.ts'
import { mapBounded, noError } from '../request-parts.ts'
import { describeShareGroupOffsetsAccess } from './access.ts'
import { askShareCoordinator } from './share-coordinator.ts'

type RequestedGroup = RequestOf<typeof DescribeShareGroupOffsets>['groups'][number]
type DescribedGroup = ResponseInput<typeof DescribeShareGroupOffsets>['groups'][number]
type Stored = SharePartitionId & StoredProgress

const lagSince = 1
/** How long to wait for a partition's leader. After that, the lag is reported as unknown. */
const lagTimeoutMs = 2000

export const describeShareGroupOffsetsHandler = handler(
  DescribeShareGroupOffsets,
  describeShareGroupOffsetsAccess,
  async (request, context) => {
    return {
      groups: await describeParts(
        request.groups,
        ({ groupId }) => groupId,
        context,
        (group) =>
          askShareCoordinator(
            context,
            group.groupId,
            () => describeOffsets(group, context),
            (error) => ({ ...error, groupId: group.groupId, topics: [] }),
          ),
      ),
    }
  },
  { isWide: true },
)

async function describeOffsets(
  { groupId, topics: named }: RequestedGroup,
  context: RequestContext,
): Promise<DescribedGroup> {
  const { coordinators, image } = context.broker
  const stored = await coordinators.readShareState(groupId)
  const requested = named ?? allTopics(stored)
  const topicIds = new Map(
    requested.map(({ topicName }) => [topicName, image.topics.byName(topicName)?.id ?? zeroUuid]),
  )
  const keyOf = (topicName: string, index: number) =>
    partitionKey({ topicId: topicIds.get(topicName) ?? zeroUuid, index })
  const keys = new Set(
    requested.flatMap(({ topicName, partitions }) => partitions.map((index) => keyOf(topicName, index))),
  )
  const found = new Map(
    await mapBounded(
      stored.filter((partition) => keys.has(partitionKey(partition))),
      async (partition) => [partitionKey(partition), await offsetsOf(partition, context)] as const,
    ),
  )
  const topics = requested.map(({ topicName, partitions }) => ({
    topicName,
    topicId: topicIds.get(topicName) ?? zeroUuid,
    partitions: partitions.map((partitionIndex) => ({
      partitionIndex,
      ...(found.get(keyOf(topicName, partitionIndex)) ?? { startOffset: -1, leaderEpoch: 0, lag: -1 }),
      ...noError,
    })),
  }))
  return { ...noError, groupId, topics }
}

function allTopics(stored: readonly Stored[]) {
  return [...Map.groupBy(stored, ({ topic }) => topic)].map(([topicName, partitions]) => ({
    topicName,
    partitions: partitions.map(({ index }) => index).sort((a, b) => a - b),
  }))
}

async function offsetsOf(stored: Stored, { broker, version }: RequestContext) {
  const offsets = { startOffset: startOffsetOf(stored), leaderEpoch: stored.leaderEpoch, lag: -1 }
  if (version < lagSince) return offsets
  const id = { topicId: stored.topicId, index: stored.index }
  try {
    return {
      ...offsets,
      lag: lagOf(stored, await broker.calls.callLeader(id, peerCalls.partitionOffsets, id, lagTimeoutMs)),
    }
  } catch (error) {
    if (!(error instanceof Refused)) throw error
    return offsets
  }
}
