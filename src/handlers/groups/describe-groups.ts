/** DescribeGroups. Before version 6, a group that does not exist is 'Dead' without an error. */

import { errorCode } from '../../base/error-codes.ts'
import { boundedMessage } from '../../base/errors.ts'
import type { GroupDescription } from '../../machines/groups/commands.ts'
import { DescribeGroups } from '../../protocol/apis/describe-groups.ts'
import type { ResponseInput } from '../../protocol/notation.ts'
import { handler, type RequestContext } from '../handler.ts'
import { describeParts } from '../repeated-parts.ts'
import { groupOperations, operationsOmitted } from '../security/authorized-operations.ts'
import { describeGroupsAccess } from './access.ts'
import { askCoordinator } from './group-coordinator.ts'

/** The first version with an error for a group that does not exist (KIP-1043). */
const notFoundSince = 6

type Described = ResponseInput<typeof DescribeGroups>['groups'][number]

export const describeGroupsHandler = handler(
  DescribeGroups,
  describeGroupsAccess,
  async (request, context) => {
    const operationsOf = (groupId: string) =>
      request.includeAuthorizedOperations ? groupOperations(context, groupId) : operationsOmitted
    const describeGroup = (groupId: string) => describe(groupId, operationsOf(groupId), context)
    return { groups: await describeParts(request.groups, String, context, describeGroup) }
  },
  { isWide: true },
)

async function describe(
  groupId: string,
  authorizedOperations: number,
  context: RequestContext,
): Promise<Described> {
  const nothing = { groupId, protocolType: '', protocolData: '', members: [] }
  // Omit `authorizedOperations` before version 3, where the encoder accepts only its default.
  const operations = context.version >= 3 ? { authorizedOperations } : {}
  return await askCoordinator(
    context,
    groupId,
    async (coordinator): Promise<Described> => {
      const group = await coordinator.execute({ type: 'describeGroup', groupId })
      if (group === null)
        return { ...nothing, ...notFound(groupId, context), groupState: 'Dead', ...operations }
      return { ...described(group), ...operations }
    },
    (errorCode) => ({ ...nothing, errorCode, groupState: '' }),
  )
}

function notFound(groupId: string, { version }: RequestContext) {
  return version >= notFoundSince
    ? {
        errorCode: errorCode('GROUP_ID_NOT_FOUND'),
        errorMessage: boundedMessage(`Group ${groupId} not found.`),
      }
    : { errorCode: 0 }
}

function described(group: GroupDescription): Described {
  return {
    errorCode: 0,
    groupId: group.groupId,
    groupState: group.phase,
    protocolType: group.protocolType,
    protocolData: group.protocol,
    members: group.members.map((member) => ({
      memberId: member.memberId,
      groupInstanceId: member.instanceId,
      clientId: member.clientId,
      clientHost: member.clientHost,
      memberMetadata: member.metadata,
      memberAssignment: member.assignment,
    })),
  }
}
