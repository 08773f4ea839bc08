/** SyncGroup: the response is sent when the leader of the generation has sent the assignments. */
import { unpooledCopy } from '../../base/buffer-pool.ts'
import { Refused } from '../../base/errors.ts'
import { SyncGroup } from '../../protocol/apis/sync-group.ts'
import type { ResponseInput } from '../../protocol/notation.ts'
import { handler } from '../handler.ts'
import { syncGroupAccess } from './access.ts'
import { askCoordinator, checkGroupId } from './group-coordinator.ts'

const noAssignment = Buffer.alloc(0)

export const syncGroupHandler = handler(SyncGroup, syncGroupAccess, async (request, context) => {
  const { groupId, memberId, groupInstanceId, generationId, protocolType, protocolName } = request
  return await askCoordinator(
    context,
    groupId,
    async (coordinator): Promise<ResponseInput<typeof SyncGroup>> => {
      checkGroupId(groupId)
      if (context.version >= 5 && (protocolType === null || protocolName === null)) {
        throw new Refused('INCONSISTENT_GROUP_PROTOCOL', 'SyncGroup must name the protocol since version 5')
      }
      const reply = await coordinator.execute({
        type: 'sync',
        groupId,
        memberId,
        instanceId: groupInstanceId,
        generation: generationId,
        protocolType,
        protocol: protocolName,
        // Copy the assignments: the coordinator keeps them, and a slice would keep the whole request in memory.
        assignments: request.assignments.map((assigned) => ({
          memberId: assigned.memberId,
          assignment: unpooledCopy(assigned.assignment),
        })),
        isTooWide: !context.admitWait(),
      })
      return {
        errorCode: 0,
        protocolType: reply.protocolType,
        protocolName: reply.protocol,
        assignment: reply.assignment,
      }
    },
    (errorCode) => ({ errorCode, assignment: noAssignment }),
  )
})
