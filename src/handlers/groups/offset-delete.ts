/** OffsetDelete: deletes offsets of topics that the group does not subscribe to. @source KIP-496 */
import { OffsetDelete } from '../../protocol/apis/offset-delete.ts'
import type { ResponseInput } from '../../protocol/notation.ts'
import { handler } from '../handler.ts'
import { offsetDeleteAccess } from './access.ts'
import { askCoordinator, checkGroupId } from './group-coordinator.ts'
import { partitionErrors } from './partition-errors.ts'

export const offsetDeleteHandler = handler(OffsetDelete, offsetDeleteAccess, async (request, context) => {
  const { groupId } = request
  const partitionsOf = (topic: string) => context.broker.image.topics.byName(topic)?.placements.length ?? 0
  const known = request.topics.map(({ name, partitions }) => ({
    name,
    partitions: partitions
      .map(({ partitionIndex }) => partitionIndex)
      .filter((index) => index >= 0 && index < partitionsOf(name)),
  }))
  return await askCoordinator<ResponseInput<typeof OffsetDelete>>(
    context,
    groupId,
    async (coordinator) => {
      checkGroupId(groupId)
      const errors = await coordinator.execute({ type: 'deleteOffsets', groupId, topics: known })
      return { errorCode: 0, topics: partitionErrors(request.topics, errors) }
    },
    (errorCode) => ({ errorCode, topics: [] }),
  )
})
