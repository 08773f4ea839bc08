/**
 * ListGroups: the groups that this broker coordinates, filtered by state and type. As in Kafka, the case of
 * the filters does not matter.
 */
import { type ErrorName, errorCode } from '../../base/error-codes.ts'
import type { GroupExecutor } from '../../broker/groups/group-executor.ts'
import { groupsTopicName } from '../../broker/partitions/internal-topics.ts'
import type { GroupListing } from '../../machines/groups/commands.ts'
import { ListGroups } from '../../protocol/apis/list-groups.ts'
import { areCoordinatorsAvailable } from '../coordinator-availability.ts'
import { handler } from '../handler.ts'
import { listGroupsAccess } from './access.ts'
import { coordinatorError } from './group-coordinator.ts'

export const listGroupsHandler = handler(
  ListGroups,
  listGroupsAccess,
  async (request, { broker }) => {
    if (!(await areCoordinatorsAvailable(broker, groupsTopicName, broker.coordinators)))
      return { errorCode: errorCode('COORDINATOR_NOT_AVAILABLE'), groups: [] }
    const found = await Promise.all(broker.coordinators.all().map(groupsOf))
    const failed = found.find((part): part is ErrorName => typeof part === 'string')
    if (failed !== undefined) return { errorCode: errorCode(failed), groups: [] }
    const matches = (value: string, filter: readonly string[]) =>
      filter.length === 0 || filter.some((accepted) => accepted.toLowerCase() === value.toLowerCase())
    const groups = (found as readonly (readonly GroupListing[])[])
      .flat()
      .map(({ groupId, protocolType, phase, groupType }) => ({
        groupId,
        protocolType,
        groupState: phase,
        groupType: groupType ?? 'classic',
      }))
      .filter(
        ({ groupState, groupType }) =>
          matches(groupState, request.statesFilter) && matches(groupType, request.typesFilter),
      )
    return { errorCode: 0, groups }
  },
  { isWide: true },
)

/** Lists a coordinator's groups. One that has just lost its leadership lists none, as its successor has them. */
async function groupsOf(coordinator: GroupExecutor): Promise<readonly GroupListing[] | ErrorName> {
  try {
    return await coordinator.execute({ type: 'listGroups' })
  } catch (error) {
    const name = coordinatorError(error)
    return name === 'NOT_COORDINATOR' ? [] : name
  }
}
