/** DeleteShareGroupOffsets. The group starts anew in these topics, by share.auto.offset.reset. */
import { Refused } from '../../base/errors.ts'
import { zeroUuid } from '../../base/uuid.ts'
import { DeleteShareGroupOffsets } from '../../protocol/apis/delete-share-group-offsets.ts'
import type { ResponseInput } from '../../protocol/notation.ts'
import { handler } from '../handler.ts'
import { errorFields, noError } from '../request-parts.ts'
import { deleteShareGroupOffsetsAccess } from './access.ts'
import { refuseIfQueue } from './queue-progress.ts'
import { askShareCoordinator } from './share-coordinator.ts'

export const deleteShareGroupOffsetsHandler = handler(
  DeleteShareGroupOffsets,
  deleteShareGroupOffsetsAccess,
  ({ groupId, topics }, context) =>
    askShareCoordinator<ResponseInput<typeof DeleteShareGroupOffsets>>(
      context,
      groupId,
      async (coordinator) => {
        if (topics.some(({ topicName }) => topicName === groupId))
          await refuseIfQueue(context.broker, groupId)
        const named = [...new Set(topics.map(({ topicName }) => topicName))].map((topicName) => ({
          topicName,
          topicId: context.broker.image.topics.byName(topicName)?.id ?? zeroUuid,
        }))
        const topicIds = named.map(({ topicId }) => topicId)
        const deleted = new Set(
          (await coordinator.execute({ type: 'deleteShareOffsets', groupId, topicIds })).topicIds,
        )
        const responses = named.map((topic) => {
          if (deleted.has(topic.topicId)) return { ...topic, ...noError }
          // Use Kafka's wording, because kafka-share-groups prints these messages.
          const why =
            topic.topicId === zeroUuid
              ? 'This server does not host this topic-partition.'
              : 'There is no offset information to delete.'
          return { ...topic, ...errorFields(new Refused('UNKNOWN_TOPIC_OR_PARTITION', why)) }
        })
        return { ...noError, responses }
      },
      (error) => ({ ...error, responses: [] }),
    ),
)
