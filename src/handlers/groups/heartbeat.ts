import { Heartbeat } from '../../protocol/apis/heartbeat.ts'
import { handler } from '../handler.ts'
import { heartbeatAccess } from './access.ts'
import { askCoordinator, checkGroupId } from './group-coordinator.ts'

export const heartbeatHandler = handler(Heartbeat, heartbeatAccess, async (request, context) => {
  const { groupId, memberId, groupInstanceId, generationId } = request
  return await askCoordinator(
    context,
    groupId,
    async (coordinator) => {
      checkGroupId(groupId)
      const { broker } = context
      const updating = broker.coordinators.targets.update(coordinator, groupId, broker)
      if (updating !== null) await updating
      await coordinator.execute({
        type: 'heartbeat',
        groupId,
        memberId,
        instanceId: groupInstanceId,
        generation: generationId,
      })
      return { errorCode: 0 }
    },
    (errorCode) => ({ errorCode }),
  )
})
