/** DeleteGroups: deletes groups without members, and their offsets. */

import { DeleteGroups } from '../../protocol/apis/delete-groups.ts'
import { handler, type RequestContext } from '../handler.ts'
import { mapBounded, noError } from '../request-parts.ts'
import { refuseIfQueue } from '../share/queue-progress.ts'
import { deleteGroupsAccess } from './access.ts'
import { coordinatorErrorFields } from './group-coordinator.ts'

export const deleteGroupsHandler = handler(DeleteGroups, deleteGroupsAccess, async (request, context) => {
  return { results: await mapBounded(request.groupsNames, (groupId) => deleteGroup(groupId, context)) }
})

async function deleteGroup(groupId: string, { broker }: RequestContext) {
  try {
    await refuseIfQueue(broker, groupId)
    await broker.coordinators.forGroup(groupId).execute({ type: 'deleteGroup', groupId })
    return { groupId, ...noError }
  } catch (error) {
    return { groupId, ...coordinatorErrorFields(error) }
  }
}
