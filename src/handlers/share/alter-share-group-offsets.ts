/** AlterShareGroupOffsets. As in Kafka, it creates a group that does not exist. */
import { Refused } from '../../base/errors.ts'
import { zeroUuid } from '../../base/uuid.ts'
import type { Topic } from '../../machines/cluster/state.ts'
import type { StartOffset } from '../../machines/share-state/commands.ts'
import { AlterShareGroupOffsets } from '../../protocol/apis/alter-share-group-offsets.ts'
import type { ResponseInput } from '../../protocol/notation.ts'
import { handler } from '../handler.ts'
import { errorFields, mapBounded, noError } from '../request-parts.ts'
import { alterShareGroupOffsetsAccess } from './access.ts'
import { askShareCoordinator } from './share-coordinator.ts'

export const alterShareGroupOffsetsHandler = handler(
  AlterShareGroupOffsets,
  alterShareGroupOffsetsAccess,
  ({ groupId, topics }, context) =>
    askShareCoordinator<ResponseInput<typeof AlterShareGroupOffsets>>(
      context,
      groupId,
      async (coordinator) => {
        const offsets = new Map<string, Omit<StartOffset, 'leaderEpoch'>>()
        const responses = topics.map(({ topicName, partitions }) => {
          const topic = context.broker.image.topics.byName(topicName)
          const topicId = topic?.id ?? zeroUuid
          const rows = partitions.map(({ partitionIndex: index, startOffset }) => {
            const refused = refusalOfOffset(topic, index, startOffset)
            if (refused === null)
              offsets.set(`${topicId}-${index}`, { topic: topicName, topicId, index, startOffset })
            return { partitionIndex: index, ...(refused === null ? noError : errorFields(refused)) }
          })
          return { topicName, topicId, partitions: rows }
        })
        const { image, shareGroups, subscriptions } = context.broker
        // Store the leader epoch, so that the partition's next leader can tell if records were lost since the reset.
        const withEpochs = await mapBounded([...offsets.values()], async (offset) => ({
          ...offset,
          leaderEpoch: await shareGroups.store.leaderEpochOf(offset),
        }))
        // Skip topics that were deleted meanwhile, so that their state is not created again.
        const existing = withEpochs.filter(({ topicId }) => image.topics.byId(topicId) !== undefined)
        await coordinator.execute({ type: 'alterShareOffsets', groupId, offsets: existing })
        await subscriptions.subscribe(groupId, new Set(existing.map(({ topic }) => topic)))
        return { ...noError, responses }
      },
      (error) => ({ ...error, responses: [] }),
    ),
)

function refusalOfOffset(topic: Topic | undefined, index: number, startOffset: number): Refused | null {
  if (topic?.placements[index] === undefined)
    return new Refused('UNKNOWN_TOPIC_OR_PARTITION', 'there is no such partition')
  if (startOffset >= 0 && Number.isSafeInteger(startOffset)) return null
  return new Refused('INVALID_REQUEST', `${startOffset} is not an offset`)
}
