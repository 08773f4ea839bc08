/** DeleteGroups: deletes groups without members, and their offsets. */
import { DeleteGroups } from '../../protocol/apis/delete-groups.ts'
import { handler, type RequestContext } from '../handler.ts'
import { deleteGroupsAccess } from './access.ts'
import { askCoordinator } from './group-coordinator.ts'

export const deleteGroupsHandler = handler(DeleteGroups, deleteGroupsAccess, async (request, context) => {
  return { results: await Promise.all(request.groupsNames.map((groupId) => deleteGroup(groupId, context))) }
})

async function deleteGroup(groupId: string, context: RequestContext) {
  return await askCoordinator(
    context,
    groupId,
    async (coordinator) => {
      await coordinator.execute({ type: 'deleteGroup', groupId })
      return { groupId, errorCode: 0 }
    },
    (errorCode) => ({ groupId, errorCode }),
  )
}
